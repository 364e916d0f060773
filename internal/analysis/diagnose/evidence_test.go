package diagnose

import (
	"slices"
	"testing"

	"brownout/internal/analysis/trace"
	"brownout/internal/run"
)

func TestConfidenceInACauseGrowsWithTheLatencyItExplains(t *testing.T) {
	for share, want := range map[float64]float64{
		0.6: confidenceLikely, 0.59: confidencePossible, 0.25: confidencePossible, 0.24: confidenceDoubtful,
	} {
		assertEqual(t, "confidence", confidenceOf(share), want)
	}
}

func TestSlowdownReportHasVerdictDiagnosisMethodAndSummary(t *testing.T) {
	type sketch = findingSpec
	disk := waitAt("n1", fsyncMeter, 4e6)
	for _, tt := range []struct {
		name    string
		finding sketch
		answer  run.Answer
		method  run.Method
		text    string
	}{
		{
			"no cause",
			sketch{before: 1e6, now: 9e6},
			run.AnswerUnexplained, run.MethodNodeMetrics,
			"unknown: clients were slowed down (p50(put) 1ms → 9ms), and no measurement explains it",
		},
		{
			"one cause",
			sketch{before: 1e6, now: 9e6, waits: disk},
			run.AnswerSingleCause, run.MethodNodeMetrics,
			"disk on n1 (leader): fsync latency 0s → 4ms; p50(put) 1ms → 9ms",
		},
		{
			"no baseline",
			sketch{now: 9e6, waits: disk},
			run.AnswerSingleCause, run.MethodNodeMetrics,
			"disk on n1 (leader): fsync latency 4ms; p50(put) 9ms, no baseline",
		},
		{
			"two causes",
			sketch{
				before: 1e6, now: 9e6, waits: slices.Concat(disk, waitAt("n1", linkMeter, 3e6)),
				episodes: raisedForEntireRun(run.OnLink, ""),
			},
			run.AnswerSeveralCauses, run.MethodNodeMetrics,
			"disk on n1 (leader) and network on n1 (leader): fsync latency 0s → 4ms; p50(put) 1ms → 9ms",
		},
		{
			"a slow follower, and a brief wait of the leader",
			sketch{
				before: 1e6, now: 1e6, noImpact: true, episodes: raisedForEntireRun(run.InDisk, "n2"),
				waits: slices.Concat(waitAt("n2", fsyncMeter, 4e6), waitAt("n1", lockMeter, 2e6)),
			},
			run.AnswerNoClientImpact, run.MethodNodeMetrics,
			"disk on n2 (follower), with no client impact: fsync latency 0s → 4ms",
		},
	} {
		got := (&Observations{}).explainFinding(tt.finding.build())
		assertEqual(t, tt.name+": answer", got.Answer, tt.answer)
		assertEqual(t, tt.name+": method", got.Method, tt.method)
		assertEqual(t, tt.name+": text", got.Text, tt.text)
		for _, s := range got.Suspects {
			assertEqual(t, tt.name+": has a share", s.Share != nil, tt.answer != run.AnswerNoClientImpact)
		}
	}
}

func TestCauseFoundByRequestTracingNamesTheNodesRaftRole(t *testing.T) {
	got := (&Observations{}).explainFinding(findingSpec{before: 1e6, now: 9e6, tracedState: run.OnLocks}.build())
	assertEqual(t, "method", got.Method, run.MethodRequestTracing)
	assertEqual(t, "suspect", describeSuspect(got.Suspects[0]), "locks on n1 (leader)")
}

func TestSuspectedCauseHasEvidenceAndRemedy(t *testing.T) {
	f := findingSpec{
		before: 1e6, now: 9e6, baselineWaits: waitAt("n1", fsyncMeter, 1e6), waits: waitAt("n1", fsyncMeter, 7e6),
		episodes: slices.Concat(raisedDuring(run.InDisk, "n1", secs(11, 13)), raisedForEntireRun(run.InDisk, "n2")),
	}.build()
	function := run.Signal{Name: "threads blocked in save", Node: "n1", Now: 2, Unit: "count", Why: "stacks"}
	f.functionEvidence = map[cause]run.Signal{{run.InDisk, "n1"}: function}
	w := stateWait{state: run.InDisk, node: "n1", reportedNS: 6e6}
	why := stateMeters[meterIndexByName(fsyncMeter)].explanation
	assertEqual(t, "suspect", f.buildSuspect(w, f.before, 8e6, false), run.Suspect{
		Culprit: run.CulpritDisk, Node: "n1", Role: roleLeader, Confidence: confidenceLikely, Onset: 11e9, End: 13e9,
		Share:    new(0.75),
		Signals:  []run.Signal{{Name: fsyncMeter, Node: "n1", Before: 1e6, Now: 7e6, Unit: "ns", Why: why}, function},
		Evidence: []string{"n1: fsync latency 1ms → 7ms; " + why, "n1: threads blocked in save 0 → 2; stacks"},
	}.WithRemedy())
	assertEqual(t, "signals without a baseline", len(f.buildSuspect(w, nil, 8e6, false).Signals), 1)
}

func TestConfidenceAndEvidenceDependOnWhichResourceIsBlamed(t *testing.T) {
	type qualities struct {
		confidence float64
		shared     bool
		evidence   []string
	}
	likely := qualities{confidence: confidenceLikely}
	possible := qualities{confidence: confidencePossible}
	for _, tt := range []struct {
		name string
		wait stateWait
		want qualities
	}{
		{"a lock", stateWait{state: run.OnLocks}, likely},
		{"a lock that may be a side effect", stateWait{state: run.OnLocks, seenIndirectly: true}, possible},
		{"a link that may be a side effect", stateWait{state: run.OnLink, seenIndirectly: true}, likely},
		{"CPU time is never shared", stateWait{state: run.OnCPU, causedByHost: true}, possible},
		{"a run queue", stateWait{state: run.Runnable}, likely},
		{"all run queues", stateWait{state: run.Runnable, onAllNodes: true}, possible},
		{"the disk of the confined node", stateWait{state: run.InDisk, node: "n2"}, likely},
		{
			"the run queue of the confined node",
			stateWait{state: run.Runnable, node: "n2"},
			qualities{confidenceLikely, false, []string{"n2: confined to 1 of the host's CPUs"}},
		},
		{
			"the host's disk",
			stateWait{state: run.InDisk, onAllNodes: true, causedByHost: true},
			qualities{confidencePossible, true, []string{"all nodes waited for their disks alike"}},
		},
	} {
		f := findingSpec{before: 1e6, now: 9e6, cpuLimitedNode: "n2"}.build()
		tt.wait.reportedNS = 8e6
		if tt.wait.node == "" {
			tt.wait.node = "n1"
		}
		s := f.buildSuspect(tt.wait, f.before, 8e6, false)
		assertEqual(t, tt.name, qualities{s.Confidence, s.Shared, s.Evidence}, tt.want)
	}
}

func TestCauseThatExplainsLittleLatencyGetsLowConfidence(t *testing.T) {
	f := findingSpec{before: 1e6, now: 9e6}.build()
	s := f.buildSuspect(stateWait{state: run.InDisk, node: "n1", reportedNS: 1e6}, f.before, 8e6, false)
	assertEqual(t, "confidence", s.Confidence, confidenceDoubtful)
}

func TestLinkToClientsIsBlamedOnlyIfNoOtherLinkIsSlow(t *testing.T) {
	toClients := waitAt("n1", clientRTTName, 4e6)
	toPeers := waitAt("n1", linkMeter, 3e6)
	for _, tt := range []struct {
		waits []waitSpec
		peer  string
	}{{toClients, clientEnd}, {toPeers, ""}, {slices.Concat(toClients, toPeers), ""}} {
		f := findingSpec{now: 9e6, waits: tt.waits}.build()
		assertEqual(t, "peer", f.buildSuspect(stateWait{state: run.OnLink, node: "n1"}, nil, 9e6, false).Peer, tt.peer)
	}
}

func TestSlowDiskEvidenceCitesFsyncTimeFromRequestTraces(t *testing.T) {
	f := findingSpec{now: 9e6}.build()
	f.now.stages = &stageTimes{Path: trace.Path{Latency: 9e6, Stages: map[trace.NodeStage]float64{{Stage: "fsync"}: 5e6}}}
	w := stateWait{state: run.InDisk, node: "n1"}
	assertEqual(t, "evidence", f.buildSuspect(w, nil, 9e6, false).Evidence, []string{
		`traced requests spent 5ms of 9ms in "` + trace.StageLabel("fsync") + `", queueing included`,
	})
}

func TestEvidenceForACauseListsTheMetricsThatRoseMost(t *testing.T) {
	const blocked, writes = "threads blocked in file I/O", "time in file writes" // the second needs a baseline
	names := func(base *timeBreakdown, fsync, inFiles, inWrites float64) (out []string) {
		a := buildBreakdown(1, slices.Concat(waitAt("n1", fsyncMeter, fsync), waitAt("n1", blocked, inFiles),
			waitAt("n1", writes, inWrites), waitAt("n1", lockMeter, 9))...)
		for _, s := range a.evidenceMetrics(cause{run.InDisk, "n1"}, base) {
			out = append(out, s.Name)
		}
		return out
	}
	assertEqual(t, "with a baseline", names(buildBreakdown(1), minShare, 0.16, 1), []string{writes, blocked})
	assertEqual(t, "without a baseline", names(nil, minShare, 0.16, 1), []string{blocked, fsyncMeter})
	assertEqual(t, "nothing rose", names(nil, 0, 0, 0), []string{fsyncMeter})
}

func TestSharedDiskEvidenceCitesHostFsyncLatency(t *testing.T) {
	const text = "all nodes waited for their disks alike; a probe beside them on the host's disk had fsync latency "
	now := &timeBreakdown{hostFsyncLatency: 5e6}
	assertEqual(t, "no baseline", now.sharedDiskEvidence(nil), text+"5ms")
	assertEqual(t, "a baseline", now.sharedDiskEvidence(&timeBreakdown{hostFsyncLatency: 1e6}), text+"1ms → 5ms")
}

func TestDescriptionOfACauseNamesItsNodeAndPeer(t *testing.T) {
	for want, s := range map[string]run.Suspect{
		"overload":                            {Culprit: run.CulpritOverload},
		"cpu on n1":                           {Culprit: run.CulpritCPU, Node: "n1"},
		"cpu on proxy":                        {Culprit: run.CulpritCPU, Node: "proxy", Role: "proxy"},
		"disk on the host":                    {Culprit: run.CulpritDisk, Node: "n1", Shared: true},
		"downstream on n1":                    {Culprit: run.CulpritDownstream, Node: "n1"},
		"downstream on n1, calling db":        {Culprit: run.CulpritDownstream, Node: "n1", Peer: "db"},
		"network on n1, on its link to proxy": {Culprit: run.CulpritNetwork, Node: "n1", Peer: "proxy"},
	} {
		assertEqual(t, "text", describeSuspect(s), want)
	}
	assertEqual(t, "no evidence", firstEvidence(run.Suspect{}), "")
}

func TestClientImpactIsSummarizedByWorstMetric(t *testing.T) {
	metrics := []run.Felt{
		{What: "p50(get)", Before: 1e6, Now: 3e6, Unit: "ns"},
		{What: "p99(get)", Before: 4e6, Now: 8e6, Unit: "ns"},
		{What: "p50(put)", Before: 2e6, Now: 3e6, Unit: "ns"},
		{What: "throughput", Before: 16e6, Now: 4e6, Unit: "per_s"},
	}
	assertEqual(t, "strongest", formatStrongestImpact(metrics), "throughput 16000000/s → 4000000/s")
	assertEqual(t, "strongest of none", formatStrongestImpact(nil), "too few operations")
	assertEqual(t, "highest median", formatHighestMedian(metrics), "p50(get) 3ms")
}

func TestDiskIsRuledOutOnlyIfMeasuredFsyncLatencyBarelyRose(t *testing.T) {
	disk := func(ns float64) []waitSpec { return waitAt("n1", fsyncMeter, ns) }
	because := func(text string) []run.RuledOut { return []run.RuledOut{{Culprit: run.CulpritDisk, Because: text}} }
	for _, tt := range []struct {
		name    string
		waits   []waitSpec // n1's fsyncs usually take 0.5 ms
		suspect string
		sampled bool
		want    []run.RuledOut
	}{
		{"a negligible rise", disk(75e4), run.CulpritCPU, false, because("fsync latency 500µs → 750µs at most, on n1")},
		{"no wait at all", waitAt("", fsyncMeter, 0), "", false, because("fsync latency 500µs → 0s at most, on n1")},
		{
			"another node is slower", slices.Concat(disk(1e5), waitAt("n2", fsyncMeter, 2e5)), "", false,
			because("fsync latency 0s → 200µs at most, on n2"),
		},
		{"a larger rise", slices.Concat(disk(76e4), waitAt("n2", fsyncMeter, 0)), "", false, nil},
		{"saturated", []waitSpec{{"n1", fsyncMeter, 5e5, saturatedUtilization}}, "", false, nil},
		{"it is a suspect", disk(5e5), run.CulpritDisk, false, nil},
		{"only sampled", disk(5e5), "", true, nil},
		{"only a meter that can miss it", waitAt("n1", "time in file writes", 0), "", false, nil},
	} {
		f := findingSpec{before: 1e6, now: 9e6, baselineWaits: disk(5e5), waits: tt.waits}.build()
		f.now.nodes["n1"].measurements[meterIndexByName(fsyncMeter)].sampled = tt.sampled
		assertEqual(t, tt.name, f.ruledOutCauses([]run.Suspect{{Culprit: tt.suspect}}), tt.want)
	}
}

// The store is slow and also returns errors. Package causes blames the errors unless the suspected disk has a share of
// 30 %, or accounts for that much of all measured waiting.
func TestSlowDiskIsBlamedOverErrorRepliesIfItDominatesLatency(t *testing.T) {
	type sketch = findingSpec
	r := slowLeaderDisk(20, secs(10, 14))
	r.failureSpan = secs(10, 14)
	r.failure = "internal error"
	o := r.observationsWithCauses(t)
	disk := func(ns float64) []waitSpec { return waitAt("n1", fsyncMeter, ns) }
	fourWaits := slices.Concat(disk(15e5), waitAt("n1", linkMeter, 15e5), waitAt("n1", lockMeter, 22e5),
		waitAt("n1", cpuMeter, 26e5))
	for _, tt := range []struct {
		name    string
		finding sketch
		want    string
	}{
		{"the only wait has 15 % of the latency", sketch{before: 1e6, waits: disk(12e5)}, run.CulpritDisk},
		{"the only wait has less", sketch{before: 1e6, waits: disk(11e5)}, run.CulpritRefused},
		{"four similar waits", sketch{before: 1e6, waits: fourWaits}, run.CulpritRefused},
		{"requests were traced", sketch{before: 1e6, waits: disk(4e6), tracedState: run.InDisk}, run.CulpritRefused},
		{"without a baseline the store is not slow", sketch{waits: disk(4e6)}, run.CulpritRefused},
	} {
		tt.finding.now = 9e6
		got := o.withStoreCauses(tt.finding.build(), []run.Suspect{{Culprit: run.CulpritDisk, Share: new(0.1)}})
		assertEqual(t, tt.name, got[0].Culprit, tt.want)
	}
}

func TestPartitionIsDescribedWithAndWithoutClientImpact(t *testing.T) {
	for answer, spec := range map[run.Answer]findingSpec{
		run.AnswerSingleCause: {before: 1e6, now: 9e6, waits: waitAt("n1", linkMeter, 8e6)},
		run.AnswerNoClientImpact: {
			before: 1e6, now: 1e6, noImpact: true, waits: waitAt("n2", linkMeter, 8e6),
			episodes: raisedForEntireRun(run.OnLink, ""),
		},
	} {
		f := spec.build()
		f.now.links = statsByLink{{"n1", "n2"}: {cutFor: [2]int64{3e9, 3e9}}}
		got := (&Observations{}).explainFinding(f)
		assertEqual(t, "answer", got.Answer, answer)
		assertEqual(t, string(answer), firstEvidence(got.Suspects[0]),
			"partition between n1 and n2: no packet passed for 3s")
	}
}

func TestSlowdownReportAdvisesMovingAnElectedLeader(t *testing.T) {
	o := &Observations{leaderEvents: []run.Event{{Node: "n1"}}}
	got := o.explainFinding(findingSpec{before: 1e6, now: 9e6, waits: waitAt("n1", fsyncMeter, 8e6)}.build())
	assertEqual(t, "remedy", got.Suspects[0].Remedy,
		run.RemedyFor(run.CulpritDisk).Action+"; meanwhile, move the leader to a node with a healthy disk")
}

func TestConfidenceInNodeMetricsIsLimitedIfTheyAreAmbiguousOrContradicted(t *testing.T) {
	for _, tt := range []struct {
		name   string
		wait   stateWait
		traced run.State
		want   float64
	}{
		{"requests agree", stateWait{state: run.InDisk}, run.InDisk, confidenceLikely},
		{"requests disagree", stateWait{state: run.InDisk}, run.OnLocks, confidencePossible},
		{"all nodes wait", stateWait{state: run.InDisk, onAllNodes: true}, "", confidencePossible},
		{"CPU work", stateWait{state: run.OnCPU}, "", confidencePossible},
		{"a timed lock", stateWait{state: run.OnLocks}, "", confidenceLikely},
		{"a lock that may be a side effect", stateWait{state: run.OnLocks, seenIndirectly: true}, "", confidencePossible},
		{"another indirect metric", stateWait{state: run.OnDownstream, seenIndirectly: true}, "", confidenceLikely},
	} {
		f := findingSpec{before: 1e6, now: 11e6, tracedState: tt.traced}.build()
		w := tt.wait
		w.node = "n1"
		w.reportedNS = 9e6
		assertEqual(t, tt.name, f.buildSuspect(w, f.before, 10e6, false).Confidence, tt.want)
	}
}

func TestCPUWorkInNodeMetricsHasAnotherRemedyThanRunQueueWait(t *testing.T) {
	general := run.RemedyFor(run.CulpritCPU)
	for state, want := range map[run.State]string{run.OnCPU: remedyComputeLess, run.Runnable: general.Action} {
		f := findingSpec{before: 1e6, now: 11e6}.build()
		s := f.buildSuspect(stateWait{state: state, node: "n1"}, f.before, 10e6, false)
		assertEqual(t, string(state), []string{s.Remedy, s.Command}, []string{want, general.Command})
	}
}

func TestDescriptionOfACauseNamesTheFirstKnownFunctionUnlessItIsOnTheHost(t *testing.T) {
	s := run.Suspect{Culprit: run.CulpritDisk, Node: "n1", Signals: []run.Signal{
		{}, {Place: &run.Place{}}, {Place: &run.Place{Function: "save"}}, {Place: &run.Place{Function: "load"}},
	}}
	assertEqual(t, "on a node", describeSuspect(s), "disk on n1 in save")
	s.Shared = true
	assertEqual(t, "on the host", describeSuspect(s), "disk on the host")
}
