package tracer

import (
	"math/rand/v2"
	"slices"
	"time"
)

// maxRecentHits bounds the hits of each kind in [Stats.Recent]. No call is released while they are encoded.
const maxRecentHits = 256

// A movingMedian is the median of the latest samples, or 0.
type movingMedian struct {
	samples []time.Duration
	median  time.Duration
}

const movingMedianSamples = 15

func (m *movingMedian) add(sample time.Duration) {
	m.samples = keepLast(append(m.samples, sample), movingMedianSamples)
	m.median = slices.Sorted(slices.Values(m.samples))[(len(m.samples)-1)/2]
}

func keepLast[T any](all []T, n int) []T { return all[max(len(all)-n, 0):] }

// A stopCost measures the time that a stop takes from a thread: the trap, and the wake-ups of the tracer and of the
// thread. The tracer sees none of them directly. So it sometimes resumes a thread into the same breakpoint, and takes
// the time between the two stops.
type stopCost struct {
	movingMedian
	sampledAt time.Time
}

func (s *stopCost) needsSample(now time.Time) bool {
	const interval = 20 * time.Millisecond
	return len(s.samples) < movingMedianSamples || now.Sub(s.sampledAt) >= interval
}

func (s *stopCost) record(now time.Time, cost time.Duration) {
	s.sampledAt = now
	s.add(cost)
}

// These bound the parts of a delay that a stop and a release are assumed to supply. They take longer only if a thread
// waits for a CPU, which the next call may not have to.
const (
	maxStopCredit    = 150 * time.Microsecond
	maxReleaseCredit = 300 * time.Microsecond
)

// unobservedTime returns the time that a call loses before the tracer sees it, and after it has last resumed it.
func (t *server) unobservedTime() time.Duration { return min(t.stopCost.median, maxStopCredit) }

// dueTime returns when to begin the release of a call, so that it continues after the requested time.
func (t *server) dueTime(c *delayedCall) time.Time {
	release := min(t.releaseTimeOf(c).median, maxReleaseCredit)
	return c.began.Add(c.requested() - t.unobservedTime() - release)
}

// releaseTimeOf returns the time that calls like c have taken from being due until they continued.
func (t *server) releaseTimeOf(c *delayedCall) *movingMedian {
	if c.goroutine != nil {
		return &t.goroutineRelease
	}
	return &t.threadRelease
}

// A counter chooses and counts calls. It outlives its delays, so that a flapping fault does not repeat its choices.
type counter struct {
	Stats
	random *rand.Rand
}

func (t *server) counterOf(name string) *counter {
	if t.counters[name] == nil {
		t.counters[name] = &counter{}
	}
	return t.counters[name]
}

// countCall counts a call, and reports whether d is to delay it.
func (c *counter) countCall(d *activeDelay, numHeld int) bool {
	if c.random == nil {
		c.random = rand.New(rand.NewPCG(d.Seed, 0))
	}
	c.Calls++

	hasUsedTurn := d.Turn != 0 && d.Turn == d.usedTurn
	if hasUsedTurn || 100*c.random.Float64() >= d.Percent {
		return false
	}
	if numHeld >= MaxHeldCalls {
		c.Overflow++
		return false
	}
	c.Hits++
	return true
}

// finishCall records the length of a call's delay, and forgets the call.
func (t *server) finishCall(c *delayedCall, now time.Time) {
	delete(t.calls, c)
	if c.wasHeldInFull() {
		t.releaseTimeOf(c).add(now.Sub(c.due))
	}
	for _, part := range c.parts {
		t.recordHit(c, part, now)
	}
}

func (t *server) recordHit(c *delayedCall, part delayPart, now time.Time) {
	stats := t.counterOf(part.delay.Counter)
	stats.Recent = keepLast(append(stats.Recent, t.measure(c, part, now)), maxRecentHits)
}

// measure returns what one delay has added to a call so far.
func (t *server) measure(c *delayedCall, part delayPart, now time.Time) Hit {
	hit := Hit{Number: part.number, Requested: part.add, IsGoroutine: c.goroutine != nil, Unfinished: !c.wasHeldInFull()}
	elapsed := now.Sub(c.began) + t.unobservedTime()
	if hit.Unfinished {
		hit.Length = min(elapsed, part.add)
		return hit
	}

	afterRelease := max(now.Sub(c.released)-maxReleaseCredit, 0)
	ofOtherDelays := c.requested() - part.add
	hit.Length = elapsed - afterRelease - ofOtherDelays
	hit.SchedulerWait = afterRelease + t.stopCost.median - t.unobservedTime()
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

	stats := t.counterOf(counter).Stats
	stats.Recent = slices.Concat(stats.Recent, inProgress[:min(len(inProgress), maxRecentHits)])
	stats.Held = len(inProgress)
	stats.IsActive = slices.ContainsFunc(t.delays, func(d *activeDelay) bool { return d.Counter == counter })
	stats.StaysAttached = t.staysAttached()
	stats.StopCost = t.stopCost.median
	stats.Problem = t.breakpointProblem
	return stats
}
