// Package recovery classifies the state of a service after a fault or load spike (the trigger) has ended: recovered,
// draining, unavailable or metastable.
//
// It uses the clients' measurements (goodput, backlog, retries) and, if the store reports it, the length of the store's
// queue.
package recovery

import (
	"time"

	"brownout/internal/history"
)

// binWidthNanos is the time resolution of a [TrafficCounter], in ns.
const binWidthNanos = int64(100 * time.Millisecond)

// queuedThresholdNanos is the shortest delay, in ns, between a request's due time and its send time at which the
// request counts as having waited for a free client.
const queuedThresholdNanos = int64(100 * time.Millisecond)

// binCounts counts the requests in one time bin, which is an interval of 100 ms. A request is a first attempt together
// with its retries.
type binCounts struct {
	// These fields are counted at the time at which a request was due.
	due             int32 // all requests
	succeededInTime int32 // requests that succeeded within the timeout
	aborted         int32 // requests whose first attempt was aborted within the timeout
	queued          int32 // requests that waited for a free client
	// These fields are counted at the time at which an attempt was sent.
	sent, retries int32 // all attempts, and the attempts that are retries
	// These fields are counted at the time at which an attempt returned.
	returned   int32 // all attempts that returned
	ok         int32 // attempts that succeeded, however late
	timedOut   int32 // attempts that the client abandoned, and that the store may still hold
	unanswered int32 // timed-out attempts with an unknown outcome, which no node refused
}

// A TrafficCounter counts a run's operations in time bins of 100 ms, so that the recovery can be classified from the
// counts.
type TrafficCounter struct {
	timeout int64
	maxBins int
	bins    []binCounts
}

// NewTrafficCounter returns an empty [TrafficCounter] for operations with the given timeout. Anything that happens
// after the time end is ignored.
func NewTrafficCounter(timeout time.Duration, end int64) *TrafficCounter {
	// This limit bounds the memory that a corrupt run with a wrong end time can take.
	const maxRunLength = int64(366 * 24 * time.Hour)
	return &TrafficCounter{timeout: int64(timeout), maxBins: int(min(end, maxRunLength)/binWidthNanos) + 1}
}

// binAt returns the bin for time t, and grows tc.bins as needed. For a time past the end, it returns a temporary bin
// that is not stored.
func (tc *TrafficCounter) binAt(t int64) *binCounts {
	i := int(max(t, 0) / binWidthNanos)
	if i >= tc.maxBins {
		return new(binCounts)
	}
	if i >= len(tc.bins) {
		tc.bins = append(tc.bins, make([]binCounts, i+1-len(tc.bins))...)
	}
	return &tc.bins[i]
}

// Add counts one attempt. The order of attempts does not matter.
func (tc *TrafficCounter) Add(o *history.Op) {
	if o.Phase != "" {
		return
	}
	ok := o.Outcome == history.OK
	retry := o.ID >= history.RetryIDStep
	due := tc.binAt(o.Due)
	if !retry {
		due.due++
		if o.Call-o.Due >= queuedThresholdNanos {
			due.queued++
		}
	}
	switch late := tc.timeout != 0 && o.Return-o.Due > tc.timeout; {
	case !ok || late:
	case !o.Aborted():
		due.succeededInTime++
	case !retry:
		due.aborted++
	}
	if !ok && o.Return <= o.Call { // the attempt was never sent
		tc.binAt(o.Return).returned++
		return
	}
	sent := tc.binAt(o.Call)
	sent.sent++
	if retry {
		sent.retries++
	}
	ended := tc.binAt(o.Return)
	ended.returned++
	if ok {
		ended.ok++
	} else if 2*(o.Return-o.Call) >= tc.timeout {
		ended.timedOut++
		if o.Outcome == history.Unknown {
			ended.unanswered++
		}
	}
}

// A binWindow is a range of consecutive time bins, with the number of outstanding requests (the backlog) at the end of
// each bin.
type binWindow struct {
	first   int // index of bins[0] among all bins of the run
	bins    []binCounts
	backlog []float64
}

// window returns the bins that lie wholly between start and end.
func (tc *TrafficCounter) window(start, end int64) binWindow {
	from := min(int((max(start, 0)+binWidthNanos-1)/binWidthNanos), tc.maxBins)
	to := max(min(int(end/binWidthNanos), tc.maxBins), from)
	if to > 0 {
		tc.binAt(int64(to-1) * binWidthNanos)
	}
	w := binWindow{first: from, bins: tc.bins[from:to], backlog: make([]float64, 0, to-from)}
	backlog := 0
	for i, c := range tc.bins[:to] {
		backlog += int(c.due + c.retries - c.returned)
		if i >= from {
			w.backlog = append(w.backlog, float64(backlog))
		}
	}
	return w
}

func (w binWindow) slice(from, to int) binWindow {
	return binWindow{w.first + from, w.bins[from:to], w.backlog[from:to]}
}

// last returns the last n bins, or all if there are fewer.
func (w binWindow) last(n int) binWindow { return w.slice(max(len(w.bins)-n, 0), len(w.bins)) }

// part divides w into n equal parts, and returns the part with index i.
func (w binWindow) part(i, n int) binWindow { return w.slice(i*len(w.bins)/n, (i+1)*len(w.bins)/n) }

func (w binWindow) start() int64  { return int64(w.first) * binWidthNanos }
func (w binWindow) length() int64 { return int64(len(w.bins)) * binWidthNanos }
func (w binWindow) end() int64    { return w.start() + w.length() }

// rates holds the mean rates in a window. backlog is the mean number of outstanding requests, and every other field is
// the count of the same name in [binCounts], per second.
type rates struct {
	due, goodput, queued, sent, retries, returned, ok, timedOut float64
	unanswered, aborted, backlog                                float64
}

func (w binWindow) rates() (r rates) {
	perEvent := 1e9 / float64(max(w.length(), 1))
	for i, c := range w.bins {
		r.due += perEvent * float64(c.due)
		r.goodput += perEvent * float64(c.succeededInTime)
		r.aborted += perEvent * float64(c.aborted)
		r.queued += perEvent * float64(c.queued)
		r.sent += perEvent * float64(c.sent)
		r.retries += perEvent * float64(c.retries)
		r.returned += perEvent * float64(c.returned)
		r.ok += perEvent * float64(c.ok)
		r.timedOut += perEvent * float64(c.timedOut)
		r.unanswered += perEvent * float64(c.unanswered)
		r.backlog += w.backlog[i] / float64(len(w.bins))
	}
	return r
}

// served returns the rate of requests that the store processed in time, including aborted transactions. It is the
// goodput plus an upper bound on the rate of aborted transactions that no retry committed.
func (r rates) served() float64 { return r.goodput + min(r.aborted, max(r.due-r.goodput, 0)) }

// attemptsPerRequest returns the mean number of attempts per request, which is 1 without retries.
func (r rates) attemptsPerRequest() float64 {
	if first := r.sent - r.retries; first > 0 {
		return r.sent / first
	}
	return 1
}
