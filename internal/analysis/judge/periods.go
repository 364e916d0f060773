package judge

import (
	"cmp"
	"fmt"

	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// timelineEntryMetrics returns the operation metrics during each fault, load entry and action that started.
func timelineEntryMetrics(rec *record.Record, res *run.Result) []run.Period {
	periods, spans := timelinePeriods(res)
	for i, p := range periods {
		measured := loadmetrics.Tabulate(rec, spans[p.ID])
		periods[i].Ops = measured.Ops[loadmetrics.AllKinds]
		periods[i].ReadWriteLatency = measured.ReadWriteLatency
	}
	loadmetrics.AddDowntime(rec, periods, spans, res.Phases)
	loadmetrics.AddNodeLoads(rec, res, periods, spans)
	return periods
}

// markDisturbedPeriods notes in each phase and period how the host disturbed it.
func markDisturbedPeriods(rec *record.Record, res *run.Result) {
	for i, p := range res.Phases {
		span := run.Span{Start: p.Start, End: p.End}
		res.Phases[i].Disturbed = rec.Interference().Disturbance(p.Ops[loadmetrics.AllKinds].Response.P99, span)
	}

	_, spans := timelinePeriods(res)
	for i, p := range res.Periods {
		res.Periods[i].Disturbed = rec.Interference().Disturbance(p.Ops.Response.P99, record.MergeSpans(spans[p.ID])...)
	}
}

// timelinePeriods returns a period without metrics for each fault, load entry and action that started, and the time
// spans of each period by its id.
func timelinePeriods(res *run.Result) (out []run.Period, spans map[string][]run.Span) {
	spans = map[string][]run.Span{}
	add := func(id, kind string, start, end int64) {
		if end <= start {
			return
		}
		id = plan.EntryID(id)
		if spans[id] == nil {
			out = append(out, run.Period{ID: id, Kind: kind})
		}
		spans[id] = append(spans[id], run.Span{Start: start, End: end})
	}
	for _, f := range res.Faults {
		add(f.ID, cmp.Or(f.Name, f.Kind), f.Start, f.End)
	}
	for _, e := range res.LoadEntries {
		add(e.ID, cmp.Or(e.Name, plan.LoadKind), e.Start, e.End)
	}
	for _, a := range res.Actions {
		add(a.ID, cmp.Or(a.Name, a.Kind), a.Start, a.End)
	}
	return out, spans
}

// addPlannedDetails adds the scenario's selector and planned time to faults, which must be in the plan's order.
func addPlannedDetails(rec *record.Record, faults []run.Fault) {
	origin := int64(0)
	for _, p := range rec.Plan.Phases {
		if p.Name == "warmup" || p.Name == "baseline" {
			origin = int64(p.End)
		}
	}
	for i, p := range rec.Plan.Faults {
		f := &faults[i]
		f.Selector = cmp.Or(p.On, p.Split)
		if p.From != "" && p.To != "" {
			f.Selector = p.From + " → " + p.To
		} else if plan.IsRequestFault(p.Kind) {
			f.Selector = "any caller → " + p.To
		}
		if p.When == nil {
			f.At = new(int64(p.Start) - origin)
		}

		needsEdit := f.Remedy != "" || run.CauseOf(f.Measured) == run.CauseNoAffectedCall
		if needsEdit && rec.Plan.File != "" && p.Line > 0 {
			f.Position = fmt.Sprintf("%s:%d", rec.Plan.File, p.Line)
		}
	}
}
