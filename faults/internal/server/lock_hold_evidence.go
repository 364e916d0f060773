package server

import (
	"fmt"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
	"brownout/kvserver"
)

// The tolerances of lock.hold. The hold time in the target's metrics is exact if the host has spare CPUs. A client's
// latency includes the hold time of its own request and of the requests ahead of it, so the latency rises by at least
// one hold time and at most a few.
const (
	holdLowRelTolerance  = 0.1
	holdLowAbsTolerance  = 60 * time.Microsecond
	holdHighRelTolerance = 0.25
	holdHighAbsTolerance = time.Millisecond
	waitLowRelTolerance  = 0.25
	waitLowAbsTolerance  = 150 * time.Microsecond
	maxWaitHoldTimes     = 4 // latency may rise by this many hold times, plus maxWaitSlack
	maxWaitSlack         = 30 * time.Millisecond
	saturationThreshold  = 0.8 // a lock that is held for more than this fraction of the time is saturated
)

// After the heal, half of the added time may remain as noise, and at least these amounts.
const (
	healedRelTolerance     = 0.5
	healedHoldAbsTolerance = 100 * time.Microsecond
	healedWaitAbsTolerance = 5 * time.Millisecond
)

// A holdEvaluator is the [lockEvaluator] of lock.hold, a fault that makes requests hold a lock for longer.
type holdEvaluator struct{ Request kvserver.LockHold }

// meanAddedHold returns the requested extra hold time, averaged over all requests.
func (e holdEvaluator) meanAddedHold() time.Duration {
	return time.Duration(float64(e.Request.AddNS) * e.Request.Share / 100)
}

func (e holdEvaluator) evaluate(baseline, current lockSample, values map[string]any) (why, bad string) {
	var whys, bads []string
	for _, side := range []struct {
		which, requests   string
		baseline, current []time.Duration
		before, now       kvserver.Latency
	}{
		{"apply", "write", baseline.Writes, current.Writes, baseline.Locks.ApplyHold, current.Locks.ApplyHold},
		{"read", "read", baseline.Reads, current.Reads, baseline.Locks.ReadHold, current.Locks.ReadHold},
	} {
		if e.Request.Which != side.which && e.Request.Which != "both" {
			continue
		}

		// Compare the median of the delayed requests, which may be only a share of all requests, with the median of
		// the baseline.
		q := 1 - e.Request.Share/200
		addedLatency := stats.Quantile(side.current, q) - stats.Quantile(side.baseline, 0.5)
		addedHold := meanLatency(side.now) - meanLatency(side.before)
		values["p50_ns"] = int64(addedLatency)
		values["hold_ns"] = int64(addedHold)
		values["n"] = len(side.current)
		values["turns"] = side.now.Count
		whys = append(whys, fmt.Sprintf("%s latency %s (p%g, n=%d), mean lock hold time %s (requested +%s, n=%d)",
			side.requests, fault.FormatSigned(addedLatency), 100*q, len(side.current), fault.FormatSigned(addedHold),
			fault.FormatDuration(e.meanAddedHold()), side.now.Count))

		busy := float64(side.now.SumNS) / float64(current.Duration*time.Duration(max(current.Locks.Shards, 1)))
		saturated := current.Duration > 0 && busy > saturationThreshold &&
			addedLatency > maxWaitHoldTimes*time.Duration(e.Request.AddNS)
		if saturated {
			whys = append(whys, fmt.Sprintf("the lock is saturated: it is held %.0f%% of the time, "+
				"and requests queue for it", 100*min(busy, 1)))
		}
		if b := e.describeDeviation(addedLatency, addedHold, len(side.current), saturated); b != "" {
			bads = append(bads, side.requests+"s: "+b)
		}
	}
	return strings.Join(whys, ", "), strings.Join(bads, ", ")
}

// describeDeviation describes how the added latency and hold time of n requests deviate from the requested values, or
// returns "". A saturated lock has no upper limit on latency, since the fault specifies only the hold time and not the
// length of the queue. A wrong hold time is reported before a wrong latency, which it would explain.
func (e holdEvaluator) describeDeviation(addedLatency, addedHold time.Duration, n int, saturated bool) string {
	add := time.Duration(e.Request.AddNS)
	wait := fault.Tolerance(add, waitLowRelTolerance, waitLowAbsTolerance)
	maxLatency := maxWaitHoldTimes*add + maxWaitSlack
	wrongHold := e.describeWrongHold(addedHold, 0)

	switch {
	case n == 0:
		return fmt.Sprintf("no request completed (requested +%s)", fault.FormatDuration(add))
	case wrongHold != "":
		return wrongHold
	case addedLatency < add-wait || (addedLatency > maxLatency && !saturated):
		return fmt.Sprintf("latency %s (requested +%s), expected %s to %s", fault.FormatSigned(addedLatency),
			fault.FormatDuration(add),
			fault.FormatDuration(add-wait), fault.FormatDuration(maxLatency))
	}
	return ""
}

// describeWrongHold describes how the mean added hold time deviates from the requested one, or returns "".
func (e holdEvaluator) describeWrongHold(addedHold, samplingError time.Duration) string {
	want := e.meanAddedHold()
	lowTol := fault.Tolerance(want, holdLowRelTolerance, holdLowAbsTolerance) + samplingError
	highTol := fault.Tolerance(want, holdHighRelTolerance, holdHighAbsTolerance) + samplingError

	switch {
	case addedHold < want-lowTol || addedHold > want+highTol:
		return fmt.Sprintf("mean hold time %s (requested +%s), tolerance -%s +%s", fault.FormatSigned(addedHold),
			fault.FormatDuration(want), fault.FormatDuration(lowTol), fault.FormatDuration(highTol))
	case !fault.ShowsEffect(addedHold, want):
		return fmt.Sprintf("mean hold time %s, less than half of the request", fault.FormatSigned(addedHold))
	}
	return ""
}

// cycleTime returns twice the added hold time, since a request may have to wait for the previous holder of the lock.
func (e holdEvaluator) cycleTime() time.Duration { return 2 * time.Duration(e.Request.AddNS) }

func (e holdEvaluator) checkHealed(baseline, current lockSample) string {
	addedHold := meanLatency(current.Locks.ApplyHold) - meanLatency(baseline.Locks.ApplyHold)
	addedLatency := stats.Quantile(current.Writes, 0.5) - stats.Quantile(baseline.Writes, 0.5)
	if e.Request.Which != "apply" {
		addedHold = max(addedHold, meanLatency(current.Locks.ReadHold)-meanLatency(baseline.Locks.ReadHold))
		addedLatency = max(addedLatency, stats.Quantile(current.Reads, 0.5)-stats.Quantile(baseline.Reads, 0.5))
	}

	if addedHold > fault.Tolerance(e.meanAddedHold(), healedRelTolerance, healedHoldAbsTolerance) {
		return fmt.Sprintf("lock hold time is still %s above baseline", fault.FormatDuration(addedHold))
	}
	limit := fault.Tolerance(time.Duration(e.Request.AddNS), healedRelTolerance, healedWaitAbsTolerance)
	if addedLatency > limit {
		return fmt.Sprintf("request latency is still %s above baseline (tolerance %s)",
			fault.FormatDuration(addedLatency),
			fault.FormatDuration(limit))
	}
	return ""
}
