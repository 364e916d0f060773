package diagnose

import (
	"fmt"
	"slices"
	"testing"

	"brownout/internal/run"
)

// rampDuring returns a counter of 20 s that grows by rate per ns during s.
func rampDuring(s run.Span, rate float64) *series {
	var totals []float64
	for at := int64(0); at <= 20e9; at += scanStep {
		totals = append(totals, rate*float64(s.Overlap(run.Span{Start: 0, End: at})))
	}
	return seriesEvery(scanStep, totals...)
}

// writeMetrics returns the client metrics of a [scriptedRun] whose write latency changed between the two given values,
// in ns.
func writeMetrics(before, now float64) []run.Felt {
	return []run.Felt{
		{What: "p50(put)", Before: before, Now: now, Unit: "ns"},
		{What: "p99(put)", Before: before, Now: now, Unit: "ns"},
		{What: "throughput", Before: 50 * float64(btoi(before > 0)), Now: 50, Unit: "per_s"},
	}
}

func TestSlowdownIsAnalyzedWithAndWithoutBaseline(t *testing.T) {
	o := slowLeaderDisk(20, secs(8, 12)).observations()
	o.nodes[hostNode] = nodeMetrics{"host.outer_throttled_ns": rampDuring(secs(8, 9), 1)}
	g := &slowdownCandidate{Span: secs(8, 12)}
	f := o.analyzePeriod(g, []run.Span{secs(0, 7)})
	assertEqual(t, "baseline", f.baselineSpan, secs(0, 7))
	assertEqual(t, "latencies", []float64{f.before.latency, f.now.latency}, []float64{1e6, 9e6})
	assertEqual(t, "offered and served", [][2]float64{f.offeredRate, f.servedRate}, [][2]float64{{50, 50}, {50, 50}})
	assertEqual(t, "metrics", f.impact, writeMetrics(1e6, 9e6))
	assertEqual(t, "factor", f.impactFactor, 9)
	assertEqual(t, "share of outer throttling", f.outerThrottledShare, 0.25)
	assertEqual(t, "reason for node metrics", f.fallbackReason, reasonNotTraced)

	f = o.analyzePeriod(g, nil)
	assertEqual(t, "no baseline", f.before, nil)
	assertEqual(t, "metrics without a baseline", f.impact, writeMetrics(0, 9e6))
	assertEqual(t, "reason without a baseline", f.fallbackReason, reasonNotTraced)
}

func TestStoreThatExportsLockMetricsCountsAsInstrumented(t *testing.T) {
	o := scriptedRun{seconds: 4}.observations()
	instrumented := func() bool { return o.analyzeWithoutBaseline(secs(2, 4)).targetIsInstrumented }
	assertEqual(t, "no lock metric", instrumented(), false)
	o.nodes["n1"]["runtime.lock_apply_wait_ns"] = &series{}
	assertEqual(t, "a lock metric", instrumented(), true)
	o.blackbox = true
	o.nodes["n1"]["tcp.peer_sent_bytes"] = rampDuring(entireRun, 1)
	o.nodes["n1"]["tcp.peer_received_bytes"] = rampDuring(entireRun, 0)
	assertEqual(t, "a black box", instrumented(), false)
}

func TestRequestCPUTimeIsAttributedToFunctionInStackSamples(t *testing.T) {
	o := scriptedRun{seconds: 4}.observations()
	computing := clientFlow()
	computing.count = 12 // about as many as there are writes
	o.requests = requestSamplesOf(secs(0, 4), computing)
	for _, s := range gcStackSamples(secs(0, 4), 0.5) {
		s.OnCPU[0].Frames = "main.hash"
		o.addStacks(s, map[stackKey]codeLocation{})
	}
	signals := o.analyzeWithoutBaseline(secs(0, 4)).functionEvidence
	assertEqual(t, "signal", signals[cause{run.OnCPU, "n1"}].Name, "CPU time in main.hash")
}

func TestSmallerLatencyRiseCountsAsSlowdownIfItsCauseIsKnown(t *testing.T) {
	fault := secs(8, 12)
	staysSlow := []scriptedDelay{{fault, 8e6}, {secs(12, 20), 7e6}}
	oneWrite := func(ns int64) []scriptedDelay { return []scriptedDelay{{secs(9, 9.01), ns}} }
	mean := run.Felt{What: "mean", Before: 1e6, Now: 3e6, Unit: "ns"}
	for _, tt := range []struct {
		name   string
		delays []scriptedDelay
		fsync  float64
		impact []run.Felt
		factor float64
	}{
		{"without a cause, the worse baseline counts", staysSlow, 0, writeMetrics(8e6, 9e6), 1},
		{"with a cause, the faster baseline counts", staysSlow, 8e6, writeMetrics(1e6, 9e6), 9},
		{"without a cause, the mean is ignored", oneWrite(400e6), 0, writeMetrics(1e6, 1e6), 1},
		{"with a cause, the mean counts", oneWrite(400e6), 2e6, append(writeMetrics(1e6, 1e6), mean), 3},
		{"the mean rose by only 30 %", oneWrite(60e6), 3e5, writeMetrics(1e6, 1e6), 1},
	} {
		o := scriptedRun{delays: tt.delays, calls: []scriptedCalls{{fault, "n1", fsyncCalls, tt.fsync}}}.observations()
		f := o.analyzePeriod(&slowdownCandidate{Span: fault, severe: true}, []run.Span{secs(0, 7), secs(13, 20)})
		assertEqual(t, tt.name+": metrics", f.impact, tt.impact)
		assertEqual(t, tt.name+": factor", f.impactFactor, tt.factor)
	}
}

func TestLatencyCountsAsUnchangedIfBaselineHadNoRequests(t *testing.T) {
	f := findingSpec{before: 1, now: 5}.build()
	f.before.latency = 0
	assertEqual(t, "ratio", f.latencyRatio(), 1)
}

func TestSlowdownNeedsLessStatisticalSignificanceIfNodeMetricsConfirmIt(t *testing.T) {
	type sketch = findingSpec
	disk := func(node string, ns float64) []waitSpec { return waitAt(node, fsyncMeter, ns) }
	lasting := raisedForEntireRun(run.InDisk, "n1")
	for _, tt := range []struct {
		name    string
		finding sketch
		want    float64
	}{
		{"no wait rose", sketch{before: 1e6, now: 3e6, severe: true}, 3},
		{"traced requests prove it", sketch{before: 1e6, now: 9e6, tracedState: run.OnLocks}, 0},
		{"a tiny wait", sketch{before: 1e6, now: 2e6, waits: disk("n1", 249e3), severe: true}, 3},
		{"a small wait in a severe period", sketch{before: 1e6, now: 2e6, waits: disk("n1", 250e3), severe: true}, 0},
		{"the latency doubled", sketch{before: 1e6, now: 2e6, waits: disk("n1", 1e6)}, 2},
		{"the latency tripled", sketch{before: 1e6, now: 3e6, waits: disk("n1", 1e6)}, 0},
		{"a lasting episode", sketch{before: 1e6, now: 2e6, waits: disk("n1", 1e6), episodes: lasting}, 0},
		{"all disks", sketch{before: 1e6, now: 3e6, waits: disk("", 1e6)}, 3},
		{"all disks in a severe period", sketch{before: 1e6, now: 3e6, waits: disk("", 1e6), severe: true}, 2},
		{"a follower's disk", sketch{before: 1e6, now: 3e6, waits: disk("n2", 1e6), severe: true}, 2},
	} {
		assertEqual(t, tt.name, tt.finding.build().requiredSigmas(), tt.want)
	}
}

// A raised wait is lasting if it covers over half of the period, or lasts longer than host noise does.
func TestResourceDelayIsSustainedIfItOutlastsNoiseOrHalfTheSlowdown(t *testing.T) {
	for _, tt := range []struct {
		name    string
		seconds float64
		node    string
		until   float64
		want    bool
	}{
		{"half of the period", 4, "n1", 12, false},
		{"more than half", 4, "n1", 12.25, true},
		{"at another node", 4, "n2", 14, false},
		{"3 s of a long period", 20, "n1", 13, true},
	} {
		episodes := raisedDuring(run.InDisk, tt.node, secs(10, tt.until))
		f := findingSpec{seconds: tt.seconds, episodes: episodes}.build()
		assertEqual(t, tt.name, f.hasLastingEpisode(stateWait{state: run.InDisk, node: "n1"}), tt.want)
	}
}

// The strongest cause is slow serialization, from 8 s to 12 s. The second cause is therefore evaluated only from 12.5 s
// on.
func TestSecondCauseIsReportedIfItSlowsClientsAfterFirstEnds(t *testing.T) {
	late := secs(12, 16)
	lock := func(ns float64) []scriptedCalls { return []scriptedCalls{{late, "n1", lockCalls, ns}} }
	for _, tt := range []struct {
		name     string
		state    run.State
		until    int64
		calls    []scriptedCalls
		delay    int64
		confined bool
		want     bool
	}{
		{"alone for 1.2 s", run.OnLocks, 13.7e9, lock(4e6), 4e6, false, true},
		{"alone for less", run.OnLocks, 13.6e9, lock(4e6), 4e6, false, false},
		{"no wait remains", run.OnLocks, 16e9, nil, 4e6, false, false},
		{"another wait dominates", run.InDisk, 16e9, lock(4e6), 4e6, false, false},
		// The lock is held half of the time, so queueing doubles its wait.
		{"explains a quarter", run.OnLocks, 16e9, lock(1 << 23), 1 << 26, false, true},
		{"explains less", run.OnLocks, 16e9, lock(1 << 23), 1<<26 + 1e6, false, false},
		{"clients hardly notice", run.OnLocks, 16e9, lock(2e5), 2e5, false, false},
		{"all disks may be noise", run.InDisk, 16e9, onEveryNode(late, fsyncCalls, 4e6), 4e6, false, false},
		{"a run queue may be a backlog", run.Runnable, 16e9, nil, 4e6, false, false},
		{"a run queue on fewer CPUs", run.Runnable, 16e9, nil, 4e6, true, true},
	} {
		o := scriptedRun{calls: tt.calls, delays: []scriptedDelay{{late, tt.delay}}}.observations()
		if tt.state == run.Runnable {
			o.nodes[hostNode] = nodeMetrics{"host.busy_ns": rampDuring(late, 1)}
			o.nodes["n1"]["sched.wait_ns"] = rampDuring(late, 0.2)
		}
		if tt.confined {
			o.nodes["n1"]["sched.cpus"] = seriesEvery(3e9, 4, 4, 4, 4, 1, 1)
		}
		second := raisedDuring(tt.state, "n1", run.Span{Start: 10e9, End: tt.until})
		first := raisedDuring(run.InCodec, "n1", secs(8, 12))
		g := &slowdownCandidate{Span: secs(8, 16), episodes: slices.Concat(first, second)}
		var got, want []cause
		for _, w := range o.analyzePeriod(g, []run.Span{secs(0, 7)}).secondaryCauses {
			got = append(got, w.cause())
		}
		if tt.want {
			want = []cause{second[0].cause}
		}
		assertEqual(t, tt.name, got, want)
	}
}

// describeWaitParts lists each wait's state, followed by its ns and reportedNS fields in ms.
func describeWaitParts(waits []stateWait) (text string) {
	for _, w := range waits {
		text += fmt.Sprintf("%s %.3g/%.3g; ", w.state, w.ns/1e6, w.reportedNS/1e6)
	}
	return text
}

// If no wait rose enough, the latency is attributed to a resource that was already saturated.
func TestLatencyIncreaseIsDividedAmongTheResourcesThatCausedIt(t *testing.T) {
	type sketch = findingSpec
	disk := waitAt("n1", fsyncMeter, 1e6)
	// busyDisk has a wait of 1 ms that did not rise. Queueing multiplies it by 1/(1-utilization).
	busyDisk := func(node string, utilization, now float64, more ...waitSpec) sketch {
		usual := []waitSpec{{node, fsyncMeter, 1e6, utilization}}
		return sketch{before: 2e6, now: now, baselineWaits: usual, waits: slices.Concat(usual, more)}
	}
	for _, tt := range []struct {
		name               string
		finding            sketch
		waits              string
		unexplained, total float64
	}{
		{"a wait rose", sketch{before: 1e6, now: 5e6, waits: disk}, "disk 1/1; ", 3e6, 4e6},
		{"the mean did not rise", sketch{before: 1e6, now: 1e6, waits: disk}, "disk 0.25/0.25; ", 0, 25e4},
		{"no baseline", sketch{now: 1e5, waits: disk}, "disk 0.1/0.1; ", 0, 1e5},
		{"nothing was measured", sketch{before: 1e6, now: 5e6}, "", 4e6, 4e6},
		{"a saturated disk", busyDisk("n1", 0.8, 10e6), "disk 4/0.8; ", 72e5, 8e6},
		{"a nearly saturated disk", busyDisk("n1", 0.79, 10e6), "", 8e6, 8e6},
		{"the disk explains only a quarter", busyDisk("n1", 0.875, 32e6), "", 30e6, 30e6},
		{"all disks are saturated", busyDisk("", 0.8, 10e6), "", 8e6, 8e6},
		{"a saturated disk without a slowdown", busyDisk("n1", 0.8, 2e6), "", 0, 0},
		{"another wait rose", busyDisk("n1", 0.8, 10e6, waitAt("n1", linkMeter, 2e6)...), "network 2/2; ", 6e6, 8e6},
	} {
		waits, unexplained, total := tt.finding.build().divideAddedLatency()
		assertEqual(t, tt.name, describeWaitParts(waits), tt.waits)
		assertEqual(t, tt.name+": unexplained", unexplained, tt.unexplained)
		assertEqual(t, tt.name+": total", total, tt.total)
	}
}

// The wait must be a large enough share of the added latency, or must double the latency of every request.
func TestSlowestResourceIsBlamedOnlyIfItAddsEnoughLatency(t *testing.T) {
	for _, tt := range []struct {
		name   string
		before float64
		wait   stateWait
		want   bool
	}{
		{"a large enough share", 8, stateWait{node: "n1", ns: minMeterShare}, true},
		{"a small share", 8, stateWait{node: "n1", ns: 0.1, rawWait: 7}, false},
		{"doubles the latency", 8, stateWait{node: "n1", rawWait: 8}, true},
		{"no baseline", 0, stateWait{node: "n1", rawWait: 8}, false},
		{"no request needs the node", 8, stateWait{node: "n2", rawWait: 8}, false},
		{"a link's fixed delay", 8, stateWait{state: run.OnLink, node: "n1", rawWait: 8, utilization: 0.4}, false},
		{"a link with a queue", 8, stateWait{state: run.OnLink, node: "n1", rawWait: 8, utilization: 0.5}, true},
	} {
		f := findingSpec{before: tt.before}.build()
		assertEqual(t, tt.name, f.topWaitExplains([]stateWait{tt.wait}, 1), tt.want)
	}
}

// The latency rose by 10 ms.
func TestLargestAndLastingWaitsAreReportedAsCauses(t *testing.T) {
	diskAndLink := func(diskNode string, link float64) []waitSpec {
		return slices.Concat(waitAt(diskNode, fsyncMeter, 5e6), waitAt("n1", linkMeter, link))
	}
	link := raisedForEntireRun(run.OnLink, "")
	both := slices.Concat(link, raisedForEntireRun(run.InDisk, "n1"))
	for _, tt := range []struct {
		name      string
		waits     []waitSpec
		episodes  []waitEpisode
		secondary []run.State
		want      string
	}{
		{"the only wait is small", waitAt("n1", fsyncMeter, 1e6), nil, nil, ""},
		{"a lasting second wait", diskAndLink("n1", 15e5), link, nil, "disk 5/5; network 1.5/1.5; "},
		{"a small second wait", diskAndLink("n1", 14e5), link, nil, "disk 5/5; "},
		{"a brief second wait", diskAndLink("n1", 15e5), nil, nil, "disk 5/5; "},
		{"a lasting wait beats drift", diskAndLink("", 11e5), link, nil, "network 1.1/1.1; "},
		{"a small wait does not beat drift", diskAndLink("", 1e6), link, nil, "disk 5/5; "},
		{"a brief wait does not beat drift", diskAndLink("", 2e6), nil, nil, "disk 5/5; "},
		{"a lasting wait on all nodes is no drift", diskAndLink("", 2e6), both, nil, "disk 5/5; network 2/2; "},
		{
			"more noise does not beat drift", // half of the disk's wait is subtracted from the CPU time
			slices.Concat(waitAt("", fsyncMeter, 5e6), waitAt("", cpuMeter, 45e5)),
			raisedForEntireRun(run.OnCPU, "n1"), nil, "disk 5/5; on_cpu 2/2; ",
		},
		{
			"secondary causes are added once, with their part of the whole period", diskAndLink("n1", 1e6), nil,
			[]run.State{run.InDisk, run.OnLink, run.InGC},
			"disk 5/5; network 1/1; gc 0/0; ",
		},
	} {
		f := findingSpec{before: 2e6, now: 12e6, waits: tt.waits, episodes: tt.episodes}.build()
		for _, state := range tt.secondary {
			f.secondaryCauses = append(f.secondaryCauses, stateWait{state: state, node: "n1", ns: 9e6, reportedNS: 9e6})
		}
		waits, _ := f.mainWaits()
		assertEqual(t, tt.name, describeWaitParts(waits), tt.want)
	}
}

// The follower's wait must last, and must be far longer than a request takes.
func TestSlowFollowerIsDetected(t *testing.T) {
	for _, tt := range []struct {
		name     string
		node     string
		meter    string
		usual    float64
		rise     float64
		lasting  bool
		confined string
		want     bool
	}{
		{"3 ms in the disk", "n2", fsyncMeter, 0, 3e6, true, "", true},
		{"a shorter wait", "n2", fsyncMeter, 0, 29e5, true, "", false},
		{"a brief episode", "n2", fsyncMeter, 0, 3e6, false, "", false},
		{"the leader", "n1", fsyncMeter, 0, 3e6, true, "", false},
		{"twice the CPU time may be noise", "n2", cpuMeter, 4e6, 4e6, true, "", false},
		{"a short run queue", "n2", runQueueMeter, 0, 1e6, true, "", false},
		{"a short run queue on fewer CPUs", "n2", runQueueMeter, 0, 1e6, true, "n2", true},
		{"slight throttling", "n2", quotaMeter, 0, 1e6, true, "", false},
	} {
		k := findingSpec{
			before: 1e6, now: 1e6, cpuLimitedNode: tt.confined,
			baselineWaits: waitAt(tt.node, tt.meter, tt.usual), waits: waitAt(tt.node, tt.meter, tt.usual+tt.rise),
		}
		if tt.lasting {
			k.episodes = raisedForEntireRun(stateMeters[meterIndexByName(tt.meter)].state, tt.node)
		}
		assertEqual(t, tt.name, k.build().slowFollowerWait() != nil, tt.want)
	}
}

// The latency in the baseline is 1 ms.
func TestBriefOrMildSlowdownIsReportedOnlyWithStrongEvidence(t *testing.T) {
	type sketch = findingSpec
	disk := waitAt("n1", fsyncMeter, 2e6)
	lock := waitAt("n1", lockMeter, 2e6)
	lasting := raisedForEntireRun(run.InDisk, "n1")
	brief := func(node string) []waitEpisode { return raisedDuring(run.InDisk, node, secs(10, 11)) }
	allDisks := waitAt("", fsyncMeter, 2e6)
	slowFollower := waitAt("n2", fsyncMeter, 9e6)
	lastingAtFollower := raisedForEntireRun(run.InDisk, "n2")
	for _, tt := range []struct {
		name    string
		finding sketch
		want    bool
	}{
		{"no impact", sketch{now: 9e6, noImpact: true}, false},
		{"a slow follower", sketch{noImpact: true, waits: slowFollower, episodes: lastingAtFollower}, true},
		{"brief throttling", sketch{seconds: 1, now: 2e6, waits: waitAt("n1", quotaMeter, 1e6)}, true},
		{"a brief outage", sketch{seconds: 1, now: 251e6, severe: true}, true},
		{"nearly an outage", sketch{seconds: 1, now: 250e6, severe: true}, false},
		{"high latency that is not severe", sketch{seconds: 1, now: 251e6}, false},
		{"traced requests prove it", sketch{seconds: 2, now: 4e6, tracedState: run.OnLocks}, true},
		{"a lock for 1.75 s", sketch{seconds: 1.75, now: 2e6, waits: lock}, true},
		{"a lock for 1.5 s", sketch{seconds: 1.5, now: 2e6, waits: lock}, false},
		{"a disk with a lasting episode", sketch{seconds: 2, now: 2e6, waits: disk, episodes: lasting}, true},
		{"a disk without an episode", sketch{seconds: 2, now: 2e6, waits: disk}, false},
		{"all disks for 2 s", sketch{seconds: 2, now: 2e6, waits: allDisks, episodes: lasting}, false},
		{"five times the latency", sketch{now: 5e6}, false},
		{"six times the latency", sketch{now: 6e6}, true},
		{"six times the latency for 2.5 s", sketch{seconds: 2.5, now: 6e6}, false},
		{"a disk doubles the latency", sketch{now: 2e6, waits: disk}, false},
		{"the disk's wait doubled", sketch{now: 3e6, baselineWaits: waitAt("n1", fsyncMeter, 1e6), waits: disk}, true},
		{"the disk's wait rose less", sketch{now: 3e6, baselineWaits: waitAt("n1", fsyncMeter, 12e5), waits: disk}, false},
		{"a brief episode of the same disk", sketch{now: 2e6, waits: disk, episodes: brief("n1")}, true},
		{"a brief episode of another disk", sketch{now: 2e6, waits: disk, episodes: brief("n2")}, false},
	} {
		tt.finding.before = 1e6
		assertEqual(t, tt.name, tt.finding.build().isReportable(), tt.want)
	}
}

// The later baseline is chosen only if it is clearly faster, or if the earlier one is short.
func TestBaselineBeforeSlowdownIsPreferredToOneAfterIt(t *testing.T) {
	for _, tt := range []struct {
		name           string
		earlier, later run.Span
		laterLatency   int64 // latency in the later baseline; the earlier baseline has 20 ms
		wantLater      bool
	}{
		{"15 % faster", secs(0, 7), secs(13, 20), 17e6, false},
		{"20 % faster", secs(0, 7), secs(13, 15), 16e6, true},
		{"faster but short", secs(0, 7), secs(13, 14.5), 16e6, false},
		{"the earlier lasts 2 s", secs(5, 7), secs(13, 20), 20e6, false},
		{"the earlier is shorter", secs(5.5, 7), secs(13, 20), 20e6, true},
		{"the earlier is unusable", secs(6.75, 7), secs(13, 14), 20e6, true},
	} {
		o := scriptedRun{delays: []scriptedDelay{{secs(0, 12), 19e6}, {secs(12, 20), tt.laterLatency - 1e6}}}.observations()
		baselines := []run.Span{tt.earlier, tt.later}
		assertEqual(t, tt.name, o.fasterBaseline(baselines, secs(8, 12)), baselines[btoi(tt.wantLater)])
	}
}

func TestBaselineNearestToSlowdownIsChosenIfLongEnough(t *testing.T) {
	for _, tt := range []struct {
		name      string
		baselines []run.Span
		want      run.Span
	}{
		{"the last 10 s before", []run.Span{secs(0, 30)}, secs(20, 30)},
		{"the first 10 s after", []run.Span{secs(40, 70)}, secs(40, 50)},
		{"the nearer of two long ones", []run.Span{secs(0, 10), secs(41, 46), secs(60, 70)}, secs(41, 46)},
		{"a long one beats a nearer short one", []run.Span{secs(10, 20), secs(28, 29)}, secs(10, 20)},
		{"a tie goes to the earlier", []run.Span{secs(25, 29), secs(41, 45)}, secs(25, 29)},
		{"half a second suffices", []run.Span{secs(29, 29.5)}, secs(29, 29.5)},
		{"less does not", []run.Span{secs(29, 29.25)}, run.Span{}},
	} {
		assertEqual(t, tt.name, nearestBaseline(tt.baselines, secs(30, 40)), tt.want)
	}
}

func TestInstrumentedTargetIsTheReasonForNodeMetricsOnlyIfRequestsWereTraced(t *testing.T) {
	traced := requestSamplesOf(secs(2, 4), flowOf(4, 4, "disk"))
	for _, tt := range []struct {
		requests       []run.RequestSample
		isInstrumented bool
		want           string
	}{
		{traced, true, reasonInstrumented},
		{traced, false, reasonMetricsExplainMore},
		{nil, true, reasonNotTraced},
	} {
		f := findingBetween(nil, clusterBreakdown(4e6, nil))
		f.targetIsInstrumented = tt.isInstrumented
		(&Observations{requests: tt.requests}).addRequestAnalysis(f)
		assertEqual(t, "reason", f.fallbackReason, tt.want)
	}
}

func TestAnalysisOfPeriodMeasuresItsSQLStatements(t *testing.T) {
	o := &Observations{}
	o.addStatements(run.StackSample{
		T: 3e9, IntervalNS: 1e9, Node: "n1",
		Statements: []run.Statement{{Text: "SELECT a", State: run.StatementOnCPU, NS: 2e9}},
	})
	f := o.analyzePeriod(&slowdownCandidate{Span: secs(2, 4)}, nil)
	assertEqual(t, "backends", f.statements[statementKey{"n1", timeInState, "SELECT a", run.StatementOnCPU}].now, 2)
}
