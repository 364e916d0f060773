package judge

import (
	"iter"
	"slices"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// This file connects package interference to the run's plan and metrics.

// plannedCauses holds, for each observation, the effects of a fault that can explain it.
var plannedCauses = map[run.StallKind]plan.Effects{
	run.NodeStopped:       plan.EndsProcess | plan.StallsProcess,
	run.NodeFrozen:        plan.EndsProcess | plan.StallsProcess,
	run.NodeThrottled:     plan.StarvesProcess,
	run.NodeUnreachable:   plan.EndsProcess | plan.AltersPackets,
	run.SupervisorStalled: plan.LoadsHostCPU,
	interference.SlowDisk: plan.LoadsHostDisk,
	interference.Election: plan.EndsProcess | plan.StallsProcess | plan.DelaysCode | plan.AltersPackets,
}

// hostMeasurements returns what the run measured about its host, its testbed and its nodes.
func (rec *record) hostMeasurements() interference.Recorded {
	r := interference.Recorded{
		Load: rec.testbed.load, LinkEmulator: rec.testbed.linkEmulator, Stalls: rec.testbed.nodeStalls,
		Planned: func(what run.StallKind, node string, during run.Span) bool {
			return rec.isFaultActive(node, during, plannedCauses[what])
		},
	}
	for _, h := range rec.testbed.hostPhases {
		phase := interference.Phase{Name: h.phase, Span: rec.plannedSpan(h.phase), HostData: h.HostData}
		r.Phases = append(r.Phases, phase)
	}
	for _, leader := range rec.testbed.leaders {
		if leader.node != "" {
			r.Elections = append(r.Elections, leader.at)
		}
	}
	return r
}

// plannedSpan returns the span of a phase. Steered runs and the oldest runs measure the load as one phase without a name.
func (rec *record) plannedSpan(phase string) run.Span {
	if phase == "" {
		return run.Span{End: rec.loadEnd()}
	}
	for _, p := range rec.plan.Phases {
		if p.Name == phase {
			return run.Span{Start: int64(p.Start), End: int64(p.End)}
		}
	}
	return run.Span{}
}

// interference returns the model of the losses that no fault explains.
func (rec *record) interference() *interference.Model { return rec.index().interference() }

func (rec *record) findLosses() *interference.Model {
	recorded := rec.hostMeasurements()
	recorded.Requests = rec.requestLoad()
	return rec.newModel(recorded.Losses())
}

func (rec *record) newModel(losses []interference.Loss) *interference.Model {
	return interference.New(losses, rec.requestLoad())
}

func (rec *record) requestLoad() interference.Load {
	allOps := func(from, to int64) iter.Seq[*history.Op] {
		return concatOps(rec.measuredOps.During(from, to), rec.backgroundOps.During(from, to))
	}
	return interference.Load{
		Ops: allOps, End: rec.loadEnd(), Timeout: int64(rec.plan.Load.Timeout),
		ClosedLoop: rec.plan.Load.Closed, MayQueue: !rec.plan.Load.Closed || rec.plan.Load.Tool != nil,
	}
}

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
	return model.Correct(mergeSpans(period), quantile)
}

// unboundedRate stands for a rate in a period of which no time remains once the losses are removed.
const unboundedRate = 1e12

// withBound returns m, the measurement of a query in a period, with the bound of what a model's losses did to it.
func (j *judgement) withBound(
	model *interference.Model, q metric.Query, period []run.Span, m metric.Measurement,
) metric.Measurement {
	if _, anyLoss := model.Worst(mergeSpans(period)...); !anyLoss || m.Problem != "" || q.CountsFromHeal() {
		return m
	}
	c := correctionFor(model, q, period)
	source := j.with(func(rec *record) { rec.correction = c }).metricSource()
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
	return q.Estimate(j.withBound(model, q, period, measured))
}

// assessHost describes the host's noise.
func (rec *record) assessHost(phases []run.Phase) run.Noise {
	host := rec.hostMeasurements().Summary(run.Span{End: rec.loadEnd()})
	if starvation, why := rec.findStarvationInBaseline(phases); why != "" {
		starvation.MarkNoisy(&host, "")
	}
	if host.Noise == interference.Noisy || !rec.testbed.hasStallTimes() {
		return host
	}

	for _, p := range phases {
		known := slices.ContainsFunc(rec.testbed.hostPhases, func(h hostPhaseData) bool {
			covers := h.phase == p.Name || rec.plan.Load.IsSteered()
			return covers && h.ForeignCPU != nil && h.StolenCPU != nil
		})
		if !known && interference.IsJudged(p.Name) && p.End > p.Start {
			host.Noise = verdictUnknown
			host.Why = "the CPU use of other programs on the host was not measured in " + p.Name
			break
		}
	}
	return host
}
