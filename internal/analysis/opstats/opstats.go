// Package opstats decides which operations belong to a period, and how throughput, errors and latency follow from them.
// The result's tables, the expectations, the campaigns and the diagnosis all call [Load.Measure].
//
//   - An operation's outcome and latency belong to the period in which it was due.
//   - Throughput counts the successes that returned in the period, whenever they were due.
//   - A load tool's summary belongs only to a period that contains its whole interval.
//   - An operation that was never sent is an error. If a load tool dropped it, it is also slower than all others.
//   - A failure never improves a latency; see [LatencyRule].
//
// [OutageFinder] finds the times without a success, which are the downtime.
package opstats

import (
	"iter"

	"brownout/internal/history"
	"brownout/internal/run"
)

// A Scan yields at least the operations that were due or in flight in [from, to], as [history.Table.During] does.
type Scan func(from, to int64) iter.Seq[*history.Op]

// A Load holds the operations of a run. Only Ops is required.
type Load struct {
	// Ops yields the operations. One without a kind was dropped by brownout's own load generator.
	Ops     Scan
	Timeout int64 // time from an operation's due time after which a success is an error; 0 for no limit

	// Summaries holds the intervals of a load tool's summaries, if the operations were derived from those.
	Summaries Summaries
	// RoundTrips yields the requests that were timed on the clients' link. Their latencies replace those of Ops.
	RoundTrips Scan
	// CountEdgeErrors adds the errors of the summaries that span an edge of the period, which gives an upper bound.
	CountEdgeErrors bool

	// FailedByClientWait reports whether an error is due only to a lack of clients.
	FailedByClientWait func(*history.Op) bool
}

// A Tally accumulates one group of a period's operations, such as all puts.
type Tally struct {
	Counts    run.Ops // the outcomes; the rate and the latencies are not set
	Completed int64   // the successes that count as throughput

	// Observe, if set, receives each operation whose latency counts. It must not retain the operation.
	Observe func(*history.Op)

	timed, slowest int64   // number and highest latency of the observed operations that were sent
	owed           float64 // fraction of a dropped request that has not been observed yet
	arrivals       arrivalTally
}

// Measure adds each operation of a period to the tallies that groupsOf returns for it. The period's spans must be
// sorted and disjoint. Measure returns the parts of the period that the counts cover, by whose length a count is
// divided to give a rate. There are none if the period has no whole summary.
func (l Load) Measure(period []run.Span, groupsOf func(*history.Op) []*Tally) (covered []run.Span) {
	anyDropped := false
	l.visit(l.Ops, period, func(o *history.Op, due, completed bool) {
		dropped := o.DroppedByTool()
		anyDropped = anyDropped || dropped
		hasLatency := l.RoundTrips == nil && !dropped && (o.Kind != "" || isEstimated(o))

		for _, t := range groupsOf(o) {
			if completed {
				t.Completed++
			}
			if due {
				l.countOutcome(&t.Counts, o)
				t.arrivals.add(o)
			}
			if due && hasLatency {
				t.observeSent(o)
			}
		}
	})

	if l.RoundTrips != nil {
		l.visitDue(l.RoundTrips, period, func(o *history.Op) {
			for _, t := range groupsOf(o) {
				t.observeSent(o)
			}
		})
	}

	// Dropped requests come last, because their latency depends on that of all others.
	if anyDropped {
		l.visitDue(l.Ops, period, func(o *history.Op) {
			if !o.DroppedByTool() {
				return
			}
			for _, t := range groupsOf(o) {
				t.observeDropped(*o, l.Timeout)
			}
		})
	}
	return l.Summaries.Trim(period)
}

// IsLate reports whether an operation succeeded, but not within the timeout of its due time.
func IsLate(o *history.Op, timeout int64) bool {
	return timeout > 0 && o.Return-o.Due > timeout && o.Outcome == history.OK && o.Kind != history.IntervalMean
}

// IsUnsent reports whether an operation was never sent.
func IsUnsent(o *history.Op) bool {
	return o.Kind == "" || (o.Outcome == history.Fail && o.Return <= o.Call && o.Error != "")
}

// MissedLatency returns the latency that stands for a request that a load tool dropped: just above both the timeout and
// the slowest of the other requests.
func MissedLatency(slowest, timeout int64) int64 { return max(slowest, timeout) + 1 }

// PerSecond returns the rate of n events in ns nanoseconds, or 0 if no time has passed.
func PerSecond(n, ns int64) float64 {
	if ns <= 0 {
		return 0
	}
	return float64(n) / (float64(ns) / 1e9)
}

func (l *Load) countOutcome(c *run.Ops, o *history.Op) {
	switch {
	case o.Aborted():
		c.Aborts++
	case o.Outcome == history.OK:
		c.OK++
	case o.Outcome == history.Fail:
		c.Fail++
	default:
		c.Unknown++
	}

	late := IsLate(o, l.Timeout)
	if late {
		c.Late++
	}
	isError := late || o.Outcome != history.OK
	if isError && l.FailedByClientWait != nil && l.FailedByClientWait(o) {
		c.Queued++
	}

	if o.DroppedByTool() {
		c.Dropped++
	}
	if o.Resent != nil {
		c.Resent++
		c.ResentSends += int64(o.Resent.Sends)
	}
}

func (t *Tally) observeSent(o *history.Op) {
	if t.Observe == nil {
		return
	}
	t.timed++
	t.slowest = max(t.slowest, o.Return-o.Due)
	t.Observe(o)
}

// maxRoundTripsPerRequest limits the number of round trips that one dropped request stands for.
const maxRoundTripsPerRequest = 100

func (t *Tally) observeDropped(o history.Op, timeout int64) {
	if t.Observe == nil {
		return
	}
	if !isEstimated(&o) {
		o.Return = o.Due + MissedLatency(t.slowest, timeout)
	}

	// If a transaction takes several round trips, a dropped one must weigh as much as one that was sent.
	weight := 1.0
	if sent := t.Counts.All() - t.Counts.Dropped; sent > 0 {
		weight = min(max(float64(t.timed)/float64(sent), 1), maxRoundTripsPerRequest)
	}
	for t.owed += weight; t.owed >= 1; t.owed-- {
		t.Observe(&o)
	}
}

// isEstimated reports whether the caller has replaced a dropped operation's instant failure with an estimate of how it
// would have ended.
func isEstimated(o *history.Op) bool { return o.Outcome == history.OK || o.Return > o.Due }
