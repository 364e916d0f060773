package diagnose

import (
	"io/fs"
	"math"
	"slices"
	"time"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

// A toolLoad is the load of a tool that printed summaries or dropped requests. Such a history does not show when each
// request was slow, so slowdowns are searched for in [toolLoad.samples], and then measured in the load itself.
type toolLoad struct {
	opstats.Load
	roundTrips *history.Table // the requests that were timed on the clients' link
}

// assumedTimeout stands for the load's timeout, which only the plan has.
const assumedTimeout = int64(time.Second)

// readToolLoad returns the load whose measured operations are ops. The caller must close its table of round trips.
func readToolLoad(fsys fs.FS, ops *history.Table) *toolLoad {
	t := &toolLoad{
		Load:       opstats.Load{Ops: ops.During, Timeout: assumedTimeout, Summaries: opstats.FindSummaries(ops)},
		roundTrips: &history.Table{},
	}
	if t.Summaries == nil {
		return t
	}

	_, err := history.Scan(fsys, func(op *history.Op) {
		if op.Kind == history.ToolRequest && op.Phase == history.Background {
			measured := *op
			measured.Phase = ""
			t.roundTrips.Add(&measured)
		}
	}, run.HistoryFile, run.SpoolFile)
	if err == nil && t.roundTrips.Len() >= minQuantileOps {
		t.RoundTrips = t.roundTrips.During
	}
	return t
}

// samples returns the requests in s that show the store's state best. Round trips replace summaries, which hide most
// changes in latency, unless the summaries have errors, which the link may not show. A dropped request is a sample only
// if the store would not have served it either. The caller must close the table.
func (t *toolLoad) samples(s run.Span) *history.Table {
	all := []*opstats.Tally{{}}
	opstats.Load{Ops: t.Ops}.Measure([]run.Span{s.Widen(1)}, func(*history.Op) []*opstats.Tally { return all })
	counts := all[0].Counts
	sent := t.Ops
	if hasFewErrors := 20*(counts.Errors()-counts.Dropped) < counts.All(); hasFewErrors && t.RoundTrips != nil {
		sent = t.RoundTrips
	}

	table := &history.Table{}
	kind := history.ToolRequest
	for op := range sent(s.Start, s.End) {
		if !op.DroppedByTool() {
			kind = op.Kind
			table.Add(op)
		}
	}
	if counts.Dropped == 0 {
		return table
	}

	model := opstats.NewDropModel(t.Load)
	for op := range t.Ops(s.Start, s.End) {
		if !op.DroppedByTool() {
			continue
		}
		if outcome, latency := model.IfSent(op.Due); outcome != history.OK {
			unserved := history.Op{ID: op.ID, Kind: kind, Outcome: history.Unknown, Due: op.Due, Return: op.Due}
			opstats.SetLatency(&unserved, latency)
			table.Add(&unserved)
		}
	}
	return table
}

// useToolMetrics replaces the client metrics of f, which describe the samples, with those of the tool's load. It leaves
// out a metric that was not measured in f's period or in its baseline.
func (o *Observations) useToolMetrics(f *finding) {
	if o.tool == nil || f == nil {
		return
	}

	var measured [2]clientStats
	for i, period := range []*finding{f, f.baseline} {
		if period == nil {
			continue
		}
		measured[i] = measureClients(o.tool.Load, period.Span, 0)
		if !math.IsNaN(measured[i].throughput) {
			period.offeredRate, period.servedRate = measured[i].offered, measured[i].throughput
		}
	}

	metrics := requestMetrics
	mean := meanMetric
	if measured[0].anyDropped || measured[1].anyDropped { // the percentiles may all be unknown
		mean.name = "mean of sent requests"
		metrics = append(slices.Clip(metrics), mean)
	}
	if o.tool.Summaries != nil && o.tool.RoundTrips == nil {
		metrics = []clientMetric{mean, throughputMetric}
	}

	impact := compareClients(metrics, measured[0], measured[1])

	// If no percentile shows a stall, the finding has the mean of the round trips; see [Observations.clientImpact].
	if last := len(f.impact) - 1; last > 0 && f.impact[last].What == meanMetric.name && o.tool.RoundTrips != nil {
		impact = append(impact, f.impact[last])
	}
	f.impact = impact
}
