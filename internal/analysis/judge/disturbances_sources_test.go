package judge

import (
	"strings"
	"testing"

	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestHostAndTestbedStallsAreListedTogetherInTimeOrder(t *testing.T) {
	second := func(n int64) run.Span { return run.Span{Start: n * s, End: (n + 1) * s} }
	rec := &record{events: []run.Event{
		{T: 10 * s, Type: run.FaultFired, Fault: "f1"},
		{T: 11 * s, Type: run.FaultHealed, Fault: "f1"},
	}}
	rec.plan.Faults = []plan.Fault{{ID: "f1", Kind: "disk.delay"}}
	rec.testbed.load = &run.LoadData{MinStallNS: ms, Stalls: []run.Span{second(3)}}
	rec.testbed.linkEmulator = &run.WireData{Stalls: []run.Span{second(2)}}
	rec.testbed.hostPhases = []hostPhaseData{{"fault", run.HostData{DiskStalls: []run.Span{second(1), second(10)}}}}
	rec.testbed.nodeStalls = []nodeStall{{"", run.StallData{Span: second(4), Kind: run.SupervisorStalled}}}
	assertEqual(t, "disturbances", rec.findDisturbances(), []disturbance{
		{
			Span: run.Span{Start: s, End: 2 * s}, source: sourceHostDisk, why: "the host's disk stalled for 1s at 1s",
			cause: run.NoiseCause{Metric: diskStalledMetric, Period: "from 1s to 2s", Start: s, End: 2 * s, Share: 1},
		},
		{Span: run.Span{Start: 2 * s, End: 3 * s}, source: sourceLinkEmulator, why: "the link emulator stalled for 1s at 2s"},
		{Span: run.Span{Start: 3 * s, End: 4 * s}, source: sourceLoadGenerator, why: "the load generator stalled for 1s at 3s"},
		{
			Span: run.Span{Start: 4 * s, End: 5 * s}, source: sourceSupervisor,
			why: "brownout itself stalled for 1s at 4s and could not monitor the nodes",
		},
	})
	rec.testbed.hostPhases[0].CPUIntervals = []run.HostCPUInterval{
		{Span: second(6), ForeignCPU: 0.5},
		{Span: second(5), Throttled: 0.5},
	}
	var added []disturbanceSource
	for _, d := range rec.findDisturbances()[4:] {
		added = append(added, d.source)
	}
	assertEqual(t, "a quota and busy CPUs", added, []disturbanceSource{sourceQuota, sourceHostCPU})

	rec.testbed.load.MinStallNS = 0
	assertEqual(t, "an older run without stall times", rec.findDisturbances(), nil)
}

func TestHostCPUContentionCountsAsInterferenceOnlyAboveAThreshold(t *testing.T) {
	for _, tt := range []struct {
		name            string
		foreign, stolen float64
		fault           string
		want            []string
	}{
		{"both at their limits", maxOtherProgramsCPUShare, maxStolenCPUShare, "net.loss", nil},
		{
			"other programs", 0.4, 0, "cpu.steal",
			[]string{"other programs used 40 % of the host's CPU time for 2s at 1s (limit 30 %)"},
		},
		{
			"CPU steal", 0, 0.6, "cpu.quota",
			[]string{"CPU steal was 60 % of the demanded CPU time for 2s at 1s (limit 50 %)"},
		},
		{"CPU steal that a fault may have caused", 0, 0.6, "cpu.steal", nil},
	} {
		rec := &record{events: []run.Event{{Type: run.FaultFired, Fault: "f1"}}}
		rec.plan.Faults = []plan.Fault{{ID: "f1", Kind: tt.fault}}
		part := run.HostCPUInterval{Span: run.Span{Start: s, End: 3 * s}, ForeignCPU: tt.foreign, StolenCPU: tt.stolen}
		rec.testbed.hostPhases = []hostPhaseData{{"fault", run.HostData{CPUIntervals: []run.HostCPUInterval{part}}}}
		var got []string
		for _, d := range rec.cpuDisturbances() {
			got = append(got, d.why)
		}
		assertEqual(t, tt.name, got, tt.want)
	}
}

func TestShortBurstOfCPUContentionCountsAsCompleteStall(t *testing.T) {
	const stall = 0
	for _, tt := range []struct {
		name    string
		periods []run.Span
		want    []float64 // the lost share of CPU time in each period
	}{
		{"the longest burst", []run.Span{{Start: 0, End: 1100 * ms}}, []float64{stall}},
		{"just longer", []run.Span{{Start: 0, End: 1100*ms + 1}}, []float64{0.5}},
		{"adjacent periods that are short together", []run.Span{{Start: 0, End: 500 * ms}, {Start: 500 * ms, End: s}}, []float64{stall, stall}},
		{"a gap just below 100 ms", []run.Span{{Start: 0, End: s}, {Start: 1100*ms - 1, End: 2 * s}}, []float64{0.5, 0.5}},
		{"a gap of 100 ms", []run.Span{{Start: 0, End: s}, {Start: 1100 * ms, End: 2 * s}}, []float64{stall, stall}},
	} {
		var host run.HostData
		for _, p := range tt.periods {
			host.CPUIntervals = append(host.CPUIntervals,
				run.HostCPUInterval{Span: run.Span{Start: p.Start, End: p.End}, ForeignCPU: 0.5})
		}
		rec := &record{testbed: testbedEvents{hostPhases: []hostPhaseData{{"fault", host}}}}
		var got []float64
		for _, d := range rec.cpuDisturbances() {
			got = append(got, d.lostCPUShare)
		}
		assertEqual(t, tt.name, got, tt.want)
	}
}

// The stalls must be of the same kind, and must overlap for most of their time.
func TestSimultaneousNodeStallsAreMerged(t *testing.T) {
	stall := func(node string, how run.StallKind, from, to int64) nodeStall {
		return nodeStall{node, run.StallData{Span: run.Span{Start: from * s, End: to * s}, Kind: how}}
	}
	const first = "n2 was stopped for 4s at 2s"
	for _, tt := range []struct {
		name   string
		second nodeStall
		want   []string
	}{
		{"n1 stops earlier", stall("n1", run.NodeStopped, 1, 6), []string{"n1 and n2 were stopped for 5s at 1s"}},
		{"n3 stops longer", stall("n3", run.NodeStopped, 2, 7), []string{"n2 and n3 were stopped for 5s at 2s"}},
		{"only half of the time", stall("n1", run.NodeStopped, 2, 4), []string{first, "n1 was stopped for 2s at 2s"}},
		{"the same node again", stall("n2", run.NodeStopped, 2, 6), []string{first, first}},
		{
			"another node is throttled", stall("n1", run.NodeThrottled, 2, 6),
			[]string{first, "n1 was throttled by a CPU quota for 4s at 2s"},
		},
		{"another node is down", stall("n1", run.NodeDown, 2, 6), []string{first}},
	} {
		rec := &record{testbed: testbedEvents{nodeStalls: []nodeStall{stall("n2", run.NodeStopped, 2, 6), tt.second}}}
		var got []string
		for _, d := range rec.nodeStalls() {
			got = append(got, strings.TrimSuffix(d.why, ", not by a planned fault"))
		}
		assertEqual(t, tt.name, got, tt.want)
	}
}

// The election must end within hangThreshold of the end of the stall.
func TestElectionSoonAfterANodeStallCountsAsPartOfTheStall(t *testing.T) {
	const end = 2 * s
	for _, tt := range []struct {
		name  string
		event run.Event
		want  int64
	}{
		{"a new leader", run.Event{T: end + s, Type: run.LeaderChanged, Node: "n2"}, s},
		{"a new leader too late", run.Event{T: end + int64(hangThreshold), Type: run.LeaderChanged, Node: "n2"}, 0},
		{"a new leader before the end", run.Event{T: end - 1, Type: run.LeaderChanged, Node: "n2"}, 0},
		{"the leader is lost", run.Event{T: end + s, Type: run.LeaderChanged}, 0},
		{"another event", run.Event{T: end + s, Type: run.NodeReady, Node: "n2"}, 0},
	} {
		rec := &record{events: []run.Event{tt.event}}
		rec.testbed.nodeStalls = []nodeStall{{"n1", run.StallData{Span: run.Span{End: end}, Kind: run.NodeFrozen}}}
		assertEqual(t, tt.name, rec.nodeStalls(), []disturbance{{
			Span: run.Span{Start: 0, End: end}, source: sourceNodes, electionTime: tt.want,
			why: "n1 was frozen for 2s at 0s, not by a planned fault",
		}})
	}
}
