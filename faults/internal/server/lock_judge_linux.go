package server

import (
	"fmt"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
	"brownout/kvserver"
)

// Tolerances of lock.hold. The hold time in the target's metrics is exact if the host has spare CPUs. A client's
// latency includes its own hold and those of the requests ahead of it, so it rises by at least one hold and at most a
// few.
const (
	holdEarlyShare = 0.1
	holdEarlyLeast = 60 * time.Microsecond
	holdLateShare  = 0.25
	holdLateLeast  = time.Millisecond
	waitEarlyShare = 0.25
	waitEarlyLeast = 150 * time.Microsecond
	waitMost       = 4 // latency may rise by this many hold times, plus maxWaitSlack
	waitMostLeast  = 30 * time.Millisecond
	lockBusy       = 0.8 // a lock that is held for more than this fraction of the time is saturated
)

// A holdJudge is the [lockJudge] of lock.hold.
type holdJudge struct{ ask kvserver.LockHold }

func meterHold(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	r, err := holdOf(d)
	if err != nil {
		return nil, err
	}
	return newLockMeter(b, site, pauses{15 * time.Millisecond, 15 * time.Millisecond}, holdJudge{r.Holds[0]})
}

func (j holdJudge) judge(was, is lockSample, values map[string]any) (why, bad string) {
	var whys, bads []string
	for _, side := range []struct {
		which, requests string
		was, is         []time.Duration
		before, now     kvserver.Latency
	}{
		{"apply", "write", was.writes, is.writes, was.locks.ApplyHold, is.locks.ApplyHold},
		{"read", "read", was.reads, is.reads, was.locks.ReadHold, is.locks.ReadHold},
	} {
		if j.ask.Which != side.which && j.ask.Which != "both" {
			continue
		}
		// Compare at the median of the delayed requests, which may be only a share of all requests.
		q := 1 - j.ask.Share/200
		outside := stats.Quantile(side.is, q) - stats.Quantile(side.was, q)
		inside := mean(side.now) - mean(side.before)
		values["p50_ns"] = int64(outside)
		values["hold_ns"] = int64(inside)
		values["n"] = len(side.is)
		values["turns"] = side.now.Count
		whys = append(whys, fmt.Sprintf("%s latency %s (p%g, n=%d), mean lock hold time %s (requested +%s, n=%d)",
			side.requests, fault.Signed(outside), 100*q, len(side.is), fault.Signed(inside),
			fault.Short(time.Duration(float64(j.ask.AddNS)*j.ask.Share/100)), side.now.Count))
		busy := float64(side.now.SumNS) / float64(is.looked*time.Duration(max(is.locks.Shards, 1)))
		saturated := is.looked > 0 && busy > lockBusy && outside > waitMost*time.Duration(j.ask.AddNS)
		if saturated {
			whys = append(whys, fmt.Sprintf("the lock is saturated: it is held %.0f%% of the time, "+
				"and requests queue for it", 100*min(busy, 1)))
		}
		if b := j.compare(outside, inside, len(side.is), saturated); b != "" {
			bads = append(bads, side.requests+"s: "+b)
		}
	}
	return strings.Join(whys, ", "), strings.Join(bads, ", ")
}

// compare describes how the added latency and hold time of n requests deviate from the requested ones, or returns "". A
// saturated lock has no upper limit on latency, since the fault specifies only the hold time and not the length of the
// queue.
func (j holdJudge) compare(outside, inside time.Duration, n int, saturated bool) string {
	add := time.Duration(j.ask.AddNS)
	wait := fault.Tolerance(add, waitEarlyShare, waitEarlyLeast)
	most := waitMost*add + waitMostLeast
	want := time.Duration(float64(add) * j.ask.Share / 100)
	early := fault.Tolerance(want, holdEarlyShare, holdEarlyLeast)
	late := fault.Tolerance(want, holdLateShare, holdLateLeast)
	switch {
	case n == 0:
		return fmt.Sprintf("no request completed (requested +%s)", fault.Short(add))
	case outside < add-wait || outside > most && !saturated:
		return fmt.Sprintf("latency %s (requested +%s), expected %s to %s", fault.Signed(outside), fault.Short(add),
			fault.Short(add-wait), fault.Short(most))
	case inside < want-early || inside > want+late:
		return fmt.Sprintf("mean hold time %s (requested +%s), tolerance -%s +%s", fault.Signed(inside),
			fault.Short(want), fault.Short(early), fault.Short(late))
	}
	return ""
}

// cycleTime returns two hold times, since a request may have to wait for the previous hold.
func (j holdJudge) round() time.Duration { return 2 * time.Duration(j.ask.AddNS) }

func (j holdJudge) healed(was, is lockSample) string {
	add := time.Duration(j.ask.AddNS)
	limit := max(add/2, 5*time.Millisecond)
	inside := mean(is.locks.ApplyHold) - mean(was.locks.ApplyHold)
	outside := stats.Quantile(is.writes, 0.5) - stats.Quantile(was.writes, 0.5)
	if j.ask.Which != "apply" {
		inside = max(inside, mean(is.locks.ReadHold)-mean(was.locks.ReadHold))
		outside = max(outside, stats.Quantile(is.reads, 0.5)-stats.Quantile(was.reads, 0.5))
	}
	if want := time.Duration(float64(add) * j.ask.Share / 100); inside > max(want/2, holdLateLeast/10) {
		return fmt.Sprintf("lock hold time is still %s above baseline", fault.Short(inside))
	}
	if outside > limit {
		return fmt.Sprintf("request latency is still %s above baseline (tolerance %s)", fault.Short(outside),
			fault.Short(limit))
	}
	return ""
}

// probeInterval returns the time between two probe writes. It is short enough that most long convoys get a write in
// their first half.
func (j convoyJudge) pause() time.Duration {
	return min(max(time.Duration(j.ask.HoldNS*(1+j.ask.Contenders))/5, 3*time.Millisecond), 10*time.Millisecond)
}

// minBlockedWrites returns how many writes must have been blocked in the given number of periods: half of those that
// are expected to arrive in the first half of a convoy.
func (j convoyJudge) least(usual, want time.Duration, rounds int) int {
	meets := min(1, float64(want/2)/float64(usual+j.pause()))
	return max(1, int(meets*float64(rounds-1)/2))
}

// Relative and absolute tolerances of lock.convoy, below and above the requested blocking time.
const (
	convoyEarlyShare = 0.35
	convoyEarlyLeast = 4 * time.Millisecond
	convoyLateShare  = 0.4
	convoyLateLeast  = 20 * time.Millisecond
	convoyLong       = 10 * time.Millisecond
	convoyGone       = 200 * time.Microsecond // apply lock wait per period that is normal without a convoy
)

// A convoyJudge is the [lockJudge] of lock.convoy.
type convoyJudge struct{ ask kvserver.LockConvoy }

func meterConvoy(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	r, err := convoyOf(d)
	if err != nil {
		return nil, err
	}
	j := convoyJudge{r.Convoys[0]}
	return newLockMeter(b, site, pauses{j.pause(), 20 * time.Millisecond}, j)
}

// blockTime returns how long the tasks of one convoy together block the applying of writes.
func (j convoyJudge) length(l kvserver.Locks) time.Duration {
	return time.Duration(j.ask.HoldNS*(1+j.ask.Contenders)) / time.Duration(max(l.Shards, 1))
}

func (j convoyJudge) judge(was, is lockSample, values map[string]any) (why, bad string) {
	want := j.length(is.locks)
	rounds := int(is.looked/time.Duration(j.ask.PeriodNS)) + 1
	usual := stats.Quantile(was.writes, 0.5)
	held := fault.Stalls(is.writes, usual, want, rounds)
	got := stats.Quantile(held, 0.5) + j.missed(usual, want)
	// The total added wait for the apply lock, per period. It is at most the time for which the tasks hold the lock.
	inside := time.Duration(is.locks.ApplyWait.SumNS-mean(was.locks.ApplyWait).Nanoseconds()*is.locks.ApplyWait.Count) / time.Duration(rounds)
	values["asked_ns"] = int64(want)
	values["p50_ns"] = int64(got)
	values["max_ns"] = int64(stats.Quantile(held, 1))
	values["n"] = len(held)
	values["wait_ns"] = int64(inside)
	values["read_max_ns"] = int64(stats.Quantile(is.reads, 1))
	why = fmt.Sprintf("writes blocked for %s (requested %s); p50 estimated from %d writes in %d periods; the target "+
		"reports an apply lock wait of %s per period", fault.Short(got), fault.Short(want), len(held), rounds,
		fault.Short(inside))
	early := fault.Tolerance(want, convoyEarlyShare, convoyEarlyLeast)
	late := fault.Tolerance(want, convoyLateShare, convoyLateLeast)
	// The probe's writes wait for nearly all of a long convoy. On a busy host a client's latency includes other waits,
	// but the target's metrics do not, so they can detect a convoy of half the requested length.
	least := want / 2
	if want < convoyLong {
		least = want / 3
	}
	if shards := time.Duration(is.locks.Shards); shards > 1 {
		// With several shards, an apply may meet the tasks in one shard after another, and wait until they have passed
		// through all. Or it may reach a shard just as they leave it.
		late += time.Duration(j.ask.HoldNS) * (shards - 1) / shards
		least = want / 8
	}
	switch {
	case len(held) < j.least(usual, want, rounds):
		bad = fmt.Sprintf("only %d writes were blocked for at least half of %s in %d periods", len(held),
			fault.Short(want), rounds)
	case got < want-early || got > want+late:
		bad = fmt.Sprintf("writes blocked for %s (requested %s), tolerance -%s +%s", fault.Short(got),
			fault.Short(want), fault.Short(early), fault.Short(late))
	case inside < least:
		bad = fmt.Sprintf("the target reports an apply lock wait of %s per period (requested %s)", fault.Short(inside),
			fault.Short(want))
	}
	return why, bad
}

// missedTime estimates how much of a convoy has passed before a probe write arrives. That is half of the time between
// two writes, since the convoy can begin at any moment between them. The result is capped, because a convoy that short
// cannot be measured by its length.
func (j convoyJudge) missed(usual, want time.Duration) time.Duration {
	return min(usual+j.pause(), want/2) / 2
}

func (j convoyJudge) round() time.Duration { return time.Duration(j.ask.PeriodNS) }

func (j convoyJudge) healed(was, is lockSample) string {
	want := j.length(is.locks)
	usual := stats.Quantile(was.writes, 0.5)
	rounds := int(is.looked/time.Duration(j.ask.PeriodNS)) + 1
	held := fault.Stalls(is.writes, usual, want, rounds)
	inside := time.Duration(is.locks.ApplyWait.SumNS) / time.Duration(rounds)
	if inside > max(want/8, convoyGone) { // use the metrics, since the probe's few writes may all fall between convoys
		return fmt.Sprintf("%d writes were still blocked for %s; apply lock wait %s per period", len(held),
			fault.Short(stats.Quantile(held, 0.5)), fault.Short(inside))
	}
	return ""
}
