package causes

import (
	"slices"
	"strings"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// A loadStats summarizes the operations of a period, in bounded memory.
type loadStats struct {
	seconds  float64
	offered  float64 // operations that were due, excluding retries
	writes   float64 // offered operations that are not reads
	queued   float64 // offered operations that had to wait for a free client
	served   float64 // operations whose successful response arrived in the period
	retries  float64 // retries that were sent
	peakRate float64 // highest offered rate in any half second, per second

	// service holds the latency of successful operations without the wait for a free client, by readWriteIndex.
	service     [2]stats.Hist
	keys, nodes frequencyCounter
}

// queuedThreshold is the wait for a free client above which an operation counts as queued.
const queuedThreshold = 20 * millisecond

func (e *Evidence) measureLoad(s run.Span) *loadStats {
	const step = second / 2
	l := &loadStats{seconds: s.Seconds()}
	offeredInStep := make([]float64, s.Length()/step+1)
	for op := range e.table.During(s.Start, s.End) {
		if s.Contains(op.Return) && op.Outcome == history.OK {
			l.served++
			l.nodes.add(op.Node)
			l.service[readWriteIndex(op)].Record(op.Return - op.Call)
		}

		isRetry := op.ID >= history.RetryIDStep
		if isRetry && s.Contains(op.Call) && op.Return > op.Call {
			l.retries++
		}
		if isRetry || !s.Contains(op.Due) {
			continue
		}

		l.offered++
		offeredInStep[(op.Due-s.Start)/step]++
		l.writes += float64(readWriteIndex(op))
		l.keys.add(op.Key)
		if op.Call-op.Due > queuedThreshold {
			l.queued++
		}
	}

	l.peakRate = slices.Max(offeredInStep) / run.Span{End: min(step, s.Length())}.Seconds()
	return l
}

// readWriteIndex returns 0 for a read and 1 for a write.
func readWriteIndex(op *history.Op) int {
	if op.Kind.IsRead() {
		return 0
	}
	return 1
}

func (l *loadStats) rate(count float64) float64 { return count / l.seconds }

// hasBacklog reports whether the store fell behind: it served clearly less than was offered, or most operations queued.
func (l *loadStats) hasBacklog() bool {
	return l.offered >= minSampleOps && (l.served < 0.8*l.offered-minSampleOps/2 || l.queued > 0.6*l.offered)
}

func (l *loadStats) sentRate() float64 { return l.rate(l.offered + l.retries) }

// bytesPerWrite divides a rate of bytes among the writes. It returns 0 if l is nil or has too few writes.
func (l *loadStats) bytesPerWrite(bytesPerSecond float64) float64 {
	if l == nil || l.writes < minSampleOps {
		return 0
	}
	return bytesPerSecond / l.rate(l.writes)
}

// HasBacklog reports whether the store served clearly less than it was offered in a period.
func (e *Evidence) HasBacklog(s run.Span) bool {
	return e != nil && s.Length() > 0 && e.measureLoad(s).hasBacklog()
}

// A frequencyCounter finds the most frequent string in a stream with the Misra-Gries algorithm. Each count
// underestimates the true count by at most the length of the stream divided by maxFrequencyCounters.
type frequencyCounter struct{ counts map[string]*float64 }

// maxFrequencyCounters is the number of distinct strings that a frequencyCounter tracks at once.
const maxFrequencyCounters = 64

func (c *frequencyCounter) add(text string) {
	switch n := c.counts[text]; {
	case text == "":
	case n != nil:
		*n++
	case len(c.counts) < maxFrequencyCounters:
		if c.counts == nil {
			c.counts = map[string]*float64{}
		}
		c.counts[strings.Clone(text)] = new(1.0)
	default:
		for other, n := range c.counts {
			*n--
			if *n == 0 {
				delete(c.counts, other)
			}
		}
	}
}

func (c *frequencyCounter) mostFrequent() (text string, count float64) {
	for other, n := range c.counts {
		if *n > count || (*n == count && other < text) {
			text = other
			count = *n
		}
	}
	return text, count
}
