package net

import (
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
	"brownout/internal/wire"
)

// trainWithGap returns a train of 11 packets. With frames of 1250 bytes, a gap of 1ms is 10 Mbit/s.
func trainWithGap(gap time.Duration) arrivals { return arrivals{11, evenDelays(11, -gap, 10*gap)} }

func trainAt(bitsPerSec float64) arrivals { return trainWithGap(time.Duration(1e13 / bitsPerSec)) }

// limitedLink returns the samples of a link of 1 Gbit/s with a limit of 10 Mbit/s.
func limitedLink(trains ...arrivals) rateSamples {
	return rateSamples{
		Links: []linkTrains{{Link: n1n2, Trains: trains}},
		Shape: trainShape{Size: 1208, Count: 11, TrainsPerSecond: 2},
		Limit: 10e6, BaselineRate: 1e9, Duration: time.Second, SentBytes: 41250,
	}
}

func steadyRate(bitsPerSec float64) rateSamples {
	return limitedLink(repeat(3, trainAt(bitsPerSec))...)
}

func (s rateSamples) beside(other wire.Impairment) rateSamples {
	s.Links[0].Others = other
	s.Links[0].Combined = other
	return s
}

func (s rateSamples) withBaseline(bitsPerSec float64) rateSamples {
	s.BaselineRate = bitsPerSec
	return s
}

func TestRateLimitIsVerifiedFromPacketTrains(t *testing.T) {
	scattered := func(median float64, trains int) rateSamples {
		slow, fast := trainAt(median), trainAt(median+134900)
		return limitedLink([]arrivals{slow, slow, fast, fast}[:trains]...)
	}
	partial := func(arrived, sent int) rateSamples {
		return limitedLink(repeat(3, arrivals{sent, trainAt(10e6).Delays[:arrived]})...)
	}
	otherLimit := func(limit int64) rateSamples {
		return steadyRate(10e6).beside(wire.Impairment{RateBitsPerSec: limit})
	}
	notReached := unknown(run.CauseLimitNotReached, "not clearly above the limit")

	checkRows(t, judgeRate, fault.Dose{"limit_bits_per_s": 10e6, "queue_bytes": 1.25e6}, []row[rateSamples]{
		{"no effect", steadyRate(1e9), no("n1>n2: 1 Gbit/s (p50, n=3), tolerance 6%")},
		{"exact", steadyRate(10e6), yes("(requested 10 Mbit/s); 3 probe trains of 11 packets").with(map[string]any{
			"bits_per_s": 10e6, "sd_bits_per_s": 0.0, "n": 3, "packets": 11, "probe_bytes": int64(41250),
		})},
		{"slowest", steadyRate(9.41e6), yes("")},
		{"too slow", steadyRate(9.39e6), no("tolerance 6%")},
		{"fastest", steadyRate(10.59e6), yes("")},
		{"too fast", steadyRate(10.61e6), no("tolerance 6%")},
		{"slowest with scatter", scattered(9.26e6, 4), yes("")},
		{"too slow with scatter", scattered(9.24e6, 4), no("tolerance 7.5%")},
		{"fastest with scatter", scattered(10.74e6, 4), yes("")},
		{"too fast with scatter", scattered(10.76e6, 4), no("tolerance 7.5%")},
		{"too few trains to know the scatter", scattered(10.74e6, 3), no("tolerance 6%")},

		{"too few trains", limitedLink(trainAt(10e6), trainAt(10e6)), tooShort(3, "only 2 probe trains arrived in 1s")},
		{"stalled probe", limitedLink(), tooShort(3, "only 0 probe trains")},
		{"half of each train", partial(5, 10), yes("")},
		{"less than half of each train", partial(5, 11), tooShort(3, "only 0 probe trains")},
		{"fewest packets", partial(3, 4), yes("")},
		{"too few packets", partial(2, 4), tooShort(3, "only 0 probe trains")},

		{"slowest baseline", steadyRate(10e6).withBaseline(11e6), yes("")},
		{"too slow a baseline", steadyRate(10e6).withBaseline(10.99e6), notReached},
		{"a higher limit", otherLimit(10e6 + 1), yes("")},
		{"an equal limit", otherLimit(10e6), yes("")},
		{"partitioned", limitedLink().beside(wire.Impairment{Partition: true}), masked("partitions all")},
		{"duplicates use the rate", steadyRate(8e6).beside(wire.Impairment{Duplicate: 0.25}), yes("bandwidth 10 M")},
		{"corrupted packets use it", steadyRate(5e6).beside(wire.Impairment{Corrupt: 0.5}), yes("bandwidth 10 M")},
	})
}

func TestRateLimitIsVerifiedFromTheTargetsThroughput(t *testing.T) {
	received := func(s rateSamples, bytes int64, d time.Duration) rateSamples {
		s.Links[0].Received = throughput{bytes, d}
		return s
	}
	fullQueue := func(bytes int64) rateSamples { return received(limitedLink(), bytes, time.Second) }
	withTrains := func(rate float64, bytes int64) rateSamples { return received(steadyRate(rate), bytes, time.Second) }
	noTrains := unknown(run.CauseTooShort, "only 0 probe trains")

	checkRows(t, judgeRate, fault.Dose{"limit_bits_per_s": 10e6, "queue_bytes": 100e3}, []row[rateSamples]{
		{"slowest", fullQueue(1_188_000), yes("").with(map[string]any{"bits_per_s": 9.504e6})},
		{"too slow", fullQueue(1_187_000), noTrains},
		{"fastest", fullQueue(1_312_000), yes("")},
		{"too fast", fullQueue(1_313_000), noTrains},
		{"shortest time", received(limitedLink(), 625_000, 500*ms), yes("")},
		{"too short a time", received(limitedLink(), 625_000, 499*ms), noTrains},
		{"a busy host spreads the trains", withTrains(5e6, 1_250_000), yes("bandwidth 10 Mbit/s")},
		{"fastest trains", withTrains(10.99e6, 1_250_000), yes("")},
		{"demand equals a missing limit", withTrains(11.01e6, 1_250_000), no("tolerance 6%")},
		{"limit not reached", withTrains(10e6, 125_000), yes("").with(map[string]any{"tcp_bits_per_s": 1e6})},
		{"most traffic", withTrains(10e6, 1_662_000), yes("")},
		{"only the probes are limited", withTrains(10e6, 1_663_000), no("the target received 13.3 Mbit/s")},
		{"a short burst", received(steadyRate(10e6), 1_663_000, 499*ms), yes("")},
	})
}

func TestRateLimitThatEndsEarlyIsNotVerified(t *testing.T) {
	limited := trainAt(10e6)
	after := func(d time.Duration) arrivals { return arrivals{11, repeat(11, d)} }
	endingWith := func(last ...arrivals) rateSamples { return limitedLink(append(repeat(9, limited), last...)...) }

	checkRows(t, judgeRate, fault.Dose{"limit_bits_per_s": 10e6}, []row[rateSamples]{
		{"two early trains", endingWith(after(5499*us), after(5499*us)), no("were not limited")},
		{"two trains that a stall compressed", endingWith(after(5501*us), after(5501*us)), yes("")},
		{"one early train", endingWith(after(ms)), yes("")},
		{"early trains that are not the last", endingWith(after(ms), after(ms), limited), yes("")},
	})
}

func TestToleranceOfShortTrainsIsLimited(t *testing.T) {
	measured := func(rate float64) rateSamples {
		return changed(steadyRate(rate), func(s *rateSamples) { s.Limit = 100e6 })
	}
	checkRows(t, judgeRate, fault.Dose{"limit_bits_per_s": 100e6}, []row[rateSamples]{
		{"slowest", measured(90.1e6), yes("")},
		{"too slow", measured(89.9e6), no("tolerance 10%")},
		{"fastest", measured(109.9e6), yes("")},
		{"too fast", measured(110.1e6), no("tolerance 10%")},
	})
}

func TestRateToleranceIncludesItsBounds(t *testing.T) {
	for rate, want := range map[float64]bool{74: true, 75: false, 125: false, 126: true} {
		if got := rateDeviates(rate, 100, 0.25); got != want {
			t.Errorf("%v deviates from 100 by more than a quarter: %v, want %v", rate, got, want)
		}
	}
}

func TestRateLimitIsVerifiedDespiteReordering(t *testing.T) {
	jitter := wire.Impairment{Delay: ms, Jitter: ms}
	gaps := func(mean, stdDev time.Duration) rateSamples {
		return limitedLink(trainWithGap(mean-stdDev), trainWithGap(mean), trainWithGap(mean+stdDev)).beside(jitter)
	}
	loseOne := func(s *rateSamples) { s.Links[0].Trains[0].Delays = nil }

	checkRows(t, judgeRate, fault.Dose{"limit_bits_per_s": 10e6}, []row[rateSamples]{
		{"no effect", gaps(0, 0), no("tolerance 5%")},
		{"slowest", gaps(1190*us, 60*us), yes("")},
		{"too slow", gaps(1210*us, 60*us), no("tolerance 16%")},
		{"fastest", gaps(860*us, 43*us), yes("")},
		{"too fast", gaps(850*us, 43*us), no("tolerance 17%")},
		{"most scatter", gaps(ms, 129*us), yes("sd 1.29 Mbit/s")},
		{"too much scatter", gaps(ms, 131*us), tooShort(2, "too few to measure the rate within 35%")},
		{"a reordering fault", gaps(ms, 300*us).beside(wire.Impairment{Reorder: 0.1}), tooShort(7, "are reordered")},
		{"too few trains", changed(gaps(ms, 0), loseOne), tooShort(2, "only 0 probe trains")},
	})
}

func TestRateLimitIsHealedWellAboveTheLimit(t *testing.T) {
	cutShort := func(s *rateSamples) { s.Links[0].CutShort = true }
	checkHealRows(t, judgeRateHeal, []row[rateSamples]{
		{"the limit outlasts the heal", steadyRate(10e6), no("bandwidth 10 Mbit/s, expected at least 20 Mbit/s")},
		{"slowest", steadyRate(20e6), yes("the limit was 10 Mbit/s").with(map[string]any{"bits_per_s": 20e6, "n": 3})},
		{"too slow", steadyRate(19.99e6), no("")},
		{"slowest on a slow link", steadyRate(12.5e6).withBaseline(15e6), yes("")},
		{"too slow on a slow link", steadyRate(12.49e6).withBaseline(15e6), no("at least 12.5 Mbit/s")},
		{"no trains", limitedLink(), no("(n=0)")},
		{"no trains before another fault", changed(limitedLink(), cutShort), masked("mask its bandwidth")},
		{"one train before another fault", changed(limitedLink(trainAt(1e9)), cutShort), yes("")},
		{"lowest other limit", steadyRate(20e6).beside(wire.Impairment{RateBitsPerSec: 20e6}), yes("")},
		{"at another limit", steadyRate(15e6).beside(wire.Impairment{RateBitsPerSec: 15e6}), yes("")},
		{"below another limit", steadyRate(10e6).beside(wire.Impairment{RateBitsPerSec: 15e6}), no("expected at least")},
		{"partitioned", limitedLink().beside(wire.Impairment{Partition: true}), masked("mask its bandwidth")},
	})
}

func TestRaisedRateLimitIsClearlyAboveTheOldOne(t *testing.T) {
	elevenMbit := arrivals{12, append(make([]time.Duration, 11), 10*ms)}
	addFastLink := func(s *rateSamples) { s.Links = append(s.Links, steadyRate(1e9).Links...) }

	checkRows(t, judgeRateRaise, nil, []row[rateSamples]{
		{"no effect", steadyRate(10e6), no("n1>n2: bandwidth 10 Mbit/s over 3 probe trains (old limit 10 Mbit/s)")},
		{"slowest", steadyRate(11.01e6), yes("bandwidth 11.01 Mbit/s over 3 probe trains")},
		{"too slow", limitedLink(repeat(3, elevenMbit)...), no("bandwidth 11 Mbit/s")},
		{"too few trains", limitedLink(trainAt(1e9), trainAt(1e9)), no("over 2 probe trains")},
		{"one of two", changed(steadyRate(10e6), addFastLink), no("").with(map[string]any{"bits_per_s": 10e6, "n": 6})},
	})
}
