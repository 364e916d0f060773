package judge

import (
	"iter"
	"slices"

	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// unsteadyBaselineReason returns the reason why the baseline is too unsteady to compare with, or "" if it is steady.
func (j *judgement) unsteadyBaselineReason() string {
	b, ok := record.FindPhase(j.res.Phases, "baseline")
	if !ok {
		return "the run has no baseline phase"
	}

	// A baseline of the minimum length is recorded as slightly shorter: the event log has 1 ns for the time 0, and a
	// load ends with its last reply.
	if missing := stats.MinSteadyTime - (b.End - b.Start); missing > 0 && missing < stats.MinSteadyTime/10 {
		b.Start -= missing
	}

	// If only the summaries at its edges make the baseline too short, what remains of it cannot show any variation.
	covered := loadmetrics.CoveredSpan(j.rec, run.Span{Start: b.Start, End: b.End})
	if covered.Length() < stats.MinSteadyTime && b.End-b.Start >= stats.MinSteadyTime {
		return ""
	}

	start, end := loadmetrics.OfferedTime(j.rec, covered.Start), loadmetrics.OfferedTime(j.rec, covered.End)
	_, why := stats.CheckSteadyState(func(from int64,
		to int64,
	) iter.Seq[stats.Sample] {
		return loadmetrics.LatencySamples(j.rec, from, to)
	}, start, end)
	if why == "" {
		return ""
	}

	// If interference explains the variation, its bound applies instead.
	baseline := j.modelFor(run.Pass).Correct([]run.Span{covered}, 0.5)
	corrected := j.with(func(rec *record.Record) { rec.Correction = baseline })
	if _, remains := stats.CheckSteadyState(func(from, to int64) iter.Seq[stats.Sample] {
		return loadmetrics.LatencySamples(corrected.rec, from, to)
	}, start, end); remains == "" {
		return ""
	}
	return why
}

// sameVerdictForBaselineThirds reports whether an expectation has the verdict v with each third of the baseline as its
// reference. If so, the verdict is reliable even though the baseline was not steady.
func (j *judgement) sameVerdictForBaselineThirds(p record.Expectation, v run.Verdict) bool {
	i := slices.IndexFunc(j.res.Phases, func(p run.Phase) bool { return p.Name == "baseline" })
	if i < 0 {
		return false
	}

	for _, third := range thirdsOf(j.rec, j.res.Phases[i]) {
		part := *j.res
		part.Phases = slices.Clone(j.res.Phases)
		part.Phases[i].Start, part.Phases[i].End = third.Start, third.End
		if p.Metric.Name == metric.TimeToRecover {
			part.Faults = faultResults(j.rec, part.Phases)
		}
		if e := (&judgement{rec: j.rec, res: &part}).evaluate(p); e.Verdict != v {
			return false
		}
	}
	return true
}

// thirdsOf divides a phase into three parts. If a load tool printed summaries, each part has at least a whole one.
func thirdsOf(rec *record.Record, p run.Phase) (thirds [3]run.Span) {
	covered := loadmetrics.CoveredSpan(rec, run.Span{Start: p.Start, End: p.End})
	width := covered.Length() / 3
	for i := range thirds {
		start := covered.Start + int64(i)*width
		middle := run.Span{Start: start + width/2, End: start + width/2 + 1}
		summary := rec.Index().Summaries().Widen([]run.Span{middle})[0]
		thirds[i] = run.Span{Start: min(start, summary.Start), End: max(start+width, summary.End)}
	}
	return thirds
}
