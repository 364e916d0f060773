package judge

import (
	"slices"
	"strings"

	"brownout/checker"
	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/callers"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/nodemetrics"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// evaluate judges one expectation against the run's metrics. An expectation that could not be parsed is inconclusive.
func (j *judgement) evaluate(p record.Expectation) (run.Expectation, record.ExpectationCategory) {
	if p.Err != nil {
		return run.Expectation{
			Text: p.Text, File: j.rec.Plan.File, Line: p.Line, Verdict: run.Inconclusive,
			Reason: run.ExpectationUnsupported, Why: findings.OneLine(p.Err.Error()),
		}, record.CategoryMetric
	}
	if e, ok := j.evaluateNamedCheck(p); ok {
		return e, record.CategoryHistory
	}
	if e, ok := j.evaluateCallers(p); ok {
		return e, record.CategoryHistory
	}
	if p.Kind == expect.LimitsReached {
		e := expect.EvalLimitsReached(j.res.Faults)
		e.Text, e.File, e.Line = p.Text, j.rec.Plan.File, p.Line
		return e, record.CategoryHistory
	}
	if p.IsAboutMajority() { // a partition's outcome already allows for the host and the testbed
		return j.evaluateMajority(p), record.CategoryHistory
	}
	e := expect.Eval(p.Expression, j.adjustedForTelemetry(p).metricSource())
	e.Text = p.Text
	if m := p.Metric; m.IsLatency() { // spell a percentile as the user did, such as p99.9 instead of p999
		e.Why = strings.Replace(e.Why, m.Name, m.SpellingIn(p.Text), 1)
	}
	e.File = j.rec.Plan.File
	e.Line = p.Line
	j.failRecoveryIfNodeFailed(p, &e)
	j.withholdRecoveryIfRequestFails(p, &e)
	switch {
	case p.Kind == expect.Linearizable || p.Kind == expect.Durable:
		return e, record.CategoryHistory
	case p.Reference() == "baseline" || p.Metric.Name == metric.TimeToRecover:
		return e, record.CategoryRelativeMetric
	}
	return e, record.CategoryMetric
}

// evaluateNamedCheck evaluates an expectation that refers to a check by name. It returns false for any other
// expectation, and for the key-value checks, whose outcomes are in the result's Consistency and Durability fields.
func (j *judgement) evaluateNamedCheck(p record.Expectation) (run.Expectation, bool) {
	workload := j.rec.WorkloadName()
	name := p.CheckName(workload)
	_, registers := j.rec.Checker.(checkers.RegisterChecker)
	if name == "" || (p.Kind != expect.NamedCheck && (registers || !j.rec.Plan.Load.Source().Keyed)) {
		return run.Expectation{}, false
	}
	e := expect.EvalCheck(name, j.res.Checks)
	e.File = j.rec.Plan.File
	e.Line = p.Line
	e.Text = p.Text
	if p.Kind != expect.NamedCheck && name != checker.Durable {
		e.Text = name // Show the name of the check that actually ran.
	}
	if broken := j.findRunProblem(); e.Verdict == run.Fail && e.Reason == run.CheckFailed && broken.Why != "" {
		markInconclusive(&e, broken)
	}
	return e, true
}

// adjustedForTelemetry returns the judgement with which to evaluate p, which is usually j. If p limits a telemetry
// series that stayed below the limit despite the disturbances, it returns a copy of j without the disturbance
// correction. A slow host can only raise durations and lag, so the disturbed samples need not be dropped in that case.
func (j *judgement) adjustedForTelemetry(p record.Expectation) *judgement {
	isLevel := p.Kind == expect.Telemetry && (p.Series.Unit == run.Nanoseconds || p.Series.Name == run.ReplicationLag)
	if !isLevel || j.rec.Correction == nil || p.Limit.Form == metric.Ratio {
		return j
	}
	rec := *j.rec
	rec.Correction = nil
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
	source.Series = func(s metric.Series, spans []run.Span) metric.SeriesValue {
		return nodemetrics.MeasureSeries(j.rec, s, spans)
	}
	source.CatchUp = func(s metric.Series, faults []metric.Fault) metric.SeriesValue {
		return nodemetrics.MeasureCatchUp(j.rec, s, faults)
	}
	entries := slices.Concat(j.rec.LoadEntries, actionsAsLoadEntries(j.res.Actions))
	if slices.ContainsFunc(j.rec.Expectations,
		func(p record.Expectation) bool { return p.Metric.Name == "time_to_recover" }) {
		// Recompute the recovery times, because the caller may be correcting for disturbances, or using only a part of
		// the baseline.
		entries = withRecoveryTimes(j.rec, entries, j.res.Phases)
	}
	source.Faults = append(source.Faults, metric.LoadEntriesAsFaults(entries)...)
	for i, a := range j.res.Actions {
		f := &source.Faults[len(source.Faults)-len(j.res.Actions)+i]
		f.Kind = a.Kind
		f.Name = a.Name
		f.Nodes = a.Nodes
	}
}

// evaluateMajority evaluates an expectation on the connected majority. One stall decides it. Without a stall, every
// partition with a connected majority must show progress.
func (j *judgement) evaluateMajority(x record.Expectation) run.Expectation {
	withProgress, withStall := run.Pass, run.Fail
	if x.Kind == expect.MajorityStalls {
		withProgress, withStall = run.Fail, run.Pass
	}
	name := x.PartitionName()
	x.Period.Name = j.rec.Plan.FaultID(x.Period.Name) // a partition lists its faults by id
	e := callers.LacksEvidence("no majority was connected during " + name + ", or no link between replicas was cut")
	rank := 0
	for _, p := range j.res.Partitions {
		if r := slices.Index(progress.OutcomeOrder, p.Outcome); r > rank &&
			slices.ContainsFunc(p.Faults, x.CoversPartition) {
			rank = r
			e = run.Expectation{Verdict: run.Inconclusive, Reason: p.Reason, Why: p.Why}
		}
	}
	switch progress.OutcomeOrder[rank] {
	case run.MajorityProgressed:
		e.Verdict = withProgress
	case run.MajorityStalled:
		e.Verdict = withStall
	}
	e.Text = x.Text
	e.File = j.rec.Plan.File
	e.Line = x.Line
	return e
}

// evaluateCallers evaluates an expectation on callers. It returns false for any other expectation.
func (j *judgement) evaluateCallers(p record.Expectation) (e run.Expectation, ok bool) {
	switch p.Kind {
	case expect.CallsTimeOut:
		e = callers.JudgeCallTimeouts(j.rec, j.res.Faults, p.CallTimeout)
	case expect.NoRetryStorm:
		e = callers.JudgeRetries(callers.CollectRetryEvidence(j.rec, j.res.Faults))
	default:
		return e, false
	}
	e.Text = p.Text
	e.File = j.rec.Plan.File
	e.Line = p.Line
	return e, true
}

// metricSource returns the source from which expectations are evaluated. Its metrics are always computed from the
// individual operations.
func (j *judgement) metricSource() metric.Source {
	source := loadmetrics.NewSource(j.rec)
	source.Phases = j.res.Phases
	source.Fixes = j.res.Fixes
	source.Consistency = j.res.Consistency
	source.Durability = j.res.Durability
	source.Diagnosis = j.res.Diagnosis
	source.Recovery = j.res.Recovery
	source.Load.PerRequest = j.res.Load.PerRequest()

	for _, p := range j.rec.Expectations {
		if p.Err == nil && countsErrors(p) {
			source.ErrorLimits = append(source.ErrorLimits, p.Condition)
		}
	}

	faults := slices.Clone(j.res.Faults)
	// Mark the faults again, because they may have been recomputed, for example to correct for disturbances.
	markNotRecovered(j.rec, faults)
	for _, f := range faults {
		source.Faults = append(source.Faults, metric.Fault{Fault: f, Fired: faultFired(j.rec, f.ID)})
	}
	j.addTelemetryAndEntries(&source)
	return source
}
