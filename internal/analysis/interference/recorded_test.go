package interference

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/run"
)

func planOnly(planned run.StallKind) func(run.StallKind, string, run.Span) bool {
	return func(what run.StallKind, _ string, _ run.Span) bool { return what == planned }
}

// recordedIntervals returns one phase whose intervals last 500 ms each.
func recordedIntervals(intervals ...run.HostCPUInterval) Recorded {
	for i := range intervals {
		intervals[i].Span = spanOf(int64(i)*500, int64(i+1)*500)
	}
	return Recorded{Phases: []Phase{{Name: "fault", HostData: run.HostData{CPUIntervals: intervals}}}}
}

func costsOf(r Recorded) (costs []Cost) {
	for _, l := range r.Losses() {
		costs = append(costs, l.Cost)
	}
	return costs
}

func TestOtherProgramsCostWhatTheThreadsWaitedForThem(t *testing.T) {
	for _, tt := range []struct {
		name         string
		others, idle float64
		work, wait   int64 // of the busiest node, in ms of 500; the clients add 10 ms to each
		planned      run.StallKind
		want         float64
	}{
		{"hardly any wait", 0.9, 0, 10, 10, "", 0.036},
		{"the same beside little other work", 0.15, 0.8, 10, 10, "", 0},
		{"others have half of the busy time", 0.3, 0.4, 40, 190, "", 0.2},
		{"the kernel's own threads", 0.04, 0.9, 40, 190, "", 0},
		{"no more than the others used", 0.1, 0.8, 40, 490, "", 0.2},
		{"waits on several CPUs overlap", 0.8, 0, 240, 927, "", 0.7499},
		{"the run needs most of saturated CPUs", 0.3, 0, 90, 190, "", 0.3},
		{"the CPUs are not quite saturated", 0.24, 0.2, 90, 190, "", 0.12},
		{"a shared core", 0.25, 0.4, 240, 0, "", 0.1},
		{"a fault starves a node", 0.5, 0, 90, 990, run.NodeThrottled, 0.1},
	} {
		r := recordedIntervals(run.HostCPUInterval{
			CPUs: 2, ForeignCPU: tt.others, Use: &run.CPUUse{Idle: tt.idle},
			Threads: map[string]run.ThreadTimes{
				"n1":              {Run: tt.work * ms, Wait: tt.wait * ms},
				"n2":              {Run: tt.work * ms / 2, Wait: tt.wait * ms / 2},
				run.ClientThreads: {Run: 10 * ms, Wait: 10 * ms},
			},
		})
		r.Planned = planOnly(tt.planned)
		assertEqual(t, tt.name, New(r.Losses(), Load{}).LostShare(spanOf(0, 500)), tt.want)
	}
}

func TestFaultThatStarvesOneNodeExplainsOnlyItsOwnWaits(t *testing.T) {
	for starved, want := range map[string]float64{"n1": 0.05, "n2": 0.45} {
		r := recordedIntervals(run.HostCPUInterval{
			CPUs:       2,
			ForeignCPU: 0.5,
			Use:        &run.CPUUse{},
			Threads:    map[string]run.ThreadTimes{"n1": {Run: 50 * ms, Wait: 450 * ms}, "n2": {Run: 50 * ms}},
		})
		r.Planned = func(what run.StallKind, node string, _ run.Span) bool {
			return what == run.NodeThrottled && (node == starved || node == "")
		}
		assertEqual(t, starved, New(r.Losses(), Load{}).LostShare(spanOf(0, 500)), want)
	}
}

func TestCostOfStealQuotasAndUnmeasuredWaits(t *testing.T) {
	steal := func(ofDemand, ofAll float64) run.HostCPUInterval {
		return run.HostCPUInterval{
			CPUs: 2, StolenCPU: ofDemand, Use: &run.CPUUse{Stolen: ofAll, Idle: 0.5},
			Threads: map[string]run.ThreadTimes{"n1": {Run: 50 * ms}},
		}
	}
	for _, tt := range []struct {
		name string
		in   run.HostCPUInterval
		want []Cost
	}{
		{"steal at a light load", steal(0.6, 0.1), []Cost{{Share: 0.2, Work: 0.1, Slowest: 30 * ms}}},
		{"steal at the resolution", steal(0.05, 0.05), []Cost{{Share: 0.05, Work: 0.1, Slowest: 25 * ms}}},
		{"less steal", steal(0.049, 0.05), nil},
		{"steal in an older run", run.HostCPUInterval{StolenCPU: 1}, []Cost{{Share: 0.9, Stretch: 0.9, Slowest: 240 * ms}}},
		{"programs in an older run", run.HostCPUInterval{ForeignCPU: 0.3}, []Cost{{Share: 0.2, Stretch: 0.2, Slowest: 30 * ms}}},
		{"a quota", run.HostCPUInterval{Throttled: 0.02}, []Cost{{Share: 0.02, Stretch: 0.02, Typical: 10 * ms, Slowest: 10 * ms}}},
		{"hardly any throttling", run.HostCPUInterval{Throttled: 0.01}, nil},
	} {
		assertEqual(t, tt.name, costsOf(recordedIntervals(tt.in)), tt.want)
	}
}

func TestIntervalThatStandsOutMayHaveBeenOneWait(t *testing.T) {
	for _, tt := range []struct {
		steal            []float64
		typical, slowest float64 // of the middle interval, in ms
	}{
		{[]float64{0.1, 0.5, 0.5, 0.5, 0.25}, 125, 125},
		{[]float64{0.32, 0.1, 0.5, 0.1, 0.1}, 0, 90},
		{[]float64{0.1, 0.1, 0.5, 0.5, 0.5}, 0, 48},
	} {
		var intervals []run.HostCPUInterval
		for _, share := range tt.steal {
			intervals = append(intervals, run.HostCPUInterval{StolenCPU: share})
		}
		got := costsOf(recordedIntervals(intervals...))[2]
		assertEqual(t, fmt.Sprint(tt.steal), []float64{got.Typical / ms, got.Slowest / ms}, []float64{tt.typical, tt.slowest})
	}
}

func TestLastIntervalOfAPhaseReachesTheNextPhase(t *testing.T) {
	for next, wantEnd := range map[int64]int64{400: 500, 900: 900, 901: 500} {
		r := recordedIntervals(run.HostCPUInterval{StolenCPU: 0.5})
		later := run.HostData{CPUIntervals: []run.HostCPUInterval{{Span: spanOf(next, 2000)}}}
		r.Phases = append(r.Phases, Phase{HostData: later}, Phase{})

		assertEqual(t, "loss", r.Losses()[0].Span, spanOf(0, wantEnd))
		assertEqual(t, "measurement", r.Phases[0].CPUIntervals[0].Span, spanOf(0, 500))
	}
}

// diskInterval returns an interval whose fastest fsync took 1 ms. The sizes are in MiB, and the mean is in ms.
func diskInterval(host, own, mean float64) run.HostCPUInterval {
	return run.HostCPUInterval{Disk: &run.DiskUse{
		HostBytes: int64(host * (1 << 20)), OwnBytes: int64(own * (1 << 20)),
		FsyncMin: ms, FsyncMean: int64(mean * ms), FsyncMax: 80 * ms,
	}}
}

func TestSlowDiskCountsUnlessTheRunCausedIt(t *testing.T) {
	type intervals = []run.HostCPUInterval
	byWriter := []Cost{{Share: 0.5, Fastest: ms, Typical: 159 * ms, Slowest: 160 * ms}}
	for _, tt := range []struct {
		name    string
		in      intervals
		planned run.StallKind
		want    []Cost
	}{
		{"another writer, even during a fault", intervals{diskInterval(5.6, 1, 50.5)}, SlowDisk, byWriter},
		{"the run's own writes and their journal", intervals{diskInterval(5.5, 1, 50.5)}, "", nil},
		{"the writeback of its earlier writes", intervals{diskInterval(0, 100, 1), diskInterval(0, 0, 1), diskInterval(100, 0, 50.5)}, "", nil},
		{"a writer after that writeback", intervals{diskInterval(100, 100, 1), diskInterval(100, 0, 50.5)}, "", byWriter},
		{"slow for no visible reason", intervals{diskInterval(1, 1, 52)}, "", []Cost{{Share: 0.5, Typical: 156 * ms, Slowest: 160 * ms}}},
		{"slow during a fault", intervals{diskInterval(1, 1, 52)}, SlowDisk, nil},
		{"a shared journal", intervals{diskInterval(1, 1, 4), {Disk: &run.DiskUse{}}}, "", nil},
	} {
		r := recordedIntervals(tt.in...)
		r.Planned = planOnly(tt.planned)
		assertEqual(t, tt.name, costsOf(r), tt.want)
	}
}

func TestFewSamplesOfAVaryingDiskRaiseItsBound(t *testing.T) {
	for _, tt := range []struct {
		name                   string
		length                 int64 // all in ms
		fastest, mean, slowest int64
		want                   float64
	}{
		{"equal latencies", 960, 10, 10, 10, 0},
		{"16 samples", 960, 1, 10, 26, 6},
		{"64 samples", 3840, 1, 10, 26, 3},
		{"never above the slowest", 60, 1, 10, 26, 16},
	} {
		disk := run.DiskUse{FsyncMin: tt.fastest * ms, FsyncMean: tt.mean * ms, FsyncMax: tt.slowest * ms}
		in := run.HostCPUInterval{Span: spanOf(0, tt.length), Disk: &disk}
		assertEqual(t, tt.name, samplingError(in), tt.want*ms)
	}
}

func TestDiskStallCountsOnce(t *testing.T) {
	for planned, want := range map[run.StallKind]string{
		SlowDisk: "the host's disk stalled for 100ms at 0.2s",
		"":       "the host's disk stalled for 100ms at 0.2s; the host's disk stalled for 30ms at 0.6s",
	} {
		r := recordedIntervals(diskInterval(100, 0, 20))
		r.Phases[0].DiskStalls = []run.Span{spanOf(0, 99), spanOf(200, 300), spanOf(600, 630)}
		r.Phases[0].DiskStalled = new(0.2)
		r.Planned = planOnly(planned)
		assertEqual(t, string(planned), describeAll(r.Losses()[1:]), want)
	}
}

func TestSimultaneousNodeStallsAreMerged(t *testing.T) {
	stall := func(node string, how run.StallKind, from, to int64) NodeStall {
		return NodeStall{node, run.StallData{Span: spanOf(1000*from, 1000*to), Kind: how}}
	}
	const first = "n2 was stopped for 4s at 2s"
	for want, second := range map[string]NodeStall{
		"n1 and n2 were stopped for 5s at 1s":                    stall("n1", run.NodeStopped, 1, 6),
		"n2 and n3 were stopped for 5s at 2s":                    stall("n3", run.NodeStopped, 2, 7),
		first + "; n1 was stopped for 2s at 2s":                  stall("n1", run.NodeStopped, 2, 4),
		first + "; " + first:                                     stall("n2", run.NodeStopped, 2, 6),
		first + "; n1 was throttled by a CPU quota for 4s at 2s": stall("n1", run.NodeThrottled, 2, 6),
		"brownout itself stalled for 4s at 2s; " + first:         stall("", run.SupervisorStalled, 2, 6),
		first: stall("n1", run.NodeDown, 2, 6),
	} {
		got := describeAll(Recorded{Stalls: []NodeStall{stall("n2", run.NodeStopped, 2, 6), second}}.Losses())
		assertEqual(t, "stalls", strings.ReplaceAll(got, ", not by a planned fault", ""), want)
	}
}

func TestElectionSoonAfterALongWaitIsPartOfIt(t *testing.T) {
	burst := func(slowest float64) Loss {
		return Loss{Span: spanOf(8500, 9000), Source: Steal, Cost: Cost{Slowest: slowest * ms}}
	}
	for _, tt := range []struct {
		name    string
		loss    Loss
		planned run.StallKind
		want    bool // the election is at 10 s
	}{
		{"a stall of 100 ms", stallOf(Disk, 8700, 8800), "", true},
		{"a shorter stall", stallOf(Disk, 9700, 9799), "", false},
		{"an earlier stall", stallOf(Disk, 8699, 8799), "", false},
		{"a later stall", stallOf(Disk, 10_000, 11_000), "", false},
		{"a stall of the clients", stallOf(LoadGenerator, 9000, 9900), "", false},
		{"a long wait for a CPU", burst(100), "", true},
		{"a shorter one", burst(99), "", false},
		{"a fault explains the election", stallOf(Disk, 9000, 9900), Election, false},
		{"a stopped node competes with the fault", stallOf(Nodes, 4990, 5010), Election, true},
		{"a node stopped long before", stallOf(Nodes, 0, 5000), "", false},
	} {
		r := Recorded{Elections: []int64{10_000 * ms}, Planned: planOnly(tt.planned)}
		m := New(r.electionLosses([]Loss{tt.loss}), openLoop())
		assertEqual(t, tt.name, m.Correct(nil, 1).ExplainsElection(10_000*ms), tt.want)
		if tt.want && (m.LostShare(spanOf(9000, 10_000)) != 1 || !strings.Contains(describeAll(m.Losses), "election")) {
			t.Errorf("%s: the time until the election is not lost: %v", tt.name, m.Losses)
		}
	}
}
