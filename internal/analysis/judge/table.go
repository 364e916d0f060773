package judge

import (
	"math"

	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// allKinds is the name under which operations of every kind are counted together.
const allKinds = metric.AllOps

// A tableRow accumulates the counts and latencies of one group of a period's operations.
type tableRow struct {
	opstats.Tally
	response, service stats.Hist
}

func newTableRow() *tableRow {
	row := &tableRow{}
	row.Observe = func(o *history.Op) {
		row.response.Record(o.Return - o.Due)
		if !o.DroppedByTool() {
			row.service.Record(o.Return - o.Call)
		}
	}
	return row
}

// A periodTable holds the rows of one period.
type periodTable struct {
	target  *plan.Target
	all     *tableRow
	byKind  map[history.Kind]*tableRow
	byShard []*tableRow      // nil if there is only one shard
	groups  []*opstats.Tally // buffer that groupsOf reuses
}

func newPeriodTable(target *plan.Target) *periodTable {
	t := &periodTable{target: target, all: newTableRow(), byKind: map[history.Kind]*tableRow{}}
	if n := target.Shards(); n > 1 {
		for range n {
			t.byShard = append(t.byShard, newTableRow())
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
		row = newTableRow()
		t.byKind[o.Kind] = row
	}
	t.groups = append(t.groups, &row.Tally)
	if t.byShard != nil {
		t.groups = append(t.groups, &t.byShard[shardOf(t.target, o.Key)].Tally)
	}
	return t.groups
}

func (t *periodTable) readWriteLatency() run.ReadWriteLatency {
	var reads, writes stats.Hist
	for kind, row := range t.byKind {
		if kind.IsRead() {
			reads.Merge(&row.response)
		} else {
			writes.Merge(&row.response)
		}
	}
	return run.ReadWriteLatency{Reads: quantiles(&reads), Writes: quantiles(&writes)}
}

// withMetrics returns a phase with the metrics of its period.
func (rec *record) withMetrics(p run.Phase) run.Phase {
	measured := rec.tabulate([]run.Span{{Start: p.Start, End: p.End}})
	measured.Name, measured.Start, measured.End = p.Name, p.Start, p.End
	return measured
}

// tabulate returns the metrics of a period, as a phase without a name and times.
func (rec *record) tabulate(period []run.Span) run.Phase {
	period = mergeSpans(period)
	load := rec.timedLoad(metric.Ops{Kind: allKinds})
	table := newPeriodTable(&rec.plan.Target)
	length := rec.measurableTime(load.Measure(period, table.groupsOf))
	metricsOf := func(row *tableRow) run.Ops {
		ops := row.Counts
		ops.Rate = opstats.PerSecond(row.Completed, length)
		if load.Summaries == nil || load.RoundTrips != nil { // the means of summaries have no percentiles
			ops.Response = quantiles(&row.response)
			ops.Service = quantiles(&row.service)
		}
		return ops
	}

	all := metricsOf(table.all)
	if load.Summaries != nil {
		mean, _ := metric.MeanOf(rec.meanLatencies(metric.Ops{Kind: allKinds}, false, period))
		all.Mean = int64(math.Round(mean))
		all.NotMeasured = load.Summaries.NoneWithin(period)
		return run.Phase{Ops: map[string]run.Ops{allKinds: all, string(history.IntervalMean): all}}
	}

	out := run.Phase{Ops: map[string]run.Ops{allKinds: all}}
	for kind, row := range table.byKind {
		out.Ops[string(kind)] = metricsOf(row)
	}
	for _, row := range table.byShard {
		out.Shards = append(out.Shards, metricsOf(row))
	}
	if rec.plan.Load.Source().Keyed {
		out.ReadWriteLatency = table.readWriteLatency()
	}
	return out
}

func quantiles(h *stats.Hist) run.Quantiles {
	return run.Quantiles{
		P50: h.Quantile(0.5), P90: h.Quantile(0.9), P99: h.Quantile(0.99), P999: h.Quantile(0.999),
		Max: h.Max(), N: h.N(),
	}
}
