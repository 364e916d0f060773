package judge

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// This file has the doubts about a run that did not go as planned.

// doubtUser returns a doubt if the user interrupted the run, or changed it from the live view.
func (j *judgement) doubtUser() doubts {
	d := doubt{explains: noRecovery | incompleteRun, span: record.AllTime, forbidsPass: true}
	d.Reason = run.ChangedByHand

	if e, ok := j.rec.LastEvent(run.Interrupted); ok {
		d.Reason = run.WasInterrupted
		d.Why = "interrupted"
		if e.Text != "" {
			d.Why += ": " + e.Text
		}
	} else if e, ok := j.rec.LastEvent(run.FaultRemoved); ok {
		d.Why = fmt.Sprintf("changed by hand: the user healed %s %s early, at %s",
			e.Fault, e.Kind, quantity.TimeOffset(e.T))
	} else if e, ok := j.rec.LastEvent(run.PhaseHeld); ok {
		d.Why = fmt.Sprintf("changed by hand: the user held the phase %s at %s", e.Phase, quantity.TimeOffset(e.T))
	}
	return doubts{d}
}

// doubtTestbed returns a doubt if a part of the testbed failed, or a node's exit cut the run short.
func (j *judgement) doubtTestbed() doubts {
	d := doubt{Finding: j.findRunProblem(), explains: incompleteRun, span: record.AllTime, forbidsPass: true}
	if d.Reason == run.TestbedBroken || d.Reason == run.NodeEnded {
		d.explains |= noRecovery
	}
	if d.Reason == run.EndedEarly {
		d.Finding = cmp.Or(j.findUnconfirmedStop(), d.Finding)
	}
	return doubts{d}
}

// doubtCheckInputs returns a doubt for each time that brownout could not prepare what the check commands inspect.
func (j *judgement) doubtCheckInputs() (all doubts) {
	for _, e := range j.rec.Events {
		if e.Type == run.Note && e.Kind == run.SpoiledCheckNote {
			found := findings.Finding{Reason: run.Undecided, Why: e.Text}
			all = append(all, doubt{Finding: found, explains: failedCommand, span: record.AllTime})
		}
	}
	return all
}

// stepsWithOwnReason lists the reasons that are also the Kind of a [run.StepFailed] event.
var stepsWithOwnReason = []run.Reason{run.LoginRefused, run.NoCluster}

// findRunProblem returns the root cause of a run that ended early, or whose testbed failed.
func (j *judgement) findRunProblem() findings.Finding {
	if e, ok := j.rec.LastEvent(run.ToolFailed); ok && j.rec.Testbed.FirstFailure == nil {
		return findings.Finding{Reason: run.ToolBroken, Why: e.Text + findings.OutputTail(e.Tail)}
	}
	if e, ok := j.rec.LastEvent(run.StepFailed); ok && slices.Contains(stepsWithOwnReason, run.Reason(e.Kind)) {
		return findings.Finding{Reason: run.Reason(e.Kind), Why: e.Text}
	} else if ok {
		return findings.Finding{Reason: run.SetupFailed, Why: e.Text + findings.OutputTail(e.Tail)}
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
	return findings.Finding{}
}

// lostPacketAftermath is how long TCP may take to replace a lost packet, or to connect again.
const lostPacketAftermath = int64(2 * time.Second)

// doubtLostPackets returns a doubt for each period in which the link emulator lost packets, which has the effect of an
// unplanned fault.
func (j *judgement) doubtLostPackets() (all doubts) {
	if j.res.Wire.Lost == 0 {
		return nil
	}

	d := doubt{explains: incompleteRun, span: record.AllTime, forbidsPass: true}
	d.Reason = run.TestbedLate
	d.Why = fmt.Sprintf("testbed starved: the link emulator was overloaded and dropped %d packets", j.res.Wire.Lost)

	drops := record.ValueOrZero(j.rec.Testbed.LinkEmulator).Drops
	if drops == nil {
		return doubts{d}
	}
	for _, drop := range drops {
		timed := d
		timed.span = run.Span{Start: drop.Start, End: drop.End + lostPacketAftermath}
		timed.Why += ", at " + quantity.TimeOffset(drop.Start)
		all = append(all, timed)
	}
	return all
}

// findUnconfirmedStop returns a finding if the live check stopped the run at a violation that the checks of the whole
// history do not show. Both apply the same rules, so brownout is at fault, unless one of those checks could not decide.
func (j *judgement) findUnconfirmedStop() findings.Finding {
	if j.res.Stopped == nil || j.firstViolation().Why != "" {
		return findings.Finding{}
	}

	for _, c := range j.checks {
		if c.Verdict == run.Inconclusive && c.Reason != run.NothingObserved {
			return findings.Finding{Reason: c.Reason, Why: c.Why}
		}
	}
	return findings.Finding{
		Reason: run.TestbedBroken,
		Why: fmt.Sprintf("a bug of brownout, not of the store: its live check stopped the run with %q, but the "+
			"history has no violation; report that, and use brownout run --on-violation continue", j.res.Stopped.Why),
	}
}

// doubtLoad returns the doubts about the requests and their timings.
func (j *judgement) doubtLoad() doubts {
	clientCrash, _ := progress.FindClientCrash(j.rec)
	badTiming := findTimingProblem(j.rec, j.res)
	gap := j.findUnjudgedWriteGap()
	if isStoresOwnBacklog := gap.Reason == run.TooLittleData; isStoresOwnBacklog {
		gap = findings.Finding{}
	}

	return doubts{
		{Finding: j.toolProblem, explains: failedRequests | missedLimit, span: record.AllTime, forbidsPass: true},
		{Finding: clientCrash, explains: missedLimit, span: record.AllTime, isWarning: true},
		{Finding: badTiming, explains: missedLimit, span: record.AllTime, forbidsPass: j.needsTiming()},
		{Finding: gap, explains: missedLimit, span: record.AllTime},
	}
}

// doubtTampering returns a doubt for each fault that another program removed. That may also have harmed its nodes.
func (j *judgement) doubtTampering() (all doubts) {
	for _, f := range j.res.Faults {
		if run.CauseOf(f.Measured) == run.CauseRemovedExternally && f.Site().Nodes != nil {
			cause := findings.Finding{Reason: run.NodeEnded, Why: "another program removed " + f.ID + " " + f.Kind}
			all = append(all, doubt{Finding: cause, explains: nodeExit, span: since(f.Start), nodes: f.Site().Nodes})
		}
	}
	return all
}

// findDoubtAboutRun returns the first doubt that forbids a pass.
func (j *judgement) findDoubtAboutRun() findings.Finding {
	d := j.doubts.first(func(d doubt) bool { return d.forbidsPass })
	mayHaveCause := []run.Reason{run.ToolBroken, run.ClientBroken, run.SetupFailed, run.TestbedBroken, run.EndedEarly}
	if slices.Contains(mayHaveCause, d.Reason) {
		return j.withRootCause(d.Finding)
	}
	return d.Finding
}

// withRootCause names the doubt, if any, that can explain why a part of the testbed failed.
func (j *judgement) withRootCause(f findings.Finding) findings.Finding {
	return j.doubts.weigh(failure{f, brokenTestbed, []run.Span{record.AllTime}, nil}).Finding
}
