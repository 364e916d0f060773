package loadmetrics

import (
	"math"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// AllKinds is the name under which operations of every kind are counted together.
const AllKinds = metric.AllOps

// A tableRow accumulates the counts and latencies of one group of a period's operations.
type tableRow struct {
	opstats.Tally
	response, service opstats.Distribution
}

func newTableRow(rule opstats.LatencyRule) *tableRow {
	row := &tableRow{}
	row.Observe = func(o *history.Op) {
		row.response.Add(rule.Latency(o))
		if !o.DroppedByTool() {
			row.service.Add(rule.LatencyOver(o, run.Span{Start: o.Call, End: o.Return}))
		}
	}
	return row
}

// A periodTable holds the rows of one period.
type periodTable struct {
	target  *plan.Target
	rule    opstats.LatencyRule
	all     *tableRow
	byKind  map[history.Kind]*tableRow
	byShard []*tableRow      // nil if there is only one shard
	groups  []*opstats.Tally // buffer that groupsOf reuses
}

func newPeriodTable(target *plan.Target, rule opstats.LatencyRule) *periodTable {
	t := &periodTable{target: target, rule: rule, all: newTableRow(rule), byKind: map[history.Kind]*tableRow{}}
	if n := target.Shards(); n > 1 {
		for range n {
			t.byShard = append(t.byShard, newTableRow(t.rule))
		}
	}
	return t
}

// groupsOf returns the tallies of the rows in which an operation counts.
func (t *periodTable) groupsOf(o *history.Op) []*opstats.Tally {
	t.groups = append(t.groups[:0], &t.all.Tally)
	if o.Kind == "" { // the kind and key of an operation that the load generator dropped are not known
		return t.groups
	}

	row := t.byKind[o.Kind]
	if row == nil {
		row = newTableRow(t.rule)
		t.byKind[o.Kind] = row
	}
	t.groups = append(t.groups, &row.Tally)
	if t.byShard != nil {
		t.groups = append(t.groups, &t.byShard[record.ShardOf(t.target, o.Key)].Tally)
	}
	return t.groups
}

func (t *periodTable) readWriteLatency() run.ReadWriteLatency {
	var reads, writes opstats.Distribution
	for kind, row := range t.byKind {
		if kind.IsRead() {
			reads.Merge(&row.response)
		} else {
			writes.Merge(&row.response)
		}
	}
	return run.ReadWriteLatency{Reads: reads.Quantiles(), Writes: writes.Quantiles()}
}

// WithMetrics returns a phase with the metrics of its period.
func WithMetrics(rec *record.Record, p run.Phase) run.Phase {
	measured := Tabulate(rec, []run.Span{{Start: p.Start, End: p.End}})
	measured.Name, measured.Start, measured.End = p.Name, p.Start, p.End
	return measured
}

// Tabulate returns the metrics of a period, as a phase without a name and times.
func Tabulate(rec *record.Record, period []run.Span) run.Phase {
	if rec.Testbed.Tool.UnreliableCounts() != "" {
		return run.Phase{Ops: map[string]run.Ops{AllKinds: {NotMeasured: true}}}
	}

	period = untilLoadEnd(rec, period)
	load := timedLoad(rec, metric.Ops{Kind: AllKinds})
	hasLatency := rec.Testbed.Tool.UnreliableLatency() == ""
	rule := LatencyRule(rec)
	rule.FailuresTimeOut = false // a campaign's phases read like those of a run
	table := newPeriodTable(&rec.Plan.Target, rule)
	length := MeasurableTime(rec, load.Measure(period, table.groupsOf))
	isTooShort := run.RatePeriod{
		Length:     length,
		IsOpenLoop: rec.Plan.Load.Source().Scheduled,
		Due:        table.all.Counts.All(),
		Completed:  table.all.Completed,
	}.IsTooShort()
	metricsOf := func(row *tableRow) run.Ops {
		ops := row.Counts
		ops.Rate = opstats.PerSecond(row.Completed, length)
		ops.IsTooShort = isTooShort
		if hasLatency && (load.Summaries == nil || load.RoundTrips != nil) { // the means of summaries have no percentiles
			ops.Response = row.response.Quantiles()
			ops.Service = row.service.Quantiles()
		}
		return ops
	}

	all := metricsOf(table.all)
	if factor := arrivalFactor(rec, metric.Ops{Kind: AllKinds}, period, &table.all.Tally); factor != 1 {
		all.AdjustedRate = all.Rate * factor
	}
	if load.Summaries != nil {
		if mean, _ := metric.MeanOf(meanLatencies(rec, metric.Ops{Kind: AllKinds}, false, period)); hasLatency {
			all.Mean = int64(math.Round(mean))
		}
		all.NotMeasured = load.Summaries.NoneWithin(period)
		return run.Phase{Ops: map[string]run.Ops{AllKinds: all, string(history.IntervalMean): all}}
	}

	out := run.Phase{Ops: map[string]run.Ops{AllKinds: all}}
	for kind, row := range table.byKind {
		out.Ops[string(kind)] = metricsOf(row)
	}
	for _, row := range table.byShard {
		out.Shards = append(out.Shards, metricsOf(row))
	}
	if rec.Plan.Load.Source().Keyed {
		out.ReadWriteLatency = table.readWriteLatency()
	}
	return out
}
