package disk

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/faultfs"
	"brownout/internal/run"
)

// delayed returns the samples of one node with a baseline of 1 ms, under a requested fixed delay.
func delayed(requested time.Duration, latencies ...time.Duration) delaySamples {
	return delaySamples{
		Op: faultfs.Fsync, Delay: faultfs.Delay{Add: requested}, Interval: 50 * ms, Measured: sec,
		Nodes: []delayNode{{Node: "n1", Baseline: latencyBaseline{P10: ms, P50: ms}, Latencies: latencies}},
	}
}

// steady is like delayed, with three equal latencies.
func steady(requested, latency time.Duration) delaySamples {
	return delayed(requested, times(3, latency)...)
}

func (s delaySamples) onDisk(p10, p50 time.Duration) delaySamples {
	s.Nodes[0].Baseline = latencyBaseline{P10: p10, P50: p50}
	return s
}

func (s delaySamples) wakingLate(by time.Duration) delaySamples {
	s.WakeupLatencies = slices.Concat(times(5, 0*ms), times(15, by))
	return s
}

func (s delaySamples) runningFor(d time.Duration) delaySamples {
	s.Nodes[0].InFlight = d
	return s
}

func (s delaySamples) and(other delaySamples) delaySamples {
	s.Nodes = slices.Concat(s.Nodes, other.Nodes)
	return s
}

func TestFixedDelayIsVerifiedWithinItsTolerance(t *testing.T) {
	checkFault(t, judgeDelay, nil, []row[delaySamples]{
		{
			"as requested", delayed(40*ms, 41*ms, 43*ms, 45*ms).onDisk(ms, 2*ms),
			yes("fsync +41ms (requested +40ms); p10 +40ms, p99 +43ms, n=3, baseline 2ms").
				with(values{"p10_ns": int64(40 * ms), "p50_ns": int64(41 * ms), "p99_ns": int64(43 * ms), "n": 3}),
		},
		{"no effect", steady(40*ms, ms), no("n1: added latency is 0s")},
		{"no effect on one node", steady(40*ms, 41*ms).and(steady(40*ms, ms)), no("added latency is 0s")},
		{"most probes are slow", delayed(40*ms, slices.Concat(times(4, 41*ms), times(16, 90*ms))...), yes("")},

		{"5 % below", steady(40*ms, 39*ms), yes("")},
		{"over 5 % below", steady(40*ms, 39*ms-1), no("tolerance 2ms")},
		{"5 % above", steady(40*ms, 43*ms), yes("")},
		{"over 5 % above", steady(40*ms, 43*ms+1), no("tolerance 2ms")},
		{"the floor below", steady(4*ms, 4300*us).onDisk(800*us, 800*us), yes("")},
		{"beyond the floor below", steady(4*ms, 4299*us).onDisk(800*us, 800*us), no("tolerance 500µs")},
		{"the floor above", steady(4*ms, 4500*us).onDisk(0, 0), yes("")},
		{"beyond the floor above", steady(4*ms, 4501*us).onDisk(0, 0), no("tolerance 500µs")},

		{"half of the baseline below", steady(40*ms, 45*ms).onDisk(10*ms, 10*ms), yes("")},
		{"more of the baseline below", steady(40*ms, 45*ms-1).onDisk(10*ms, 10*ms), no("tolerance 5ms")},
		{"half of the baseline above", steady(40*ms, 55*ms).onDisk(10*ms, 10*ms), yes("")},
		{"more of the baseline above", steady(40*ms, 55*ms+1).onDisk(10*ms, 10*ms), no("tolerance 5ms")},
		{"the baseline's spread", steady(40*ms, 48*ms).onDisk(ms, 8*ms), yes("")},
		{"beyond the baseline's spread", steady(40*ms, 48*ms+1).onDisk(ms, 8*ms), no("tolerance 7ms")},
		{"the cap on disk noise", steady(40*ms, 61*ms).onDisk(ms, 90*ms), yes("")},
		{"beyond the cap on disk noise", steady(40*ms, 61*ms+1).onDisk(ms, 90*ms), no("tolerance 20ms")},

		{"two late wake-ups", steady(30*ms, 37*ms).wakingLate(3 * ms), yes("")},
		{"beyond two late wake-ups", steady(30*ms, 37*ms+1).wakingLate(3 * ms), no("tolerance 6ms")},
		{"the cap on wake-ups", steady(30*ms, 41*ms).wakingLate(20 * ms), yes("")},
		{"beyond the cap on wake-ups", steady(30*ms, 41*ms+1).wakingLate(20 * ms), no("tolerance 10ms")},
	})
}

func TestNoiseDoesNotMakeAShortDelayLookRight(t *testing.T) {
	saturated := func(latencies ...time.Duration) delaySamples {
		return delayed(40*ms, latencies...).onDisk(4*ms, 30*ms).wakingLate(5 * ms)
	}
	ambiguous := unknown(run.CauseProbeStarved, "either the delay is too short")
	checkFault(t, judgeDelay, nil, []row[delaySamples]{
		{"half the delay, one fast probe", saturated(26*ms, 45*ms, 60*ms, 150*ms), no("total latency is 26ms")},
		{
			"half the delay, four slow probes", saturated(44*ms, 58*ms, 75*ms, 150*ms),
			tooShort("the fastest of 4 probes differ by 31ms").needing(3 * sec),
		},
		{"half the delay on a slow disk", steady(40*ms, 70*ms).onDisk(50*ms, 50*ms), ambiguous},
		{"the whole delay, more probes", saturated(44*ms, 58*ms, 75*ms, 150*ms, 47*ms, 90*ms, 52*ms), yes("")},
		{"the whole delay on a slow disk", steady(40*ms, 90*ms).onDisk(50*ms, 50*ms), yes("")},
		{"the whole delay, the disk has become idle", saturated(40*ms, 40*ms, 41*ms), yes("")},
		{"the heal released one probe early", saturated(append(times(10, 44*ms), 5*ms)...), yes("")},
		{"one exact sample of a long delay", delayed(sec, sec, 2*sec, 3*sec), yes("")},

		{"in total 5 % below", saturated(38*ms, 38*ms, 38*ms), yes("")},
		{"in total over 5 % below", saturated(38*ms-1, 38*ms, 38*ms), no("less than the delay alone")},
		{"a quarter short", steady(40*ms, 80*ms).onDisk(50*ms, 50*ms), yes("")},
		{"over a quarter short", steady(40*ms, 80*ms-1).onDisk(50*ms, 50*ms), ambiguous},
		{"short and scattered by a quarter", saturated(40*ms, 41*ms, 46*ms), yes("")},
		{"short and scattered by more", saturated(40*ms, 41*ms, 46*ms+1), tooShort("differ by 6ms")},
		{"extra latency excuses no scatter", saturated(60*ms, 65*ms, 70*ms+1), tooShort("differ by 10ms")},
		{"scattered by the floor", delayed(ms, 2*ms, 2*ms, 2500*us), yes("")},
		{"scattered beyond the floor", delayed(ms, 2*ms, 2*ms, 2501*us), tooShort("differ by 501µs")},
	})
}

// A delay of several seconds leaves time for only a few operations. Either those verify the delay, or the meter reports
// how much time it needs.
func TestLongDiskDelayIsVerifiedFromFewSamples(t *testing.T) {
	beganEarlier := func(latency time.Duration, s delaySamples) delaySamples {
		s.Nodes[0].BeganEarlier = []time.Duration{latency}
		return s
	}
	ofAllOps := func(s delaySamples) delaySamples {
		s.Op = faultfs.All
		return s
	}
	checkFault(t, judgeDelay, nil, []row[delaySamples]{
		{"5 % below", delayed(sec, 951*ms), yes("")},
		{"over 5 % below", delayed(sec, 950*ms), tooShort("only 1 probes in 1s").needing(5 * sec)},
		{"5 % above", delayed(sec, 1051*ms), yes("")},
		{"over 5 % above", delayed(sec, 1052*ms), tooShort("")},
		{"the faster of two decides", delayed(sec, 2*sec, sec), yes("")},
		{"the shortest long delay", delayed(250*ms, 251*ms), yes("")},
		{"a shorter delay may be noise", delayed(249*ms, 250*ms, 250*ms), tooShort("").needing(2 * sec)},
		{"two with half the delay", delayed(2*sec, sec, sec), tooShort("").needing(9 * sec)},
		{"three with half the delay", steady(2*sec, sec), no("added latency is 999ms")},

		{"began before the measurement", beganEarlier(3*sec, delayed(3*sec)), yes("n=1")},
		{"began before the injection", beganEarlier(60*ms, delayed(3*sec, 3*sec)), yes("n=1")},
		{"the preparatory write is delayed too", ofAllOps(delayed(249 * ms)), tooShort("").needing(3 * sec)},
		{"a long delay has no such write", ofAllOps(delayed(sec)), tooShort("").needing(5 * sec)},

		{"still running", delayed(sec).runningFor(3 * sec), tooShort("not measured").needing(13 * sec)},
		{"blocked", delayed(sec).runningFor(3*sec + 1), no("blocked for 3s").with(values{"n": 0})},
		{"stalled after one operation", delayed(sec, sec).runningFor(9 * sec), yes("")},
		{"one node without samples", delayed(sec, 1001*ms).and(delayed(sec)), tooShort("p10 +1s")},
	})
}

func TestVaryingDelayIsComparedWithItsDistribution(t *testing.T) {
	// The delay has a p10 of 60 ms, a p50 of 100 ms and a p90 of 140 ms. With 900 samples, their sampling errors are 3,
	// 5 and 3 ms. The tolerance adds 5 % to those.
	uniform := func(p10, p50, p90 time.Duration) delaySamples {
		s := delayed(0, slices.Concat(times(300, p10+ms), times(300, p50+ms), times(300, p90+ms))...)
		s.Delay = faultfs.Delay{Add: 100 * ms, Jitter: 50 * ms, Dist: faultfs.Uniform}
		return s
	}
	checkFault(t, judgeDelay, nil, []row[delaySamples]{
		{"as requested", uniform(60*ms, 100*ms, 140*ms), yes("requested +100ms ± 50ms uniform")},
		{"no jitter", uniform(100*ms, 100*ms, 100*ms), no("at p10")},
		{"all just high enough", uniform(54010*us, 90010*us, 130010*us), yes("")},
		{"p10 too low", uniform(53990*us, 100*ms, 140*ms), no("at p10")},
		{"p50 too low", uniform(60*ms, 89990*us, 140*ms), no("at p50")},
		{"p90 too low", uniform(60*ms, 100*ms, 129990*us), no("at p90")},
		{"all just low enough", uniform(65990*us, 109990*us, 149990*us), yes("")},
		{"p10 too high", uniform(66010*us, 100*ms, 140*ms), no("at p10")},
		{"p50 too high", uniform(60*ms, 110010*us, 140*ms), no("at p50")},
		{"p90 too high", uniform(60*ms, 100*ms, 150010*us), no("at p90")},
		{"two late wake-ups", uniform(60*ms, 100*ms, 153990*us).wakingLate(2 * ms), yes("")},
		{"beyond two late wake-ups", uniform(60*ms, 100*ms, 154010*us).wakingLate(2 * ms), no("at p90")},
		{"wake-ups are never early", uniform(60*ms, 100*ms, 129990*us).wakingLate(2 * ms), no("at p90")},
	})
}

// A fault that ends early in a long trace of delays is compared only with the part of the trace that it replayed.
func TestDiskDelayTraceIsVerifiedEvenIfCutShort(t *testing.T) {
	replayed := func(trace []time.Duration, n int, added time.Duration) delaySamples {
		s := delayed(0, times(n, ms+added)...)
		s.Delay.Trace = trace
		return s
	}
	rising := slices.Concat(times(40, 4*ms), times(10, 80*ms))
	long := slices.Concat(times(50, 4*ms), times(950, 80*ms))
	wide := []time.Duration{0, 40 * ms}
	checkFault(t, judgeDelay, nil, []row[delaySamples]{
		{"the whole trace", replayed(long, 30, 80*ms), yes("a trace of 1000 delays, p10 80ms, p50 80ms")},
		{"a prefix", replayed(long, 30, 4*ms), yes("")},
		{"half of a prefix's delay", replayed(long, 30, 2*ms), no("at p50")},
		{"no effect", replayed(long, 30, 0), no("at p50")},
		{"as many probes as the prefix has delays", replayed(rising, 40, 4*ms), yes("")},
		{"more probes than that", replayed(rising, 41, 4*ms), no("mean added latency")},
		{"5 % above a constant trace", replayed(times(2, 40*ms), 3, 42*ms), yes("")},
		{"half of the mean", replayed(wide, 3, 10*ms), yes("")},
		{"less than half of the mean", replayed(wide, 3, 10*ms-1), no("less than half of the requested 20ms")},
	})
}

func TestDiskIsNotHealedWhileItsDelayPersists(t *testing.T) {
	jittery := steady(ms, 500*us).onDisk(0, 0)
	jittery.Delay.Jitter = 2 * ms

	checkRows(t, judgeDelayHeal, []row[delaySamples]{
		{"a quarter of the delay", steady(40*ms, 11*ms), yes("").with(values{"p10_ns": int64(10 * ms), "n": 3})},
		{"more than a quarter", steady(40*ms, 11*ms+1), no("above 11ms")},
		{"the floor", steady(ms, 500*us).onDisk(0, 0), yes("")},
		{"more than the floor", steady(ms, 501*us).onDisk(0, 0), no("above 500µs")},
		{"a short delay remains", steady(400*us, 500*us).onDisk(100*us, 100*us), no("above 400µs")},
		{"three quarters of a short delay", steady(400*us, 400*us).onDisk(100*us, 100*us), yes("")},
		{"noise on a slower disk", steady(400*us, 1500*us), yes("")},
		{"no delay at p10", jittery, yes("")},
		{"twice the baseline", steady(40*ms, 40*ms).onDisk(20*ms, 20*ms), yes("baseline 20ms")},
		{"more than twice the baseline", steady(40*ms, 40*ms+1).onDisk(20*ms, 20*ms), no("above 40ms")},
		{"three quarters on a slow disk", steady(40*ms, 230*ms).onDisk(200*ms, 200*ms), yes("")},
		{"more than three quarters", steady(40*ms, 230*ms+1).onDisk(200*ms, 200*ms), no("above 230ms")},
		{"one node is still delayed", steady(40*ms, 41*ms).and(steady(40*ms, ms)), no("still 41ms")},
		{"stalled probe", delayed(40 * ms).runningFor(sec), no("blocked for 1s")},
	})

	if _, _, err := judgeDelayHeal(delaySamples{}); err == nil {
		t.Error("a verdict without probes")
	}
}

func TestChangeOfTheHostsDiskCancelsOut(t *testing.T) {
	// The probe takes 1 ms longer than the control.
	changed := func(before, now, added time.Duration, controls int) delaySamples {
		s := steady(20*ms, now+ms+added).onDisk(before+ms, before+ms)
		s.Nodes[0].ControlBaseline = latencyBaseline{P10: before, P50: before}
		s.Nodes[0].Control = times(controls, now)
		return s
	}
	checkFault(t, judgeDelay, nil, []row[delaySamples]{
		{"faster", changed(5*ms, ms, 20*ms, 3), yes("fsync +20ms (")},
		{"slower", changed(ms, 11*ms, 20*ms, 3), yes("fsync +20ms (")},
		{"slower by the missing half", changed(ms, 11*ms, 10*ms, 3), no("added latency is 10ms")},
		{"too few controls", changed(ms, 11*ms, 20*ms, 2), no("added latency is 30ms")},
		{"p50 is at least p10", steady(20*ms, 21*ms).onDisk(ms, 5*ms), yes("").with(values{"p50_ns": int64(20 * ms)})},
		{"a median within the tolerance", delayed(20*ms, 21*ms, 22*ms, 22*ms), yes("fsync +21ms (")},
		{"a median beyond it", delayed(20*ms, 21*ms, 22*ms+1, 23*ms), yes("fsync +20ms at p10 (")},
	})
}
