package judge

import (
	"slices"
	"strings"

	"brownout/checker"
	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// An expectationCategory classifies an expectation by what it measures. It determines which disturbances can make the
// expectation inconclusive.
type expectationCategory int

const (
	categoryHistory        expectationCategory = iota // linearizability or durability, which do not depend on timing
	categoryMetric                                    // a latency or a count, compared with a fixed limit
	categoryRelativeMetric                            // a latency or a count, compared with the baseline
)

// An expectation is one line of the plan's expect section, together with its parsed form.
type expectation struct {
	plan.Expectation
	expect.Expression
	err error // the error if the line could not be parsed, for example because another version wrote the plan
}

func parseExpectations(pl *plan.Plan) []expectation {
	out := make([]expectation, len(pl.Expect))
	for i, p := range pl.Expect {
		s, err := expect.Parse(p.Text, metric.OpNames(pl.Load)...)
		out[i] = expectation{p, s, err}
	}
	return out
}

// evaluate judges one expectation against the run's metrics. An expectation that could not be parsed is inconclusive.
func (j *judgement) evaluate(p expectation) (run.Expectation, expectationCategory) {
	if p.err != nil {
		return run.Expectation{
			Text: p.Text, File: j.rec.plan.File, Line: p.Line, Verdict: run.Inconclusive,
			Reason: run.ExpectationUnsupported, Why: oneLine(p.err.Error()),
		}, categoryMetric
	}
	if e, ok := j.evaluateNamedCheck(p); ok {
		return e, categoryHistory
	}
	if e, ok := j.evaluateCallers(p); ok {
		return e, categoryHistory
	}
	if p.Kind == expect.LimitsReached {
		e := expect.EvalLimitsReached(j.res.Faults)
		e.Text, e.File, e.Line = p.Text, j.rec.plan.File, p.Line
		return e, categoryHistory
	}
	if p.IsAboutMajority() { // a partition's outcome already allows for the host and the testbed
		return j.evaluateMajority(p), categoryHistory
	}
	e := expect.Eval(p.Expression, j.adjustedForTelemetry(p).metricSource())
	e.Text = p.Text
	if m := p.Metric; m.IsLatency() { // spell a percentile as the user did, such as p99.9 instead of p999
		e.Why = strings.Replace(e.Why, m.Name, m.SpellingIn(p.Text), 1)
	}
	e.File = j.rec.plan.File
	e.Line = p.Line
	j.failRecoveryIfNodeFailed(p, &e)
	j.withholdRecoveryIfRequestFails(p, &e)
	switch {
	case p.Kind == expect.Linearizable || p.Kind == expect.Durable:
		return e, categoryHistory
	case p.Reference() == "baseline" || p.Metric.Name == metric.TimeToRecover:
		return e, categoryRelativeMetric
	}
	return e, categoryMetric
}

// evaluateNamedCheck evaluates an expectation that refers to a check by name. It returns false for any other
// expectation, and for the key-value checks, whose outcomes are in the result's Consistency and Durability fields.
func (j *judgement) evaluateNamedCheck(p expectation) (run.Expectation, bool) {
	workload := j.rec.workloadName()
	name := p.CheckName(workload)
	_, registers := j.rec.checker.(registerChecker)
	if name == "" || (p.Kind != expect.NamedCheck && (registers || !j.rec.plan.Load.Source().Keyed)) {
		return run.Expectation{}, false
	}
	e := expect.EvalCheck(name, j.res.Checks)
	e.File = j.rec.plan.File
	e.Line = p.Line
	e.Text = p.Text
	if p.Kind != expect.NamedCheck && name != checker.Durable {
		e.Text = name // Show the name of the check that actually ran.
	}
	if broken := j.findRunProblem(); e.Verdict == run.Fail && e.Reason == run.CheckFailed && broken.why != "" {
		markInconclusive(&e, broken)
	}
	return e, true
}

// adjustedForTelemetry returns the judgement with which to evaluate p, which is usually j. If p limits a telemetry
// series that stayed below the limit despite the disturbances, it returns a copy of j without the disturbance
// correction. A slow host can only raise durations and lag, so the disturbed samples need not be dropped in that case.
func (j *judgement) adjustedForTelemetry(p expectation) *judgement {
	isLevel := p.Kind == expect.Telemetry && (p.Series.Unit == run.Nanoseconds || p.Series.Name == run.ReplicationLag)
	if !isLevel || j.rec.correction == nil || p.Limit.Form == metric.Ratio {
		return j
	}
	rec := *j.rec
	rec.correction = nil
	uncorrected := &judgement{rec: &rec, res: j.res}
	if passed := expect.Eval(p.Expression,
		uncorrected.metricSource()).Verdict == run.Pass; passed != (p.Cmp[0] == '>') {
		return uncorrected
	}
	return j
}

// addTelemetryAndEntries sets the functions of source that read telemetry. It also adds the load entries and actions to
// source.Faults, so that an expectation can refer to their periods.
func (j *judgement) addTelemetryAndEntries(source *metric.Source) {
	source.Series = j.rec.measureSeries
	source.CatchUp = j.rec.measureCatchUp
	entries := slices.Concat(j.rec.loadEntries, actionsAsLoadEntries(j.res.Actions))
	if slices.ContainsFunc(j.rec.expectations, func(p expectation) bool { return p.Metric.Name == "time_to_recover" }) {
		// Recompute the recovery times, because the caller may be correcting for disturbances, or using only a part of
		// the baseline.
		entries = j.rec.withRecoveryTimes(entries, j.res.Phases)
	}
	source.Faults = append(source.Faults, metric.LoadEntriesAsFaults(entries)...)
	for i, a := range j.res.Actions {
		f := &source.Faults[len(source.Faults)-len(j.res.Actions)+i]
		f.Kind = a.Kind
		f.Name = a.Name
		f.Nodes = a.Nodes
	}
}
