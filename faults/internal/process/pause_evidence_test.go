package process

import (
	"slices"
	"testing"
	"time"

	"brownout/faults/internal/liveness"
	"brownout/internal/quantity"
)

func millis(all ...time.Duration) []time.Duration {
	for i := range all {
		all[i] *= ms
	}
	return all
}

// freezes returns the samples of recurring pauses of the requested length, in which a node had the given gaps.
func freezes(length time.Duration, gaps ...time.Duration) pauseSamples {
	return pauseSamples{
		pauseSchedule: pauseSchedule{length, quantity.Spread{Mean: 2 * time.Second}},
		GapNoun:       "gap",
		Nodes:         []pausedNode{{Name: "n1", Elapsed: time.Minute, Gaps: gaps}},
	}
}

// asGC turns freezes into GC pauses, for which the runtime reports the given lengths.
func (s pauseSamples) asGC(reported ...time.Duration) pauseSamples {
	s.RealGC = true
	s.Nodes[0].GCPauses = reported
	return s
}

func (s pauseSamples) edit(change func(*pausedNode)) pauseSamples {
	change(&s.Nodes[0])
	return s
}

func TestFreezeMustHaveTheRequestedLength(t *testing.T) {
	sampledEvery := func(d time.Duration) func(*pausedNode) { return func(n *pausedNode) { n.TypicalGap = d } }
	emulated := freezes(100*ms, 100*ms)
	emulated.Emulated = true
	oneOfTwo := freezes(100*ms, 100*ms)
	oneOfTwo.Nodes = append(oneOfTwo.Nodes, pausedNode{Name: "n2"})

	checkFault(t, judgePauses, nil, []row[pauseSamples]{
		{
			"as requested, with an outlier", freezes(100*ms, 100*ms, 101*ms, 400*ms),
			yes("paused for 101ms (requested 100ms); p50 of 3 gaps; the runtime reports no such GC pause").with(values{
				"p50_ns": int64(101 * ms), "max_ns": int64(400 * ms), "n": 3, "runtime_n": 0,
				"runtime_p50_ns": nil, "emulated": nil, "asked_p50_ns": nil,
			}),
		},
		{"no effect", freezes(100*ms, 50*ms-1), no("n1: no gap of at least half the requested 100ms")},
		{"no effect on one node", oneOfTwo, no("n2: no gap")},
		{"not over", freezes(100 * ms).edit(func(n *pausedNode) { n.OngoingGap = 50 * ms }), no("yet (50ms so far)")},
		{"half", freezes(100*ms, 50*ms), no("paused for 50ms")},
		{"10 ms short", freezes(100*ms, 90*ms), yes("")},
		{"over 10 ms short", freezes(100*ms, 90*ms-1), no("p50 of 1 gap, tolerance -10ms +20ms")},
		{"20 ms long", freezes(100*ms, 120*ms), yes("")},
		{"over 20 ms long", freezes(100*ms, 120*ms+1), no("tolerance")},
		{"5% short", freezes(1000*ms, 950*ms), yes("")},
		{"over 5% short", freezes(1000*ms, 950*ms-1), no("tolerance")},
		{"15% long", freezes(1000*ms, 1150*ms), yes("")},
		{"over 15% long", freezes(1000*ms, 1150*ms+1), no("tolerance")},
		{"slow probe", freezes(100*ms, 90*ms).edit(sampledEvery(8 * ms)), yes("paused for 82ms")},
		{"slow probe, too short", freezes(100*ms, 90*ms-1).edit(sampledEvery(8 * ms)), no("tolerance -18ms")},
		{"stalled probe", freezes(100*ms, 105*ms).edit(sampledEvery(40 * ms)), yes("paused for 65ms")},
		{"stalled probe, too short", freezes(100*ms, 105*ms-1).edit(sampledEvery(40 * ms)), no("tolerance -35ms")},
		{"emulated", emulated, yes("emulated by stopping the process: paused").with(values{"emulated": true})},
		{
			"a stuck thread, and no GC statistics",
			freezes(100*ms, 100*ms).edit(func(n *pausedNode) {
				n.StuckThreads = "thread 7"
				n.GCStatsError = "no admin socket"
			}),
			yes("1 gap; the freeze is pending for thread 7"),
		},
		{
			"a GC pause instead", freezes(100*ms, 100*ms).edit(func(n *pausedNode) { n.GCPauses = millis(99) }),
			no("not only a freeze"),
		},
	})
}

func TestGCPauseMustShowInPingsAndInTheRuntime(t *testing.T) {
	reported := func(length, got time.Duration) pauseSamples { return freezes(length, length).asGC(got) }
	checkFault(t, judgePauses, nil, []row[pauseSamples]{
		{
			"as requested", reported(100*ms, 101*ms),
			yes("GC pauses of 101ms (p50, n=1)").with(values{"runtime_n": 1, "runtime_p50_ns": int64(101 * ms)}),
		},
		{"only in the runtime", freezes(100 * ms).asGC(100 * ms), no("no gap")},
		{"only in pings", freezes(100*ms, 100*ms).asGC(), no("pings stopped for 100ms, but")},
		{"no statistics", reported(100*ms, 100*ms).edit(func(n *pausedNode) { n.GCStatsError = "EOF" }), no(": EOF")},
		{"pings 60 ms late", freezes(100*ms, 160*ms).asGC(100 * ms), yes("")},
		{"pings over 60 ms late", freezes(100*ms, 160*ms+1).asGC(100 * ms), no("tolerance -10ms +60ms")},
		{"pings 15% late", freezes(1000*ms, 1150*ms).asGC(1000 * ms), yes("")},
		{"5 ms short", reported(100*ms, 95*ms), yes("")},
		{"over 5 ms short", reported(100*ms, 95*ms-1), no("p50, n=1, tolerance -5ms +20ms")},
		{"20 ms long", reported(100*ms, 120*ms), yes("")},
		{"over 20 ms long", reported(100*ms, 120*ms+1), no("the runtime reports")},
		{"3% short", reported(1000*ms, 970*ms), yes("")},
		{"over 3% short", reported(1000*ms, 970*ms-1), no("the runtime reports")},
		{"15% long", reported(1000*ms, 1150*ms), yes("")},
		{"over 15% long", reported(1000*ms, 1150*ms+1), no("the runtime reports")},
	})
}

// Some pauses are too short, although the median length is right.
func TestPausesShorterThanRequestedAreDetected(t *testing.T) {
	lengths := func(full, short int) []time.Duration { return append(repeat(full, 300*ms), repeat(short, 285*ms-1)...) }
	seen := func(full, short int) pauseSamples { return freezes(300*ms, lengths(full, short)...) }
	checkFault(t, judgePauses, nil, []row[pauseSamples]{
		{"all at the tolerance", freezes(300*ms, repeat(5, 285*ms)...), yes("")},
		{"one of five", seen(4, 1), yes("")},
		{"two of nine", seen(7, 2), no("2 of 9 pauses were shorter than 285ms")},
		{"two of ten", seen(8, 2), yes("")},
		{"three of ten", seen(7, 3), no("3 of 10")},
		{"short gaps that the runtime does not report", seen(3, 2).asGC(lengths(3, 0)...), yes("")},
		{"short pauses that the runtime reports", seen(4, 2).asGC(lengths(3, 2)...), no("2 of 6")},
		{"one reported pause was not measured", seen(3, 2).asGC(lengths(4, 0)...), yes("")},
		{"two reported pauses were not measured", seen(3, 2).asGC(lengths(5, 0)...), no("2 of 5")},
	})
}

func TestRandomPausesMustMatchInMedianAndMaximum(t *testing.T) {
	random := func(median, longest time.Duration) pauseSamples {
		s := freezes(100*ms, 70*ms, longest, median)
		s.HasRandomLengths = true
		s.Nodes[0].RandomLengths = millis(70, 400, 80, 2000, 900, 900)
		return s
	}
	twoNodes := random(80*ms, 400*ms)
	other := random(80*ms, 200*ms).Nodes[0]
	other.RandomLengths = millis(70, 200, 80)
	twoNodes.Nodes = append(twoNodes.Nodes, other)

	checkFault(t, judgePauses, nil, []row[pauseSamples]{
		{"two nodes", twoNodes, yes("").with(values{"asked_p50_ns": int64(80 * ms), "asked_max_ns": int64(400 * ms)})},
		{
			"as requested", random(81*ms, 460*ms),
			yes("longest 460ms (requested 400ms)").
				with(values{"asked_p50_ns": int64(80 * ms), "asked_max_ns": int64(400 * ms)}),
		},
		{"wrong median", random(101*ms, 400*ms), no("p50 of 3 gaps")},
		{"wrong maximum", random(80*ms, 461*ms), no("max of 3 gaps")},
		{"wrong maximum in the runtime", random(80*ms, 400*ms).asGC(millis(70, 387, 80)...), no("max, n=3")},
	})
}

// The meter must not count more gaps as pauses than were scheduled.
func TestHostNoiseIsNotCountedAsExtraPauses(t *testing.T) {
	n := pausedNode{Elapsed: time.Second, Gaps: millis(30, 103, 55, 101, 104), TypicalGap: 2 * ms}
	for _, tt := range []struct {
		name  string
		every time.Duration
		want  []time.Duration
	}{
		{"a single pause was requested", 0, millis(102)},
		{"at most three pauses fit in a second at 400 ms intervals", 400 * ms, millis(102, 101, 99)},
		{"gaps under half the requested length are noise", 10 * ms, millis(102, 101, 99, 53)},
	} {
		schedule := pauseSchedule{100 * ms, quantity.Spread{Mean: tt.every}}
		if got := schedule.pausesOf(n); !slices.Equal(got, tt.want) {
			t.Errorf("%s: pauses = %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestRecurringPauseMayBeASecondLate(t *testing.T) {
	schedule := pauseSchedule{100 * ms, quantity.Spread{Mean: 400 * ms, Dev: 100 * ms}}
	for _, tt := range []struct {
		name                      string
		firstGap, ongoingGap, now time.Duration
		overdue                   bool
	}{
		{"a second late", 50 * ms, 0, 1550 * ms, false},
		{"over a second late", 50 * ms, 0, 1550*ms + 1, true},
		{"the first gap was noise", 50*ms - 1, 0, 1501 * ms, true},
		{"paused right now", 50 * ms, 50 * ms, 3000 * ms, false},
		{"the ongoing gap is noise", 50 * ms, 50*ms - 1, 3000 * ms, true},
	} {
		gap := liveness.Gap{From: at(0), To: at(tt.firstGap)}
		n := liveness.NodeSample{Gaps: []liveness.Gap{gap}, LastSeen: at(tt.now - tt.ongoingGap)}
		if why := schedule.describeOverduePause(n, at(0), at(tt.now)); (why != "") != tt.overdue {
			t.Errorf("%s: %q, want overdue = %t", tt.name, why, tt.overdue)
		}
	}
}

func TestHealedPauseLeavesNoProcessStopped(t *testing.T) {
	checkRows(t, judgePauseHeal, []row[pauseHealSamples]{
		{"healed", pauseHealSamples{alive, nil}, yes("no outage").with(alive.Values)},
		{"stopped", pauseHealSamples{alive, []stoppedProcess{{"n1", 7, false}}}, no("n1: process 7 is still stopped")},
		{"stopped by another fault", pauseHealSamples{alive, []stoppedProcess{{"n1", 7, true}}}, yes("")},
	})
}

func TestRuntimeGivesTheLengthOfAGCPauseIfPingsAreSparse(t *testing.T) {
	node := pausedNode{Gaps: []time.Duration{203 * ms}, TypicalGap: 15 * ms, GCPauses: []time.Duration{201 * ms}}
	for isSparse, want := range map[bool]time.Duration{false: 188 * ms, true: 201 * ms} {
		s := pauseSamples{RealGC: true, HasSparsePings: isSparse, Nodes: []pausedNode{node}}
		s.Length = 200 * ms
		if r, a, _ := judgePauses(s, nil); !a.Yes || r.Values["p50_ns"] != int64(want) {
			t.Errorf("sparse pings %t: %+v, want a pause of %v", isSparse, a, want)
		}
	}
}
