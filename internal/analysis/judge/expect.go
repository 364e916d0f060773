package judge

import (
	"fmt"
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

// needsTiming reports whether an expectation is about timings or counts.
func (j *judgement) needsTiming() bool {
	return slices.ContainsFunc(j.rec.Expectations, func(p record.Expectation) bool {
		return p.Category() != record.CategoryHistory
	})
}

// evaluateExpectations evaluates every expectation, and makes those inconclusive whose result cannot be trusted.
func (j *judgement) evaluateExpectations() {
	unsteady := j.unsteadyBaselineReason()
	j.res.Expectations = []run.Expectation{}

	for _, p := range j.rec.Expectations {
		e, category := j.evaluate(p), p.Category()
		lacksBaseline := category == record.CategoryRelativeMetric && unsteady != ""
		ifMissed, ifMet := j.doubtsAboutExpectation(p)

		switch {
		case e.Reason == run.RequestsUnanswered:
			j.explainBoundByUnsentOps(p, &e)
		case e.Verdict == run.Fail && ifMissed.Why != "":
			markInconclusive(&e, ifMissed.Finding)
		case category == record.CategoryHistory || e.Verdict == run.Inconclusive:
		case e.Verdict == run.Pass && ifMet.Why != "":
			markInconclusive(&e, ifMet.Finding)
		case j.applyExcuses(p, &e):
		case lacksBaseline && j.sameVerdictForBaselineThirds(p, e.Verdict):
			e.Why = findings.JoinReasons(e.Why,
				fmt.Sprintf("the baseline was not steady (%s), but each third of it gives the same result", unsteady))
		case lacksBaseline:
			e.Verdict = run.Inconclusive
			e.Reason = run.BaselineUnstable
			e.Why = findings.JoinReasons(e.Why, "the baseline was not steady: "+unsteady)
		}

		if canFail := ifMissed.Why == "" && !lacksBaseline; canFail && e.Reason == run.LoadNotSent {
			j.failIfUnanswered(p, &e)
		}
		j.explainFixedPool(p, &e)
		j.addScope(p, &e)
		j.res.Expectations = append(j.res.Expectations, e)
	}
}

// addScope adds to a limit that was met what its text does not say: its period, and a longer outage outside that.
func (j *judgement) addScope(p record.Expectation, e *run.Expectation) {
	isLimit := p.Kind == expect.Comparison || p.Kind == expect.Telemetry
	if e.Verdict != run.Pass || e.Observed == nil || !isLimit || p.CountsFromHeal() {
		return
	}

	if _, hasFaultPhase := record.FindPhase(j.res.Phases, "fault"); hasFaultPhase && p.Period.Name == "" {
		e.Period = "in fault"
	}
	if p.Metric.Name != metric.Downtime {
		return
	}

	outage := loadmetrics.LongestOutage(j.rec, p.Metric.Ops(), j.res.Phases)
	if outage != nil && float64(outage.Length()) > *e.Observed {
		e.LongerOutage = outage
	}
}

// markInconclusive makes an expectation inconclusive because f may explain its result.
func markInconclusive(e *run.Expectation, f findings.Finding) {
	e.Verdict = run.Inconclusive
	e.Reason = f.Reason
	e.AddCaveat(f.Why)
}

// evaluate judges one expectation against the run's metrics. An expectation that could not be parsed is inconclusive.
func (j *judgement) evaluate(p record.Expectation) (e run.Expectation) {
	switch named, isNamed := j.evaluateNamedCheck(p); {
	case p.Err != nil:
		e = run.Expectation{Verdict: run.Inconclusive, Reason: run.ExpectationUnsupported}
		e.Why = findings.OneLine(p.Err.Error())
	case isNamed:
		return named
	case p.Kind == expect.CallsTimeOut:
		e = callers.JudgeCallTimeouts(j.rec, j.res.Faults, p.CallTimeout)
	case p.Kind == expect.NoRetryStorm:
		e = callers.JudgeRetries(callers.CollectRetryEvidence(j.rec, j.res.Faults))
	case p.Kind == expect.LimitsReached:
		e = expect.EvalLimitsReached(j.res.Faults)
	case p.IsAboutMajority():
		e = j.evaluateMajority(p)
	default:
		e = expect.Eval(p.Expression, j.adjustedForTelemetry(p).metricSource())
		if m := p.Metric; m.IsLatency() { // spell a percentile as the user did, such as p99.9 instead of p999
			e.Why = strings.Replace(e.Why, m.Name, m.SpellingIn(p.Text), 1)
		}
		j.failRecoveryIfNodeFailed(p, &e)
		j.withholdRecoveryIfRequestFails(p, &e)
	}

	e.Text, e.File, e.Line = p.Text, j.rec.Plan.File, p.Line
	return e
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
	return e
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
