package html

import (
	"context"
	"io/fs"
	"slices"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge"
	"brownout/internal/history"
	"brownout/internal/run"
)

// backgroundKinds returns the kinds of background (unscheduled) operation whose latency is charted: the deliveries of
// messages or events, if the workload has them, and the kinds that an expectation names.
func backgroundKinds(r run.Result, workload string) (kinds []history.Kind) {
	if slices.Contains(history.Delivery.Row().Workloads, workload) {
		kinds = append(kinds, history.Delivery)
	}
	for _, e := range r.Expectations {
		s, err := expect.ParseFromResult(e, r)
		if k := history.Kind(s.Metric.Op); err == nil && k.Row().Background && r.Load.Keyed() {
			kinds = append(kinds, k)
		}
	}
	return kinds
}

// addBackground adds the background operations of the given kinds that were due before end to the statistics. These
// operations are not included in any total.
func (c *clientStats) addBackground(fsys fs.FS, kinds []history.Kind, end int64) error {
	if len(kinds) == 0 {
		return nil
	}
	t := c.timeline
	t.background = kinds
	return judge.ForEachBackgroundOp(context.Background(), fsys, func(op *history.Op) {
		i := slices.Index(kinds, op.Kind)
		if i < 0 || op.Due < 0 || op.Due >= end {
			return
		}
		k := t.kindIndex(kinds[i])
		t.sliceAt(op.Due)[k].record(max(op.Return-op.Due, 0))
		if op.Outcome == history.OK && op.Return < end {
			t.sliceAt(op.Return)[k].completed++
		}
		c.medians.add(&history.Op{Kind: kinds[i], Outcome: op.Outcome, Due: op.Due, Return: op.Return}, 0)
	})
}
