package causes

import (
	"strings"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// A loadStats summarizes the operations of some periods, in bounded memory.
type loadStats struct {
	opCounts
	seconds        float64
	writes         float64 // number of offered operations that are not reads
	retries        float64 // number of retries that were sent
	writesSent     float64 // number of writes that were sent
	peakRate       float64 // highest offered rate in any half second, per second
	backlogSeconds float64 // seconds in which the store served requests but had a backlog

	latency     [2]stats.Hist // latency of reads and of writes, indexed by readWriteIndex
	service     [2]stats.Hist // latency of successful operations without the wait for a free client, indexed by readWriteIndex
	keys, nodes frequencyCounter
}

// opCounts counts the operations of one period.
type opCounts struct {
	offered float64 // operations that were due, excluding retries
	served  float64 // operations whose successful response arrived in the period
	queued  float64 // operations that were due and had to wait for a free client
}

// queuedThreshold is the wait for a free client above which an operation counts as queued.
const queuedThreshold = 20 * millisecond

// measureLoad returns the statistics of the load in the given periods.
func (e *Evidence) measureLoad(spans ...run.Span) *loadStats {
	const step = second / 2
	l := &loadStats{}
	for _, s := range spans {
		l.seconds += s.Seconds()
		steps := make([]opCounts, s.Length()/step+1)
		for op := range e.table.During(s.Start, s.End) {
			if s.Contains(op.Return) && op.Outcome == history.OK {
				steps[(op.Return-s.Start)/step].served++
				l.nodes.add(op.Node)
				l.service[readWriteIndex(op)].Record(op.Return - op.Call)
			}
			if s.Contains(op.Call) && op.Return > op.Call {
				l.writesSent += float64(readWriteIndex(op))
				l.retries += float64(min(op.ID/history.RetryIDStep, 1))
			}
			if !s.Contains(op.Due) || op.ID >= history.RetryIDStep {
				continue
			}
			l.writes += float64(readWriteIndex(op))
			steps[(op.Due-s.Start)/step].offered++
			if op.Call-op.Due > queuedThreshold {
				steps[(op.Due-s.Start)/step].queued++
			}
			l.latency[readWriteIndex(op)].Record(op.Return - op.Due)
			l.keys.add(op.Key)
		}
		for i, f := range steps {
			l.opCounts = opCounts{l.offered + f.offered, l.served + f.served, l.queued + f.queued}
			l.peakRate = max(l.peakRate, f.offered/run.Span{Start: 0, End: min(step, s.Length())}.Seconds())
			if f.served > 0 && f.hasBacklog() {
				l.backlogSeconds += run.Span{Start: 0, End: min(step, s.Length()-int64(i)*step)}.Seconds()
			}
		}
	}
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
func (c opCounts) hasBacklog() bool {
	return c.offered >= minSampleOps && (c.served < 0.8*c.offered-minSampleOps/2 || c.queued > 0.6*c.offered)
}

// Rates returns the operations per second that were due in a period, and those that succeeded in it.
func (e *Evidence) Rates(s run.Span) (offered, served float64) {
	if e == nil || s.Length() <= 0 {
		return 0, 0
	}
	l := e.measureLoad(s)
	return l.rate(l.offered), l.rate(l.served)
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
