package judge

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/checker"
	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

const (
	// minExitsForBrokenTool is how often a load tool must exit with an error, before any fault, to count as broken.
	minExitsForBrokenTool = 3
	// loadResumeTimeout is the minimum time after the last fault that a load tool is given to complete a request again.
	loadResumeTimeout = 2 * time.Second
	// maxCaptureDropShare is the fraction of packets that the packet capture may drop.
	maxCaptureDropShare = 0.001
)

// A toolExit is an exit of the load tool with a non-zero code.
type toolExit struct {
	at int64
	run.ToolExitData
}

// A checkCommandRun is one execution of a check command.
type checkCommandRun struct {
	node string // the node on which the command ran; "" for the clients' namespace
	run.CheckData
}

// outputTail formats the last two lines of a command's output as a suffix for a one-line reason.
func outputTail(lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return fmt.Sprintf("; its output ends: %.300s", strings.Join(lines[max(len(lines)-2, 0):], " | "))
}

// commandChecks judges the recorded outcomes of the plan's check commands.
func (rec *record) commandChecks() (out []run.Check) {
	out = rec.steeringChecks()
	for i, p := range rec.plan.Checks {
		before := len(out)
		for _, r := range rec.testbed.checks {
			if r.Index == i {
				out = append(out, r.judge(p.Name))
			}
		}
		if len(out) == before {
			const notRun = "did not run: the run did not reach a recovered cluster"
			out = append(out, run.Check{
				Name: p.Name, Verdict: run.Inconclusive, Reason: run.CheckNotRun,
				Why: "check " + p.Name + " " + notRun, Brief: notRun,
			})
		}
	}
	return out
}

func (r checkCommandRun) judge(name string) run.Check {
	if r.node != "" {
		name += " on " + r.node
	}
	c := run.Check{Name: name, Verdict: run.Inconclusive, Reason: run.CheckNotRun, Output: run.Lines(r.Output)}
	ran := checker.Evidence{N: 1, Unit: "execution"}
	switch {
	case r.Error != "":
		c.Brief = "did not finish: " + r.Error
	case r.ExitCode == 126 || r.ExitCode == 127: // a shell's codes for a program that it cannot execute
		c.Brief = fmt.Sprintf("could not be started (exit code %d)", r.ExitCode)
	case r.ExitCode != 0:
		c.Evidence = run.Evidence(ran)
		c.Verdict = run.Fail
		c.Reason = run.CheckFailed
		c.Brief = fmt.Sprintf("failed with exit code %d", r.ExitCode)
	default:
		return checkFromFinding(checker.Finding{
			Name: name, Verdict: checker.OK, Evidence: ran, Why: "exit code 0 after " + quantity.Time(r.DurationNS),
		})
	}
	c.Why = "check " + name + " " + c.Brief + outputTail(run.Lines(r.Output))
	return c
}

// firstCommandWithVerdict returns the finding of the first check command with the verdict v. It returns the zero
// finding if runProblem is set.
func (j *judgement) firstCommandWithVerdict(v run.Verdict, runProblem finding) finding {
	i := slices.IndexFunc(j.commandChecks, func(c run.Check) bool { return c.Verdict == v })
	if i < 0 || runProblem.why != "" {
		return finding{}
	}
	return finding{j.commandChecks[i].Reason, j.commandChecks[i].Why}
}

// firstFaultTime returns the time at which the first fault was injected, or the end of the load if there was none.
func (rec *record) firstFaultTime() int64 {
	first := rec.loadEnd()
	for _, e := range rec.events {
		if e.Type == run.FaultFired {
			first = min(first, e.T)
		}
	}
	return first
}

// assessTool adds a load tool's report to the result. If the tool was broken, so that its requests prove nothing, it
// sets j.toolProblem.
func (j *judgement) assessTool() {
	rec := j.rec
	res := j.res
	res.Load.HTTP = rec.plan.Load.HTTP != nil
	res.Load.ReadsBack = rec.plan.Load.HTTP.ReadsBack()
	planned := rec.plan.Load.Tool
	if planned == nil {
		return
	}
	t := rec.testbed.tool
	if t == nil { // There is no report if the run was killed or the tool never worked.
		t = &run.Tool{Command: strings.Join(planned.Command, " "), Source: run.FromLink}
		if rec.index().summaries() != nil {
			t.Source = run.FromIntervals
		} else if o := rec.firstMeasuredOp(); o != nil && o.Node == "" {
			t.Source = run.FromRequestLines
		}
	}
	res.Load.Tool = t
	res.Load.Lateness = run.Quantiles{}
	if e, ok := rec.lastEvent(run.ToolFailed); ok {
		res.Load.Output = run.Lines(e.Text)[1:]
		return
	}
	warn := func(format string, a ...any) { res.Warnings = append(res.Warnings, oneLine(fmt.Sprintf(format, a...))) }
	first := rec.firstFaultTime()
	early := slices.DeleteFunc(slices.Clone(rec.testbed.toolExits), func(e toolExit) bool { return e.at >= first })
	switch n := len(early); {
	case n >= minExitsForBrokenTool:
		res.Load.Output = run.Lines(early[n-1].Output)
		j.toolProblem = finding{run.ToolBroken, fmt.Sprintf(
			"the load tool failed %d times before any fault, with exit code %d%s",
			n, early[n-1].ExitCode, outputTail(run.Lines(early[n-1].Output)))}
	case first == rec.loadEnd() && !rec.plan.Load.IsSteered() && rec.findOp(allTime, isAcknowledgedWrite) == nil:
		j.toolProblem = finding{run.ToolBroken, "the load tool completed no request during the timeline"}
	case n > 0:
		warn("the load tool exited with code %d at %s, before any fault%s", early[0].ExitCode,
			quantity.TimeOffset(early[0].at),
			outputTail(run.Lines(early[0].Output)))
	}
	if float64(t.Dropped) > maxCaptureDropShare*float64(t.Packets+t.Dropped) {
		res.Load.Verdict = loadStarved
		res.Load.Why = fmt.Sprintf("the capture on the clients' link dropped %d of %d packets, so requests are missing",
			t.Dropped, t.Packets+t.Dropped)
	}
	if t.Multiplexed && rec.plan.Load.IsSteered() {
		warn("the test speaks HTTP/2, so the counts and latencies below are not those of its calls; time them in the test")
	} else if t.Multiplexed {
		warn("the load tool speaks HTTP/2, whose replies cannot be matched to requests on the link; " +
			"take latency from its output (workload.output)")
	}
	if planned.Output.Expected() && t.Source == run.FromLink && rec.plan.Load.Turns == nil && rec.testbed.tool != nil {
		needs := ""
		if preset, ok := plan.OutputPresets[planned.Output.Format]; ok {
			needs = "; " + planned.Output.Format + " needs " + preset.Needs
		}
		warn("no line of the load tool's output matched workload.output during the timeline (see %s); "+
			"latency and throughput come from the clients' link%s", run.LoadLogFile, needs)
	}
}

// findToolDowntime returns a finding if an expectation on errors or latency passed in a period in which the load tool
// was down. Such a pass is unreliable, because the tool's output omits the requests that it could not send.
func (j *judgement) findToolDowntime(p expectation, v run.Verdict) finding {
	t := j.res.Load.Tool
	if t == nil || t.Source == run.FromLink || p.err != nil || v != run.Pass || !isHarderIfSlow(p.Expression) ||
		!(p.countsErrors() || p.Metric.IsLatency() || p.Metric.Name == metric.Downtime) {
		return finding{}
	}
	own, _ := expect.MeasuredPeriods(p.Expression, j.metricSource())
	for _, e := range j.rec.testbed.toolExits {
		if e.ExitCode == 0 {
			continue
		}
		resumedAt := j.rec.loadEnd()
		if o := j.rec.findOp(run.Span{Start: e.at, End: resumedAt},
			func(o *history.Op) bool { return o.Served() && o.Call > e.at }); o != nil {
			resumedAt = o.Call
		}
		if overlapWith(mergeSpans(own), e.at, max(resumedAt, e.at+1)) > 0 {
			why := fmt.Sprintf("the load tool exited with code %d at %s and completed nothing until %s, "+
				"which its output does not count as errors", e.ExitCode, quantity.TimeOffset(e.at),
				quantity.TimeOffset(resumedAt))
			return finding{run.NoPercentiles, why}
		}
	}
	return finding{}
}

// findEdgeErrors returns a finding if an expectation's verdict depends on the errors in a load tool's
// summary that spans the period's edge. The baseline and the recovery need no such check,
// because the adjacent fault explains those errors.
func (j *judgement) findEdgeErrors(p expectation, v run.Verdict) finding {
	if p.err != nil || j.rec.index().summaries() == nil {
		return finding{}
	}
	_, isPercentile := p.Metric.Quantile()
	dependsOnErrors := p.countsErrors() || isPercentile
	isFaultFree := p.Period.BeforeFaults() || p.Period == metric.Phase("recovery")
	if !dependsOnErrors || isFaultFree {
		return finding{}
	}

	if j.evaluateWith(p, func(rec *record) { rec.countEdgeErrors = true }).Verdict == v {
		return finding{}
	}
	const why = "the load tool reported errors in a summary that lies only partly in that period"
	return finding{run.NoPercentiles, why}
}

// toolProgress judges whether a load tool's requests kept succeeding until the end of the load. The verdict is never a
// hang of the store, because the tool may be stuck on a dead connection or connected to a former leader.
func (rec *record) toolProgress(faults []run.Fault) run.Progress {
	if rec.plan.Load.IsSteered() {
		return run.Progress{Verdict: run.NotChecked, Why: "the test decides when it sends requests"}
	}

	faultFree := rec.faultFreeSpans(faults)
	end := rec.loadEnd()
	first := rec.firstFaultTime()
	if rec.testbed.tool == nil || len(rec.plan.Phases) == 0 {
		return run.Progress{Verdict: run.NotChecked, Why: "the load tool did not run to the end"}
	}
	// last is the time of the last success, and normalGap the longest time between successes before any fault.
	last := int64(0)
	normalGap := rec.testbed.tool.Interval
	var acks []int64
	for part := range rec.splitForSorting(allTime) {
		acks = acks[:0]
		for o := range rec.opsDuring(part.Start, part.End) {
			if o.Outcome == history.OK && part.Contains(o.Return) {
				acks = append(acks, o.Return)
			}
		}
		slices.Sort(acks)
		for _, at := range acks {
			if at < first {
				normalGap = max(normalGap, at-last)
			}
			last = at
		}
	}
	if len(faultFree) == 0 || faultFree[len(faultFree)-1].End != end {
		recovery := rec.plan.Phases[len(rec.plan.Phases)-1].Name == "recovery"
		if recovery && end-last >= max(int64(time.Second), 3*normalGap) {
			return run.Progress{
				Verdict: progressStalled, Start: last, End: end,
				Why: fmt.Sprintf("the load tool completed no "+
					"request in the last %s, and the timeline ended before the nodes were back",
					quantity.Time(end-last)),
			}
		}
		return run.Progress{Verdict: run.NotChecked, Why: "a fault lasted to the end of the load"}
	}
	since := max(last, faultFree[len(faultFree)-1].Start)
	silent := end-since >= max(int64(loadResumeTimeout), 3*normalGap)
	// Also look at the tool's exits, because a tool that keeps failing still completes some requests each time it
	// connects.
	failing := slices.DeleteFunc(slices.Clone(rec.testbed.toolExits), func(e toolExit) bool {
		return e.at < max(faultFree[len(faultFree)-1].Start, end-int64(hangThreshold))
	})
	p := run.Progress{Verdict: progressStalled, Start: last, End: end}
	switch n := len(failing); {
	case n >= 2 && end-failing[n-1].at < int64(loadResumeTimeout)*3/5 &&
		failing[n-1].at-failing[0].at >= int64(time.Second):
		p.Start = failing[0].at
		p.Why = fmt.Sprintf("the load tool kept failing from %s to the end, with no fault active%s",
			quantity.TimeOffset(p.Start), outputTail(run.Lines(failing[n-1].Output)))
	case silent:
		p.Why = fmt.Sprintf("the load tool completed no request in the last %s, although no fault was active for %s",
			quantity.Time(end-last), quantity.Time(end-since))
	default:
		return run.Progress{Verdict: verdictOK}
	}
	return p
}

// stalledLoadFinding returns a finding if the requests of an HTTP load or a load tool were not succeeding at the end.
// Either the load or the store may be the cause.
func (j *judgement) stalledLoadFinding() finding {
	switch source := j.rec.plan.Load.Source(); {
	case source.Keyed || j.res.Progress.Verdict != progressStalled:
		return finding{}
	case source.Adjustable:
		return finding{run.RequestFailing, j.res.Progress.Why}
	}
	return finding{run.ToolBroken, j.res.Progress.Why}
}

// wasToolActiveJustBefore reports whether a load tool completed a request just before a fault. If so, its requests in
// flight overlapped the fault, even though its output does not show them.
func (rec *record) wasToolActiveJustBefore(f *run.Fault) bool {
	t := rec.testbed.tool
	if t == nil || rec.plan.Load.IsSteered() {
		return false
	}
	before := run.Span{Start: f.Start - t.Interval - int64(100*time.Millisecond), End: f.Start + 1}
	return rec.findOp(before, func(o *history.Op) bool { return before.Contains(o.Return) }) != nil
}
