package recovery

import (
	"math"
	"slices"
	"testing"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// The fixtures below are the counts of one bin of 100 ms, so 100 requests are a rate of 1000/s.
var (
	// healthyBin holds the counts of 100 ms in which all requests succeed at once.
	healthyBin = binWithRefusals(100, 100)
	// stalledBin holds the counts of 100 ms in which no request returns, so that the backlog grows.
	stalledBin = binCounts{due: 100, sent: 100}
)

// binWithRefusals returns the counts of 100 ms in which ok of the due requests succeed, and the others fail at once.
func binWithRefusals(ok, due int32) binCounts {
	return binCounts{due: due, succeededInTime: ok, sent: due, returned: due, ok: ok}
}

// binWithTimeouts returns the counts of 100 ms in which ok of the due requests succeed, and the others time out without
// a reply.
func binWithTimeouts(ok, due int32) binCounts {
	c := binWithRefusals(ok, due)
	c.timedOut = due - ok
	c.unanswered = due - ok
	return c
}

// binWithAborts returns the counts of 100 ms in which the store aborts n of 100 transactions, and commits the others.
func binWithAborts(n int32) binCounts {
	c := healthyBin
	c.succeededInTime -= n
	c.aborted = n
	return c
}

// withRetries returns c with n retries, which fail in the same way as its first attempts.
func withRetries(c binCounts, n int32) binCounts {
	c.retries += n
	c.sent += n
	c.returned += n
	if c.timedOut > 0 {
		c.timedOut += n
		c.unanswered += n
	}
	return c
}

// repeatForSeconds returns as many copies of c as last for the given time.
func repeatForSeconds(length float64, c binCounts) []binCounts {
	return slices.Repeat([]binCounts{c}, int(math.Round(10*length)))
}

// A recoveryCase is a run with a timeout of 1 s, and its expected class. Each of the run's three phases is given as
// request counts for every 100 ms.
type recoveryCase struct {
	name     string
	baseline []binCounts  // if nil, 4 s in which all requests succeed
	trigger  []binCounts  // the fault or load spike; if nil, 3 s in which all requests are refused
	observed []binCounts  // the time after the trigger; it begins at 7 s by default
	runInfo  RunInfo      // without the times, which follow from the lengths of the phases
	want     run.Recovery // without Start and End
}

// counterAndRunInfo returns the arguments of the case's classification.
func (c recoveryCase) counterAndRunInfo() (*TrafficCounter, RunInfo) {
	if c.baseline == nil {
		c.baseline = repeatForSeconds(4, healthyBin)
	}
	if c.trigger == nil {
		c.trigger = repeatForSeconds(3, binWithRefusals(0, 100))
	}
	r := c.runInfo
	r.Baseline[1] = int64(len(c.baseline)) * binWidthNanos
	r.Start = r.Baseline[1] + int64(len(c.trigger))*binWidthNanos
	r.End = r.Start + int64(len(c.observed))*binWidthNanos
	m := NewTrafficCounter(time.Second, r.End)
	m.bins = slices.Concat(c.baseline, c.trigger, c.observed)
	return m, r
}

// classify classifies the case, and rounds away the floating-point errors of the result.
func (c recoveryCase) classify() run.Recovery {
	m, r := c.counterAndRunInfo()
	got := m.Classify(r)
	for _, v := range []*float64{&got.OfferedPerS, &got.GoodputPerS, &got.Amplification} {
		*v = math.Round(*v*1e6) / 1e6
	}
	got.Time = int64(time.Duration(got.Time).Round(time.Microsecond))
	return got
}

func checkRecoveryCases(t *testing.T, cases []recoveryCase) {
	t.Helper()
	for _, tt := range cases {
		t.Run(tt.name, func(t *testing.T) {
			_, r := tt.counterAndRunInfo()
			tt.want.Start = r.Start
			tt.want.End = r.End
			if got := tt.classify(); got != tt.want {
				t.Errorf("\n got %+v\nwant %+v", got, tt.want)
			}
		})
	}
}

// The average covers the last third of the observed time, but at least one second and at most ten.
func TestReportedRatesAreAveragedOverEndOfRun(t *testing.T) {
	for _, tt := range []struct{ observedBins, averagedBins int }{{15, 10}, {60, 20}, {600, 100}} {
		// The nth bin from the end has n requests, none of which returns.
		var observed []binCounts
		for n := tt.observedBins; n > 0; n-- {
			observed = append(observed, binCounts{due: int32(n)})
		}
		got := recoveryCase{observed: observed}.classify()
		offered := 10 * float64(tt.averagedBins+1) / 2
		backlog := int64(tt.observedBins * (tt.observedBins + 1) / 2)
		if got.OfferedPerS != offered || got.Backlog != backlog {
			t.Errorf("%+v: %v/s offered and a backlog of %d, want %v/s and %d", tt, got.OfferedPerS, got.Backlog,
				offered, backlog)
		}
	}
}

// The pool is full if most scheduled requests wait for a free client.
func TestFullClientPoolIsDetected(t *testing.T) {
	for _, tt := range []struct {
		name   string
		facts  RunInfo
		queued int32
		want   bool
	}{
		{"most requests wait", RunInfo{Clients: 1}, 51, true},
		{"half of the requests wait", RunInfo{Clients: 1}, 50, false},
		{"a closed loop", RunInfo{Clients: 1, ClosedLoop: true}, 100, false},
		{"a load without a pool", RunInfo{}, 100, false},
	} {
		bin := healthyBin
		bin.queued = tt.queued
		if got := (recoveryCase{observed: repeatForSeconds(1, bin), runInfo: tt.facts}).classify(); got.PoolFull != tt.want {
			t.Errorf("%s: PoolFull = %t, want %t", tt.name, got.PoolFull, tt.want)
		}
	}
}

func TestClassifyingRecoveryNeedsABaselineAndOneSecondAfterTheFault(t *testing.T) {
	healthy := func(class run.RecoveryClass, why string) run.Recovery {
		return run.Recovery{Class: class, Why: why, OfferedPerS: 1000, GoodputPerS: 1000, Amplification: 1}
	}
	recovered := healthy(run.Recovered, "goodput and backlog were back at the baseline's level within 500ms")
	recoveredLater := healthy(run.Recovered, "goodput and backlog were back at the baseline's level within 2.5s")
	recoveredLater.Time = 2 * second
	overloaded := healthy(run.Overloaded,
		"the baseline already did not keep up with the load: goodput 400/s of 1000/s offered, backlog 2400")
	overloaded.Backlog = 2400
	checkRecoveryCases(t, []recoveryCase{
		{name: "one healthy second", observed: repeatForSeconds(1, healthyBin), want: recovered},
		{
			name:     "healthy after two seconds",
			observed: slices.Concat(repeatForSeconds(2, binWithRefusals(0, 100)), repeatForSeconds(4, healthyBin)),
			want:     recoveredLater,
		},
		{
			name:     "less than one second",
			observed: repeatForSeconds(0.9, healthyBin),
			want:     healthy(run.RecoveryUnknown, "less than 1s was observed: lengthen timeline.recovery"),
		},
		{
			name:     "a baseline of 20 requests",
			baseline: repeatForSeconds(2, binWithRefusals(1, 1)),
			observed: repeatForSeconds(1, healthyBin),
			want:     recovered,
		},
		{
			name:     "a baseline of 19 requests",
			baseline: repeatForSeconds(1.9, binWithRefusals(1, 1)),
			observed: repeatForSeconds(1, healthyBin),
			want: healthy(run.RecoveryUnknown,
				"the baseline has fewer than 20 requests: lengthen timeline.baseline"),
		},
		{
			name:     "an overloaded baseline",
			baseline: repeatForSeconds(4, binCounts{due: 100, succeededInTime: 40, sent: 100, returned: 40, ok: 40}),
			observed: repeatForSeconds(1, healthyBin),
			want:     overloaded,
		},
	})
}

func TestStoreThatServesNothingIsUnavailableOrStuck(t *testing.T) {
	down := func(class run.RecoveryClass, after int64, why string) run.Recovery {
		return run.Recovery{Class: class, Why: why, Time: after, OfferedPerS: 1000, Amplification: 1}
	}
	unavailable := down(run.Unavailable, 8*second, "the store served nothing from 7s to 15s")
	const stuckWhy = " after the trigger ended, goodput is 0/s of 1000/s offered, " +
		"and the store did not recover without load either: n1 is down"
	stuck := down(run.Stuck, 0, "8s"+stuckWhy)
	withFullPool := func(r run.Recovery) run.Recovery {
		r.PoolFull = true
		return r
	}
	refused := binWithRefusals(0, 100)
	queuedAndRefused := refused
	queuedAndRefused.queued = 100
	answeredAfterEnd := unavailable
	answeredAfterEnd.Backlog = 8000
	halfLate := healthyBin
	halfLate.succeededInTime = 50
	resumed := down(run.Unavailable, 11*second, "the store served nothing from 7s to 18s")
	resumed.GoodputPerS = 125 // 500 requests in the last 4 s
	fewRequests := unavailable
	fewRequests.OfferedPerS = 490
	checkRecoveryCases(t, []recoveryCase{
		{name: "requests are refused", observed: repeatForSeconds(8, refused), want: unavailable},
		{
			name:     "requests are refused for just long enough",
			observed: repeatForSeconds(3, refused),
			want:     down(run.Unavailable, 3*second, "the store served nothing from 7s to 10s"),
		},
		{
			name:     "requests are refused for too short a time",
			observed: slices.Concat(repeatForSeconds(1, healthyBin), repeatForSeconds(2.5, refused)),
			want: down(run.RecoveryUnknown, 0, "3.5s after the trigger ended, goodput is 0/s of 1000/s offered; "+
				"2.5s is too short to show a trend: lengthen timeline.recovery"),
		},
		{
			name:     "only the first half of the time has successes",
			observed: slices.Concat(repeatForSeconds(4, binWithRefusals(10, 100)), repeatForSeconds(4, refused)),
			want:     down(run.Unavailable, 8*second, "the store served nothing from 11s to 15s"),
		},
		{
			name:     "requests are answered only after the end",
			observed: repeatForSeconds(8, binCounts{due: 100, succeededInTime: 100, sent: 100}),
			want:     answeredAfterEnd,
		},
		{
			name:     "the store resumes at its full rate",
			observed: slices.Concat(repeatForSeconds(11, binWithTimeouts(0, 100)), repeatForSeconds(1, halfLate)),
			want:     resumed,
		},
		{name: "less than half of the usual load times out", observed: repeatForSeconds(8, binWithTimeouts(0, 49)), want: fewRequests},
		{name: "the store stays down", observed: repeatForSeconds(8, refused), runInfo: RunInfo{StuckReason: "n1 is down"}, want: stuck},
		{
			name:     "the store stays down after a short observation",
			observed: repeatForSeconds(2, refused),
			runInfo:  RunInfo{StuckReason: "n1 is down"},
			want:     down(run.Stuck, 0, "2s"+stuckWhy),
		},
		{
			name:     "a full pool does not explain an outage",
			observed: repeatForSeconds(8, queuedAndRefused),
			runInfo:  RunInfo{Clients: 8},
			want:     withFullPool(unavailable),
		},
		{
			name:     "a full pool does not explain a store that stays down",
			observed: repeatForSeconds(8, queuedAndRefused),
			runInfo:  RunInfo{Clients: 8, StuckReason: "n1 is down"},
			want:     withFullPool(stuck),
		},
	})
}

// This holds even if the store is down after the load has ended.
func TestStoreWithRisingGoodputIsClassifiedAsDrainingItsBacklog(t *testing.T) {
	// Goodput gains 20 % every 3 s and is at 60 % 1.5 s before the end, so it reaches 90 % 3 s after the end.
	observed := slices.Concat(repeatForSeconds(3, binWithRefusals(0, 100)), repeatForSeconds(3, binWithRefusals(20, 100)),
		repeatForSeconds(3, binWithRefusals(40, 100)), repeatForSeconds(3, binWithRefusals(60, 100)))
	want := run.Recovery{
		Class: run.Draining, Time: 15 * second, OfferedPerS: 1000, GoodputPerS: 550, Amplification: 1,
		Why: "12s after the trigger ended, goodput is 550/s of 1000/s offered; " +
			"goodput rises by 6.67 % of the load each second, so recovery takes about 3s more",
	}
	checkRecoveryCases(t, []recoveryCase{
		{name: "up after the load", observed: observed, want: want},
		{name: "down after the load", observed: observed, runInfo: RunInfo{StuckReason: "n1 is down"}, want: want},
	})
}

// degradedResult returns the expected result for 8 observed seconds at an offered load of 1000/s. why is appended to
// the result's explanation.
func degradedResult(class run.RecoveryClass, goodput, amplification float64, why string) run.Recovery {
	return run.Recovery{
		Class: class, OfferedPerS: 1000, GoodputPerS: goodput, Amplification: amplification,
		Why: "8s after the trigger ended, goodput is " + quantity.ThreeDigits(goodput) + "/s of 1000/s offered" + why,
	}
}

// lostCapacityResult returns the result for a store that completes the given rate in time, and completed 1000/s before.
func lostCapacityResult(goodput, amplification float64) run.Recovery {
	r := degradedResult(run.Metastable, goodput, amplification, lostCapacityExplanation(goodput, 1000))
	r.SustainedBy = run.SustainedByLostCapacity
	return r
}

func lostCapacityExplanation(now, before float64) string {
	return " and does not improve; lost capacity sustains the overload: the store completes " +
		quantity.ThreeDigits(now) +
		"/s, and completed " + quantity.ThreeDigits(before) + "/s in the baseline"
}

// retryStormResult returns the result for a failure that retries sustain.
func retryStormResult(goodput, amplification float64) run.Recovery {
	r := degradedResult(run.Metastable, goodput, amplification, " and does not improve; retries sustain the overload: "+
		quantity.ThreeDigits(amplification)+" attempts for each request")
	r.SustainedBy = run.SustainedByRetries
	return r
}

func TestMetastableFailureIsAttributedToRetriesOrLostCapacity(t *testing.T) {
	aborts := func(amplification float64, sustainedBy string) run.Recovery {
		r := degradedResult(run.Metastable, 400, amplification,
			" and does not improve; the store aborts 600/s, and aborted 100/s in the baseline")
		r.SustainedBy = sustainedBy
		return r
	}
	halfLoad := func(goodput, offered float64) run.Recovery {
		r := lostCapacityResult(goodput, 1)
		r.OfferedPerS = offered
		r.Why = "8s after the trigger ended, goodput is " + quantity.ThreeDigits(goodput) + "/s of " +
			quantity.ThreeDigits(offered) + "/s offered" + lostCapacityExplanation(goodput, 1000)
		return r
	}
	checkRecoveryCases(t, []recoveryCase{
		{name: "no retries", observed: repeatForSeconds(8, binWithRefusals(60, 100)), want: lostCapacityResult(600, 1)},
		{name: "few retries", observed: repeatForSeconds(8, withRetries(binWithRefusals(40, 100), 19)), want: lostCapacityResult(400, 1.19)},
		{name: "many retries", observed: repeatForSeconds(8, withRetries(binWithRefusals(40, 100), 20)), want: retryStormResult(400, 1.2)},
		{
			name:     "retries only in the first half",
			observed: slices.Concat(repeatForSeconds(4, withRetries(binWithRefusals(40, 100), 300)), repeatForSeconds(4, binWithRefusals(40, 100))),
			want:     lostCapacityResult(400, 1),
		},
		{
			name:     "aborts with few retries",
			baseline: repeatForSeconds(4, binWithAborts(10)),
			observed: repeatForSeconds(8, withRetries(binWithAborts(60), 19)),
			want:     aborts(1.19, run.SustainedByLostCapacity),
		},
		{
			name:     "aborts with many retries",
			baseline: repeatForSeconds(4, binWithAborts(10)),
			observed: repeatForSeconds(8, withRetries(binWithAborts(60), 20)),
			want:     aborts(1.2, run.SustainedByRetries),
		},
		{name: "half of the usual load times out", observed: repeatForSeconds(8, binWithTimeouts(0, 50)), want: halfLoad(0, 500)},
		{name: "little of a low load succeeds", observed: repeatForSeconds(8, binWithTimeouts(1, 40)), want: halfLoad(10, 400)},
	})
}

func TestThreeDegradedSecondsAreEnoughForAMetastableFailure(t *testing.T) {
	if got := (recoveryCase{observed: repeatForSeconds(3, binWithRefusals(40, 100))}).classify(); got.Class != run.Metastable {
		t.Errorf("class = %s (%s), want metastable", got.Class, got.Why)
	}
}

// A degradation is ambiguous if the load may explain it: a closed loop, a constant backlog or a full client pool.
func TestRecoveryIsUnknownIfTheLoadGeneratorMayExplainTheLowGoodput(t *testing.T) {
	closed := func(r run.Recovery, why string) run.Recovery {
		r.OfferedPerS = r.GoodputPerS
		r.Why = "8s after the trigger ended, goodput is " + why
		return r
	}
	withBacklog := func(r run.Recovery, backlog int64) run.Recovery {
		r.Backlog = backlog
		return r
	}
	// poolLimited returns the counts of 100 ms in which the client pool sends only half of the requests, and ok of
	// those succeed too late.
	poolLimited := func(ok int32) binCounts { return binCounts{due: 100, queued: 100, sent: 50, returned: 50, ok: ok} }
	completesLate := func(rate float64) run.Recovery {
		r := degradedResult(run.Metastable, 0, 1, lostCapacityExplanation(rate, 1000))
		r.SustainedBy = run.SustainedByLostCapacity
		return withBacklog(r, 4000)
	}
	withFullPool := func(r run.Recovery) run.Recovery {
		r.PoolFull = true
		r.Why += "; brownout's own client pool was full: requests waited for one of its 8 clients and not in the " +
			"store (raise workload.load.clients, or the store's connection limit)"
		return withBacklog(r, 4000)
	}
	checkRecoveryCases(t, []recoveryCase{
		{
			name:     "a closed loop at half of its throughput",
			observed: repeatForSeconds(8, binWithRefusals(50, 50)),
			runInfo:  RunInfo{ClosedLoop: true},
			want: closed(degradedResult(run.RecoveryUnknown, 500, 1, ""),
				"500/s (baseline 1000/s); the throughput of a closed loop can vary that much with the host"),
		},
		{
			name:     "a closed loop below half of its throughput",
			observed: repeatForSeconds(8, binWithRefusals(49, 49)),
			runInfo:  RunInfo{ClosedLoop: true},
			want:     closed(lostCapacityResult(490, 1), "490/s (baseline 1000/s)"+lostCapacityExplanation(490, 1000)),
		},
		{
			name:     "a constant backlog while 90 % of the load is served",
			trigger:  repeatForSeconds(3, stalledBin),
			observed: repeatForSeconds(8, binWithRefusals(90, 100)),
			want: withBacklog(degradedResult(run.RecoveryUnknown, 900, 1, "; the store serves about the offered load, "+
				"but the backlog of 3000 does not shrink: it has no spare capacity"), 3000),
		},
		{
			name:     "a constant backlog while less of the load is served",
			trigger:  repeatForSeconds(3, stalledBin),
			observed: repeatForSeconds(8, binWithRefusals(89, 100)),
			want:     withBacklog(lostCapacityResult(890, 1), 3000),
		},
		{
			name:     "90 % of the requests of a full pool succeed",
			observed: repeatForSeconds(8, poolLimited(45)),
			runInfo:  RunInfo{Clients: 8},
			want:     withFullPool(degradedResult(run.RecoveryUnknown, 0, 1, "; the store answers what it is sent")),
		},
		{
			name:     "fewer requests of a full pool succeed",
			observed: repeatForSeconds(8, poolLimited(44)),
			runInfo:  RunInfo{Clients: 8},
			want:     withFullPool(completesLate(440)),
		},
		{name: "a slow store without a pool", observed: repeatForSeconds(8, poolLimited(45)), want: completesLate(450)},
	})
}

// The store may still be working on requests that timed out between the end of the baseline and one timeout after the
// degradation began. The time that it needs is their number divided by its spare capacity. The advised recovery time is
// 10 % longer.
func TestFailureIsNotMetastableWhileTimedOutRequestsMayStillBeQueued(t *testing.T) {
	undecided := func(goodput, amplification float64, abandoned int64, advice string) run.Recovery {
		r := degradedResult(run.RecoveryUnknown, goodput, amplification, "; the store may still be working on "+
			quantity.ThreeDigits(float64(abandoned))+" requests that timed out: lengthen timeline.recovery to "+advice)
		r.Abandoned = abandoned
		return r
	}
	// withPeak returns a baseline whose first second shows that the store can complete n requests per bin.
	withPeak := func(n int32) []binCounts {
		return slices.Concat(repeatForSeconds(1, binWithRefusals(n, n)), repeatForSeconds(3, healthyBin))
	}
	silent := binWithTimeouts(0, 100)
	stall := repeatForSeconds(3, silent)
	storm := withRetries(silent, 100)
	relapse := undecided(0, 1, 4000, "48s")
	relapse.Why = "12s" + relapse.Why[len("8s"):]
	belowPeak := lostCapacityResult(0, 1)
	belowPeak.Why = degradedResult(run.Metastable, 0, 1, lostCapacityExplanation(0, 1125)).Why
	checkRecoveryCases(t, []recoveryCase{
		{
			name:     "the assumed headroom of 100/s is just enough",
			observed: repeatForSeconds(8, binWithTimeouts(20, 100)),
			want:     lostCapacityResult(200, 1),
		},
		{
			name:     "the assumed headroom is not enough",
			observed: repeatForSeconds(8, binWithTimeouts(19, 100)),
			want:     undecided(190, 1, 810, "8.91s"),
		},
		{
			name:     "only half of the requests time out",
			trigger:  stall,
			observed: repeatForSeconds(8, binWithTimeouts(50, 100)),
			want:     lostCapacityResult(500, 1),
		},
		{
			name:     "most requests time out",
			trigger:  stall,
			observed: repeatForSeconds(8, binWithTimeouts(49, 100)),
			want:     undecided(490, 1, 3510, "38.6s"),
		},
		{
			name:     "the count is exact although the rate over 3 s is not",
			trigger:  repeatForSeconds(2, silent),
			observed: repeatForSeconds(8, silent),
			want:     undecided(0, 1, 3000, "33s"),
		},
		{
			name:     "the degradation begins after 4 healthy seconds",
			trigger:  stall,
			observed: slices.Concat(repeatForSeconds(4, healthyBin), repeatForSeconds(8, silent)),
			want:     relapse,
		},
		{
			name:     "a measured headroom of 500/s is just enough",
			baseline: withPeak(150),
			trigger:  stall,
			observed: repeatForSeconds(8, silent),
			want:     belowPeak,
		},
		{
			name:     "a measured headroom of 400/s is not enough",
			baseline: withPeak(140),
			trigger:  stall,
			observed: repeatForSeconds(8, silent),
			want:     undecided(0, 1, 4000, "11s"),
		},
		{
			name:     "a storm that leaves the store busy after the load",
			trigger:  stall,
			observed: repeatForSeconds(8, storm),
			// longer than the initial queue (2.5 s) plus finalReadDelaySeconds
			runInfo: RunInfo{Busy: 4100 * millisecond},
			want:    retryStormResult(0, 2),
		},
		{
			name:     "a storm whose queue may have shrunk",
			trigger:  stall,
			observed: repeatForSeconds(8, storm),
			runInfo:  RunInfo{Busy: 4 * second},
			want:     undecided(0, 2, 5000, "27.5s"),
		},
		{
			name:     "a storm that leaves a measured headroom of 10 %",
			baseline: withPeak(220),
			trigger:  stall,
			observed: repeatForSeconds(8, storm),
			runInfo:  RunInfo{Busy: 60 * second},
			want:     undecided(0, 2, 5000, "27.5s"),
		},
		{
			name:     "a storm that leaves less headroom",
			baseline: withPeak(219),
			trigger:  stall,
			observed: repeatForSeconds(8, storm),
			runInfo:  RunInfo{Busy: 60 * second},
			want:     retryStormResult(0, 2),
		},
		{
			name:     "a storm that is observed for less time than its queue took to build up",
			trigger:  repeatForSeconds(15, storm),
			observed: repeatForSeconds(8, storm),
			runInfo:  RunInfo{Busy: 60 * second},
			want:     undecided(0, 2, 32000, "17.6s"),
		},
		{
			name:     "a store that stays busy without a storm",
			trigger:  stall,
			observed: repeatForSeconds(8, silent),
			runInfo:  RunInfo{Busy: 60 * second},
			want:     undecided(0, 1, 4000, "44s"),
		},
		{
			name:     "the advice is at most one day",
			trigger:  repeatForSeconds(3, binWithTimeouts(0, 1_000_000)),
			observed: repeatForSeconds(8, silent),
			want:     undecided(0, 1, 30_001_000, quantity.Time(int64(24*time.Hour))),
		},
	})
}
