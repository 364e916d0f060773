package diagnose

import (
	"fmt"
	"testing"
	"testing/fstest"

	"brownout/internal/analysis/causes"
	"brownout/internal/analysis/trace"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestReportShowsMeanLatencyAndTheLeaderOfThatTime(t *testing.T) {
	original := clusterBreakdown(10, leaderWait(fsyncCallMeter, 4))
	original.meanLatency, original.meanServiceTime = 12, 11
	swapped := original.withLeader("n2")
	swapped.stages = &stageTimes{}
	reference := clusterBreakdown(1, nil)

	want := clusterBreakdown(12, leaderWait(fsyncCallMeter, 4))
	want.serviceTime, want.meanServiceTime = 11, 11
	want.stages = swapped.stages
	want.isForDisplay = true
	assertEqual(t, "an account is not its own reference", swapped.forDisplay(swapped), want)
	want.reference = reference
	assertEqual(t, "with a reference", swapped.forDisplay(reference), want)
}

// diskAndQuota returns a time breakdown in which the leader waits for its disk and for its CPU quota. Times are in ms.
func diskAndQuota(latency, disk, quota float64) *timeBreakdown {
	return clusterBreakdown(latency*1e6, measurementsByMeter{
		{"n1", fsyncCallMeter}: waitMeasurement(disk * 1e6), {"n1", quotaMeter}: waitMeasurement(quota * 1e6),
	})
}

// The total is the wait in the baseline plus its increase.
func TestBottlenecksAreRankedByTotalWait(t *testing.T) {
	type rank struct {
		state        run.State
		ms, reported float64
	}
	for _, tt := range []struct {
		name               string
		before, now        *timeBreakdown
		want               []rank
		unexplained, total float64
	}{
		{"no baseline", nil, diskAndQuota(10, 6, 1), []rank{{run.InDisk, 6, 6}, {run.Throttled, 1, 1}}, 3, 10},
		{"no history", nil, diskAndQuota(0, 6, 1), []rank{{run.InDisk, 6, 6}, {run.Throttled, 1, 1}}, 0, 7},
		{"no added latency", diskAndQuota(12, 1, 0), diskAndQuota(10, 6, 0), []rank{{run.InDisk, 6, 6}}, 4, 10},
		{
			"the disk slowed down", diskAndQuota(4, 2, 1), diskAndQuota(11, 8, 1),
			[]rank{{run.InDisk, 8, 8}, {run.Throttled, 1, 1}},
			2, 11,
		},
		{
			"the disk only drifted, and a smaller wait began", diskAndQuota(8, 6, 0), diskAndQuota(11, 7, 2),
			[]rank{{run.InDisk, 6, 6}, {run.Throttled, 2, 2}},
			3, 11,
		},
	} {
		waits, unexplained, total := findingBetween(tt.before, tt.now).rankBottlenecks()
		var got []rank
		for _, w := range waits {
			got = append(got, rank{w.state, w.ns / 1e6, w.reportedNS / 1e6})
		}
		assertEqual(t, tt.name, got, tt.want)
		assertEqual(t, tt.name+": totals", []float64{unexplained / 1e6, total / 1e6},
			[]float64{tt.unexplained, tt.total})
	}
}

func TestBottleneckReportNamesCauseNodeAndTimeRange(t *testing.T) {
	remedy := run.RemedyFor(run.CulpritDisk)
	const why = "; mean duration of one fsync call, without queueing"
	o := &Observations{}
	assertEqual(t, "a slowdown", o.bottleneck(findingBetween(diskAndQuota(4, 2, 0), diskAndQuota(10, 8, 0)), false),
		&run.Bottleneck{
			Culprit: run.CulpritDisk, Node: "n1", Role: roleLeader, Share: 0.8, Remedy: remedy.Action,
			Command: remedy.Command,
			Window:  run.SlowdownWindow, Start: 2e9, End: 4e9, Evidence: []string{"n1: fsync latency 2ms → 8ms" + why},
			Text: "disk on n1 (leader): fsync latency 2ms → 8ms; 80 % of the 10ms that writes took " +
				"in the slowdown from 2s to 4s",
		})
	assertEqual(t, "nothing explains the run", o.bottleneck(findingBetween(nil, diskAndQuota(10, 1, 0.5)), true),
		&run.Bottleneck{
			Culprit: run.CulpritUnknown, Share: 0.85, Window: run.WholeRun, Start: 2e9, End: 4e9, NoBaseline: true,
			Evidence: []string{"n1: disk explains only 10 %", "n1: throttled explains only 5 %"},
			Text: "unknown: no measured cause explains 15 % of a request's time over 2s " +
				"(no faster period to compare)",
		})
	if b := o.bottleneck(findingBetween(nil, diskAndQuota(10, 0, 0)), true); b.Evidence == nil {
		t.Error("without any wait, the evidence would be null in JSON, want an empty list")
	}

	link := clusterBreakdown(10e6, measurementsByMeter{{"n2", peerRTTMeter}: waitMeasurement(8e6)})
	assertEqual(t, "the peer of a follower's link", o.bottleneck(findingBetween(nil, link), true).Peer, "n1")
	allDisks := diskAndQuota(10, 8, 0)
	allDisks.nodes["n2"].measurements = allDisks.nodes["n1"].measurements
	allDisks.nodes["n3"].measurements = allDisks.nodes["n1"].measurements
	assertEqual(t, "a shared disk", o.bottleneck(findingBetween(nil, allDisks), true).Shared, true)
}

func TestBottleneckReportStatesWhatShareOfLatencyItCauses(t *testing.T) {
	const alone = " over 2s (no faster period to compare)"
	slowerMean := diskAndQuota(10, 6, 0)
	slowerMean.meanLatency, slowerMean.meanServiceTime = 12e6, 12e6
	// The disk wait is the longer one, but throttling ranks first, because throttling is assumed to lengthen the
	// measured fsyncs too.
	throttled := findingBetween(diskAndQuota(1, 0, 0), diskAndQuota(20, 10, 8))
	traced := findingBetween(nil, diskAndQuota(10, 6, 0))
	traced.requests = analysisOf(eightRequests(parsePart(2, "disk")),
		eightRequests(parsePart(6, "disk"), parsePart(2, "cpu")))
	for _, tt := range []struct {
		name    string
		finding *finding
		want    string
	}{
		{
			"the mean of all requests", findingBetween(nil, slowerMean),
			"disk on n1 (leader): fsync latency 6ms; 50 % of the 12ms that writes took" + alone,
		},
		{
			"the smallest share", findingBetween(nil, diskAndQuota(10, 1.5, 0)),
			"disk on n1 (leader): fsync latency 1.5ms; 15 % of the 10ms that writes took" + alone,
		},
		{
			"no history", findingBetween(nil, diskAndQuota(0, 6, 2)),
			"disk on n1 (leader): fsync latency 6ms; 75 % of a request's estimated time" + alone,
		},
		{
			"a small wait that explains the slowdown", findingBetween(diskAndQuota(9, 0, 0), diskAndQuota(10, 1, 0)),
			"disk on n1 (leader): fsync latency 0s → 1ms; 10 % of the 10ms that writes took over 2s",
		},
		{
			"a large wait that did not rise", findingBetween(diskAndQuota(8, 6, 0), diskAndQuota(10, 6, 2)),
			"disk on n1 (leader): fsync latency 6ms; 60 % of the 10ms that writes took over 2s",
		},
		{
			"a small wait that rose ranks below one that did not",
			findingBetween(diskAndQuota(9, 1, 0), diskAndQuota(10, 1, 0.5)),
			"unknown: no measured cause explains 15 % of a request's time over 2s",
		},
		{
			"traced requests", traced,
			"disk on n1 (leader): time of a request waiting for the disk 2ms → 6ms; " +
				"75 % of the 8ms that a round trip took" + alone,
		},
	} {
		assertEqual(t, tt.name, (&Observations{}).bottleneck(tt.finding, true).Text, tt.want)
	}
	b := (&Observations{}).bottleneck(throttled, true)
	assertEqual(t, "the culprit is not the largest part", b.Culprit, run.CulpritThrottling)
	assertEqual(t, "the culprit's own part", b.Share, 0.4)
}

// observedOOMKill returns the observations of a run in which the OOM killer ended n1 at the given time.
func observedOOMKill(at int64) *Observations {
	event := fmt.Sprintf(`{"t_ns":%d,"type":"node.oom","node":"n1","text":"killed","data":{"limit_bytes":1}}`, at)
	files := fstest.MapFS{run.EventsFile: {Data: []byte(event + "\n")}}
	return &Observations{causes: causes.NewEvidence(files, history.NewTable(nil))}
}

func TestOOMKillLateInSlowdownIsBlamedOnlyIfDowntimeIsLong(t *testing.T) {
	// Requests take 10 ms, so the node's downtime becomes a suspected cause once it adds 1.5 ms to each request.
	for outage, want := range map[float64]string{1.5e6: run.CulpritMemory, 1.4e6: run.CulpritDisk} {
		now := clusterBreakdown(10e6, measurementsByMeter{
			{"n1", fsyncCallMeter}: waitMeasurement(6e6), {"n1", exitMeter}: waitMeasurement(outage),
		})
		b := observedOOMKill(3.5e9).bottleneck(findingBetween(nil, now), false)
		assertEqual(t, formatNS(outage), b.Culprit, want)
	}
}

// The OOM kill replaces the largest wait as the cause, and must not inherit that wait's share of the latency.
func TestOOMKillIsBlamedWithoutClaimingAPercentageOfLatency(t *testing.T) {
	traced := findingBetween(nil, diskAndQuota(10, 6, 0))
	traced.requests = analysisOf(nil, eightRequests(parsePart(6, "disk")))
	for name, f := range map[string]*finding{
		"metrics":         findingBetween(nil, diskAndQuota(10, 6, 0)),
		"traced requests": traced,
		"no wait":         findingBetween(nil, diskAndQuota(10, 0, 0)),
	} {
		b := observedOOMKill(2e9).bottleneck(f, false)
		if b.Culprit != run.CulpritMemory || b.Share != 0 {
			t.Errorf("%s: got %+v, want memory without a share", name, b)
		}
	}
}

func TestReportShowsWhereRequestsSpentTimeInSlowdownAndBaseline(t *testing.T) {
	f := findingBetween(diskAndQuota(2, 2, 0), diskAndQuota(10, 6, 0))
	f.now.meanLatency, f.now.meanServiceTime = 8e6, 8e6
	f.before.Span = run.Span{Start: 0, End: 2e9}
	f.before.stages = &stageTimes{Path: trace.Path{Stages: map[trace.NodeStage]float64{{Stage: "fsync"}: 2e6}}}
	f.offeredRate, f.servedRate = [2]float64{100, 50}, [2]float64{90, 49}
	nodes := f.now.export().Nodes
	assertEqual(t, "a slowdown", (&Observations{}).exportBreakdowns(f, false), []run.Account{
		{
			Window: run.SlowdownWindow, Start: 2e9, End: 4e9, Of: "writes", Latency: 8e6, Offered: 100, Served: 90,
			Source: run.FromKernel, Nodes: nodes,
			Parts: []run.Part{
				{State: run.InDisk, Node: "n1", NS: 6e6, Share: 0.75}, {State: run.Unexplained, NS: 2e6, Share: 0.25},
			},
		},
		{
			Window: run.BaselineWindow, End: 2e9, Of: "writes", Latency: 2e6, Offered: 50, Served: 49,
			Source: run.FromTraceRecords, Nodes: nodes,
			Parts: []run.Part{{State: run.InDisk, Node: "n1", NS: 2e6, Share: 1}},
		},
	})
	assertEqual(t, "a whole run without a history",
		(&Observations{}).exportBreakdowns(findingBetween(nil, diskAndQuota(0, 6, 0)), true), []run.Account{{
			Window: run.WholeRun, Start: 2e9, End: 4e9, Source: run.FromKernel, Nodes: nodes,
			Parts: []run.Part{{State: run.InDisk, Node: "n1", NS: 6e6, Share: 1}},
		}})
}

func TestQueueingInTheClientIsReportedApartFromUnexplainedLatency(t *testing.T) {
	a := &timeBreakdown{period: period{latency: 1e4, serviceTime: 2500}}
	waits := []stateWait{
		{state: run.OnLink, node: "n2", peer: "n1", reportedNS: 1999}, {state: run.InGC, reportedNS: 1},
	}
	assertEqual(t, "parts of over 0.01 %", a.exportParts(waits, 8000, 1e4), []run.Part{
		{State: run.Queued, NS: 6000, Share: 0.6},
		{State: run.Unexplained, NS: 2000, Share: 0.2},
		{State: run.OnLink, Node: "n2", Peer: "n1", NS: 1999, Share: 0.1999},
	})
}

func TestReportListsResourceUsePerNodeAndDelayPerLink(t *testing.T) {
	busy := func(threads, utilization float64) measurement {
		return measurement{known: true, threadTime: threads, utilization: utilization}
	}
	a := clusterBreakdown(1, measurementsByMeter{
		{"n1", fsyncCallMeter}: busy(1, 0.9), {"n1", fileIOMeter}: busy(2, 0.9), {"n1", fileWriteMeter}: busy(4, 0.9),
		{"n1", cacheCallMeter}: busy(1, 0.75), {"n1", peerRTTMeter}: busy(1, 0.8),
		{"n2", gcPauseMeter}: busy(0.5, 1), {"n2", codecStackMeter}: busy(0.25, 1), {"n2", runQueueMeter}: busy(1, 0),
	})
	a.nodes["n2"].runQueueWait = 3 // the total wait; runQueueMeter counts only the wait behind other processes
	a.nodes["n3"].runQueueWait = 3
	a.links = statsByLink{
		{"n1", "n2"}: {baseRTT: 3, queueDelay: 4, probesSent: 8, probesLost: 2}, {clientEnd, "n3"}: {baseRTT: 5},
	}
	assertEqual(t, "account", a.export(), run.Account{
		Start: 2e9, End: 4e9,
		Nodes: []run.NodeAccount{
			{
				Node: "n1", Role: roleLeader, Time: map[run.State]float64{run.InDisk: 3},
				Saturated: []string{run.CulpritDisk, run.CulpritNetwork},
			},
			{
				Node: "n2", Role: roleFollower,
				Time: map[run.State]float64{run.InGC: 0.5, run.InCodec: 0.25, run.Runnable: 3},
			},
			{Node: "n3", Role: roleFollower},
		},
		Links: []run.LinkAccount{
			{Node: "n3", Peer: clientEnd, Delay: 5}, {Node: "n1", Peer: "n2", Delay: 3, Queue: 4, Loss: 0.25},
		},
	})
}
