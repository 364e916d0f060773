package tracer

import (
	"slices"
	"time"
)

// maxRecentHits bounds the hits of each kind in [Stats.Recent]. No call is released while they are encoded.
const maxRecentHits = 256

// A stopCost measures the time that a stop takes from a thread: the trap, and the wake-ups of the tracer and of the
// thread. The tracer sees none of them directly. So it sometimes resumes a thread into the same breakpoint, and takes
// the time between the two stops.
type stopCost struct {
	samples   []time.Duration
	median    time.Duration
	sampledAt time.Time
}

const (
	stopCostSamples  = 15
	stopCostInterval = 20 * time.Millisecond
)

func (s *stopCost) needsSample(now time.Time) bool {
	return len(s.samples) < stopCostSamples || now.Sub(s.sampledAt) >= stopCostInterval
}

func (s *stopCost) record(now time.Time, cost time.Duration) {
	s.sampledAt = now
	s.samples = keepLast(append(s.samples, cost), stopCostSamples)
	s.median = slices.Sorted(slices.Values(s.samples))[(len(s.samples)-1)/2]
}

func keepLast[T any](all []T, n int) []T { return all[max(len(all)-n, 0):] }

// maxStopCredit bounds the part of a delay that a stop is assumed to supply. A stop takes longer only if its thread
// waits for a CPU, which the next call may not have to.
const maxStopCredit = 150 * time.Microsecond

// unobservedTime returns the time that a call loses before the tracer sees it, and after the tracer has released it.
func (t *server) unobservedTime(c *delayedCall) time.Duration {
	credit := min(t.stopCost.median, maxStopCredit)
	if c.goroutine != nil {
		return 2 * credit
	}
	return credit
}

func (t *server) statsOf(counter string) *Stats {
	if t.stats[counter] == nil {
		t.stats[counter] = &Stats{}
	}
	return t.stats[counter]
}

// finishCall records the length of a call's delay, and forgets the call.
func (t *server) finishCall(c *delayedCall, now time.Time) {
	delete(t.calls, c)
	for _, part := range c.parts {
		stats := t.statsOf(part.delay.Counter)
		stats.Recent = keepLast(append(stats.Recent, t.measure(c, part, now)), maxRecentHits)
	}
}

// measure returns what one delay has added to a call so far.
func (t *server) measure(c *delayedCall, part delayPart, now time.Time) Hit {
	hit := Hit{
		Number: part.number, Requested: part.add, IsGoroutine: c.goroutine != nil,
		Unfinished: c.isCutShort || c.released.IsZero(),
	}
	end := now
	if !c.released.IsZero() {
		end = c.released
		hit.SchedulerWait = max(now.Sub(end)-t.stopCost.median, 0)
	}

	ofOtherDelays := c.requested() - part.add
	hit.Length = max(end.Sub(c.began)+t.unobservedTime(c)-ofOtherDelays, 0)
	return hit
}

// readStats returns the stats of a counter, with the calls that are still held.
func (t *server) readStats(counter string) Stats {
	now := time.Now()
	var inProgress []Hit
	for c := range t.calls {
		for _, part := range c.parts {
			if part.delay.Counter == counter {
				inProgress = append(inProgress, t.measure(c, part, now))
			}
		}
	}
	slices.SortFunc(inProgress, func(a, b Hit) int { return a.Number - b.Number })

	stats := *t.statsOf(counter)
	stats.Recent = slices.Concat(stats.Recent, inProgress[:min(len(inProgress), maxRecentHits)])
	stats.Held = len(inProgress)
	stats.StaysAttached = t.staysAttached()
	stats.StopCost = t.stopCost.median
	stats.Problem = t.breakpointProblem
	return stats
}
