package metric

import (
	"math"
	"slices"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// maxScheduleWalk is the longest period for which a load that changes is added up slot by slot. It keeps a dry run
// fast.
const maxScheduleWalk = 10 * time.Minute

// A Forecast is the number of operations that a plan schedules for a query. Arrivals are random, so a run differs from
// it by about its square root.
type Forecast struct {
	Ops    float64       // the expected number of operations
	Length time.Duration // the total length of the query's period
	Period string        // the description of the period, such as "during f1"
}

// Forecast returns how many operations the plan schedules for the query. ok is false if the plan does not determine
// that number, as with a closed loop, a rate that depends on calibration, or background operations.
func (q Query) Forecast(p *plan.Plan) (f Forecast, ok bool) {
	load := p.Load
	isScheduledOp := q.Op == AllOps || slices.Contains(load.Kinds(), q.Op)
	if q.IsSeries() || !isScheduledOp || !load.Source().Scheduled || load.NeedsMax() {
		return f, false
	}
	spans, periodText := q.Spans(plannedSource(p))
	f = Forecast{Length: time.Duration(TotalLength(spans)), Period: periodText}
	isConstant := len(load.Entries) == 0 && len(load.Thin) == 0
	if f.Length == 0 || (!isConstant && f.Length > maxScheduleWalk) {
		return f, false
	}
	for _, span := range spans {
		from, to := time.Duration(span.Start), time.Duration(span.End)
		switch {
		case !isConstant:
			f.Ops += scheduledOps(load, q.Op, from, to)
		case load.Turns != nil:
			f.Ops += load.Rate * shareOf(q.Op, load.Mix) * (load.Turns.Offered(to) - load.Turns.Offered(from)).Seconds()
		default:
			f.Ops += load.Rate * shareOf(q.Op, load.Mix) * (to - from).Seconds()
		}
	}
	// With skewed keys, one shard may get nearly all operations, so the number for all shards is kept.
	if q.Shard != "" && !hasSkewedKeys(load, spans) {
		f.Ops /= float64(p.Target.Shards())
	}
	return f, true
}

// hasSkewedKeys reports whether the workload, or a load entry that overlaps one of the spans, prefers some keys.
func hasSkewedKeys(load plan.Load, spans []run.Span) bool {
	for _, e := range load.Entries {
		overlaps := func(s run.Span) bool { return int64(e.Start) < s.End && s.Start < int64(e.End) }
		if (e.Zipf > 0 || e.Hot > 0 || e.Keys > 0) && slices.ContainsFunc(spans, overlaps) {
			return true
		}
	}
	return load.Zipf > 0 || load.Hot > 0
}

// AtLeast returns a number of operations that about 98 % of runs reach.
func (f Forecast) AtLeast() float64 { return f.Ops - 2*math.Sqrt(f.Ops) }

// AtMost returns a number of operations that about 99.9 % of runs stay below.
func (f Forecast) AtMost() float64 { return f.Ops + 3*math.Sqrt(f.Ops) }

// plannedSource returns a source that has only the planned periods of the phases and of the timeline's entries.
func plannedSource(p *plan.Plan) (src Source) {
	for _, phase := range p.Phases {
		src.Phases = append(src.Phases, run.Phase{Name: phase.Name, Start: int64(phase.Start), End: int64(phase.End)})
	}
	add := func(id, kind, name string, start, end time.Duration) {
		entry := run.Fault{ID: id, Kind: kind, Name: name, Start: int64(start), End: int64(end)}
		src.Faults = append(src.Faults, Fault{Fault: entry})
	}
	for _, f := range p.Faults {
		add(f.ID, f.Kind, f.Name, f.Start, f.End)
	}
	for _, e := range p.Load.Entries {
		add(e.ID, plan.LoadKind, e.Name, e.Start, e.End)
	}
	for _, a := range p.Actions {
		add(a.ID, a.Kind, a.Name, a.At, a.At+a.For)
	}
	return src
}

// scheduledOps returns the expected number of operations of one kind, or of [AllOps], between two times.
func scheduledOps(load plan.Load, op string, from, to time.Duration) (ops float64) {
	schedule := load.Schedule(from)
	for slot := schedule.Next(); slot.Start < to; slot = schedule.Next() {
		share := shareOf(op, load.Mix)
		for _, layer := range slot.Layers {
			if layer.Mix != nil {
				share += layer.Severity * (shareOf(op, layer.Mix) - share)
			}
		}
		ops += slot.Rate * share * (min(slot.End, to) - slot.Start).Seconds()
	}
	return ops
}

// shareOf returns the fraction of the operations in mix that op selects.
func shareOf(op string, mix []plan.Share) float64 {
	if op == AllOps {
		return 1
	}
	if i := slices.IndexFunc(mix, func(s plan.Share) bool { return s.Kind == op }); i >= 0 {
		return mix[i].P
	}
	return 0
}
