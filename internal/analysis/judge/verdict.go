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
	"brownout/internal/stats"
)

// A judgement decides the verdict of a result and writes its reasons. The first verdict that applies wins:
//
//  1. violation: the history is not linearizable, an acknowledged write is lost, or replicas differ.
//  2. fail: the store hung with no fault active, crashed, did not start or did not recover, or an expectation was
//     missed. A missed expectation on timings or counts is inconclusive instead if the testbed was starved, the host
//     was too noisy, a part of the testbed failed, or the run was cut short.
//  3. inconclusive: something that the run should have shown is not known. Unreliable timing does not matter if all
//     expectations are about the history.
//  4. pass.
type judgement struct {
	rec      *record
	res      *run.Result
	checks   []run.Check // the workload's checks
	commands []run.Check // the plan's check commands
	tool     finding     // set if the load tool was broken, so that its requests prove nothing
	timed    bool        // at least one expectation is about timings or counts
}

// A finding is a reason for a verdict: a reason code and a message. The zero value means that nothing was found.
type finding struct {
	kind run.Reason
	why  string
}

func (j *judgement) decide() {
	res := j.res
	broken := j.broken()
	late := j.rec.unfit(res)
	failed, excused := j.storeFailed(broken)
	broken = cmp.Or(excused, broken, j.tool)
	crash, _ := j.rec.clientCrash()
	j.expectations(cmp.Or(broken, crash, late))
	if !j.timed {
		late = finding{}
	}
	doubt := j.withFault(cmp.Or(broken, late))
	verdict := run.Pass
	found := finding{}
	note := func(v run.Verdict, f finding) {
		if f.why != "" && run.Worst(verdict, v) != verdict {
			verdict = v
			found = f
		}
	}
	note(run.Violation, j.violated())
	oom, outsideOOM := j.oomKills()
	note(run.Fail, oom)
	if res.Progress.Verdict == hang && outsideOOM.why == "" {
		note(run.Fail, finding{run.Hang, res.Progress.Why})
	}
	note(run.Fail, j.crashed())
	note(run.Fail, failed)
	if broken.why == "" {
		note(j.longStall())
	}
	note(run.Fail, j.command(run.Fail, j.broken()))
	note(run.Fail, j.missed(run.Fail))
	note(run.Inconclusive, doubt)
	note(run.Inconclusive, j.notResumed())
	note(run.Inconclusive, j.command(run.Inconclusive, finding{}))
	note(run.Inconclusive, j.excusedSilence())
	note(run.Inconclusive, j.undecided())
	note(run.Inconclusive, finding{run.NothingSeen, j.unread()})
	note(run.Inconclusive, j.rec.unverifiedResource())
	for i := range res.Faults {
		f := res.Faults[i]
		// A restart that the host delayed changes latencies, but the crash that the checks need still happened.
		if f.Bit != run.BitYes && f.Measured[run.OnlyLate] == true && !j.timed {
			warning := fmt.Sprintf("fault %s %s took effect, but the restart was late: %s", f.ID, f.Kind, f.Why)
			res.Warnings = append(res.Warnings, oneLine(warning))
			f.Bit = run.BitYes
		}
		note(run.Inconclusive, unverifiedFault(&f))
	}
	note(run.Inconclusive, unverifiedLoad(j.rec.entries))
	note(run.Inconclusive, unverifiedAction(res.Actions))
	for i := range res.Fixes {
		note(run.Inconclusive, unverifiedFix(&res.Fixes[i]))
	}
	note(run.Inconclusive, j.missed(run.Inconclusive))
	if found.why == "" {
		found = finding{run.Held, j.passed()}
	}
	// If a more severe reason outranks a crash or a failure to recover, report that as a warning.
	if also := cmp.Or(j.crashed(), failed); also.why != "" && also != found {
		res.Warnings = append(res.Warnings, oneLine(also.why))
		res.HiddenReason = also.kind
	}
	if crash.why != "" && found.kind != crash.kind {
		res.Warnings = append(res.Warnings, oneLine(crash.why))
	}
	if c := res.Host.Cause; c != nil && c.Metric == run.OuterQuota && !strings.Contains(found.why, res.Host.Why) {
		res.Warnings = append(res.Warnings, res.Host.Why)
	}
	if refused := j.rec.refusedWrites(); refused != "" && j.rec.plan.Load.Source().Keyed {
		res.Warnings = append(res.Warnings, oneLine(refused))
	}
	for _, e := range j.rec.events {
		if e.Type == run.Note && e.Kind == run.WarningNote {
			res.Warnings = append(res.Warnings, oneLine(e.Text))
		}
	}
	j.rec.countRestarts(res)
	if verdict == run.Violation {
		res.Guarantee = j.breach()
		if warning := j.rec.suspectClientProgram(); warning != "" {
			res.Warnings = append(res.Warnings, oneLine(warning))
		}
	} else if verdict == run.Pass {
		res.Warnings = append(res.Warnings, j.rec.unaskedReplicas(res.Faults)...)
	}
	found = withPowerModel(verdict, found, beforeViolation(res))
	found = j.rec.withIgnoredKeys(found)
	res.Verdict, res.ExitCode, res.Reason, res.Why = verdict, verdict.ExitCode(), found.kind, oneLine(found.why)
	if e, _ := j.rec.last(run.StepFailed); found.kind == run.SetupFailed {
		res.FailedStep = e.Kind
	}
	res.Load.MoreClients = found.kind == run.LoadNotSent && j.rec.moreClientsWouldHelp()
	j.excuseFullDisk()
	j.excuseFileLimit()
	j.excuseHostPolicy()
}

// excusedWriteGap returns the reason why a gap in acknowledged writes that was long enough for a hang may not be one.
// It returns the zero finding if there was no such gap.
func (j *judgement) excusedSilence() finding {
	p := j.res.Progress
	switch {
	case p.Verdict != unknown || p.End <= p.Start: // an empty period means that no write was attempted
		return finding{}
	case j.rec.history.crashes.n > 0 && j.rec.crashedWrites(p):
		crash, _ := j.rec.clientCrash()
		return crash
	}
	return finding{cmp.Or(p.Reason, run.TestbedLate), p.Why}
}

// oneLine collapses all white space in s, including line breaks, to single spaces.
func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

// runProblem returns a finding if the run itself did not go as planned, for example because it was interrupted or the
// testbed failed. The outcome of such a run is unknown.
func (j *judgement) broken() finding {
	if e, ok := j.rec.last(run.Interrupted); ok {
		if e.Text == "" {
			return finding{run.WasInterrupted, "interrupted"}
		}
		return finding{run.WasInterrupted, "interrupted: " + e.Text}
	}
	if e, ok := j.rec.last(run.FaultRemoved); ok {
		return finding{
			run.ChangedByHand,
			fmt.Sprintf("changed by hand: the user healed %s %s early, at %s", e.Fault, e.Kind, quantity.At(e.T)),
		}
	}
	if e, ok := j.rec.last(run.PhaseHeld); ok {
		return finding{
			run.ChangedByHand,
			fmt.Sprintf("changed by hand: the user held the phase %s at %s", e.Phase, quantity.At(e.T)),
		}
	}
	if e, ok := j.rec.last(run.ToolFailed); ok && j.rec.bed.ended == nil {
		return finding{run.ToolBroken, e.Text + lastWords(e.Tail)}
	}
	if e, ok := j.rec.last(run.StepFailed); ok && e.Kind == string(run.LoginRefused) {
		return finding{run.LoginRefused, e.Text}
	} else if ok {
		return finding{run.SetupFailed, e.Text + lastWords(e.Tail)}
	}
	if _, outside := j.oomKills(); outside.why != "" {
		return outside
	}
	if crash, voids := j.rec.clientCrash(); voids && (j.rec.bed.ended == nil || j.rec.bed.ended.Type != run.NodeExited) {
		return crash
	}
	if e := j.rec.bed.ended; e != nil && e.Type == run.TestbedFailed {
		return finding{run.TestbedBroken, "the testbed failed: " + run.FirstLine(e.Text)}
	} else if e != nil {
		return finding{run.NodeEnded, ended(*e)}
	}
	if e, ok := j.rec.last(run.RunEnded); !ok {
		return finding{run.EndedEarly, "the run did not finish: its event log has no end"}
	} else if e.Text != "" {
		return finding{run.EndedEarly, "the run ended early: " + run.FirstLine(e.Text)}
	}
	if lost := j.res.Wire.Lost; lost > 0 { // these drops act like an unplanned fault
		return finding{
			run.TestbedLate,
			fmt.Sprintf("testbed starved: the link emulator was overloaded and dropped %d packets", lost),
		}
	}
	return finding{}
}

// nodeCrash returns a finding for a node whose process exited by itself or exceeded its memory limit. The store is not
// blamed if another program killed the process, or interfered with a fault on that node.
func (j *judgement) crashed() finding {
	if declared, outside := j.oomKills(); declared.why != "" || outside.why != "" {
		return declared
	}
	e := j.rec.bed.ended
	if e == nil || e.Type != run.NodeExited {
		return finding{}
	}
	d, err := run.Unpack[run.ExitData](*e)
	tampered := slices.ContainsFunc(j.res.Faults, func(f run.Fault) bool {
		return run.CauseOf(f.Measured) == run.Undone && slices.Contains(f.Nodes, e.Node) && f.Start <= e.T
	})
	if err != nil || !d.Crashed() || tampered {
		return finding{}
	}
	return finding{run.NodeEnded, ended(*e) + j.restartHint(*e)}
}

// describeUnexpectedExit returns the message for a node whose process exited unexpectedly.
func ended(e run.Event) string {
	return fmt.Sprintf("%s exited unexpectedly at %s: %s; its log is in %s/%s/", e.Node, quantity.At(e.T),
		run.FirstLine(e.Text), run.NodesDir, e.Node)
}

func (j *judgement) violated() finding {
	for _, c := range j.checks {
		if c.Verdict == run.Violation {
			return finding{c.Reason, c.Why}
		}
	}
	if j.res.Replicas.Verdict == diverged {
		return finding{run.ReplicasDiffer, j.res.Replicas.Why}
	}
	return finding{}
}

// firstExpectationWith returns the finding of the first expectation with the verdict v.
func (j *judgement) missed(v run.Verdict) finding {
	for _, e := range j.res.Expectations {
		if e.Verdict == v {
			return finding{cmp.Or(e.Reason, run.Missed), fmt.Sprintf("%s: %s", e.Text, e.Why)}
		}
	}
	return finding{}
}

// inconclusiveCheck returns the first inconclusive check. It prefers a check that could not decide to one that had no
// evidence.
func (j *judgement) undecided() (other finding) {
	for _, c := range j.checks {
		if c.Verdict != run.Inconclusive {
			continue
		}
		if f := j.rec.bed.final; c.Name == "durable" && f != nil && f.Unread > 0 {
			c.Why += fmt.Sprintf("; %d of %d written keys could not be read within %s after the run", f.Unread,
				f.Keys, quantity.Time(f.Took))
		}
		if c.Reason == run.Undecided {
			return finding{c.Reason, c.Why}
		}
		other = cmp.Or(other, finding{c.Reason, c.Why})
	}
	return other
}

// noReadsReason returns a reason if linearizability is expected but no read completed during the load, or "".
func (j *judgement) unread() string {
	looked := j.rec.find(always, func(o *history.Op) bool {
		return o.Outcome == history.OK && (o.Kind == history.Get || o.Kind == history.CAS || o.Kind == history.Range)
	}) != nil
	asked := slices.ContainsFunc(j.rec.expected, func(p expectation) bool { return p.err == nil && p.Check == expect.Linearizable })
	if looked || !asked || j.rec.plan.Load.Kind != "" {
		return ""
	}
	return fmt.Sprintf("nothing observed: none of the workload's %d operations was a completed read, "+
		"and the final reads check only the end state", j.rec.table.Len())
}

// withUnverifiedFault appends the first unverified fault to a reason for an inconclusive verdict, since the fault may
// be its cause or its consequence.
func (j *judgement) withFault(doubt finding) finding {
	if doubt.kind == run.SetupFailed || doubt.kind == run.ToolBroken || doubt.kind == run.LoginRefused {
		return doubt // the message ends with a command's output or a remedy
	}
	if doubt.kind == run.FaultNotHealed {
		return doubt // the message already names the fault
	}
	if _, ended := j.rec.last(run.Interrupted); doubt.why == "" || ended {
		return doubt // an interrupt already explains unfinished faults
	}
	for i := range j.res.Faults {
		if f := unverifiedFault(&j.res.Faults[i]); f.why != "" {
			return finding{doubt.kind, doubt.why + "; " + f.why}
		}
	}
	return doubt
}

// unverifiedFault returns a finding if a fault was not injected, not verified, overlapped no operation or was not
// healed.
func unverifiedFault(f *run.Fault) finding {
	name := f.ID + " " + f.Kind
	because := explanation(*f)
	switch {
	case f.Provider == "" && f.End == 0 && f.Start == 0:
		return finding{run.FaultNotFired, fmt.Sprintf("fault %s was never injected%s", name, because)}
	case f.Bit == run.BitNo:
		return finding{run.FaultNotSeen, fmt.Sprintf("fault %s did not take effect as requested%s", name, because)}
	case f.Bit != run.BitYes:
		return finding{run.FaultUnmeasured, fmt.Sprintf("fault %s could not be verified%s", name, because)}
	case f.Overlap == 0:
		return finding{
			run.FaultNotMet,
			fmt.Sprintf("no operation was in flight during fault %s, so its client impact is unknown", name),
		}
	case f.Healed != run.HealedYes:
		return finding{run.FaultNotHealed, fmt.Sprintf("fault %s was not verified as healed%s", name, because)}
	}
	return finding{}
}

// explanationSuffix returns the fault's explanation prefixed with ": ", or "" if it has none.
func explanation(f run.Fault) string {
	if f.Explanation() == "" {
		return ""
	}
	return ": " + f.Explanation()
}

func (j *judgement) passed() string {
	why := fmt.Sprintf("%d of %[1]d expectations met", len(j.res.Expectations))
	if len(j.res.Expectations) == 0 {
		why = "no expectations"
	}
	for _, c := range j.checks {
		if c.Reason == run.NothingSeen {
			why += ", " + c.Name + " not checked"
		} else {
			why += ", " + c.Why
		}
	}
	if n := len(j.commands); n > 0 {
		why += fmt.Sprintf(", %d of %[1]d checks passed", n)
	}
	if j.res.Load.HTTP {
		why += ", consistency not checked"
	}
	return why
}

// evaluateExpectations evaluates every expectation, and makes those inconclusive whose result cannot be trusted.
// runProblem, if set, excuses every missed expectation on timings or counts.
func (j *judgement) expectations(doubt finding) {
	unsteady := j.unsteady()
	excuse := doubt
	// TooLittle means a backlog, which the store caused
	if silence := j.excusedSilence(); silence.kind != run.TooLittle {
		excuse = cmp.Or(excuse, silence)
	}
	if !j.rec.bed.byPeriod() {
		excuse = cmp.Or(excuse, j.rec.busy())
	}
	j.res.Expectations = []run.Expectation{}
	for _, p := range j.rec.expected {
		e, about := j.evaluate(p)
		j.timed = j.timed || about != aboutHistory
		why := cmp.Or(excuse, j.rec.stalled(p))
		switch {
		case about == aboutHistory || e.Verdict == run.Inconclusive:
		case e.Verdict == run.Fail && why.why != "":
			doubtful(&e, why)
		case j.disturbed(p, &e):
		case about == aboutBaseline && unsteady != "" && j.holdsByParts(p, e.Verdict):
			e.Why = join(e.Why, fmt.Sprintf("the baseline was not steady (%s), but each third of it gives the same result", unsteady))
		case about == aboutBaseline && unsteady != "":
			e.Verdict = run.Inconclusive
			e.Reason = run.Unsteady
			e.Why = join(e.Why, "the baseline was not steady: "+unsteady)
		}
		j.res.Expectations = append(j.res.Expectations, e)
	}
}

// markInconclusive makes an expectation inconclusive because f may explain its result.
func doubtful(e *run.Expectation, f finding) {
	e.Verdict = run.Inconclusive
	e.Reason = f.kind
	e.AddCaveat(f.why)
}

// sameVerdictForBaselineThirds reports whether an expectation has the verdict v with each third of the baseline as its
// reference. If so, the verdict is reliable even though the baseline was not steady.
func (j *judgement) holdsByParts(p expectation, v run.Verdict) bool {
	b, ok := phase(j.res.Phases, "baseline")
	if !ok {
		return false
	}
	const parts = 3
	width := (b.End - b.Start) / parts
	for i := range int64(parts) {
		phases := slices.Clone(j.res.Phases)
		for k := range phases {
			if phases[k].Name == "baseline" {
				phases[k].Start = b.Start + i*width
				phases[k].End = phases[k].Start + width
			}
		}
		part := *j.res
		part.Phases = phases
		if p.Metric.Name == "time_to_recover" {
			part.Faults = j.rec.faults(phases)
		}
		if e, _ := (&judgement{rec: j.rec, res: &part}).evaluate(p); e.Verdict != v {
			return false
		}
	}
	return true
}

// unsteadyBaselineReason returns the reason why the baseline is too unsteady to compare with, or "" if it is steady.
func (j *judgement) unsteady() string {
	b, ok := phase(j.res.Phases, "baseline")
	if !ok {
		return "the run has no baseline phase"
	}
	_, why := stats.Steady(j.rec.samples, j.rec.offered(b.Start), j.rec.offered(b.End))
	return why
}
