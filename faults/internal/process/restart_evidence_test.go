package process

import (
	"testing"
	"time"

	"brownout/faults/internal/fault"
)

func TestNodeRestartsWithTheRequestedData(t *testing.T) {
	all, old, none := nodeData{"n1", true, true}, nodeData{"n1", true, false}, nodeData{"n1", false, false}
	restart := func(mode string, n nodeData) restartSamples {
		kill := innerResultOf(fault.Reading{Values: values{"n": 1}}, fault.Answer{Yes: true, Why: "exited"})
		return restartSamples{kill, mode, []nodeData{n}}
	}
	checkFault(t, judgeRestartData, nil, []row[restartSamples]{
		{"same", restart("same", all), yes("exited; data: same").with(values{"n": 1})},
		{"lost instead of same", restart("same", none), no("present: false")},
		{"lost", restart("lost", none), yes("data: lost")},
		{"not lost", restart("lost", old), no("present: true")},
		{"older", restart("older", old), yes("data: older")},
		{"same instead of older", restart("older", all), no("n1: data written after the copy")},
		{"lost instead of older", restart("older", none), no("present: false")},
	})
}

// crashes returns a node that crashed once a second, starting at first.
func crashes(count int, first time.Duration) crashedNode {
	last := first + time.Duration(count-1)*time.Second
	return crashedNode{Name: "n1", Exits: count, FirstExit: at(first), LastExit: at(last)}
}

func crashLoopOf(elapsed time.Duration, nodes ...crashedNode) crashLoopSamples {
	return crashLoopSamples{From: at(0), To: at(elapsed), Nodes: nodes}
}

func TestEachNodeMustCrashAsOftenAsScheduled(t *testing.T) {
	keptDown := crashes(2, 0)
	keptDown.TimeWithoutProcess = 2 * time.Second

	checkFault(t, judgeCrashLoop, fault.Dose{"every_ns": int64(time.Second)}, []row[crashLoopSamples]{
		{
			"one crash is in progress", crashLoopOf(4500*ms, crashes(5, 0), crashes(4, 0)),
			yes("9 crashes of at most 10 in 4.5s").with(values{"n": 9, "asked": 10, "every_ns": int64(time.Second)}),
		},
		{"no effect", crashLoopOf(4500*ms, crashedNode{Name: "n1"}), no("n1: 0 crashes, expected 4 to 5")},
		{"two are missing", crashLoopOf(4500*ms, crashes(3, 0)), no("n1: 3 crashes, expected 4 to 5")},
		{"one too many", crashLoopOf(4500*ms, crashes(6, 0)), no("6 crashes, expected 4 to 5")},
		{"a tenth is missing", crashLoopOf(29500*ms, crashes(27, 0)), yes("")},
		{"over a tenth", crashLoopOf(29500*ms, crashes(26, 0)), no("expected 27 to 30")},
		{"only one is due", crashLoopOf(500*ms, crashes(1, 0)), yes("").with(values{"every_ns": int64(500 * ms)})},
		{"one node never crashes", crashLoopOf(500*ms, crashes(1, 0), crashedNode{Name: "n2"}), no("n2: 0 crashes")},
		{"the schedule starts late", crashLoopOf(4500*ms, crashes(2, 2000*ms), crashes(2, 0)), yes("")},
		{"another fault keeps the node down", crashLoopOf(4500*ms, keptDown), yes("")},
	})
}

func TestCrashLoopCheckReproducesTheRandomSchedule(t *testing.T) {
	d := fault.Dose{"every_ns": int64(time.Second), "spread_ns": int64(900 * ms)}
	secondCrash := fault.NewIntervalGenerator(7, []string{"n2"})(d)
	s := crashLoopSamples{Seed: 7, Nodes: []crashedNode{{Name: "n1"}, {Name: "n2"}}}

	before, after := s.scheduledWithin("n2", secondCrash-1, d), s.scheduledWithin("n2", secondCrash, d)
	if before != 1 || after != 2 {
		t.Errorf("%d crashes are due before the second and %d with it", before, after)
	}
}

// A crash loop may have one crash fewer than scheduled, because that crash may be in progress. A long crash loop may
// miss a tenth of its crashes.
func TestCrashLoopCheckToleratesAFewMissedCrashes(t *testing.T) {
	for _, tt := range []struct {
		since, every time.Duration
		want         int
	}{
		{100 * ms, time.Second, 1},
		{1100 * ms, time.Second, 1},
		{4400 * ms, time.Second, 4}, // 4 of the 5 scheduled crashes; a loop that stalled for 3s has only 3
		{1500 * ms, 250 * ms, 6},
		{20 * time.Second, time.Second, 19},
		{30 * time.Second, time.Second, 28},
	} {
		got := minCrashes(1 + int(tt.since/tt.every))
		if got != tt.want {
			t.Errorf("%v after the first, one each %v: at least %d, want %d", tt.since, tt.every, got, tt.want)
		}
		// A correct crash loop may start its schedule up to one interval late, because it first waits for the last node
		// to restart. It must still have enough crashes.
		for up := time.Duration(0); up < tt.every; up += tt.every / 10 {
			if crashCount := 1 + int(max(tt.since-up, 0)/tt.every); crashCount < got {
				t.Errorf("%v after the first, one each %v: %d are too few", tt.since, tt.every, crashCount)
			}
		}
	}
}

func TestCrashLoopIsHealedOnceCrashesStop(t *testing.T) {
	checkRows(t, judgeCrashLoopHeal, []row[crashLoopHealSamples]{
		{"healed", crashLoopHealSamples{alive, 0}, yes("no outage").with(alive.Values)},
		{"a quick crash", crashLoopHealSamples{alive, 1}, no("1 more crashes")},
		{"a crash with an outage", crashLoopHealSamples{notAlive, 1}, no("n1 was not serving")},
	})
}
