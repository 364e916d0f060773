package server

import (
	"fmt"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
	"brownout/kvserver"
)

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

// The requested blocking time, divided by these numbers, bounds the apply lock wait per period: from below during the
// fault, and from above after the heal.
const (
	longConvoyWaitDivisor    = 2
	shortConvoyWaitDivisor   = 3
	shardedConvoyWaitDivisor = 8
	healedConvoyWaitDivisor  = 8
)

// maxUnseenConvoys is how many periods of lock.convoy may pass without a round before the fault counts as
// reverted. [fault.MaxPauseLateness] is added to that time.
const maxUnseenConvoys = 5

// A convoyEvaluator is the [lockEvaluator] of lock.convoy, a fault in which several tasks periodically take a lock one
// after another.
type convoyEvaluator struct{ Request kvserver.LockConvoy }

// probeInterval returns the time between two probe writes. It is short enough that most long lock convoys get a write
// in their first half.
func (e convoyEvaluator) probeInterval() time.Duration {
	length := time.Duration(e.Request.HoldNS * (1 + e.Request.Contenders))
	return min(max(length/5, 3*time.Millisecond), 10*time.Millisecond)
}

// minBlockedWrites returns how many probe writes the lock convoys must have blocked in the given number of periods. It
// estimates how many writes arrive during the first half of a convoy, and requires half of that number.
func (e convoyEvaluator) minBlockedWrites(typical, want time.Duration, rounds int) int {
	hitRate := min(1, float64(want/2)/float64(typical+e.probeInterval()))
	return max(1, int(hitRate*float64(rounds-1)/2))
}

// blockTime returns how long the tasks of one lock convoy together keep the node from applying writes.
func (e convoyEvaluator) blockTime(l kvserver.Locks) time.Duration {
	return time.Duration(e.Request.HoldNS*(1+e.Request.Contenders)) / time.Duration(max(l.Shards, 1))
}

func (e convoyEvaluator) evaluate(baseline, current lockSample, values map[string]any) (why, bad string) {
	want := e.blockTime(current.Locks)
	rounds := int(current.Duration/time.Duration(e.Request.PeriodNS)) + 1
	typical := stats.Quantile(baseline.Writes, 0.5)
	blocked := fault.LongestStalls(current.Writes, typical, want, rounds)
	got := stats.Quantile(blocked, 0.5) + e.timeBeforeFirstWrite(typical, want)

	// applyWait is the total added wait for the apply lock, per period. It is at most the time for which the tasks hold
	// the lock.
	usualWait := meanLatency(baseline.Locks.ApplyWait) * time.Duration(current.Locks.ApplyWait.Count)
	applyWait := (time.Duration(current.Locks.ApplyWait.SumNS) - usualWait) / time.Duration(rounds)

	values["asked_ns"] = int64(want)
	values["p50_ns"] = int64(got)
	values["max_ns"] = int64(stats.Quantile(blocked, 1))
	values["n"] = len(blocked)
	values["wait_ns"] = int64(applyWait)
	values["read_max_ns"] = int64(stats.Quantile(current.Reads, 1))
	why = fmt.Sprintf("writes blocked for %s (requested %s); p50 estimated from %d writes in %d periods; the target "+
		"reports an apply lock wait of %s per period", fault.FormatDuration(got), fault.FormatDuration(want),
		len(blocked), rounds,
		fault.FormatDuration(applyWait))

	lowTol, highTol, minApplyWait := e.tolerances(current.Locks)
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

// tolerances returns by how much the blocking time may be below and above the requested one, and the shortest apply
// lock wait per period that the target must report.
func (e convoyEvaluator) tolerances(l kvserver.Locks) (lowTol, highTol, minApplyWait time.Duration) {
	want := e.blockTime(l)
	lowTol = fault.Tolerance(want, convoyLowRelTolerance, convoyLowAbsTolerance)
	highTol = fault.Tolerance(want, convoyHighRelTolerance, convoyHighAbsTolerance)

	// The probe's writes wait for nearly all of a long lock convoy. On a busy host a client's latency includes other
	// waits, but the target's metrics do not, so the metrics can detect a convoy of half the requested length.
	minApplyWait = want / longConvoyWaitDivisor
	if want < minLongConvoyTime {
		minApplyWait = want / shortConvoyWaitDivisor
	}

	if shards := time.Duration(l.Shards); shards > 1 {
		// With several lock shards, the wait of a write varies more. The write may follow the convoy's tasks through
		// every shard, or may reach a shard just as they leave it. Widen the bounds in both directions.
		highTol += time.Duration(e.Request.HoldNS) * (shards - 1) / shards
		minApplyWait = want / shardedConvoyWaitDivisor
	}
	return lowTol, highTol, minApplyWait
}

// timeBeforeFirstWrite estimates how long a lock convoy has been running when the first probe write arrives. On average
// that is half of the time between two writes. The result is at most a quarter of the requested length, because writes
// that are far apart cannot measure the length of a short convoy.
func (e convoyEvaluator) timeBeforeFirstWrite(typical, want time.Duration) time.Duration {
	return min(typical+e.probeInterval(), want/2) / 2
}

func (e convoyEvaluator) cycleTime() time.Duration { return time.Duration(e.Request.PeriodNS) }

func (e convoyEvaluator) checkHealed(baseline, current lockSample) string {
	want := e.blockTime(current.Locks)
	typical := stats.Quantile(baseline.Writes, 0.5)
	rounds := int(current.Duration/time.Duration(e.Request.PeriodNS)) + 1
	blocked := fault.LongestStalls(current.Writes, typical, want, rounds)
	applyWait := time.Duration(current.Locks.ApplyWait.SumNS) / time.Duration(rounds)

	// Use the metrics, since the probe's few writes may all fall between convoys.
	if applyWait > max(want/healedConvoyWaitDivisor, maxHealthyApplyWait) {
		return fmt.Sprintf("%d writes were still blocked for %s; apply lock wait %s per period", len(blocked),
			fault.FormatDuration(stats.Quantile(blocked, 0.5)), fault.FormatDuration(applyWait))
	}
	return ""
}

// watchWindow returns the time within which an active fault runs at least one round.
func (e convoyEvaluator) watchWindow() time.Duration {
	return maxUnseenConvoys*e.cycleTime() + fault.MaxPauseLateness
}
