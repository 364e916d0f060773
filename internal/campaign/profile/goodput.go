package profile

import (
	"slices"

	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/run"
)

// minRequestsOfClass is how many reads or writes must be due in a period for their goodput to count separately.
const minRequestsOfClass = 10

// requestCounts counts the reads and the writes of a period separately.
type requestCounts struct{ reads, writes classCounts }

// classCounts counts requests, and how many succeeded within their timeout.
type classCounts struct{ offered, inTime int }

func (c classCounts) share() float64 { return float64(c.inTime) / float64(max(c.offered, 1)) }

func (c *requestCounts) classOf(op *history.Op) *classCounts {
	if op.Kind.IsRead() {
		return &c.reads
	}
	return &c.writes
}

// worstShare returns the goodput of the reads or of the writes, whichever is lower, as a share of that in the baseline.
// Taken together, a store that serves only reads would be above or below a collapse by the workload's mix alone. ok is
// false if there are too few requests.
func (c *requestCounts) worstShare(baseline requestCounts) (share float64, ok bool) {
	var shares []float64
	add := func(now, before classCounts) {
		if now.offered >= minRequestsOfClass && before.inTime > 0 {
			// A baseline can have more replies than requests, if it follows a backlog.
			shares = append(shares, now.share()/min(before.share(), 1))
		}
	}
	add(c.reads, baseline.reads)
	add(c.writes, baseline.writes)

	if shares == nil {
		return 0, false
	}
	return slices.Min(shares), true
}

// countRequests adds the requests that became due in a period, and those that succeeded in it.
func (v *clientView) countRequests(span run.Span, counts *requestCounts) {
	for op := range v.finished.Operations(metric.Ops{Kind: metric.AllOps}, span) {
		if span.Contains(op.Due) && op.ID < history.RetryIDStep {
			counts.classOf(op).offered++
		}
		if span.Contains(op.Return) && op.Outcome == history.OK && !v.deadline.Late(op) {
			counts.classOf(op).inTime++
		}
	}
}

// goodputShare returns the goodput in a period as a share of the fault-free goodput. For brownout's own load, that is
// the worse of the reads' and the writes'.
func (v *clientView) goodputShare(span run.Span) float64 {
	var counts requestCounts
	if v.finished.Load.Adjustable {
		v.countRequests(span, &counts)
	}
	if share, ok := counts.worstShare(v.baselineRequests); ok {
		return share
	}
	return v.finished.Goodput(span) / v.baselineGoodput
}

// throughputShare returns the rate of all successes in a period, as a share of the fault-free goodput. It includes late
// requests, because after an outage the clients first send their backlog, however well the store works.
func (v *clientView) throughputShare(span run.Span) float64 {
	succeeded := v.finished.Completed(metric.Ops{Kind: metric.AllOps}, []run.Span{span})
	return float64(succeeded) / span.Seconds() / v.baselineGoodput
}
