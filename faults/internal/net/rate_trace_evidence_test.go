package net

import (
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/wire"
)

// replayOf returns the samples of a trace that has each of these rates for one second, without any trains.
func replayOf(rates ...int64) rateTraceSamples {
	s := rateTraceSamples{Elapsed: time.Duration(len(rates)) * time.Second, Links: []traceLink{{Link: n1n2}}}
	for i, rate := range rates {
		s.Trace = append(s.Trace, plan.RateStep{At: time.Duration(i) * time.Second, BitsPerSec: rate})
	}
	return s
}

// withTrains adds n copies of a train.
func (s rateTraceSamples) withTrains(n int, sentAt time.Duration, train arrivals) rateTraceSamples {
	s.Links[0].Trains = append(s.Links[0].Trains, repeat(n, traceTrain{sentAt, 1250, train})...)
	return s
}

func TestTrainsAreComparedWithTheirStepOfARateTrace(t *testing.T) {
	measured := func(n int, rate float64) rateTraceSamples {
		return replayOf(10e6, 5e6).withTrains(n, 500*ms, trainAt(rate))
	}
	sentAt := func(at time.Duration) rateTraceSamples { return replayOf(10e6, 5e6).withTrains(3, at, trainAt(10e6)) }
	beside := func(other wire.Impairment, rate float64) rateTraceSamples {
		return changed(measured(3, rate), func(s *rateTraceSamples) { s.Links[0].Others = other })
	}
	untimed := tooShort(4, "0 measured steps; 0 probe trains: n1>n2: only 0 probe trains could be timed")

	checkRows(t, judgeRateTrace, nil, []row[rateTraceSamples]{
		{"no effect", measured(3, 1e9), no("beyond the tolerance, first 1 Gbit/s at 0s (requested 10 Mbit/s)")},
		{"slowest", measured(3, 8.91e6), yes("")},
		{"too slow", measured(3, 8.89e6), no("1 of 1 steps")},
		{"fastest", measured(3, 11.09e6), yes("")},
		{"too fast", measured(3, 11.11e6), no("1 of 1 steps")},
		{"most outliers", measured(2, 10e6).withTrains(2, 600*ms, trainAt(1e6)), yes("")},
		{"too many outliers", measured(2, 10e6).withTrains(3, 600*ms, trainAt(1e6)), no("1 of 1 steps")},
		{"too few trains", measured(2, 10e6), tooShort(4, "only 2 probe trains")},
		{"stalled probe", measured(0, 10e6), untimed},

		{"earliest in a step", sentAt(30 * ms), yes("")},
		{"too early in a step", sentAt(30*ms - 1), untimed},
		{"latest in a step", sentAt(990*ms - 1), yes("")},
		{"across two steps", sentAt(990 * ms), untimed},
		{"shortest train", replayOf(249e6, 5e6).withTrains(3, 500*ms, trainAt(249e6)), yes("")},
		{"too short a train", replayOf(250e6, 5e6).withTrains(3, 500*ms, trainAt(250e6)), untimed},

		{"duplicates use the rate", beside(wire.Impairment{Duplicate: 0.25}, 8e6), yes("10 Mbit/s at 0s")},
		{"a higher limit", beside(wire.Impairment{RateBitsPerSec: 10e6 + 1}, 10e6), yes("")},
		{"an equal limit", beside(wire.Impairment{RateBitsPerSec: 10e6}, 10e6), untimed},
		{"ordered jitter", beside(wire.Impairment{Jitter: ms, Ordered: true}, 10e6), masked("masks the rate")},
		{"a delay trace", beside(wire.Impairment{Trace: "1,2"}, 10e6), masked("masks the rate")},
		{"reordering", beside(wire.Impairment{Reorder: 0.1}, 10e6), masked("masks the rate")},
		{"partitioned", beside(wire.Impairment{Partition: true}, 10e6), masked("masks the rate")},
	})
}

func TestOutageInARateTraceHoldsPacketsBack(t *testing.T) {
	// The outage lasts from 1s to 2s.
	leaving := func(sentAt, leftAt time.Duration) rateTraceSamples {
		onePacket := arrivals{4, []time.Duration{leftAt - sentAt}}
		return replayOf(10e6, 0).withTrains(3, 500*ms, trainAt(10e6)).withTrains(1, sentAt, onePacket)
	}
	otherDelay := func(s *rateTraceSamples) { s.Links[0].Others.Delay = 100 * ms }
	nothingArrivesFor := func(elapsed time.Duration) rateTraceSamples {
		s := replayOf(0, 10e6).withTrains(3, 500*ms, arrivals{Sent: 4})
		s.Elapsed = elapsed
		return s
	}

	checkRows(t, judgeRateTrace, nil, []row[rateTraceSamples]{
		{"no effect", replayOf(0, 10e6).withTrains(3, 500*ms, trainAt(1e9)), no("(requested 0 bit/s); 3 probe trains")},
		{"earliest release", leaving(1500*ms, 1970*ms), yes("2 of 2 measured steps")},
		{"too early a release", leaving(1500*ms, 1970*ms-1), no("1 of 2 steps")},
		{"too early but for a delay", changed(leaving(1500*ms, 2000*ms), otherDelay), no("1 of 2 steps")},
		{"latest start", leaving(1030*ms-1, 1030*ms), yes("1 of 1 measured step")},
		{"too late a start", leaving(1030*ms, 1030*ms), no("1 of 2 steps")},
		{"sent just before the end", leaving(1970*ms-1, 2000*ms), yes("2 of 2 measured steps")},
		{"sent at the end", leaving(1970*ms, 2000*ms), yes("1 of 1 measured step")},
		{"only the outage so far", nothingArrivesFor(time.Second), yes("")},
		{"the outage never ends", nothingArrivesFor(time.Second + 1), tooShort(3, "at a rate above 0")},
	})
}

func TestFewStepsOfARateTraceMayBeWrong(t *testing.T) {
	firstWrongOf := func(steps int) rateTraceSamples {
		s := replayOf(repeat[int64](steps, 10e6)...).withTrains(3, 500*ms, trainAt(20e6))
		for _, step := range s.Trace[1:] {
			s = s.withTrains(1, step.At+500*ms, trainAt(10e6))
		}
		return s
	}
	twoLinks := func(s *rateTraceSamples) { s.Links = repeat(2, s.Links[0]) }

	checkRows(t, judgeRateTrace, nil, []row[rateTraceSamples]{
		{"one of ten", firstWrongOf(10), yes("at 5s (requested 10 Mbit/s); 12 probe trains").with(map[string]any{
			"bits_per_s": 11e6, "asked_bits_per_s": 10e6, "steps": 10, "steps_off": 1, "n": 12,
		})},
		{"one of nine", firstWrongOf(9), no("1 of 9 steps")},
		{"two links", changed(firstWrongOf(1), twoLinks), no("steps; 20 Mbit/s at 0s (requested 10 Mbit/s); 6 probe")},
	})
}
