package judge

import (
	"slices"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// correctionFor returns the correction of a metric in a period.
func correctionFor(model *interference.Model, q metric.Query, period []run.Span) *interference.Correction {
	quantile, isQuantile := q.Quantile()
	if q.IsSeries() {
		quantile, isQuantile = q.Series.Quantile()
	}
	switch {
	case q.IsOutcome() || q.Name == metric.TimeToRecover || q.Name == metric.Downtime: // set by the slowest requests
		quantile = 1
	case !isQuantile:
		quantile = 0.5
	}
	return model.Correct(record.MergeSpans(period), quantile)
}

// unboundedRate stands for a rate in a period of which no time remains once the losses are removed.
const unboundedRate = 1e12

// withBound returns m, the measurement of a query in a period, with the bound of what a model's losses did to it.
func (j *judgement) withBound(
	model *interference.Model, q metric.Query, period []run.Span, m metric.Measurement,
) metric.Measurement {
	if _, anyLoss := model.Worst(record.MergeSpans(period)...); !anyLoss || m.Problem != "" || q.CountsFromHeal() {
		return m
	}
	c := correctionFor(model, q, period)
	source := j.with(func(rec *record.Record) { rec.Correction = c }).metricSource()
	quiet := q.MeasureOver(source, metric.SamplePolicy{}, period, "")

	m.InterferenceLevel = c.Level()
	switch {
	case !q.IsRate():
		m.Interference = max(m.Value-quiet.Value, 0)
	case quiet.Problem == "":
		m.Interference = max(quiet.Value-m.Value, 0)
	default:
		m.Interference = unboundedRate
	}
	return m
}

// estimate measures a query in a period, with and without the losses of a model.
func (j *judgement) estimate(model *interference.Model, q metric.Query, period []run.Span) interference.Estimate {
	measured := q.MeasureOver(j.metricSource(), metric.SamplePolicy{}, period, "")
	return q.Estimate(j.withBound(model, q, period, measured).AtPlannedLoad())
}

// assessHost describes the host's noise.
func assessHost(rec *record.Record, phases []run.Phase) run.Noise {
	host := rec.HostMeasurements().Summary(run.Span{End: rec.LoadEnd()})
	if starvation, why := progress.FindStarvationInBaseline(rec, phases); why != "" {
		starvation.MarkNoisy(&host, "")
	}
	if host.Noise == interference.Noisy || !rec.Testbed.HasStallTimes() {
		return host
	}

	for _, p := range phases {
		known := slices.ContainsFunc(rec.Testbed.HostPhases, func(h record.HostPhaseData) bool {
			covers := h.Phase == p.Name || rec.Plan.Load.IsSteered()
			return covers && h.ForeignCPU != nil && h.StolenCPU != nil
		})
		if !known && interference.IsJudged(p.Name) && p.End > p.Start {
			host.Noise = findings.Unknown
			host.Why = "the CPU use of other programs on the host was not measured in " + p.Name
			break
		}
	}
	return host
}
