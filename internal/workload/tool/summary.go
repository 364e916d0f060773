package tool

import (
	"math"
	"time"

	"brownout/internal/history"
)

// A summary describes one interval for which the tool printed a line.
type summary struct {
	number     int
	start, end time.Duration
	requests   float64 // the number of requests that succeeded, failed or were dropped
}

func (s summary) seconds() float64 { return (s.end - s.start).Seconds() }

// emit emits n requests like r as a part of the summary.
func (s *summary) emit(r request, n float64, emit func(request)) {
	r.fromSummary = true
	r.client = s.number
	s.requests += n
	spreadEvenly(r, n, s.start, s.end, emit)
}

// spreadEvenly emits n requests with the latency and outcome of r, which end at even steps between start and end.
func spreadEvenly(r request, n float64, start, end time.Duration, emit func(request)) {
	latency := r.done - r.due
	for i := 0.5; i < n; i++ {
		r.done = start + time.Duration(i/n*float64(end-start))
		r.due = r.done - latency
		r.call = r.due
		emit(r)
	}
}

// parseSummary emits the requests of a summary line, spread evenly over its interval and each with the mean latency. It
// returns the interval's length, or 0 if the line is invalid.
func (p *outputParser) parseSummary(f map[string]string, at time.Duration, emit func(request)) time.Duration {
	mean, hasLatency := parseLatency(f)
	noLatency := p.countsOnly || nonMeanLabelPattern().MatchString(f[labelField])
	if noLatency || !hasLatency {
		mean = 0
	}

	length := at - p.intervalStart
	elapsed, hasElapsed := parseNonNegative(f["elapsed_s"])
	if hasElapsed && elapsed > p.elapsed && elapsed-p.elapsed < maxLatency.Seconds() {
		length = time.Duration((elapsed - p.elapsed) * float64(time.Second))
	}

	count, hasCount := parseCountOrRate(f["count"], f["rate"], length)
	failed, _ := parseCountOrRate(f["errors"], f["error_rate"], length)
	dropped, _ := parseSkipped(f["skipped"])
	lacksLatency := !hasLatency && !noLatency && count > 0
	isImplausible := count+failed+dropped > maxRate*max(min(length, at-p.intervalStart).Seconds(), 1)
	if !hasCount || lacksLatency || isImplausible {
		return 0
	}

	count, p.carry = math.Modf(count + p.carry)
	p.intervalStart = at
	p.elapsed = elapsed
	p.summaryNumber++

	s := summary{number: p.summaryNumber, start: at - length, end: at}
	r := request{done: mean, outcome: history.OK, noLatency: noLatency}
	s.emit(r, count, emit)
	r.outcome = history.Unknown
	r.err = "the tool reported a failure"
	s.emit(r, math.Round(failed), emit)

	p.recent = append(p.recent[max(len(p.recent)-maxRecentSummaries, 0):], s)
	emitDropped(p.recent, dropped, emit)
	return max(length, 1)
}

// parseCountOrRate returns the number of requests in an interval, from their count or else from their rate per second.
func parseCountOrRate(count, rate string, length time.Duration) (float64, bool) {
	if n, ok := parseNonNegative(count); ok {
		return n, true
	}
	if perSecond, ok := parseNonNegative(rate); ok {
		return perSecond * length.Seconds(), true
	}
	return 0, false
}
