package causes

import (
	"bytes"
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

func TestRateIncreaseIsOverloadIfTheStoreNeverServedThatRate(t *testing.T) {
	detect := (*windowAnalysis).detectRateIncrease
	q := newAnalysis(slices.Concat(
		evenlySpacedOps(history.Get, 396, baselineSpan, millisecond),
		evenlySpacedOps(history.Get, 4, baselineSpan, millisecond, failedWith("no")),
		evenlySpacedOps(history.Get, 300, msSpan(4000, 5000), 2*millisecond),
		evenlySpacedOps(history.Get, 50, msSpan(4000, 4100), 2*millisecond, failedWith("no")),
	))
	q.events().dropped = 1
	checkSuspects(t, "a burst", detect(q), &run.Suspect{
		Culprit: run.CulpritOverload, Node: "n1", Confidence: confidenceLikely, Onset: 4e9, End: 6e9, Share: new(1.0),
		Evidence: []string{
			"offered load rose from 100/s to 400/s; 300/s were served",
			"1 more requests of the run found the clients' queue full",
		},
		Signals: []run.Signal{
			{
				Name: "offered load", Node: "n1", Before: 100, Now: 400, Unit: "per_s",
				Why: "requests that were due, at the peak",
			},
			{
				Name: "served load", Node: "n1", Before: 99, Now: 300, Unit: "per_s",
				Why: "successful responses, by the time of the response",
			},
		},
	})
	earlierPeak := func(q *windowAnalysis) { q.baselineLoad.peakRate = 400 }
	const likely, possible = "overload n1 likely", "overload n1 possible"
	checkDetections(t, detect, []detectionCase{
		{"three times the rate", newRateChangeWindow(100, 300), likely, ""},
		{"almost three times", newRateChangeWindow(100, 299), possible, ""},
		{"half as much again", newRateChangeWindow(100, 150), possible, ""},
		{"a smaller rise", newRateChangeWindow(100, 149), "", ""},
		{"15 % above an earlier peak", newRateChangeWindow(100, 460, earlierPeak), likely, ""},
		{"closer to an earlier peak", newRateChangeWindow(100, 458, earlierPeak), "", ""},
		{"50 requests", newRateChangeWindow(10, 50), likely, ""},
		{"49 requests", newRateChangeWindow(10, 49), "", ""},
		{"a closed loop", newRateChangeWindow(100, 300, inClosedLoop), "", ""},
		{"no baseline", newRateChangeWindow(100, 300, withoutBaseline), "", ""},
	})
	onlyOutages := overridingCauses{0.3: {outageCauses}}
	checkPrecedence(t, detect, newRateChangeWindow(100, 300), onlyOutages)
	checkPrecedence(t, detect, newRateChangeWindow(100, 200, func(q *windowAnalysis) { q.load.served = 0 }),
		onlyOutages)
	checkPrecedence(t, detect, newRateChangeWindow(100, 299),
		overridingCauses{0.3: {outageCauses}, 0.5: {deviceCauses, externalCauses, internalCauses}})
}

// newBacklogWindow returns a window without a baseline that has a backlog for three quarters of its length. A request
// takes 40 ms, of which 10 ms are service time.
func newBacklogWindow(changes ...windowChange) *windowAnalysis {
	q := newAnalysis(nil)
	q.load = &loadStats{opCounts: opCounts{offered: 400, served: 200, queued: 300}, seconds: 2, backlogSeconds: 1.5}
	q.load.latency[0].Record(40 * millisecond)
	q.load.service[1].Record(10 * millisecond)
	return applyChanges(q, changes...)
}

func TestSteadyBacklogIsOverloadUnlessASlowResourceExplainsIt(t *testing.T) {
	detect := (*windowAnalysis).detectSaturation
	checkSuspects(t, "a backlog", detect(newBacklogWindow()), &run.Suspect{
		Culprit: run.CulpritOverload, Node: "n1", Confidence: confidencePossible, Onset: 4e9, End: 6e9,
		Share:    new(0.75),
		Evidence: []string{"200/s were offered and 100/s served", "75 % of the requests waited for a free client"},
	})
	busy := func(q *windowAnalysis) {
		q.metrics().counters[nodeCPUMetric] = []*counter{linearCounter(0, 0, 1e9, 3e9)}
	}
	signal := func(culprit, unit string, v float64) windowChange {
		return func(q *windowAnalysis) {
			q.Suspects = []run.Suspect{{Culprit: culprit, Share: new(0.0), Signals: []run.Signal{{Unit: unit, Now: v}}}}
		}
	}
	slowDisk := func(q *windowAnalysis) {
		signal(run.CulpritDisk, "ns", 10e6)(q)
		q.Suspects[0].Share = new(0.5)
	}
	slowService := func(q *windowAnalysis) { q.load.service[0].Record(second) }
	const possible = "overload n1 possible"
	checkDetections(t, detect, []detectionCase{
		{"busy nodes", newBacklogWindow(busy), "overload n1 likely", "the nodes used 1.5 CPUs"},
		{
			"dropped requests", newBacklogWindow(func(q *windowAnalysis) { q.events().dropped = 7 }), possible,
			"7 more requests of the run found the clients' queue full",
		},
		{"a shorter backlog", newBacklogWindow(func(q *windowAnalysis) { q.load.backlogSeconds = 1.49 }), "", ""},
		{"a closed loop", newBacklogWindow(inClosedLoop), "", ""},
		{
			"a disk with under a fifth of the service time", newBacklogWindow(signal(run.CulpritDisk, "ns", 1.99e6)),
			possible, "",
		},
		{"a disk with a fifth of the service time", newBacklogWindow(signal(run.CulpritDisk, "ns", 2e6)), "", ""},
		{"a link under 10 ms", newBacklogWindow(slowService, signal(run.CulpritNetwork, "ns", 9.9e6)), possible, ""},
		{"a link of 10 ms", newBacklogWindow(slowService, signal(run.CulpritNetwork, "ns", 10e6)), "", ""},
		{"busy nodes and a slow disk", newBacklogWindow(busy, slowDisk), "overload n1 likely", ""},
		{"busy nodes and a measured slow disk", newBacklogWindow(busy, slowDisk, withTracedRequests), "", ""},
		{"a lossy link", newBacklogWindow(signal(run.CulpritNetwork, "share", 0.1)), "", ""},
		{"a short wait for a CPU", newBacklogWindow(signal(run.CulpritCPU, "ns", 1e6)), "", ""},
	})
	checkPrecedence(t, detect, newBacklogWindow(busy),
		overridingCauses{0.3: {outageCauses, externalCauses}, 0.5: {internalCauses}})
}

// The estimate is the time spent waiting for a free client, or the share of the suspected resources if that is larger.
func TestShareOfLatencyCausedByOverloadIsEstimatedWithoutABaseline(t *testing.T) {
	for want, suspects := range map[float64][]run.Suspect{
		0.75:  {{Share: new(0.5)}},
		0.875: {{Share: new(0.5)}, {Share: new(0.375)}},
		1:     {{}},
	} {
		q := newBacklogWindow()
		q.Suspects = suspects
		if got := q.latencyShareOfLoad(); got != want {
			t.Errorf("the share is %v, want %v", got, want)
		}
	}
}

// After a healthy baseline, a backlog counts as overload only if retries raised the load.
func TestRetryStormIsReportedAsOverload(t *testing.T) {
	detect := (*windowAnalysis).detectSaturation
	// The window has 400 first attempts in 2 s, and the baseline has 200 in 2 s.
	retries := func(before, now float64) *windowAnalysis {
		q := newBacklogWindow()
		q.baselineLoad = &loadStats{opCounts: opCounts{offered: 200}, retries: before, seconds: 2}
		q.load.retries = now
		q.impact.total.excessLatency = 1e9
		return q
	}
	checkSuspects(t, "retries", detect(retries(200, 200)), &run.Suspect{
		Culprit: run.CulpritOverload, Node: "n1", Confidence: confidencePossible, Onset: 4e9, End: 6e9, Share: new(1.0),
		Evidence: []string{"retries raised the load from 200/s to 300/s; 100/s were served"},
		Signals: []run.Signal{
			{
				Name: "requests sent", Node: "n1", Before: 200, Now: 300, Unit: "per_s",
				Why: "first attempts and retries",
			},
		},
	})
	checkDetections(t, detect, []detectionCase{
		{"a rise of less than half", retries(201, 200), "", ""},
		{"retries of less than half of the requests", retries(0, 199), "", ""},
	})
	checkPrecedence(t, detect, retries(200, 200),
		overridingCauses{0.3: {outageCauses, externalCauses}, 0.5: {deviceCauses, internalCauses}})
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

// A key is hot if it gets a large share of the requests, and either is slower than other keys or gained share.
func TestHotKeyIsDetected(t *testing.T) {
	detect := (*windowAnalysis).detectHotKey
	const twice, notTwice = 4 * millisecond, 4*millisecond - 1
	const slower = "its median service time was 4ms, that of other keys 2ms"
	want := &run.Suspect{
		Culprit: run.CulpritHotKey, Node: "n1", Confidence: confidenceLikely, Onset: 4e9, End: 6e9, Share: new(1.0),
		Evidence: []string{"key hot had 50 % of the requests (the top key in the baseline: 25 %)", slower},
		Signals: []run.Signal{{
			Name: "share of the top key", Node: "n1", Before: 0.25, Now: 0.5, Unit: "share",
			Why: "requests for one key are served one at a time",
		}},
	}
	checkSuspects(t, "slower", detect(newHotKeyWindow(25, 50, 50, twice)), want)
	want.Confidence = confidencePossible
	want.Evidence = want.Evidence[:1]
	checkSuspects(t, "not slower", detect(newHotKeyWindow(25, 50, 50, notTwice)), want)
	// Half of the requests spend three quarters of their time on the hot key.
	checkSuspects(t, "no baseline", detect(newHotKeyWindow(25, 50, 50, 8*millisecond, withoutBaseline)), &run.Suspect{
		Culprit: run.CulpritHotKey, Node: "n1", Confidence: confidenceLikely, Onset: 4e9, End: 6e9, Share: new(0.375),
		Evidence: []string{
			"key hot had 50 % of the requests", "its median service time was 8ms, that of other keys 2ms",
		},
	})
	locks := withSuspect(run.CulpritLocks, 0.3)
	checkSuspects(t, "the only key", detect(newHotKeyWindow(0, 100, 0, twice, withoutBaseline, locks)), &run.Suspect{
		Culprit: run.CulpritHotKey, Node: "n1", Confidence: confidencePossible, Onset: 4e9, End: 6e9, Share: new(0.3),
		Evidence: []string{"key hot had 100 % of the requests"},
	})
	// readsAndWrites has 100 reads of the hot key and no other reads, so that no service times can be compared.
	readsAndWrites := func(writes int64) *windowAnalysis {
		hot := evenlySpacedOps(history.Get, 100, slowWindow, twice, withKey("hot"))
		return newAnalysis(append(hot, evenlySpacedOps(history.Put, writes, slowWindow, twice)...), locks)
	}
	onlyAtOnset := newAnalysis(slices.Concat(
		evenlySpacedOps(history.Get, 400, baselineSpan, millisecond),
		evenlySpacedOps(history.Get, 100, msSpan(4000, 5000), twice, withKey("hot")),
		evenlySpacedOps(history.Get, 900, msSpan(5000, 6000), twice),
	))
	const likely, possible = "hot_key n1 likely", "hot_key n1 possible"
	checkDetections(t, detect, []detectionCase{
		{"15 %", newHotKeyWindow(0, 15, 85, twice, withoutBaseline), likely, ""},
		{"14 %", newHotKeyWindow(0, 14, 86, twice, withoutBaseline), "", ""},
		{"ten requests at the onset", newHotKeyWindow(0, 10, 10, twice), likely, ""},
		{"nine requests at the onset", newHotKeyWindow(0, 9, 10, twice), "", ""},
		{"only at the onset", onlyAtOnset, possible, ""},
		{"15 points more", newHotKeyWindow(0, 15, 85, twice), likely, ""},
		{"14 points more", newHotKeyWindow(25, 39, 61, twice), "", ""},
		{"half as much again", newHotKeyWindow(50, 75, 25, twice), likely, ""},
		{"less than half as much again", newHotKeyWindow(50, 74, 26, twice), "", ""},
		{"not slower, and the rate rose a little", newHotKeyWindow(0, 99, 50, notTwice), possible, ""},
		{"not slower, and the rate rose by half", newHotKeyWindow(0, 100, 50, notTwice), "", ""},
		{"the only key, and the rate rose by half", newHotKeyWindow(0, 150, 0, twice, locks), "", ""},
		{
			"the only key, with little contention",
			newHotKeyWindow(0, 100, 0, twice, withoutBaseline, withSuspect(run.CulpritLocks, 0.29)), "", "",
		},
		{"lock contention, but other keys are as slow", newHotKeyWindow(0, 90, 10, notTwice, withoutBaseline, locks), "", ""},
		{"lock contention and over half of the requests", readsAndWrites(99), possible, ""},
		{"lock contention and half of the requests", readsAndWrites(100), "", ""},
	})
	checkPrecedence(t, detect, newHotKeyWindow(25, 50, 50, twice), overridingCauses{0.3: {outageCauses}})
	checkPrecedence(t, detect, newHotKeyWindow(25, 50, 50, notTwice),
		overridingCauses{0.3: {outageCauses}, 0.5: {externalCauses, {run.CulpritNetwork}}})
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

// A valueGrowth describes the writes of the baseline and of the first second of a window.
type valueGrowth struct {
	writesBefore, writes int64
	sizeBefore, size     float64
	retries              int64
}

// analyze returns the window. The node writes half of the bytes that it receives.
func (g valueGrowth) analyze(changes ...windowChange) *windowAnalysis {
	onset := msSpan(4000, 5000)
	q := newAnalysis(slices.Concat(
		evenlySpacedOps(history.Get, 10, baselineSpan, millisecond),
		evenlySpacedOps(history.Put, g.writesBefore, baselineSpan, millisecond),
		evenlySpacedOps(history.Put, g.writes, onset, 2*millisecond),
		evenlySpacedOps(history.Put, g.retries, onset, 2*millisecond, withID(history.RetryIDStep)),
	))
	before := g.sizeBefore * float64(g.writesBefore)
	total := before + g.size*float64(g.writes+g.retries)
	q.metrics().counters[clientBytesMetric] = []*counter{linearCounter(0, before, total, total)}
	q.metrics().counters[writtenBytesMetric] = []*counter{linearCounter(0, before/2, total/2, total/2)}
	return applyChanges(q, changes...)
}

// Writes must become at least four times as large, and their bytes must reach the disk.
func TestGrowthOfValueSizeIsDetected(t *testing.T) {
	detect := (*windowAnalysis).detectValueGrowth
	least := valueGrowth{writesBefore: 5, writes: 5, sizeBefore: 2048, size: 8192}
	checkSuspects(t, "the least growth", detect(least.analyze()), &run.Suspect{
		Culprit: run.CulpritLargeValues, Node: "n1", Confidence: confidencePossible, Onset: 4e9, End: 6e9,
		Share:    new(1.0),
		Evidence: []string{"the estimated size of a write rose from 2KiB to 8KiB (40KiB/s)"},
		Signals: []run.Signal{{
			Name: "bytes per write", Node: "n1", Before: 2048, Now: 8192, Unit: "bytes",
			Why: "received from clients, then replicated and synced",
		}},
	})
	lessWritten := func(q *windowAnalysis) { q.metrics().counters[writtenBytesMetric][0].totals[2]-- }
	const possible = "large_values n1 possible"
	checkDetections(t, detect, []detectionCase{
		{"under 8 KiB", valueGrowth{5, 5, 100, 8191, 0}.analyze(), "", ""},
		{"under four times", valueGrowth{5, 5, 2049, 8192, 0}.analyze(), "", ""},
		{"four writes", valueGrowth{5, 4, 2048, 8192, 0}.analyze(), "", ""},
		{
			"retries", valueGrowth{5, 5, 1023, 8192, 5}.analyze(), possible,
			"the estimated size of a write rose from 1023B to 8KiB (80KiB/s)",
		},
		{"few writes before, and 32 KiB", valueGrowth{4, 5, 100, 32 << 10, 0}.analyze(), possible, ""},
		{"few writes before, and under 32 KiB", valueGrowth{4, 5, 100, 32<<10 - 1, 0}.analyze(), "", ""},
		{
			"one write before", valueGrowth{1, 5, 1024, 1 << 20, 0}.analyze(), possible,
			"the estimated size of a write rose from 1KiB to 1MiB (5MiB/s)",
		},
		{
			"a short window", least.analyze(func(q *windowAnalysis) {
				q.End = 4900 * millisecond
				q.metrics().counters[clientBytesMetric][0].times[2] = q.End
				q.metrics().counters[writtenBytesMetric][0].times[2] = q.End
			}),
			possible, "the estimated size of a write rose from 2KiB to 8KiB (44.4KiB/s)",
		},
		{"under half is written", least.analyze(lessWritten), "", ""},
		{"the bytes came over loopback", least.analyze(withInterfaceBytes(20<<10 - 1)), "", ""},
		{"half of the bytes came over the network", least.analyze(withInterfaceBytes(20 << 10)), possible, ""},
		{"a guessed suspect", least.analyze(withSuspect(run.CulpritThrottling, 0.6)), possible, ""},
		{"a measured suspect", least.analyze(withSuspect(run.CulpritThrottling, 0.6), withTracedRequests), "", ""},
		{"no baseline", least.analyze(withoutBaseline), "", ""},
	})
	checkPrecedence(t, detect, least.analyze(), overridingCauses{0.3: {outageCauses}})
}

func withTracedRequests(q *windowAnalysis) { q.Method = run.MethodRequestTracing }

// withInterfaceBytes sets the bytes that the node's interface received in the first second of the window.
func withInterfaceBytes(n float64) windowChange {
	return func(q *windowAnalysis) {
		q.metrics().counters[interfaceBytesMetric] = []*counter{linearCounter(0, 0, n, n)}
	}
}

// The byte counters of this window suggest that values grew from 256 B to 512 KiB.
func TestRecordedValueSizesOverruleByteCounters(t *testing.T) {
	withValues := func(value string, changes ...windowChange) *windowAnalysis {
		q := valueGrowth{writesBefore: 5, writes: 5, sizeBefore: 256, size: 512 << 10}.analyze(changes...)
		var file bytes.Buffer
		for op := range q.table.All() {
			op := *op
			op.ID = int64(file.Len() + 1)
			op.Key = "k"
			op.Value = new("v1")
			if slowWindow.Contains(op.Due) {
				op.Value = &value
			}
			if op.Kind == history.Put {
				file.Write(append(history.AppendJSON(nil, &op), '\n'))
			}
		}
		sizes := readValueSizes(fstest.MapFS{run.HistoryFile: {Data: file.Bytes()}}, 256)
		q.valueSizes = func() valueSizes { return sizes }
		return q
	}
	const likely = "large_values n1 likely"
	checkDetections(t, (*windowAnalysis).detectValueGrowth, []detectionCase{
		{"the values kept their size", withValues("v2"), "", ""},
		{"the values grew", withValues("v2s65536"), likely, "the size of a write rose from 256B to 64KiB (320KiB/s)"},
		{
			"recorded sizes replace a measured suspect",
			withValues("v2s65536", withSuspect(run.CulpritDisk, 0.9), withTracedRequests), likely, "",
		},
	})
}

// Values of 64 KiB count as the cause, unless a link delay or a resource that slowed down explains the latency.
func TestWritesOfLargeValuesAreBlamedForHighLatency(t *testing.T) {
	detect := (*windowAnalysis).detectLargeValues
	// Each write takes 8 ms. The node receives 128 KiB for each of ten writes.
	values := func(reportedSize int, writes int64, linkDelay float64, changes ...windowChange) *windowAnalysis {
		q := newAnalysis(evenlySpacedOps(history.Put, writes, slowWindow, 8*millisecond))
		q.events().valueSize = reportedSize
		q.metrics().minLinkDelays = []*float64{&linkDelay}
		q.metrics().counters[clientBytesMetric] = []*counter{linearCounter(0, 0, 0, 1280<<10)}
		return applyChanges(q, changes...)
	}
	want := &run.Suspect{
		Culprit: run.CulpritLargeValues, Node: "n1", Confidence: confidencePossible, Onset: 4e9, End: 6e9,
		Share:    new(0.75),
		Evidence: []string{"values had 64KiB each, 320KiB/s in all"},
	}
	checkSuspects(t, "a round trip is a quarter of the latency", detect(values(64<<10, 10, 1e6)), want)
	want.Share = new(0.5)
	checkSuspects(t, "a suspected disk", detect(values(64<<10, 10, 1e6, withSuspect(run.CulpritDisk, 0.5))), want)
	baseline := func(q *windowAnalysis) { q.baselineLoad = &loadStats{} }
	const possible = "large_values n1 possible"
	checkDetections(t, detect, []detectionCase{
		{"smaller values", values(64<<10-1, 10, 0), "", ""},
		{"a longer link delay", values(64<<10, 10, 1.01e6), "", ""},
		{"estimated from ten writes", values(0, 10, 0), possible, "values had 128KiB each, 640KiB/s in all"},
		{
			"an estimate and a measured suspect",
			values(0, 10, 0, withSuspect(run.CulpritDisk, 0.5), withTracedRequests), "", "",
		},
		{"too few writes to estimate", values(0, 9, 0), "", ""},
		{"a baseline and no slow resource", values(64<<10, 10, 0, baseline), possible, ""},
		{"a disk became slow", values(64<<10, 10, 0, baseline, withSuspect(run.CulpritDisk, 0.1)), "", ""},
	})
	checkPrecedence(t, detect, values(64<<10, 10, 0),
		overridingCauses{0.3: {outageCauses, externalCauses}, 0.5: {{run.CulpritLocks}}})
}
