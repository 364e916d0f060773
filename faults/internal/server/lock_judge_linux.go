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

// A holdEvaluator is the [lockEvaluator] of lock.hold, a fault that makes requests hold a lock for longer.
type holdEvaluator struct{ request kvserver.LockHold }

func newLockHoldMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	r, err := holdRequestOf(d)
	if err != nil {
		return nil, err
	}
	return newLockMeter(b, site, probeIntervals{15 * time.Millisecond, 15 * time.Millisecond},
		holdEvaluator{r.Holds[0]})
}

func (e holdEvaluator) evaluate(baseline, current lockSample, values map[string]any) (why, bad string) {
	var whys, bads []string
	for _, side := range []struct {
		which, requests   string
		baseline, current []time.Duration
		before, now       kvserver.Latency
	}{
		{"apply", "write", baseline.writes, current.writes, baseline.locks.ApplyHold, current.locks.ApplyHold},
		{"read", "read", baseline.reads, current.reads, baseline.locks.ReadHold, current.locks.ReadHold},
	} {
		if e.request.Which != side.which && e.request.Which != "both" {
			continue
		}
		// Compare the median of the delayed requests, which may be only a share of all requests, with the median of
		// the baseline.
		q := 1 - e.request.Share/200
		addedLatency := stats.Quantile(side.current, q) - stats.Quantile(side.baseline, 0.5)
		addedHold := meanLatency(side.now) - meanLatency(side.before)
		values["p50_ns"] = int64(addedLatency)
		values["hold_ns"] = int64(addedHold)
		values["n"] = len(side.current)
		values["turns"] = side.now.Count
		whys = append(whys, fmt.Sprintf("%s latency %s (p%g, n=%d), mean lock hold time %s (requested +%s, n=%d)",
			side.requests, fault.FormatSigned(addedLatency), 100*q, len(side.current), fault.FormatSigned(addedHold),
			fault.FormatDuration(time.Duration(float64(e.request.AddNS)*e.request.Share/100)), side.now.Count))
		busy := float64(side.now.SumNS) / float64(current.duration*time.Duration(max(current.locks.Shards, 1)))
		saturated := current.duration > 0 && busy > saturationThreshold &&
			addedLatency > maxWaitHoldTimes*time.Duration(e.request.AddNS)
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
	add := time.Duration(e.request.AddNS)
	wait := fault.Tolerance(add, waitLowRelTolerance, waitLowAbsTolerance)
	maxLatency := maxWaitHoldTimes*add + maxWaitSlack
	want := time.Duration(float64(add) * e.request.Share / 100)
	lowTol := fault.Tolerance(want, holdLowRelTolerance, holdLowAbsTolerance)
	highTol := fault.Tolerance(want, holdHighRelTolerance, holdHighAbsTolerance)
	switch {
	case n == 0:
		return fmt.Sprintf("no request completed (requested +%s)", fault.FormatDuration(add))
	case addedHold < want-lowTol || addedHold > want+highTol:
		return fmt.Sprintf("mean hold time %s (requested +%s), tolerance -%s +%s", fault.FormatSigned(addedHold),
			fault.FormatDuration(want), fault.FormatDuration(lowTol), fault.FormatDuration(highTol))
	case addedLatency < add-wait || (addedLatency > maxLatency && !saturated):
		return fmt.Sprintf("latency %s (requested +%s), expected %s to %s", fault.FormatSigned(addedLatency),
			fault.FormatDuration(add),
			fault.FormatDuration(add-wait), fault.FormatDuration(maxLatency))
	}
	return ""
}

// cycleTime returns twice the added hold time, since a request may have to wait for the previous holder of the lock.
func (e holdEvaluator) cycleTime() time.Duration { return 2 * time.Duration(e.request.AddNS) }

func (e holdEvaluator) checkHealed(baseline, current lockSample) string {
	add := time.Duration(e.request.AddNS)
	limit := max(add/2, 5*time.Millisecond)
	addedHold := meanLatency(current.locks.ApplyHold) - meanLatency(baseline.locks.ApplyHold)
	addedLatency := stats.Quantile(current.writes, 0.5) - stats.Quantile(baseline.writes, 0.5)
	if e.request.Which != "apply" {
		addedHold = max(addedHold, meanLatency(current.locks.ReadHold)-meanLatency(baseline.locks.ReadHold))
		addedLatency = max(addedLatency, stats.Quantile(current.reads, 0.5)-stats.Quantile(baseline.reads, 0.5))
	}
	if want := time.Duration(float64(add) * e.request.Share / 100); addedHold > max(want/2, holdHighAbsTolerance/10) {
		return fmt.Sprintf("lock hold time is still %s above baseline", fault.FormatDuration(addedHold))
	}
	if addedLatency > limit {
		return fmt.Sprintf("request latency is still %s above baseline (tolerance %s)",
			fault.FormatDuration(addedLatency),
			fault.FormatDuration(limit))
	}
	return ""
}

// probeInterval returns the time between two probe writes. It is short enough that most long lock convoys get a write
// in their first half.
func (e convoyEvaluator) probeInterval() time.Duration {
	return min(max(time.Duration(e.request.HoldNS*(1+e.request.Contenders))/5, 3*time.Millisecond), 10*time.Millisecond)
}

// minBlockedWrites returns how many probe writes the lock convoys must have blocked in the given number of periods. It
// estimates how many writes arrive during the first half of a convoy, and requires half of that number.
func (e convoyEvaluator) minBlockedWrites(typical, want time.Duration, rounds int) int {
	hitRate := min(1, float64(want/2)/float64(typical+e.probeInterval()))
	return max(1, int(hitRate*float64(rounds-1)/2))
}

// The relative and absolute tolerances of lock.convoy, below and above the requested blocking time.
const (
	convoyLowRelTolerance  = 0.35
	convoyLowAbsTolerance  = 4 * time.Millisecond
	convoyHighRelTolerance = 0.4
	convoyHighAbsTolerance = 20 * time.Millisecond
	minLongConvoyTime      = 10 * time.Millisecond
	// the longest wait for the apply lock, per period, that is normal without a lock convoy
	maxHealthyApplyWait = 200 * time.Microsecond
)

// A convoyEvaluator is the [lockEvaluator] of lock.convoy, a fault in which several tasks periodically take a lock one
// after another.
type convoyEvaluator struct{ request kvserver.LockConvoy }

func newLockConvoyMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	r, err := convoyRequestOf(d)
	if err != nil {
		return nil, err
	}
	j := convoyEvaluator{r.Convoys[0]}
	return newLockMeter(b, site, probeIntervals{j.probeInterval(), 20 * time.Millisecond}, j)
}

// blockTime returns how long the tasks of one lock convoy together keep the node from applying writes.
func (e convoyEvaluator) blockTime(l kvserver.Locks) time.Duration {
	return time.Duration(e.request.HoldNS*(1+e.request.Contenders)) / time.Duration(max(l.Shards, 1))
}

func (e convoyEvaluator) evaluate(baseline, current lockSample, values map[string]any) (why, bad string) {
	want := e.blockTime(current.locks)
	rounds := int(current.duration/time.Duration(e.request.PeriodNS)) + 1
	typical := stats.Quantile(baseline.writes, 0.5)
	blocked := fault.LongestStalls(current.writes, typical, want, rounds)
	got := stats.Quantile(blocked, 0.5) + e.timeBeforeFirstWrite(typical, want)
	// applyWait is the total added wait for the apply lock, per period. It is at most the time for which the tasks hold
	// the lock.
	applyWait := time.Duration(current.locks.ApplyWait.SumNS-meanLatency(baseline.locks.ApplyWait).Nanoseconds()*current.locks.ApplyWait.Count) / time.Duration(rounds)
	values["asked_ns"] = int64(want)
	values["p50_ns"] = int64(got)
	values["max_ns"] = int64(stats.Quantile(blocked, 1))
	values["n"] = len(blocked)
	values["wait_ns"] = int64(applyWait)
	values["read_max_ns"] = int64(stats.Quantile(current.reads, 1))
	why = fmt.Sprintf("writes blocked for %s (requested %s); p50 estimated from %d writes in %d periods; the target "+
		"reports an apply lock wait of %s per period", fault.FormatDuration(got), fault.FormatDuration(want),
		len(blocked), rounds,
		fault.FormatDuration(applyWait))
	lowTol := fault.Tolerance(want, convoyLowRelTolerance, convoyLowAbsTolerance)
	highTol := fault.Tolerance(want, convoyHighRelTolerance, convoyHighAbsTolerance)
	// The probe's writes wait for nearly all of a long lock convoy. On a busy host a client's latency includes other
	// waits, but the target's metrics do not, so the metrics can detect a convoy of half the requested length.
	minApplyWait := want / 2
	if want < minLongConvoyTime {
		minApplyWait = want / 3
	}
	if shards := time.Duration(current.locks.Shards); shards > 1 {
		// With several lock shards, the wait of a write varies more. The write may follow the convoy's tasks through
		// every shard, or may reach a shard just as they leave it. Widen the bounds in both directions.
		highTol += time.Duration(e.request.HoldNS) * (shards - 1) / shards
		minApplyWait = want / 8
	}
	switch {
	case len(blocked) < e.minBlockedWrites(typical, want, rounds):
		bad = fmt.Sprintf("only %d writes were blocked for at least half of %s in %d periods", len(blocked),
			fault.FormatDuration(want), rounds)
	case got < want-lowTol || got > want+highTol:
		bad = fmt.Sprintf("writes blocked for %s (requested %s), tolerance -%s +%s", fault.FormatDuration(got),
			fault.FormatDuration(want), fault.FormatDuration(lowTol), fault.FormatDuration(highTol))
	case applyWait < minApplyWait:
		bad = fmt.Sprintf("the target reports an apply lock wait of %s per period (requested %s)",
			fault.FormatDuration(applyWait),
			fault.FormatDuration(want))
	}
	return why, bad
}

// timeBeforeFirstWrite estimates how long a lock convoy has been running when the first probe write arrives. On average
// that is half of the time between two writes. The result is at most a quarter of the requested length, because writes
// that are far apart cannot measure the length of a short convoy.
func (e convoyEvaluator) timeBeforeFirstWrite(typical, want time.Duration) time.Duration {
	return min(typical+e.probeInterval(), want/2) / 2
}

func (e convoyEvaluator) cycleTime() time.Duration { return time.Duration(e.request.PeriodNS) }

func (e convoyEvaluator) checkHealed(baseline, current lockSample) string {
	want := e.blockTime(current.locks)
	typical := stats.Quantile(baseline.writes, 0.5)
	rounds := int(current.duration/time.Duration(e.request.PeriodNS)) + 1
	blocked := fault.LongestStalls(current.writes, typical, want, rounds)
	applyWait := time.Duration(current.locks.ApplyWait.SumNS) / time.Duration(rounds)
	if applyWait > max(want/8, maxHealthyApplyWait) { // use the metrics, since the probe's few writes may all fall between convoys
		return fmt.Sprintf("%d writes were still blocked for %s; apply lock wait %s per period", len(blocked),
			fault.FormatDuration(stats.Quantile(blocked, 0.5)), fault.FormatDuration(applyWait))
	}
	return ""
}
