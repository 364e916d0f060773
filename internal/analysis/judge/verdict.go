package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/nodemetrics"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A judgement decides the verdict of a result and writes its reasons. The first verdict that applies wins:
//
//  1. violation: the history is not linearizable, an acknowledged write is lost, or replicas differ.
//  2. fail: the store hung with no fault active, crashed, did not start or did not recover, or an expectation was
//     missed. A missed expectation on timings or counts is inconclusive instead if one of the excuses holds, a part
//     of the testbed failed, or the run was cut short.
//  3. inconclusive: something that the run should have shown is not known. Unreliable timing does not matter if all
//     expectations are about the history.
//  4. pass.
type judgement struct {
	rec           *record.Record
	res           *run.Result
	checks        []run.Check      // the workload's checks
	commandChecks []run.Check      // the plan's check commands
	toolProblem   findings.Finding // set if the load tool was broken, so that its requests prove nothing
	needsTiming   bool             // at least one expectation is about timings or counts
}

func (j *judgement) decideVerdict() {
	res := j.res
	j.withholdHangAfterTracedCrash()
	j.withholdRecoveryAfterTracedCrash()
	j.withholdRecoveryOfIdleTest()
	runProblem := j.findRunProblem()
	timingProblem := findTimingProblem(j.rec, res)
	failed, excused := j.judgeStoreFailure(runProblem)
	j.withholdStuckVerdict(failed)
	runProblem = cmp.Or(excused, runProblem, j.toolProblem)
	crash, _ := progress.FindClientCrash(j.rec)
	j.evaluateExpectations(cmp.Or(runProblem, crash, timingProblem))
	if !j.needsTiming {
		timingProblem = findings.Finding{}
	}
	uncertainty := j.withUnverifiedFault(cmp.Or(runProblem, timingProblem))
	verdict := run.Pass
	found := findings.Finding{}
	consider := func(v run.Verdict, f findings.Finding) {
		if f.Why != "" && run.Worst(verdict, v) != verdict {
			verdict = v
			found = f
		}
	}
	consider(run.Violation, j.firstViolation())
	oom, outsideOOM := j.findOOMKills()
	consider(run.Fail, oom)
	if res.Progress.Verdict == findings.Hang && outsideOOM.Why == "" {
		consider(run.Fail, findings.Finding{Reason: run.Hang, Why: res.Progress.Why})
	}
	consider(run.Fail, j.findNodeCrash())
	consider(run.Fail, failed)
	if runProblem.Why == "" {
		consider(j.longStallVerdict())
	}
	consider(run.Fail, j.firstCommandWithVerdict(run.Fail, j.findRunProblem()))
	consider(run.Fail, j.firstExpectationWithVerdict(run.Fail))
	consider(run.Inconclusive, j.findDisagreement())
	consider(run.Inconclusive, uncertainty)
	consider(run.Inconclusive, j.stalledLoadFinding())
	consider(run.Inconclusive, j.firstCommandWithVerdict(run.Inconclusive, findings.Finding{}))
	consider(run.Inconclusive, j.findUntestedCluster())
	consider(run.Inconclusive, j.findUnjudgedWriteGap())
	consider(run.Inconclusive, j.findUnknownPosition())
	consider(run.Inconclusive, j.findInconclusiveCheck())
	consider(run.Inconclusive, findings.Finding{Reason: run.NothingObserved, Why: j.noReadsReason()})
	consider(run.Inconclusive, findUnverifiedResource(j.rec))
	for i := range res.Faults {
		f := res.Faults[i]
		// If the only deviation is a late restart, the crash still happened as the history checks require. Only
		// latencies are affected.
		if f.Bit != run.EffectVerified && f.Measured[run.OnlyRestartLateKey] == true && !j.needsTiming {
			warning := fmt.Sprintf("fault %s %s took effect, but the restart was late: %s", f.ID, f.Kind, f.Why)
			res.Warnings = append(res.Warnings, findings.OneLine(warning))
			f.Bit = run.EffectVerified
		}
		consider(run.Inconclusive, j.findUnverifiedFault(f))
	}
	consider(run.Inconclusive, findUnverifiedLoadEntry(j.rec.LoadEntries))
	consider(run.Inconclusive, findUnverifiedAction(res.Actions))
	for i := range res.Fixes {
		consider(run.Inconclusive, unverifiedFixFinding(&res.Fixes[i]))
	}
	consider(run.Inconclusive, j.firstExpectationWithVerdict(run.Inconclusive))
	consider(run.Inconclusive, findings.Finding{Reason: run.CheckMissed, Why: res.Checklist.DescribeMissed()})
	if found.Why == "" {
		found = findings.Finding{Reason: run.AllChecksPassed, Why: j.passMessage()}
	}
	// If the verdict has a more severe reason, report a node crash or a failure to recover as a warning.
	if hidden := cmp.Or(j.findNodeCrash(), failed); hidden.Why != "" && hidden != found {
		res.Warnings = append(res.Warnings, findings.OneLine(hidden.Why))
		res.HiddenReason = hidden.Reason
	}
	if d := j.findDisagreement(); d.Why != "" && d != found {
		res.Warnings = append(res.Warnings, findings.OneLine(d.Why))
	}
	if crash.Why != "" && found.Reason != crash.Reason {
		res.Warnings = append(res.Warnings, findings.OneLine(crash.Why))
	}
	if c := res.Host.Cause; c != nil && c.Metric == run.BrownoutCPUQuota && !strings.Contains(found.Why, res.Host.Why) {
		res.Warnings = append(res.Warnings, res.Host.Why)
	}
	if refused := progress.RefusedWritesWarning(j.rec); refused != "" && j.rec.Plan.Load.Source().Keyed {
		res.Warnings = append(res.Warnings, findings.OneLine(refused))
	}
	for _, e := range j.rec.Events {
		if e.Type == run.Note && e.Kind == run.WarningNote {
			res.Warnings = append(res.Warnings, findings.OneLine(e.Text))
		}
	}
	res.Warnings = append(res.Warnings, j.httpWarnings()...)
	res.Warnings = append(res.Warnings, j.splitWarnings()...)
	res.Warnings = append(res.Warnings, j.stallWarnings()...)
	res.Warnings = append(res.Warnings, j.tracedCrashWarnings(verdict, found)...)
	res.Warnings = append(res.Warnings, hotFunctionWarnings(res.Faults)...)
	res.Warnings = append(res.Warnings, j.steeringWarnings()...)
	countRestarts(j.rec, res)
	if verdict == run.Violation {
		res.Guarantee = j.assessGuarantees()
		if warning := clientProgramWarning(j.rec); warning != "" {
			res.Warnings = append(res.Warnings, findings.OneLine(warning))
		}
	} else if verdict == run.Pass {
		res.Warnings = append(res.Warnings, unexercisedReplicaWarnings(j.rec, res.Faults)...)
	}
	j.setVerdict(verdict, found)
	if e, _ := j.rec.LastEvent(run.StepFailed); found.Reason == run.SetupFailed {
		res.FailedStep = e.Kind
	}
	res.Load.MoreClients = found.Reason == run.LoadNotSent && moreClientsWouldHelp(j.rec)
	j.markInconclusiveIfDiskFull()
	j.markInconclusiveIfOutOfFiles()
	j.markInconclusiveIfAccessDenied()
	j.markInconclusiveIfProxyFailed()
	j.markInconclusiveIfFsyncInterrupted()
}

// setVerdict stores the verdict and its reason, both as a sentence and in parts.
func (j *judgement) setVerdict(verdict run.Verdict, found findings.Finding) {
	res := j.res
	note := withPowerLossModelNote(verdict, findings.Finding{Reason: found.Reason}, faultsBeforeViolation(res))
	note = withIgnoredComposeKeys(j.rec, note)

	res.Verdict = verdict
	res.ExitCode = verdict.ExitCode()
	res.Reason = found.Reason
	res.Why = findings.OneLine(findings.JoinReasons(found.Why, note.Why))

	if i := slices.IndexFunc(j.checks, func(c run.Check) bool { return c.Verdict == run.Violation }); i >= 0 {
		res.WhyParts = run.WhyParts{
			Check: j.checks[i].Name,
			Note:  findings.OneLine(findings.JoinReasons(j.checks[i].Hint, note.Why)),
		}
	} else if found == j.firstExpectationWithVerdict(verdict) {
		i := slices.IndexFunc(res.Expectations, func(e run.Expectation) bool { return e.Verdict == verdict })
		res.WhyParts = run.WhyParts{Expectation: i + 1, Note: findings.OneLine(note.Why)}
	}
}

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

// findRunProblem returns a finding if the run itself did not go as planned, for example because it was interrupted or
// the testbed failed. The outcome of such a run is unknown.
func (j *judgement) findRunProblem() findings.Finding {
	if e, ok := j.rec.LastEvent(run.Interrupted); ok {
		if e.Text == "" {
			return findings.Finding{Reason: run.WasInterrupted, Why: "interrupted"}
		}
		return findings.Finding{Reason: run.WasInterrupted, Why: "interrupted: " + e.Text}
	}
	if e, ok := j.rec.LastEvent(run.FaultRemoved); ok {
		return findings.Finding{
			Reason: run.ChangedByHand,
			Why: fmt.Sprintf("changed by hand: the user healed %s %s early, at %s", e.Fault, e.Kind,
				quantity.TimeOffset(e.T)),
		}
	}
	if e, ok := j.rec.LastEvent(run.PhaseHeld); ok {
		return findings.Finding{
			Reason: run.ChangedByHand,
			Why:    fmt.Sprintf("changed by hand: the user held the phase %s at %s", e.Phase, quantity.TimeOffset(e.T)),
		}
	}
	if j.rec.Testbed.TracedCrash != nil && j.rec.Testbed.FirstFailure == nil {
		return findTracedCrash(j.rec)
	}
	if e, ok := j.rec.LastEvent(run.ToolFailed); ok && j.rec.Testbed.FirstFailure == nil {
		return findings.Finding{Reason: run.ToolBroken, Why: e.Text + findings.OutputTail(e.Tail)}
	}
	if e, ok := j.rec.LastEvent(run.StepFailed); ok && e.Kind == string(run.LoginRefused) {
		return findings.Finding{Reason: run.LoginRefused, Why: e.Text}
	} else if ok {
		return findings.Finding{Reason: run.SetupFailed, Why: e.Text + findings.OutputTail(e.Tail)}
	}
	if _, outside := j.findOOMKills(); outside.Why != "" {
		return outside
	}
	if crash, invalidatesRun := progress.FindClientCrash(j.rec); invalidatesRun &&
		(j.rec.Testbed.FirstFailure == nil || j.rec.Testbed.FirstFailure.Type != run.NodeExited) {
		return crash
	}
	if e := j.rec.Testbed.FirstFailure; e != nil && e.Type == run.TestbedFailed {
		return findings.Finding{Reason: run.TestbedBroken, Why: "the testbed failed: " + run.FirstLine(e.Text)}
	} else if e != nil {
		return findings.Finding{Reason: run.NodeEnded, Why: describeUnexpectedExit(*e)}
	}
	if e, ok := j.rec.LastEvent(run.RunEnded); !ok {
		return findings.Finding{Reason: run.EndedEarly, Why: "the run did not finish: its event log has no end"}
	} else if e.Text != "" {
		return findings.Finding{Reason: run.EndedEarly, Why: "the run ended early: " + run.FirstLine(e.Text)}
	}
	// Packets that the link emulator lost have the same effect as an unplanned fault.
	if lost := j.res.Wire.Lost; lost > 0 {
		return findings.Finding{
			Reason: run.TestbedLate,
			Why:    fmt.Sprintf("testbed starved: the link emulator was overloaded and dropped %d packets", lost),
		}
	}
	return findings.Finding{}
}

// findNodeCrash returns a finding for a node whose process exited by itself or exceeded its memory limit. The store is
// not blamed if another program killed the process, or interfered with a fault on that node.
func (j *judgement) findNodeCrash() findings.Finding {
	if declared, outside := j.findOOMKills(); declared.Why != "" || outside.Why != "" {
		return declared
	}
	e := j.rec.Testbed.FirstFailure
	if e == nil {
		return findWorkerCrash(j.rec)
	}
	if e.Type != run.NodeExited {
		return findings.Finding{}
	}
	d, err := run.Unpack[run.ExitData](*e)
	tampered := slices.ContainsFunc(j.res.Faults, func(f run.Fault) bool {
		return run.CauseOf(f.Measured) == run.CauseRemovedExternally && slices.Contains(f.Site().Nodes, e.Node) &&
			f.Start <= e.T
	})
	if err != nil || !d.Crashed() || tampered {
		return findings.Finding{}
	}
	return findings.Finding{Reason: run.NodeEnded, Why: describeUnexpectedExit(*e) + j.restartHint(*e)}
}

// describeUnexpectedExit returns the message for a node whose process exited unexpectedly.
func describeUnexpectedExit(e run.Event) string {
	return fmt.Sprintf("%s exited unexpectedly at %s: %s; its log is in %s/%s/", e.Node, quantity.TimeOffset(e.T),
		run.FirstLine(e.Text), run.NodesDir, e.Node)
}

func (j *judgement) firstViolation() findings.Finding {
	for _, c := range j.checks {
		if c.Verdict == run.Violation {
			return findings.Finding{Reason: c.Reason, Why: c.Why}
		}
	}
	if j.res.Replicas.Verdict == findings.Diverged {
		return findings.Finding{Reason: run.ReplicasDiffer, Why: j.res.Replicas.Why}
	}
	return findings.Finding{}
}

// firstExpectationWithVerdict returns the finding of the first expectation with the verdict v.
func (j *judgement) firstExpectationWithVerdict(v run.Verdict) findings.Finding {
	for _, e := range j.res.Expectations {
		if e.Verdict == v {
			return findings.Finding{
				Reason: cmp.Or(e.Reason, run.ExpectationMissed),
				Why:    fmt.Sprintf("%s: %s", e.Text, e.Why),
			}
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
	expected := slices.ContainsFunc(j.rec.Expectations,
		func(p record.Expectation) bool { return p.Err == nil && p.Kind == expect.Linearizable })
	if anyRead || !expected || j.rec.Plan.Load.Kind != "" {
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
	if cause.Reason == run.FaultNotHealed {
		return cause // the message already names the fault
	}
	if _, interrupted := j.rec.LastEvent(run.Interrupted); cause.Why == "" || interrupted {
		return cause // an interrupt already explains unfinished faults
	}
	for i := range j.res.Faults {
		if f := j.findUnverifiedFault(j.res.Faults[i]); f.Why != "" {
			return findings.Finding{Reason: cause.Reason, Why: cause.Why + "; " + f.Why}
		}
	}
	return cause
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

func (j *judgement) passMessage() string {
	why := fmt.Sprintf("%d of %[1]d expectations met", len(j.res.Expectations))
	if len(j.res.Expectations) == 0 {
		why = "no expectations"
	}
	for _, c := range j.checks {
		if c.Reason == run.NothingObserved {
			why += ", " + c.Name + " not checked"
		} else {
			why += ", " + c.Why
		}
	}
	if n := len(j.commandChecks); n > 0 {
		why += fmt.Sprintf(", %d of %[1]d checks passed", n)
	}
	if j.res.Load.HTTP && !j.res.Load.ReadsBack {
		why += ", consistency not checked"
	}
	return why
}

// evaluateExpectations evaluates every expectation, and makes those inconclusive whose result cannot be trusted.
// runProblem, if set, excuses every missed expectation on timings or counts.
func (j *judgement) evaluateExpectations(runProblem findings.Finding) {
	unsteady := j.unsteadyBaselineReason()
	// The reason TooLittleData means that a backlog explains the gap. The store caused that backlog, so it is no
	// excuse.
	if gap := j.findUnjudgedWriteGap(); gap.Reason != run.TooLittleData {
		runProblem = cmp.Or(runProblem, gap)
	}
	j.res.Expectations = []run.Expectation{}
	for _, p := range j.rec.Expectations {
		e, category := j.evaluate(p)
		j.needsTiming = j.needsTiming || category != record.CategoryHistory
		canFail := runProblem.Why == "" && (category != record.CategoryRelativeMetric || unsteady == "")
		switch {
		case e.Reason == run.RequestsUnanswered:
			j.explainBoundByUnsentOps(p, &e)
		case category == record.CategoryHistory || e.Verdict == run.Inconclusive:
		case e.Verdict == run.Fail && runProblem.Why != "":
			markInconclusive(&e, runProblem)
		case j.applyExcuses(p, &e):
		case category == record.CategoryRelativeMetric && unsteady != "" &&
			j.sameVerdictForBaselineThirds(p, e.Verdict):
			e.Why = findings.JoinReasons(e.Why,
				fmt.Sprintf("the baseline was not steady (%s), but each third of it gives the same result", unsteady))
		case category == record.CategoryRelativeMetric && unsteady != "":
			e.Verdict = run.Inconclusive
			e.Reason = run.BaselineUnstable
			e.Why = findings.JoinReasons(e.Why, "the baseline was not steady: "+unsteady)
		}
		if canFail && e.Reason == run.LoadNotSent {
			j.failIfUnanswered(p, &e)
		}
		j.excuseReactionToProxyErrors(p, &e)
		j.excuseReactionToTracedCrash(&e)
		j.explainFixedPool(p, &e)
		j.res.Expectations = append(j.res.Expectations, e)
	}
}

// markInconclusive makes an expectation inconclusive because f may explain its result.
func markInconclusive(e *run.Expectation, f findings.Finding) {
	e.Verdict = run.Inconclusive
	e.Reason = f.Reason
	e.AddCaveat(f.Why)
}

// withholdStuckVerdict makes the verdict on stuck replicas unknown unless the run blames the store for them.
func (j *judgement) withholdStuckVerdict(storeFailure findings.Finding) {
	if r := j.res.Replication; r != nil && r.Verdict == nodemetrics.ReplicationStuck && storeFailure.Why == "" {
		r.Verdict = findings.Unknown
	}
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
