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

// share returns the share of the requests that succeeded in time. It is 1 if there were none.
func (c classCounts) share() float64 {
	if c.offered == 0 {
		return 1
	}
	return float64(c.inTime) / float64(c.offered)
}

func (c *requestCounts) classOf(op *history.Op) *classCounts {
	if op.Kind.IsRead() {
		return &c.reads
	}
	return &c.writes
}

// worstShare returns the goodput of the reads or of the writes, whichever is lower, as a share of that in the baseline.
// Taken together, a store that serves only reads would be above or below a collapse by the workload's mix alone. ok is
// false if there are too few requests.
func (c *requestCounts) worstShare(baseline Baseline) (share float64, ok bool) {
	var shares []float64
	add := func(now classCounts, before float64) {
		if now.offered >= minRequestsOfClass && before > 0 {
			shares = append(shares, now.share()/before)
		}
	}
	add(c.reads, baseline.ReadsInTime)
	add(c.writes, baseline.WritesInTime)

	if shares == nil {
		return 0, false
	}
	return slices.Min(shares), true
}

// countRequests counts the requests that became due in a period, and those of them that succeeded in time. A success
// for which isTooLate holds does not count.
func (v *clientView) countRequests(span run.Span, isTooLate lateRule) (counts requestCounts) {
	for op := range v.finished.Operations(metric.Ops{Kind: metric.AllOps}, span) {
		if !span.Contains(op.Due) {
			continue
		}
		if op.ID < history.RetryIDStep {
			counts.classOf(op).offered++
		}
		if op.Outcome == history.OK && !v.deadline.Late(op) && !isTooLate(op, span) {
			counts.classOf(op).inTime++
		}
	}
	return counts
}

// A lateRule reports whether a request that became due in a period succeeded too late to count for it.
type lateRule func(op *history.Op, span run.Span) bool

func isNeverLate(*history.Op, run.Span) bool { return false }

func endsAfterPeriod(op *history.Op, span run.Span) bool { return op.Return >= span.End }

// wasReleasedByHeal reports whether a request had waited for a third of the fault when that ended. With a long timeout,
// a store that served nothing during the fault would otherwise keep its whole goodput.
func wasReleasedByHeal(op *history.Op, fault run.Span) bool {
	return op.Return >= fault.End && fault.End-op.Due > fault.Length()/3
}

// goodputShare returns the goodput in a period as a share of the fault-free goodput. For brownout's own load, that is
// the worse of the reads' and the writes'.
func (v *clientView) goodputShare(span run.Span, isTooLate lateRule) float64 {
	if v.finished.Load.Adjustable {
		counts := v.countRequests(span, isTooLate)
		if share, ok := counts.worstShare(v.baseline); ok {
			return share
		}
	}
	return v.finished.Goodput(span) / v.baseline.Goodput
}

// throughputShare returns the rate of all successes in a period, as a share of the fault-free goodput. It includes late
// requests, because after an outage the clients first send their backlog, however well the store works.
func (v *clientView) throughputShare(span run.Span) float64 {
	succeeded := v.finished.Completed(metric.Ops{Kind: metric.AllOps}, []run.Span{span})
	return float64(succeeded) / span.Seconds() / v.baseline.Goodput
}
