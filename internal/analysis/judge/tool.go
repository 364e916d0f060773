package judge

import (
	"fmt"
	"slices"
	"strings"

	"brownout/checker"
	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// commandChecks judges the recorded outcomes of the plan's check commands.
func commandChecks(rec *record.Record) (out []run.Check) {
	out = steeringChecks(rec)
	for i, p := range rec.Plan.Checks {
		before := len(out)
		for _, r := range rec.Testbed.Checks {
			if r.Index == i {
				out = append(out, judgeCheckCommand(r, p.Name))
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

func judgeCheckCommand(r record.CheckCommandRun, name string) run.Check {
	if r.Node != "" {
		name += " on " + r.Node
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
		return checkers.CheckFromFinding(checker.Finding{
			Name: name, Verdict: checker.OK, Evidence: ran, Why: "exit code 0 after " + quantity.Time(r.DurationNS),
		})
	}
	c.Why = "check " + name + " " + c.Brief + findings.OutputTail(run.Lines(r.Output))
	return c
}

// firstCommandWithVerdict returns the finding of the first check command with the verdict v.
func (j *judgement) firstCommandWithVerdict(v run.Verdict) findings.Finding {
	i := slices.IndexFunc(j.commandChecks, func(c run.Check) bool { return c.Verdict == v })
	if i < 0 {
		return findings.Finding{}
	}
	return findings.Finding{Reason: j.commandChecks[i].Reason, Why: j.commandChecks[i].Why}
}

// assessTool adds a load tool's report to the result. If the tool was broken, so that its requests prove nothing, it
// sets j.toolProblem.
func (j *judgement) assessTool() {
	rec := j.rec
	res := j.res
	res.Load.HTTP = rec.Plan.Load.HTTP != nil
	res.Load.ReadsBack = rec.Plan.Load.HTTP.ReadsBack()
	planned := rec.Plan.Load.Tool
	if planned == nil {
		return
	}
	t := rec.Testbed.Tool
	if t == nil { // There is no report if the run was killed or the tool never worked.
		t = &run.Tool{Command: strings.Join(planned.Command, " "), Source: run.FromLink}
		if rec.Index().Summaries() != nil {
			t.Source = run.FromIntervals
		} else if o := rec.FirstMeasuredOp(); o != nil && o.Node == "" {
			t.Source = run.FromRequestLines
		}
	}
	res.Load.Tool = t
	res.Load.Lateness = run.Quantiles{}
	if e, ok := rec.LastEvent(run.ToolFailed); ok {
		res.Load.Output = run.Lines(e.Text)[1:]
		return
	}
	warn := func(format string, a ...any) {
		res.Warnings = append(res.Warnings, findings.OneLine(fmt.Sprintf(format, a...)))
	}
	first := progress.FirstFaultTime(rec)
	early := slices.DeleteFunc(slices.Clone(rec.Testbed.ToolExits), func(e record.ToolExit) bool {
		return e.At >= first
	})
	switch n := len(early); {
	case n >= progress.MinExitsForBrokenTool:
		res.Load.Output = run.Lines(early[n-1].Output)
		j.toolProblem = findings.Finding{Reason: run.ToolBroken, Why: fmt.Sprintf(
			"the load tool failed %d times before any fault, with exit code %d%s",
			n, early[n-1].ExitCode, findings.OutputTail(run.Lines(early[n-1].Output)))}
	case first == rec.LoadEnd() && !rec.Plan.Load.IsSteered() &&
		rec.FindOp(record.AllTime, record.IsAcknowledgedWrite) == nil:
		j.toolProblem = findings.Finding{
			Reason: run.ToolBroken,
			Why:    "the load tool completed no request during the timeline",
		}
	case n > 0:
		warn("the load tool exited with code %d at %s, before any fault%s", early[0].ExitCode,
			quantity.TimeOffset(early[0].At),
			findings.OutputTail(run.Lines(early[0].Output)))
	}
	if why := t.UnreliableLatency(); why != "" {
		if !t.Multiplexed {
			res.Load.Verdict, res.Load.Why = loadStarved, why
		}
		remedy := "let it print its requests (workload.output)"
		if rec.Plan.Load.IsSteered() {
			remedy = "time the calls in the test"
		}
		warn("latency is not measured: %s; %s", why, remedy)
	}
	if planned.Output.Expected() && t.Source == run.FromLink && rec.Plan.Load.Turns == nil && rec.Testbed.Tool != nil {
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
func (j *judgement) findToolDowntime(p record.Expectation, v run.Verdict) findings.Finding {
	t := j.res.Load.Tool
	if t == nil || t.Source == run.FromLink || p.Err != nil || v != run.Pass || !isHarderIfSlow(p.Expression) ||
		!(countsErrors(p) || p.Metric.IsLatency() || p.Metric.Name == metric.Downtime) {
		return findings.Finding{}
	}
	own, _ := expect.MeasuredPeriods(p.Expression, j.metricSource())
	for _, e := range j.rec.Testbed.ToolExits {
		if e.ExitCode == 0 {
			continue
		}
		resumedAt := j.rec.LoadEnd()
		if o := j.rec.FindOp(run.Span{Start: e.At, End: resumedAt},
			func(o *history.Op) bool { return o.Served() && o.Call > e.At }); o != nil {
			resumedAt = o.Call
		}
		if record.OverlapWith(record.MergeSpans(own), e.At, max(resumedAt, e.At+1)) > 0 {
			why := fmt.Sprintf("the load tool exited with code %d at %s and completed nothing until %s, "+
				"which its output does not count as errors", e.ExitCode, quantity.TimeOffset(e.At),
				quantity.TimeOffset(resumedAt))
			return findings.Finding{Reason: run.NoPercentiles, Why: why}
		}
	}
	return findings.Finding{}
}

// findOpaqueReplies returns a finding if a limit was met that unseen errors among the replies could have broken.
func (j *judgement) findOpaqueReplies(p record.Expectation, v run.Verdict) findings.Finding {
	t := j.res.Load.Tool
	// A tool's summaries have its errors, but its downtime still comes from the link.
	isBlind := t != nil && t.OpaqueReplies && (t.Source == run.FromLink || p.Metric.Name == metric.Downtime)
	countsSuccesses := slices.Contains([]string{metric.Throughput, metric.Downtime, metric.TimeToRecover}, p.Metric.Name)
	needsOutcomes := countsErrors(p) || countsSuccesses
	if !isBlind || p.Err != nil || v != run.Pass || !needsOutcomes || !isHarderIfSlow(p.Expression) {
		return findings.Finding{}
	}
	return findings.Finding{
		Reason: run.LoadUnmeasured,
		Why: "the replies to the load tool are encrypted or of an unknown protocol, so brownout cannot see their " +
			"errors; let the tool print its requests (workload.output)",
	}
}

// findEdgeErrors returns a finding if an expectation's verdict depends on the errors in a load tool's
// summary that spans the period's edge. The baseline and the recovery need no such check,
// because the adjacent fault explains those errors.
func (j *judgement) findEdgeErrors(p record.Expectation, v run.Verdict) findings.Finding {
	if p.Err != nil || j.rec.Index().Summaries() == nil {
		return findings.Finding{}
	}
	_, isPercentile := p.Metric.Quantile()
	dependsOnErrors := countsErrors(p) || isPercentile
	isFaultFree := p.Period.BeforeFaults() || p.Period == metric.Phase("recovery")
	if !dependsOnErrors || isFaultFree {
		return findings.Finding{}
	}

	if j.evaluateWith(p, func(rec *record.Record) { rec.CountEdgeErrors = true }).Verdict == v {
		return findings.Finding{}
	}
	const why = "the load tool reported errors in a summary that lies only partly in that period"
	return findings.Finding{Reason: run.NoPercentiles, Why: why}
}

// stalledLoadFinding returns a finding if the requests of an HTTP load or a load tool were not succeeding at the end.
// Either the load or the store may be the cause.
func (j *judgement) stalledLoadFinding() findings.Finding {
	switch source := j.rec.Plan.Load.Source(); {
	case source.Keyed || j.res.Progress.Verdict != findings.Stalled:
		return findings.Finding{}
	case source.Adjustable:
		return findings.Finding{Reason: run.RequestFailing, Why: j.res.Progress.Why}
	}
	return findings.Finding{Reason: run.ToolBroken, Why: j.res.Progress.Why}
}
