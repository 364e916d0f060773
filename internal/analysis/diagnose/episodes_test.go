package diagnose

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

// The wait in this test is too small a part of the latency to be detected by its size alone.
func TestTenfoldIncreaseOfSmallLatencyComponentIsDetected(t *testing.T) {
	o := syntheticRun{faultRates: map[string]float64{"n1 runtime.codec_encode_ns": 8e7}}.observations()
	for i := range o.ops {
		o.ops[i].bits += 10e6 << latencyShift
	}
	all := o.findEpisodes(nil)
	if !slices.ContainsFunc(all, func(e waitEpisode) bool { return e.cause == cause{run.InCodec, "n1"} }) {
		t.Errorf("episodes %+v, want the codec of n1", all)
	}
}

// The measured rate of new peer connections in the baseline must stay valid if a node crashes just after the baseline.
func TestBaselineReconnectRateStaysValidIfNodeCrashesLater(t *testing.T) {
	o := syntheticRun{}.observations()
	opened := &series{isCounter: true}
	for at := int64(0); at <= runEnd; at += sampleInterval {
		opened.add(at, 0)
	}
	o.nodes["n1"]["tcp.peer_opened"] = opened
	o.stalls = map[string][]run.StallData{"n2": {{Kind: run.NodeDown, Span: run.Span{Start: faultStart + 1e8, End: faultEnd}}}}
	i := slices.IndexFunc(stateMeters, func(m stateMeter) bool { return m.name == "new connections to its peers" })
	for s, want := range map[run.Span]bool{{Start: 0, End: faultStart}: true, {Start: faultStart, End: faultEnd}: false} {
		if got := o.breakdownPerSecond(s, 1, "n1", median).measurementAt("n1", i).known; got != want {
			t.Errorf("%v: the reading is known: %v, want %v", s, got, want)
		}
	}
}

// The evidence is also weak if no wait rose at any node.
func TestBriefMildSlowdownCountsAsPossibleNoise(t *testing.T) {
	one := []waitEpisode{{}}
	for _, tt := range []struct {
		name  string
		group slowdownCandidate
		want  bool
	}{
		{"no raised wait", slowdownCandidate{Span: run.Span{Start: faultStart, End: faultEnd}, severe: true}, true},
		{"briefly raised wait", slowdownCandidate{Span: run.Span{Start: 0, End: minStatsWindow}, episodes: one}, true},
		{"a short outage", slowdownCandidate{Span: run.Span{Start: 0, End: minStatsWindow}, episodes: one, severe: true}, false},
		{"wait raised for a long time", slowdownCandidate{Span: run.Span{Start: faultStart, End: faultEnd}, episodes: one}, false},
	} {
		if got := tt.group.hasWeakEvidence(); got != tt.want {
			t.Errorf("%s: faint is %v", tt.name, got)
		}
	}
}

// Host noise can explain a wait on all nodes, or a small rise in CPU time.
func TestSlowDisksOnAllNodesOrSlightCPURiseMayBeNoise(t *testing.T) {
	for _, tt := range []struct {
		name string
		wait stateWait
		want bool
	}{
		{"all disks", stateWait{state: run.InDisk, onAllNodes: true}, true},
		{"one disk", stateWait{state: run.InDisk, rawWait: 1, baseline: 2}, false},
		{"CPU time rose a little", stateWait{state: run.OnCPU, rawWait: 3, baseline: 2}, true},
		{"CPU time tripled", stateWait{state: run.OnCPU, rawWait: 4, baseline: 2}, false},
	} {
		assertEqual(t, tt.name, tt.wait.mayBeNoise(), tt.want)
	}
}

func TestIncreasedLinkDelayIsNotAttributedToASingleNode(t *testing.T) {
	assertEqual(t, "link", stateWait{state: run.OnLink, node: "n1"}.episodeCause(), cause{state: run.OnLink})
	assertEqual(t, "disk", stateWait{state: run.InDisk, node: "n1"}.episodeCause(), cause{run.InDisk, "n1"})
}

func spansOfEpisodes(all []waitEpisode) (out []run.Span) {
	for _, e := range all {
		out = append(out, e.Span)
	}
	return out
}

// In each case the rise is at a threshold or just below it. A window that straddles the start of the fault sees only
// half of the rise, so an episode starts 250 ms (scanStep) after its fault.
func TestRiseInFsyncLatencyIsDetectedOnlyIfLargeAndLasting(t *testing.T) {
	fault := []run.Span{secs(4, 6)}
	found := []run.Span{secs(4.25, 6)}
	for _, tt := range []struct {
		name        string
		latency     int64
		usual, rise float64 // fsync latency
		allNodes    bool
		faults      []run.Span
		want        []run.Span
	}{
		{"ten times a small wait", 20e6, 1e5, 1e6, false, fault, found},
		{"nine times a small wait", 20e6, 1e5, 9e5, false, fault, nil},
		{"ten times a small wait on all nodes", 20e6, 1e5, 1e6, true, fault, nil},
		{"twice the usual wait", 1e6, 1e6, 2e6, false, fault, found},
		{"less than twice the usual wait", 1e6, 1e6, 19e5, false, fault, nil},
		{"15 % of the latency", 20e6, 1e6, 3e6, false, fault, found},
		{"14 % of the latency", 20e6, 1e6, 28e5, false, fault, nil},
		{"three times the usual wait on all nodes", 1e6, 1e6, 3e6, true, fault, found},
		{"less on all nodes", 1e6, 1e6, 29e5, true, fault, nil},
		{"a small rise for 1.5 s", 1e6, 25e4, 5e5, false, []run.Span{secs(4, 5.75)}, []run.Span{secs(4.25, 5.75)}},
		{"a small rise for less", 1e6, 25e4, 5e5, false, []run.Span{secs(4, 5.5)}, nil},
		{"a significant rise for 1 s", 1e6, 5e5, 1e6, false, []run.Span{secs(4, 5.25)}, []run.Span{secs(4.25, 5.25)}},
		{"a significant rise for 0.5 s", 1e6, 5e5, 1e6, false, []run.Span{secs(4, 4.75)}, nil},
		{"the cause returns after 2 s", 1e6, 1e6, 2e6, false, []run.Span{secs(1, 2), secs(4, 5)}, []run.Span{secs(1.25, 5)}},
		{
			"the cause returns later, until the end", 1e6, 1e6, 2e6, false,
			[]run.Span{secs(4.5, 5.75), secs(8.75, 10)},
			[]run.Span{secs(4.75, 5.75), secs(9, 10)},
		},
	} {
		r := scriptedRun{seconds: 10, latency: tt.latency, calls: onEveryNode(entireRun, fsyncCalls, tt.usual)}
		for _, s := range tt.faults {
			r.calls = append(r.calls, onEveryNode(s, fsyncCalls, tt.rise)[:1+2*btoi(tt.allNodes)]...)
		}
		assertEqual(t, tt.name, spansOfEpisodes(r.observations().findEpisodes(nil)), tt.want)
	}
}

// Host noise cannot raise a link's delay, so a smaller rise suffices than for other waits.
func TestSmallRiseInLinkDelayIsDetected(t *testing.T) {
	for rise, want := range map[float64][]run.Span{5e5: {secs(4.25, 6)}, 4e5: nil} {
		o := scriptedRun{seconds: 10, latency: 20e6}.observations()
		rtts := slices.Repeat([]float64{1e6}, 41)
		for i := 16; i < 24; i++ { // from 4 s to 6 s
			rtts[i] += rise
		}
		o.nodes["n1"]["link.to_client_ns"] = seriesEvery(scanStep, rtts...)
		assertEqual(t, "episodes", spansOfEpisodes(o.findEpisodes(nil)), want)
	}
}

func TestBriefProcessPauseIsDetected(t *testing.T) {
	o := scriptedRun{seconds: 10}.observations()
	o.stalls = map[string][]run.StallData{"n1": {stallOf(run.NodeStopped, secs(4, 4.25))}}
	assertEqual(t, "episodes", spansOfEpisodes(o.findEpisodes(nil)), []run.Span{secs(4, 4.5)})
}

func TestBaselineDiskLatencyIsMeasuredOutsideSlowdowns(t *testing.T) {
	o := slowLeaderDisk(10, secs(1, 10)).observations()
	assertEqual(t, "the slow period is known", spansOfEpisodes(o.findEpisodes([]run.Span{secs(1, 10)})),
		[]run.Span{secs(1, 10)})
	assertEqual(t, "the fault counts as usual", o.findEpisodes(nil), nil)
	assertEqual(t, "all time was slow", o.findEpisodes([]run.Span{entireRun}), nil)
}

func TestPeriodsOfHighDiskLatencyAreSortedWorstFirst(t *testing.T) {
	r := slowLeaderDisk(20, secs(2, 4), secs(12, 14))
	r.calls = append(r.calls, scriptedCalls{secs(12, 14), "n1", fsyncCalls, 1e6})
	assertEqual(t, "episodes", spansOfEpisodes(r.observations().findEpisodes(nil)),
		[]run.Span{secs(12, 14.25), secs(2, 4.25)})
}

func TestPeriodOfHighLatencyExcludesItsMildStartAndEnd(t *testing.T) {
	merged := func(waits ...float64) waitEpisode {
		var windows []waitEpisode
		for i, ns := range waits {
			from := int64(i) * scanStep
			windows = append(windows,
				waitEpisode{Span: run.Span{Start: from, End: from + scanWindow}, rawWait: ns, ns: ns / 2})
		}
		return mergeWindows(windows)
	}
	assertEqual(t, "weak edges", merged(1, 30, 50, 1), waitEpisode{Span: secs(0.5, 1), rawWait: 40, ns: 20})
	assertEqual(t, "an eighth of the mean", merged(1, 15), waitEpisode{Span: secs(0.25, 0.75), rawWait: 8, ns: 4})
}

// The old leader's measurements must also move to the new leader.
func TestTypicalBaselineMetricsAreComputedWithoutUnknownValues(t *testing.T) {
	var accounts []*timeBreakdown
	for _, v := range []float64{0, 0, 1, 2, 3, 4} {
		a := buildBreakdown(v, waitAt("n1", fsyncMeter, v)...)
		a.hostFsyncLatency = v
		a.otherProcessCPUs = v
		accounts = append(accounts, a)
	}
	accounts[0].nodes["n1"].measurements[meterIndexByName(fsyncMeter)].known = false
	base := typicalBreakdown(accounts, "n2")
	assertEqual(t, "latency", base.latency, 2)
	assertEqual(t, "fsync latency of the host", base.hostFsyncLatency, 3)
	assertEqual(t, "CPUs of other processes", base.otherProcessCPUs, 2)
	assertEqual(t, "allowed CPUs", base.nodes["n1"].allowedCPUs, 4)
	assertEqual(t, "the new leader", base.measurementAt("n2", meterIndexByName(fsyncMeter)), measurement{known: true, wait: 1})
	assertEqual(t, "the old leader", base.measurementAt("n1", meterIndexByName(fsyncMeter)), measurement{})
}

func TestShortestDetectableSlowdownCountsAsPossibleNoise(t *testing.T) {
	g := slowdownCandidate{Span: run.Span{Start: 0, End: minSlowdownLength}, episodes: []waitEpisode{{}}}
	assertEqual(t, "weak", g.hasWeakEvidence(), true)
}

// A candidateSummary describes a [slowdownCandidate] by the waits of its episodes.
type candidateSummary struct {
	run.Span
	severe bool
	waits  []float64
}

func severeCandidate(from, to float64, waits ...float64) candidateSummary {
	return candidateSummary{secs(from, to), true, waits}
}

func mildCandidate(from, to float64, waits ...float64) candidateSummary {
	return candidateSummary{secs(from, to), false, waits}
}

func summarizeCandidates(all []*slowdownCandidate) (out []candidateSummary) {
	for _, g := range all {
		outline := candidateSummary{Span: g.Span, severe: g.severe}
		for _, e := range g.episodes {
			outline.waits = append(outline.waits, e.ns)
		}
		out = append(out, outline)
	}
	return out
}

func TestOverlappingRisesInNodeAndClientLatencyFormOneSlowdown(t *testing.T) {
	type episodes = []waitEpisode
	type outlines = []candidateSummary
	wait := func(from, to, ns float64) waitEpisode { return waitEpisode{Span: secs(from, to), ns: ns} }
	at := func(from, to float64) []run.Span { return []run.Span{secs(from, to)} }
	twice := []run.Span{secs(0, 1), secs(2.5, 3.5)}
	for _, tt := range []struct {
		name             string
		episodes         episodes
		severe, moderate []run.Span
		want             outlines
	}{
		{
			"episodes overlap by a third",
			episodes{wait(4, 10, 3), wait(0, 6, 2)},
			nil, nil,
			outlines{mildCandidate(0, 6, 2), mildCandidate(4, 10, 3)},
		},
		{"episodes overlap more", episodes{wait(0, 6, 3), wait(3, 9, 2)}, nil, nil, outlines{mildCandidate(0, 9, 3, 2)}},
		{"a weak episode", episodes{wait(0, 6, 3), wait(3, 9, 1)}, nil, nil, outlines{mildCandidate(0, 6, 3, 1)}},
		{"mostly severe", episodes{wait(0, 6, 1)}, at(2, 6), at(0, 6), outlines{severeCandidate(0, 6, 1)}},
		{"half severe", episodes{wait(0, 6, 1)}, at(3, 6), at(0, 6), outlines{mildCandidate(0, 6, 1)}},
		{"an episode covers half", episodes{wait(0, 5, 1)}, at(0, 10), nil, outlines{severeCandidate(0, 5, 1)}},
		{
			"episodes cover less, and an outage is elsewhere",
			episodes{wait(20, 24, 9e8), wait(1, 2, 1), wait(8, 12, 2)},
			at(0, 10), nil,
			outlines{severeCandidate(0, 12, 2, 1), mildCandidate(20, 24, 9e8)},
		},
		{"an outage", episodes{wait(4, 6, 251e6)}, at(0, 10), nil, outlines{severeCandidate(4, 6, 251e6)}},
		{"nearly an outage", episodes{wait(4, 6, 250e6)}, at(0, 10), nil, outlines{severeCandidate(0, 10, 250e6)}},
		{"inside a moderate period", episodes{wait(4, 6, 1)}, nil, at(0, 10), outlines{mildCandidate(0, 10, 1)}},
		{"at the edge of a moderate period", episodes{wait(8, 12, 1)}, nil, at(0, 10), outlines{mildCandidate(8, 12, 1)}},
		{"severe inside a moderate period", nil, at(4, 6), at(0, 10), outlines{severeCandidate(4, 6)}},
		{"severe periods 1.5 s apart", nil, twice, nil, outlines{severeCandidate(0, 3.5)}},
		{"moderate periods 1.5 s apart", nil, nil, twice, outlines{mildCandidate(0, 1), mildCandidate(2.5, 3.5)}},
		{"an episode between severe periods", episodes{wait(1, 2.5, 1)}, twice, nil, outlines{mildCandidate(1, 2.5, 1)}},
	} {
		assertEqual(t, tt.name, summarizeCandidates(groupIntoCandidates(tt.episodes, tt.severe, tt.moderate)), tt.want)
	}
}

// The backlog that follows a slowdown counts as one of its fragments.
func TestSevereSlowdownsUnderASecondApartCanBeMerged(t *testing.T) {
	for _, tt := range []struct {
		name          string
		first, second candidateSummary
		merged        bool
	}{
		{"a backlog without an episode", severeCandidate(0, 4, 2), severeCandidate(4.5, 9), true},
		{"a second apart", severeCandidate(0, 4, 2), severeCandidate(5, 9), false},
		{"the first is mild", mildCandidate(0, 4, 2), severeCandidate(4.5, 9), false},
		{"the second is mild", severeCandidate(0, 4, 2), mildCandidate(4.5, 9), false},
		{"both are long and have episodes", severeCandidate(0, 4, 2), severeCandidate(4.5, 9, 1), false},
		{"one lasts only 2.5 s", severeCandidate(0, 4, 2), severeCandidate(4.5, 7, 1), true},
	} {
		want := []candidateSummary{tt.first, tt.second}
		var all []*slowdownCandidate
		for _, outline := range want {
			g := &slowdownCandidate{Span: outline.Span, severe: outline.severe}
			for _, ns := range outline.waits {
				g.episodes = append(g.episodes, waitEpisode{ns: ns})
			}
			all = append(all, g)
		}
		if tt.merged {
			want = []candidateSummary{{run.Span{Start: 0, End: tt.second.End}, true, slices.Concat(tt.first.waits, tt.second.waits)}}
		}
		assertEqual(t, tt.name, summarizeCandidates(mergeFragments(all)), want)
	}
}

func TestExitOverrulesTracedRequestsOnlyIfReplicaExitedAtOnset(t *testing.T) {
	for _, tt := range []struct {
		name, role string
		exit       run.Span
		want       bool
	}{
		{"a follower exits at the onset", roleFollower, secs(2.25, 4), true},
		{"a follower exits later", roleFollower, secs(3, 4), false},
		{"a job ends at the onset", "migrate", secs(2, 4), false},
	} {
		now := clusterBreakdown(100e6, measurementsByMeter{{"n2", exitMeter}: busyMeasurement(100e6, 1)})
		now.nodes["n2"].role = tt.role
		f := findingBetween(clusterBreakdown(1e6, nil), now)
		f.episodes = []waitEpisode{{cause: cause{run.Exited, "n2"}, Span: tt.exit}}
		assertEqual(t, tt.name, f.beganWithReplicaExit(), tt.want)
	}
}

// In each case n2 is down and n3 is not.
func TestReplicaExitCountsOnlyIfItIsTheMainWaitAndNearTheOnset(t *testing.T) {
	exit := func(node string, from float64) waitEpisode {
		return waitEpisode{cause: cause{run.Exited, node}, Span: secs(from, 4)}
	}
	disk := waitEpisode{cause: cause{run.InDisk, "n1"}, Span: secs(2, 4)}
	for _, tt := range []struct {
		name     string
		wait     float64
		episodes []waitEpisode
		want     bool
	}{
		{"half a second earlier", 100e6, []waitEpisode{exit("n2", 1.5)}, true},
		{"half a second later", 100e6, []waitEpisode{exit("n2", 2.5)}, true},
		{"long before", 100e6, []waitEpisode{exit("n2", 1.25)}, false},
		{"a disk slows down too", 100e6, []waitEpisode{disk, exit("n2", 2)}, true},
		{"the main wait is on another node", 100e6, []waitEpisode{exit("n3", 2)}, false},
		{"there is no main wait", 0, []waitEpisode{exit("n2", 2)}, false},
	} {
		now := clusterBreakdown(100e6, measurementsByMeter{{"n2", exitMeter}: busyMeasurement(tt.wait, 1)})
		f := findingBetween(clusterBreakdown(1e6, nil), now)
		f.episodes = tt.episodes
		assertEqual(t, tt.name, f.beganWithReplicaExit(), tt.want)
	}
}

// Only the scan windows that lie entirely within a fault show a large enough rise.
func TestWaitWithoutClientImpactJoinsSlowdownOnlyIfTheyTouch(t *testing.T) {
	slow := []run.Span{secs(5, 7)}
	for _, tt := range []struct {
		name   string
		faults []run.Span
		want   int
	}{
		{"a second apart", []run.Span{secs(2, 4), secs(5, 7)}, 2},
		{"without a pause", []run.Span{secs(3, 7)}, 1},
	} {
		r := scriptedRun{seconds: 20, latency: 1e6, calls: onEveryNode(entireRun, fsyncCalls, 1e6)}
		for _, s := range tt.faults {
			r.calls = append(r.calls, scriptedCalls{s, "n1", fsyncCalls, 2e6})
		}
		assertEqual(t, tt.name, len(r.observations().findEpisodes(slow)), tt.want)
	}
}
