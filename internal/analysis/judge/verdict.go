package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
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
	rec           *record
	res           *run.Result
	checks        []run.Check // the workload's checks
	commandChecks []run.Check // the plan's check commands
	toolProblem   finding     // set if the load tool was broken, so that its requests prove nothing
	needsTiming   bool        // at least one expectation is about timings or counts
}

// A finding is a reason for a verdict: a reason code and a message. The zero value means that nothing was found.
type finding struct {
	reason run.Reason
	why    string
}

func (j *judgement) decideVerdict() {
	res := j.res
	j.withholdHangAfterTracedCrash()
	j.withholdRecoveryAfterTracedCrash()
	j.withholdRecoveryOfIdleTest()
	runProblem := j.findRunProblem()
	timingProblem := j.rec.findTimingProblem(res)
	failed, excused := j.judgeStoreFailure(runProblem)
	j.withholdStuckVerdict(failed)
	runProblem = cmp.Or(excused, runProblem, j.toolProblem)
	crash, _ := j.rec.findClientCrash()
	j.evaluateExpectations(cmp.Or(runProblem, crash, timingProblem))
	if !j.needsTiming {
		timingProblem = finding{}
	}
	uncertainty := j.withUnverifiedFault(cmp.Or(runProblem, timingProblem))
	verdict := run.Pass
	found := finding{}
	consider := func(v run.Verdict, f finding) {
		if f.why != "" && run.Worst(verdict, v) != verdict {
			verdict = v
			found = f
		}
	}
	consider(run.Violation, j.firstViolation())
	oom, outsideOOM := j.findOOMKills()
	consider(run.Fail, oom)
	if res.Progress.Verdict == progressHang && outsideOOM.why == "" {
		consider(run.Fail, finding{run.Hang, res.Progress.Why})
	}
	consider(run.Fail, j.findNodeCrash())
	consider(run.Fail, failed)
	if runProblem.why == "" {
		consider(j.longStallVerdict())
	}
	consider(run.Fail, j.firstCommandWithVerdict(run.Fail, j.findRunProblem()))
	consider(run.Fail, j.firstExpectationWithVerdict(run.Fail))
	consider(run.Inconclusive, j.findDisagreement())
	consider(run.Inconclusive, uncertainty)
	consider(run.Inconclusive, j.stalledLoadFinding())
	consider(run.Inconclusive, j.firstCommandWithVerdict(run.Inconclusive, finding{}))
	consider(run.Inconclusive, j.findUntestedCluster())
	consider(run.Inconclusive, j.findUnjudgedWriteGap())
	consider(run.Inconclusive, j.findUnknownPosition())
	consider(run.Inconclusive, j.findInconclusiveCheck())
	consider(run.Inconclusive, finding{run.NothingObserved, j.noReadsReason()})
	consider(run.Inconclusive, j.rec.findUnverifiedResource())
	for i := range res.Faults {
		f := res.Faults[i]
		// If the only deviation is a late restart, the crash still happened as the history checks require. Only
		// latencies are affected.
		if f.Bit != run.EffectVerified && f.Measured[run.OnlyRestartLateKey] == true && !j.needsTiming {
			warning := fmt.Sprintf("fault %s %s took effect, but the restart was late: %s", f.ID, f.Kind, f.Why)
			res.Warnings = append(res.Warnings, oneLine(warning))
			f.Bit = run.EffectVerified
		}
		consider(run.Inconclusive, j.findUnverifiedFault(f))
	}
	consider(run.Inconclusive, findUnverifiedLoadEntry(j.rec.loadEntries))
	consider(run.Inconclusive, findUnverifiedAction(res.Actions))
	for i := range res.Fixes {
		consider(run.Inconclusive, unverifiedFixFinding(&res.Fixes[i]))
	}
	consider(run.Inconclusive, j.firstExpectationWithVerdict(run.Inconclusive))
	consider(run.Inconclusive, finding{run.CheckMissed, res.Checklist.DescribeMissed()})
	if found.why == "" {
		found = finding{run.AllChecksPassed, j.passMessage()}
	}
	// If the verdict has a more severe reason, report a node crash or a failure to recover as a warning.
	if hidden := cmp.Or(j.findNodeCrash(), failed); hidden.why != "" && hidden != found {
		res.Warnings = append(res.Warnings, oneLine(hidden.why))
		res.HiddenReason = hidden.reason
	}
	if d := j.findDisagreement(); d.why != "" && d != found {
		res.Warnings = append(res.Warnings, oneLine(d.why))
	}
	if crash.why != "" && found.reason != crash.reason {
		res.Warnings = append(res.Warnings, oneLine(crash.why))
	}
	if c := res.Host.Cause; c != nil && c.Metric == run.BrownoutCPUQuota && !strings.Contains(found.why, res.Host.Why) {
		res.Warnings = append(res.Warnings, res.Host.Why)
	}
	if refused := j.rec.refusedWritesWarning(); refused != "" && j.rec.plan.Load.Source().Keyed {
		res.Warnings = append(res.Warnings, oneLine(refused))
	}
	for _, e := range j.rec.events {
		if e.Type == run.Note && e.Kind == run.WarningNote {
			res.Warnings = append(res.Warnings, oneLine(e.Text))
		}
	}
	res.Warnings = append(res.Warnings, j.httpWarnings()...)
	res.Warnings = append(res.Warnings, j.splitWarnings()...)
	res.Warnings = append(res.Warnings, j.stallWarnings()...)
	res.Warnings = append(res.Warnings, j.tracedCrashWarnings(verdict, found)...)
	res.Warnings = append(res.Warnings, hotFunctionWarnings(res.Faults)...)
	res.Warnings = append(res.Warnings, j.steeringWarnings()...)
	j.rec.countRestarts(res)
	if verdict == run.Violation {
		res.Guarantee = j.assessGuarantees()
		if warning := j.rec.clientProgramWarning(); warning != "" {
			res.Warnings = append(res.Warnings, oneLine(warning))
		}
	} else if verdict == run.Pass {
		res.Warnings = append(res.Warnings, j.rec.unexercisedReplicaWarnings(res.Faults)...)
	}
	j.setVerdict(verdict, found)
	if e, _ := j.rec.lastEvent(run.StepFailed); found.reason == run.SetupFailed {
		res.FailedStep = e.Kind
	}
	res.Load.MoreClients = found.reason == run.LoadNotSent && j.rec.moreClientsWouldHelp()
	j.markInconclusiveIfDiskFull()
	j.markInconclusiveIfOutOfFiles()
	j.markInconclusiveIfAccessDenied()
	j.markInconclusiveIfProxyFailed()
	j.markInconclusiveIfFsyncInterrupted()
}

// setVerdict stores the verdict and its reason, both as a sentence and in parts.
func (j *judgement) setVerdict(verdict run.Verdict, found finding) {
	res := j.res
	note := withPowerLossModelNote(verdict, finding{reason: found.reason}, faultsBeforeViolation(res))
	note = j.rec.withIgnoredComposeKeys(note)

	res.Verdict = verdict
	res.ExitCode = verdict.ExitCode()
	res.Reason = found.reason
	res.Why = oneLine(joinReasons(found.why, note.why))

	if i := slices.IndexFunc(j.checks, func(c run.Check) bool { return c.Verdict == run.Violation }); i >= 0 {
		res.WhyParts = run.WhyParts{Check: j.checks[i].Name, Note: oneLine(joinReasons(j.checks[i].Hint, note.why))}
	} else if found == j.firstExpectationWithVerdict(verdict) {
		i := slices.IndexFunc(res.Expectations, func(e run.Expectation) bool { return e.Verdict == verdict })
		res.WhyParts = run.WhyParts{Expectation: i + 1, Note: oneLine(note.why)}
	}
}

// findUnjudgedWriteGap handles a period without acknowledged writes that was long enough to be a hang. It returns a
// finding if something other than the store may have caused that period, and the zero finding otherwise.
func (j *judgement) findUnjudgedWriteGap() finding {
	p := j.res.Progress
	switch {
	case p.Verdict != verdictUnknown || p.End <= p.Start: // an empty period means that no write was attempted
		return finding{}
	case j.rec.history.clientCrashes.count > 0 && j.rec.clientFailedMostWrites(p):
		crash, _ := j.rec.findClientCrash()
		return crash
	}
	return finding{cmp.Or(p.Reason, run.TestbedLate), p.Why}
}

// oneLine collapses all white space in s, including line breaks, to single spaces.
func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

// findRunProblem returns a finding if the run itself did not go as planned, for example because it was interrupted or
// the testbed failed. The outcome of such a run is unknown.
func (j *judgement) findRunProblem() finding {
	if e, ok := j.rec.lastEvent(run.Interrupted); ok {
		if e.Text == "" {
			return finding{run.WasInterrupted, "interrupted"}
		}
		return finding{run.WasInterrupted, "interrupted: " + e.Text}
	}
	if e, ok := j.rec.lastEvent(run.FaultRemoved); ok {
		return finding{
			run.ChangedByHand,
			fmt.Sprintf("changed by hand: the user healed %s %s early, at %s", e.Fault, e.Kind,
				quantity.TimeOffset(e.T)),
		}
	}
	if e, ok := j.rec.lastEvent(run.PhaseHeld); ok {
		return finding{
			run.ChangedByHand,
			fmt.Sprintf("changed by hand: the user held the phase %s at %s", e.Phase, quantity.TimeOffset(e.T)),
		}
	}
	if j.rec.testbed.tracedCrash != nil && j.rec.testbed.firstFailure == nil {
		return j.rec.findTracedCrash()
	}
	if e, ok := j.rec.lastEvent(run.ToolFailed); ok && j.rec.testbed.firstFailure == nil {
		return finding{run.ToolBroken, e.Text + outputTail(e.Tail)}
	}
	if e, ok := j.rec.lastEvent(run.StepFailed); ok && e.Kind == string(run.LoginRefused) {
		return finding{run.LoginRefused, e.Text}
	} else if ok {
		return finding{run.SetupFailed, e.Text + outputTail(e.Tail)}
	}
	if _, outside := j.findOOMKills(); outside.why != "" {
		return outside
	}
	if crash, invalidatesRun := j.rec.findClientCrash(); invalidatesRun &&
		(j.rec.testbed.firstFailure == nil || j.rec.testbed.firstFailure.Type != run.NodeExited) {
		return crash
	}
	if e := j.rec.testbed.firstFailure; e != nil && e.Type == run.TestbedFailed {
		return finding{run.TestbedBroken, "the testbed failed: " + run.FirstLine(e.Text)}
	} else if e != nil {
		return finding{run.NodeEnded, describeUnexpectedExit(*e)}
	}
	if e, ok := j.rec.lastEvent(run.RunEnded); !ok {
		return finding{run.EndedEarly, "the run did not finish: its event log has no end"}
	} else if e.Text != "" {
		return finding{run.EndedEarly, "the run ended early: " + run.FirstLine(e.Text)}
	}
	// Packets that the link emulator lost have the same effect as an unplanned fault.
	if lost := j.res.Wire.Lost; lost > 0 {
		return finding{
			run.TestbedLate,
			fmt.Sprintf("testbed starved: the link emulator was overloaded and dropped %d packets", lost),
		}
	}
	return finding{}
}

// findNodeCrash returns a finding for a node whose process exited by itself or exceeded its memory limit. The store is
// not blamed if another program killed the process, or interfered with a fault on that node.
func (j *judgement) findNodeCrash() finding {
	if declared, outside := j.findOOMKills(); declared.why != "" || outside.why != "" {
		return declared
	}
	e := j.rec.testbed.firstFailure
	if e == nil {
		return j.rec.findWorkerCrash()
	}
	if e.Type != run.NodeExited {
		return finding{}
	}
	d, err := run.Unpack[run.ExitData](*e)
	tampered := slices.ContainsFunc(j.res.Faults, func(f run.Fault) bool {
		return run.CauseOf(f.Measured) == run.CauseRemovedExternally && slices.Contains(f.Site().Nodes, e.Node) &&
			f.Start <= e.T
	})
	if err != nil || !d.Crashed() || tampered {
		return finding{}
	}
	return finding{run.NodeEnded, describeUnexpectedExit(*e) + j.restartHint(*e)}
}

// describeUnexpectedExit returns the message for a node whose process exited unexpectedly.
func describeUnexpectedExit(e run.Event) string {
	return fmt.Sprintf("%s exited unexpectedly at %s: %s; its log is in %s/%s/", e.Node, quantity.TimeOffset(e.T),
		run.FirstLine(e.Text), run.NodesDir, e.Node)
}

func (j *judgement) firstViolation() finding {
	for _, c := range j.checks {
		if c.Verdict == run.Violation {
			return finding{c.Reason, c.Why}
		}
	}
	if j.res.Replicas.Verdict == replicasDiverged {
		return finding{run.ReplicasDiffer, j.res.Replicas.Why}
	}
	return finding{}
}

// firstExpectationWithVerdict returns the finding of the first expectation with the verdict v.
func (j *judgement) firstExpectationWithVerdict(v run.Verdict) finding {
	for _, e := range j.res.Expectations {
		if e.Verdict == v {
			return finding{cmp.Or(e.Reason, run.ExpectationMissed), fmt.Sprintf("%s: %s", e.Text, e.Why)}
		}
	}
	return finding{}
}

// findInconclusiveCheck returns the finding of the first inconclusive check. It prefers a check that could not decide
// to a check that had no operations to examine.
func (j *judgement) findInconclusiveCheck() (other finding) {
	for _, c := range j.checks {
		if c.Verdict != run.Inconclusive {
			continue
		}
		f := j.rec.testbed.finalReads
		if c.Name == "durable" && f != nil && f.UnreadKeys > 0 && j.rec.plan.Load.HTTP == nil {
			c.Why += fmt.Sprintf("; %d of %d written keys could not be read within %s after the run", f.UnreadKeys,
				f.Keys, quantity.Time(f.DurationNS))
		}
		if c.Reason == run.Undecided {
			return finding{c.Reason, c.Why}
		}
		other = cmp.Or(other, finding{c.Reason, c.Why})
	}
	return other
}

// noReadsReason returns a reason if linearizability is expected but no read completed during the load, or "".
func (j *judgement) noReadsReason() string {
	anyRead := j.rec.findOp(allTime, func(o *history.Op) bool {
		return o.Outcome == history.OK && (o.Kind == history.Get || o.Kind == history.CAS || o.Kind == history.Range)
	}) != nil
	expected := slices.ContainsFunc(j.rec.expectations,
		func(p expectation) bool { return p.err == nil && p.Kind == expect.Linearizable })
	if anyRead || !expected || j.rec.plan.Load.Kind != "" {
		return ""
	}
	return fmt.Sprintf("nothing observed: none of the workload's %d operations was a completed read, "+
		"and the final reads check only the end state", j.rec.measuredOps.Len())
}

// withUnverifiedFault extends cause, the finding behind an inconclusive verdict, with a description of the first
// unverified fault. Either problem may have led to the other.
func (j *judgement) withUnverifiedFault(cause finding) finding {
	if cause.reason == run.SetupFailed || cause.reason == run.ToolBroken || cause.reason == run.LoginRefused {
		return cause // Append nothing, because the message ends with a command's output or a remedy.
	}
	if cause.reason == run.FaultNotHealed {
		return cause // the message already names the fault
	}
	if _, interrupted := j.rec.lastEvent(run.Interrupted); cause.why == "" || interrupted {
		return cause // an interrupt already explains unfinished faults
	}
	for i := range j.res.Faults {
		if f := j.findUnverifiedFault(j.res.Faults[i]); f.why != "" {
			return finding{cause.reason, cause.why + "; " + f.why}
		}
	}
	return cause
}

// unverifiedFaultFinding returns a finding if a fault was not injected, not verified, overlapped no operation or was
// not healed.
func unverifiedFaultFinding(f *run.Fault) finding {
	name := f.ID + " " + f.Kind
	because := explanationSuffix(*f)
	switch {
	case f.Provider == "" && f.End == 0 && f.Start == 0:
		return finding{run.FaultNotFired, fmt.Sprintf("fault %s was never injected%s", name, because)}
	case f.MetNoCluster():
		return finding{run.FaultHadNoEffect, fmt.Sprintf("fault %s tested no cluster%s", name, because)}
	case f.Bit == run.EffectAbsent:
		return finding{run.FaultHadNoEffect, fmt.Sprintf("fault %s did not take effect as requested%s", name, because)}
	case f.Bit != run.EffectVerified:
		return finding{run.FaultUnmeasured, fmt.Sprintf("fault %s could not be verified%s", name, because)}
	case f.Overlap == 0:
		return finding{
			run.FaultOverlappedNoOps,
			fmt.Sprintf("no operation was in flight during fault %s, so its client impact is unknown", name),
		}
	case f.Healed != run.HealedYes:
		return finding{run.FaultNotHealed, fmt.Sprintf("fault %s was not verified as healed%s", name, because)}
	}
	return finding{}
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
func (j *judgement) evaluateExpectations(runProblem finding) {
	unsteady := j.unsteadyBaselineReason()
	// The reason TooLittleData means that a backlog explains the gap. The store caused that backlog, so it is no
	// excuse.
	if gap := j.findUnjudgedWriteGap(); gap.reason != run.TooLittleData {
		runProblem = cmp.Or(runProblem, gap)
	}
	j.res.Expectations = []run.Expectation{}
	for _, p := range j.rec.expectations {
		e, category := j.evaluate(p)
		j.needsTiming = j.needsTiming || category != categoryHistory
		canFail := runProblem.why == "" && (category != categoryRelativeMetric || unsteady == "")
		switch {
		case e.Reason == run.RequestsUnanswered:
			j.explainBoundByUnsentOps(p, &e)
		case category == categoryHistory || e.Verdict == run.Inconclusive:
		case e.Verdict == run.Fail && runProblem.why != "":
			markInconclusive(&e, runProblem)
		case j.applyExcuses(p, &e):
		case category == categoryRelativeMetric && unsteady != "" && j.sameVerdictForBaselineThirds(p, e.Verdict):
			e.Why = joinReasons(e.Why,
				fmt.Sprintf("the baseline was not steady (%s), but each third of it gives the same result", unsteady))
		case category == categoryRelativeMetric && unsteady != "":
			e.Verdict = run.Inconclusive
			e.Reason = run.BaselineUnstable
			e.Why = joinReasons(e.Why, "the baseline was not steady: "+unsteady)
		}
		if canFail && e.Reason == run.LoadNotSent {
			j.failIfUnanswered(p, &e)
		}
		j.excuseReactionToProxyErrors(p, &e)
		j.excuseReactionToTracedCrash(&e)
		j.res.Expectations = append(j.res.Expectations, e)
	}
}

// markInconclusive makes an expectation inconclusive because f may explain its result.
func markInconclusive(e *run.Expectation, f finding) {
	e.Verdict = run.Inconclusive
	e.Reason = f.reason
	e.AddCaveat(f.why)
}
