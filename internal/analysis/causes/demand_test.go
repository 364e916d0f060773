package causes

import (
	"slices"
	"testing"
	"testing/fstest"

	"brownout/internal/history"
	"brownout/internal/run"
)

func inClosedLoop(q *windowAnalysis) { q.events().closedLoop = true }

// The onset is the first half of the slowdown, but at least its first second.
func TestSlowdownOnsetIsItsFirstHalfButAtLeastOneSecond(t *testing.T) {
	for end, want := range map[int64]int64{1500: 1500, 2500: 2000, 7000: 4000} {
		q := windowAnalysis{Window: Window{Span: msSpan(1000, end)}}
		if got := q.onsetPeriod(); got != msSpan(1000, want) {
			t.Errorf("a window until %d ms begins with %v, want until %d ms", end, got, want)
		}
	}
}

// newRateChangeWindow returns a window in which the reads per second change, and their latency doubles.
func newRateChangeWindow(before, now int64, changes ...windowChange) *windowAnalysis {
	return newAnalysis(slices.Concat(
		evenlySpacedOps(history.Get, 4*before, baselineSpan, millisecond),
		evenlySpacedOps(history.Get, 2*now, slowWindow, 2*millisecond),
	), changes...)
}

// newHotKeyWindow returns a window with the given reads per second of the key "hot" and of other keys. The other keys
// take 2 ms. The baseline has 100 reads per second, of which topBefore are for its top key.
func newHotKeyWindow(topBefore, hot, others, hotLatency int64, changes ...windowChange) *windowAnalysis {
	return newAnalysis(slices.Concat(
		evenlySpacedOps(history.Get, 4*topBefore, baselineSpan, millisecond, withKey("old")),
		evenlySpacedOps(history.Get, 4*(100-topBefore), baselineSpan, millisecond),
		evenlySpacedOps(history.Get, 2*hot, slowWindow, hotLatency, withKey("hot")),
		evenlySpacedOps(history.Get, 2*others, slowWindow, 2*millisecond),
	), changes...)
}

// Reads and writes are compared separately, and the larger difference is returned.
func TestHotKeyServiceTimeIsComparedWithOtherKeys(t *testing.T) {
	// opsOn returns n operations on a key with the given service time in ns. Each also waited 1 ms for a free client.
	opsOn := func(key string, kind history.Kind, n, service int64) []history.Op {
		waited := func(op *history.Op) { op.Call += millisecond }
		return evenlySpacedOps(kind, n, slowWindow, millisecond+service, withKey(key), waited)
	}
	hotReads := opsOn("hot", history.Get, 10, 30)
	otherReads := opsOn("k", history.Get, 5, 20)
	reads := slices.Concat(hotReads, otherReads)
	otherWrites := opsOn("k", history.Put, 5, 100)
	for _, tt := range []struct {
		name        string
		ops, more   []history.Op
		hot, others int64
	}{
		{"just enough reads", reads, nil, 30, 20},
		{"too few of the key", hotReads[1:], otherReads, 0, 0},
		{"too few of other keys", hotReads, otherReads[1:], 0, 0},
		{"the key is faster", opsOn("hot", history.Get, 10, 5), otherReads, 5, 20},
		{"writes differ as much", reads, append(opsOn("hot", history.Put, 10, 110), otherWrites...), 30, 20},
		{"writes differ more", reads, append(opsOn("hot", history.Put, 10, 111), otherWrites...), 111, 100},
		{"failures do not count", reads, evenlySpacedOps(history.Get, 20, slowWindow, 1, failedWith("no")), 30, 20},
		{"earlier reads do not count", reads, evenlySpacedOps(history.Get, 20, msSpan(3900, 4000), second), 30, 20},
	} {
		hot, others := newAnalysis(slices.Concat(tt.ops, tt.more)).serviceTimes("hot")
		if hot != tt.hot || others != tt.others {
			t.Errorf("%s: %d and %d, want %d and %d", tt.name, hot, others, tt.hot, tt.others)
		}
	}
}

func TestOverloadNeedsMoreRequestsThanBeforeOrThanAreServed(t *testing.T) {
	busy := func(q *windowAnalysis) { q.CPUsAreBusy = true }
	dropped := func(q *windowAnalysis) { q.events().dropped = 1 }
	afterPeak := func(rate int64) *windowAnalysis {
		return newAnalysis(slices.Concat(evenlySpacedOps(history.Get, 200, msSpan(0, 500), 1),
			evenlySpacedOps(history.Get, 2*rate, slowWindow, 1)))
	}
	backlog := func(served, retries int64, changes ...windowChange) *windowAnalysis {
		timeout := failedWith("timeout")
		return newAnalysis(slices.Concat(
			evenlySpacedOps(history.Get, 400, baselineSpan, 1),
			evenlySpacedOps(history.Get, served, slowWindow, 1),
			evenlySpacedOps(history.Get, 200-served, slowWindow, 1, timeout),
			evenlySpacedOps(history.Get, retries, slowWindow, 1, timeout, withID(history.RetryIDStep)),
		), changes...)
	}
	const likely, possible = "overload n1 likely", "overload n1 possible"
	checkTriggers(t, []triggerCase{
		{
			"busy CPUs", newRateChangeWindow(100, 300, busy), likely,
			"from 100/s to 300/s; 300/s were served; 10 states",
		},
		{"half as much again", newRateChangeWindow(100, 150), possible, "offered load 100 to 150"},
		{"a smaller rise", newRateChangeWindow(100, 149), "", ""},
		{"drops", newRateChangeWindow(100, 300, dropped), possible, "queue full; 3 states"},
		{"above an earlier peak", afterPeak(462), possible, ""},
		{"close to an earlier peak", afterPeak(458), "", ""},
		{"50 requests", newRateChangeWindow(10, 25), possible, ""},
		{"48 requests", newRateChangeWindow(10, 24), "", ""},
		{"a closed loop", newRateChangeWindow(100, 300, inClosedLoop), "", ""},
		{"no baseline", newRateChangeWindow(100, 300, withoutBaseline), "", ""},
		{
			"always behind", backlog(100, 0, withoutBaseline), possible,
			"100/s were offered; 50/s were served; 4 states",
		},
		{"always down", backlog(0, 0, withoutBaseline), "", ""},
		{"lost capacity", backlog(100, 99), "", ""},
		{"a retry storm", backlog(100, 100), possible, "requests sent 100 to 150"},
		{"retries in an outage", backlog(0, 100), "", ""},
		{"retries without a backlog", backlog(200, 100), "", ""},
	}, run.CulpritOverload)
}

func TestHotKeyGainedShareOrIsSlowerThanOthers(t *testing.T) {
	const twice, notTwice = 4 * millisecond, 4*millisecond - 1
	const likely, possible = "hot_key n1 likely", "hot_key n1 possible"
	checkTriggers(t, []triggerCase{
		{
			"slower", newHotKeyWindow(25, 50, 50, twice), likely,
			"had 50 % of the requests (the top key in the baseline: 25 %); its median service time was 4ms",
		},
		{"not slower", newHotKeyWindow(25, 50, 50, notTwice), possible, "top key 0.25 to 0.5"},
		{"15 %", newHotKeyWindow(0, 30, 170, twice, withoutBaseline), likely, ""},
		{"less", newHotKeyWindow(0, 29, 171, twice, withoutBaseline), "", ""},
		{"20 requests at the onset", newHotKeyWindow(0, 20, 10, twice), likely, ""},
		{"19 requests at the onset", newHotKeyWindow(0, 19, 10, twice), "", ""},
		{"14 points more", newHotKeyWindow(25, 39, 61, twice), "", ""},
		{"half as much again", newHotKeyWindow(50, 75, 25, twice), likely, ""},
		{"less than half as much again", newHotKeyWindow(50, 74, 26, twice), "", ""},
		{"the only key", newHotKeyWindow(0, 100, 0, twice, withoutBaseline), possible, "; 1 states"},
		{"always hot, and not slower", newHotKeyWindow(0, 90, 10, notTwice, withoutBaseline), "", ""},
	}, run.CulpritHotKey)
}

func TestValuesAreLargeIfTheyGrewOrExceedAFixedSize(t *testing.T) {
	estimated := func(writesBefore int64, before, now float64, changes ...windowChange) *windowAnalysis {
		q := newAnalysis(slices.Concat(
			evenlySpacedOps(history.Get, 10-writesBefore, baselineSpan, 1),
			evenlySpacedOps(history.Put, writesBefore, baselineSpan, 1),
			evenlySpacedOps(history.Put, 10, slowWindow, 1),
		), changes...)
		q.BaselineStoredRate, q.StoredRate = before*float64(writesBefore)/4, now*5
		return q
	}
	recorded := func(value string) windowChange {
		op := opAt(history.Put, 4500, 4500, 4501, withID(1), withKey("k"))[0]
		op.Value = &value
		files := fstest.MapFS{run.HistoryFile: {Data: append(history.AppendJSON(nil, &op), '\n')}}
		return func(q *windowAnalysis) {
			q.events().valueSize = 256
			q.valueSizes = func() valueSizes { return readValueSizes(files, 256) }
		}
	}
	const likely, possible = "large_values n1 likely", "large_values n1 possible"
	checkTriggers(t, []triggerCase{
		{"four times", estimated(10, 2048, 8192), possible, "estimated size of a write rose from 2KiB to 8KiB"},
		{"less growth", estimated(10, 2049, 8192), "", ""},
		{"still small", estimated(10, 100, 8191), "", ""},
		{"too few writes before", estimated(9, 8192, 8192), "", ""},
		{"always 64 KiB", estimated(10, 0, 64<<10, withoutBaseline), possible, "was 64KiB"},
		{"always less", estimated(10, 0, 64<<10-1, withoutBaseline), "", ""},
		{"as large as before", estimated(10, 64<<10, 64<<10), "", ""},
		{"recorded sizes overrule bytes", estimated(10, 256, 1<<20, recorded("v2")), "", ""},
		{
			"recorded growth", estimated(10, 0, 0, recorded("v2s65536")), likely,
			"from 256B to 64KiB; 10 states, coverage 1, work true, fails false; bytes per write 256 to 65536",
		},
		{"recorded, no baseline", estimated(10, 0, 0, recorded("v2s65536"), withoutBaseline), possible, ""},
	}, run.CulpritLargeValues)
}
