package judge

import (
	"cmp"
	"fmt"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// This file finds what a run should have shown, and did not.

// findUnjudgedWriteGap handles a period without acknowledged writes that was long enough to be a hang. It returns a
// finding if something other than the store may have caused that period, and the zero finding otherwise.
func (j *judgement) findUnjudgedWriteGap() findings.Finding {
	p := j.res.Progress
	switch {
	case p.Verdict != findings.Unknown || p.End <= p.Start: // an empty period means that no write was attempted
		return findings.Finding{}
	case j.rec.History.ClientCrashes.Count > 0 && progress.ClientFailedMostWrites(j.rec, p):
		crash, _ := progress.FindClientCrash(j.rec)
		return crash
	}
	return findings.Finding{Reason: cmp.Or(p.Reason, run.TestbedLate), Why: p.Why}
}

// findUnknownPosition returns a finding if it is unknown whether a replica is stuck.
func (j *judgement) findUnknownPosition() findings.Finding {
	for _, replica := range record.ValueOrZero(j.res.Replication).Replicas {
		if replica.Outcome == run.ReplicaUnknown {
			return findings.Finding{Reason: run.TooLittleData, Why: replica.Node + " " + replica.Why}
		}
	}
	return findings.Finding{}
}

// findInconclusiveCheck returns the finding of the first inconclusive check. It prefers a check that could not decide
// to a check that had no operations to examine.
func (j *judgement) findInconclusiveCheck() (other findings.Finding) {
	for _, c := range j.checks {
		if c.Verdict != run.Inconclusive {
			continue
		}
		f := j.rec.Testbed.FinalReads
		if c.Name == "durable" && f != nil && f.UnreadKeys > 0 && j.rec.Plan.Load.HTTP == nil {
			c.Why += fmt.Sprintf("; %d of %d written keys could not be read within %s after the run", f.UnreadKeys,
				f.Keys, quantity.Time(f.DurationNS))
		}
		if c.Reason == run.Undecided {
			return findings.Finding{Reason: c.Reason, Why: c.Why}
		}
		other = cmp.Or(other, findings.Finding{Reason: c.Reason, Why: c.Why})
	}
	return other
}

// noReadsReason returns a reason if linearizability is expected but no read completed during the load, or "".
func (j *judgement) noReadsReason() string {
	anyRead := j.rec.FindOp(record.AllTime, func(o *history.Op) bool {
		return o.Outcome == history.OK && (o.Kind == history.Get || o.Kind == history.CAS || o.Kind == history.Range)
	}) != nil
	if anyRead || !expects(j.rec, expect.Linearizable) || j.rec.Plan.Load.Kind != "" {
		return ""
	}
	return fmt.Sprintf("nothing observed: none of the workload's %d operations was a completed read, "+
		"and the final reads check only the end state", j.rec.MeasuredOps.Len())
}

// withUnverifiedFault extends cause, the finding behind an inconclusive verdict, with a description of the first
// unverified fault. Either problem may have led to the other.
func (j *judgement) withUnverifiedFault(cause findings.Finding) findings.Finding {
	if cause.Reason == run.SetupFailed || cause.Reason == run.ToolBroken || cause.Reason == run.LoginRefused {
		return cause // Append nothing, because the message ends with a command's output or a remedy.
	}
	if cause == j.findUnconfirmedStop() {
		return cause // the stop explains unfinished faults
	}
	if cause.Reason == run.FaultNotHealed {
		return cause // the message already names the fault
	}
	if _, interrupted := j.rec.LastEvent(run.Interrupted); cause.Why == "" || interrupted {
		return cause // an interrupt already explains unfinished faults
	}
	cause.Why = findings.JoinReasons(cause.Why, j.firstUnverifiedFault().Why)
	return cause
}

func (j *judgement) firstUnverifiedFault() (first findings.Finding) {
	for _, f := range j.res.Faults {
		if j.rec.Plan.Load.IsSteered() { // a test may send its requests only after a fault
			f.Overlap = max(f.Overlap, 1)
		}
		if j.isOnlyRestartedLate(f) {
			f.Bit = run.EffectVerified
		}
		first = cmp.Or(first, unverifiedFaultFinding(&f))
	}
	return first
}

// isOnlyRestartedLate reports whether a crash happened as the checks of the history require, and only its timing is off.
func (j *judgement) isOnlyRestartedLate(f run.Fault) bool {
	return f.Bit != run.EffectVerified && f.Measured[run.OnlyRestartLateKey] == true && !j.needsTiming()
}

// unverifiedFaultFinding returns a finding if a fault was not injected, not verified, overlapped no operation or was
// not healed.
func unverifiedFaultFinding(f *run.Fault) findings.Finding {
	name := f.ID + " " + f.Kind
	because := explanationSuffix(*f)
	switch {
	case f.Provider == "" && f.End == 0 && f.Start == 0:
		return findings.Finding{
			Reason: run.FaultNotFired,
			Why:    fmt.Sprintf("fault %s was never injected%s", name, because),
		}
	case f.MetNoCluster():
		return findings.Finding{
			Reason: run.FaultHadNoEffect,
			Why:    fmt.Sprintf("fault %s tested no cluster%s", name, because),
		}
	case f.Bit == run.EffectAbsent:
		return findings.Finding{
			Reason: run.FaultHadNoEffect,
			Why:    fmt.Sprintf("fault %s did not take effect as requested%s", name, because),
		}
	case f.Bit != run.EffectVerified:
		return findings.Finding{
			Reason: run.FaultUnmeasured,
			Why:    fmt.Sprintf("fault %s could not be verified%s", name, because),
		}
	case f.Overlap == 0:
		return findings.Finding{
			Reason: run.FaultOverlappedNoOps,
			Why:    fmt.Sprintf("no operation was in flight during fault %s, so its client impact is unknown", name),
		}
	case f.Healed != run.HealedYes:
		return findings.Finding{
			Reason: run.FaultNotHealed,
			Why:    fmt.Sprintf("fault %s was not verified as healed%s", name, because),
		}
	}
	return findings.Finding{}
}

// explanationSuffix returns the fault's explanation prefixed with ": ", or "" if it has none.
func explanationSuffix(f run.Fault) string {
	if f.Explanation() == "" {
		return ""
	}
	return ": " + f.Explanation()
}
