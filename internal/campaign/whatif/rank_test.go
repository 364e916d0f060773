package whatif

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A latencyModel is a simulated store of two nodes whose latency is a known function of its resources' costs.
type latencyModel struct {
	costs              map[string]float64 // cost in ms, by keys such as "disk n1", "cpu n2" or "network n1>n2"; default 0.1
	emulated           map[string]float64 // the part of each cost, in ms, that brownout emulates and that a trial can remove
	latency            func(cost func(string) float64) float64
	unresponsiveDevice plan.Device // a device on which added delays have no effect
	electionSlice      int         // index of the time slice in which n2 becomes leader and latency triples; 0 for no election
}

// simulateRun returns the run directory of an experiment on the model.
func (m latencyModel) simulateRun(t *testing.T, scenario string) fstest.MapFS {
	p := mustDesign(t, "target: {nodes: 2}\n"+faultFreeTimeline+scenario, Options{Length: 30 * time.Second})
	w, all := p.WhatIf, p.WhatIf.Slices()
	var events, samples, ops bytes.Buffer
	write := func(to *bytes.Buffer, v any) {
		if err := json.NewEncoder(to).Encode(v); err != nil {
			t.Fatal(err)
		}
	}
	lead := func(at int64, node string) {
		write(&events, run.Event{T: at, Type: run.LeaderChanged, Node: node, Data: run.Pack(run.LeaderData{Term: 1})})
	}
	lead(0, "n1")
	counters, factor, id := map[string]float64{}, 1.0, int64(0)
	for i, s := range append(all, plan.TimeSlice{Treatment: plan.TreatmentBaseline}) {
		start, subject := int64(w.Start+time.Duration(i)*w.Slice), w.Resources[s.Resource]
		if i == m.electionSlice && i > 0 {
			lead(start, "n2")
			factor = 3
		}
		data := run.SliceData{Index: i, StartNS: start}
		if s.Treatment != plan.TreatmentBaseline && subject.Lift != "" {
			data.Suspended = []string{string(subject.Lift)}
			data.RemovedDelayNS = int64(1e6 * m.emulated[subject.Culprit+" "+nodesAndLinks(subject)[0]])
		}
		if s.Treatment == plan.TreatmentDelayed {
			data.Added = 500_000
		}
		write(&events, run.Event{T: start, Type: run.SliceStarted, Data: run.Pack(data)})
		cost := func(name string) float64 { return m.cost(name, subject, s.Treatment) }
		for at := start; at < start+int64(w.Slice); at += 20e6 {
			id++
			took := int64(1e6 * factor * m.latency(cost) * (1 + 0.002*math.Sin(float64(i))))
			ops.Write(history.AppendJSON(nil, &history.Op{
				ID: id, Key: "k", Kind: history.Put, Value: new("v"), Outcome: history.OK,
				Due: at, Call: at, Return: at + took,
			}))
			ops.WriteByte('\n')
			for _, node := range []string{"n1", "n2", "client"} {
				counters["disk "+node] += 1e6 * cost("disk "+node)
				counters["cpu "+node] += 1e6 * cost("cpu "+node)
				links := map[string]float64{}
				for _, to := range []string{"n1", "n2", "client"} {
					links[run.MetricName(run.LinkProbeLatency, to)] = 1e6 * cost("network "+node+">"+to)
				}
				for source, values := range map[string]map[string]float64{
					run.LinkSource:   links,
					run.CgroupSource: {run.CgroupCPU: counters["cpu "+node]},
					run.DeviceSource: {run.DeviceFsyncCount: float64(id), run.DeviceFsyncTime: counters["disk "+node]},
				} {
					if id%5 == 0 {
						write(&samples, run.Sample{T: at - 1e6, Node: node, Source: source, Values: values})
					}
				}
			}
		}
	}
	return fstest.MapFS{
		run.PlanFile: {Data: plan.Encode(p)}, run.EventsFile: {Data: events.Bytes()},
		run.TelemetryFile: {Data: samples.Bytes()}, run.HistoryFile: {Data: ops.Bytes()},
	}
}

func (m latencyModel) cost(name string, subject plan.Subject, treatment plan.Treatment) float64 {
	cost, ok := m.costs[name]
	if !ok {
		cost = 0.1
	}
	culprit, place, _ := strings.Cut(name, " ")
	if treatment == plan.TreatmentBaseline || culprit != subject.Culprit ||
		!slices.Contains(nodesAndLinks(subject), place) {
		return cost
	}
	cost -= m.emulated[name]
	switch {
	case treatment == plan.TreatmentRelieved || subject.Delay == m.unresponsiveDevice:
		return cost
	case subject.Delay == plan.DeviceCPU:
		return cost * (1 + plan.CPUSlowdown)
	}
	return cost + 0.5
}

func TestResourceWithLargestShareOfLatencyIsRankedFirst(t *testing.T) {
	serial := func(c func(string) float64) float64 {
		return c("cpu n1") + c("disk n1") + c("network n1>n2") + c("disk n2") + c("network n2>n1")
	}
	links := func(ms float64) map[string]float64 {
		return map[string]float64{"network n1>n2": ms, "network n2>n1": ms}
	}
	for _, tt := range []struct {
		name, scenario string
		model          latencyModel
		first          string
		share          float64
		says           string
	}{
		{
			"one slow disk outranks the group of all disks", "",
			latencyModel{costs: map[string]float64{"disk n1": 1.6}, latency: serial},
			"disk@n1", 0.8, "halving the fsync latency of n1 would cut p50(put) by 40 %",
		},
		{
			"all disks rank first if a quorum hides any single one", "", latencyModel{
				costs:   map[string]float64{"disk n1": 3, "disk n2": 3},
				latency: func(c func(string) float64) float64 { return 1 + min(c("disk n1"), c("disk n2")) },
			}, "disk@all", 0.75, "all nodes",
		},
		{"CPU", "", latencyModel{costs: map[string]float64{"cpu n1": 0.6}, latency: serial}, "cpu@n1", 0.6, "(leader)"},
		{
			"removing the link delay exposes the next bottleneck", "network: {delays: [{between: all, delay: 5ms}]}",
			latencyModel{
				costs: links(5.1), emulated: links(5),
				latency: func(c func(string) float64) float64 { return max(4.2, serial(c)) },
			},
			"network@all", 0.6, "halving the delay between nodes",
		},
		{
			"a CPU that queues only when it is slowed down", "network: {delays: [{between: all, delay: 5ms}]}",
			latencyModel{
				costs: links(5.1), emulated: links(5),
				latency: func(c func(string) float64) float64 { return serial(c) + 400*max(0, c("cpu n1")-0.11) },
			},
			"network@all", 0.97, "halving the delay between nodes",
		},
		{
			"the share is unknown if the added delay has no effect", "",
			latencyModel{costs: map[string]float64{"disk n1": 1.6}, latency: serial, unresponsiveDevice: plan.DeviceDisk},
			"network@all", 0.1, "the delay was not verified: fsync latency 1.6ms → 1.6ms",
		},
		{
			"a leader change", "",
			latencyModel{costs: map[string]float64{"disk n1": 1.6}, latency: serial, electionSlice: 15},
			"disk@n1", 0.8, "leader changes: 1",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			r, err := Analyze(tt.model.simulateRun(t, tt.scenario), "")
			if err != nil {
				t.Fatal(err)
			}
			var text strings.Builder
			if err := r.Text(&text, false); err != nil {
				t.Fatal(err)
			}
			first := r.Resources[0]
			if first.Culprit+"@"+first.Node != tt.first || math.Abs(*first.Share-tt.share) > 0.03 ||
				r.ExitCode != 0 || !strings.Contains(text.String(), tt.says) {
				t.Errorf("want %s first with %v, and %q:\n%s", tt.first, tt.share, tt.says, &text)
			}
			for _, resource := range r.Resources {
				if (resource.Share == nil) != (resource.subject.Delay == tt.model.unresponsiveDevice) {
					t.Errorf("%s: share %v, %s", resource.Name, resource.Share, resource.Why)
				}
			}
		})
	}
}

func TestRunThatEndedEarlyIsInconclusive(t *testing.T) {
	for _, lines := range []int{1, 2, 30} {
		dir := latencyModel{latency: func(c func(string) float64) float64 { return c("disk n1") }}.simulateRun(t, "")
		events := dir[run.EventsFile]
		events.Data = bytes.Join(bytes.SplitAfter(events.Data, []byte("\n"))[:lines], nil)
		r, err := Analyze(dir, "")
		if err != nil || r.ExitCode != 4 || r.Resources[0].Share != nil ||
			!strings.Contains(r.Notes[0], "ended after") {
			t.Errorf("%d events: %+v, %v", lines, r, err)
		}
	}
}

func TestRankingOfAStoreThatCrashedFails(t *testing.T) {
	dir := latencyModel{latency: func(c func(string) float64) float64 { return c("disk n1") }}.simulateRun(t, "")
	crashed := run.Result{Schema: run.ResultSchema, Verdict: run.Fail, Reason: run.NodeEnded, Why: "n2 exited"}
	data, _ := json.Marshal(crashed)
	dir[run.ResultFile] = &fstest.MapFile{Data: data}

	if r, err := Analyze(dir, ""); err != nil || r.ExitCode != 1 || r.Failure != crashed.Why {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestFsyncLatencyComesFromKernelTracepointsRatherThanDeviceCounters(t *testing.T) {
	for traced, want := range map[float64]float64{0: 200, 1: 300} {
		counter := func(by float64) []seriesPoint { return []seriesPoint{{1e9, 0}, {2e9, by}} }
		r := recordedRun{series: map[seriesKey][]seriesPoint{
			{"n1", run.DeviceSource, run.DeviceFsyncCount}: counter(1),
			{"n1", run.DeviceSource, run.DeviceFsyncTime}:  counter(200),
			{"n1", run.KernelSource, run.KernelFsyncCount}: counter(traced),
			{"n1", run.KernelSource, run.KernelFsyncTime}:  counter(300 * traced),
		}}
		if got, ok := r.fsyncLatency("n1", []*recordedSlice{{from: 1e9, to: 2e9}}); !ok || got != want {
			t.Errorf("%v traced calls: %v ns, want %v", traced, got, want)
		}
	}
}

func TestTrimmedMeanIgnoresOneOutlier(t *testing.T) {
	mean, half := trimmedMean([]float64{0.31, 0.29, 7, 0.30, 0.32, 0.28}, 0.02)
	if math.Abs(mean-0.305) > 1e-9 || half < 0.01 || half > 0.05 {
		t.Errorf("%v ± %v", mean, half)
	}
}

func TestRankingNotesABusyHost(t *testing.T) {
	dir := latencyModel{latency: func(c func(string) float64) float64 { return c("disk n1") }}.simulateRun(t, "")
	host := run.HostData{CPUIntervals: []run.HostCPUInterval{{Span: run.Span{End: 100e9}, ForeignCPU: 0.5}}}
	line, _ := json.Marshal(run.Event{Type: run.HostNoise, Phase: "baseline", Data: run.Pack(host)})
	dir[run.EventsFile].Data = slices.Concat(dir[run.EventsFile].Data, line, []byte("\n"))

	r, err := Analyze(dir, "")
	if err != nil || !strings.Contains(fmt.Sprint(r.Notes), "other programs used 50 %") {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestRankingIsInconclusiveWithoutACluster(t *testing.T) {
	for receiver, exitCode := range map[string]int{"n2": 0, "client": 4} {
		dir := latencyModel{latency: func(c func(string) float64) float64 { return c("disk n1") }}.simulateRun(t, "")
		data := run.TrafficData{SentTo: map[string][]string{"n1": {receiver}}, ConnectedTo: map[string][]string{}}
		line, _ := json.Marshal(run.Event{Type: run.TrafficReport, Data: run.Pack(data)})
		dir[run.EventsFile].Data = slices.Concat(dir[run.EventsFile].Data, line, []byte("\n"))

		if r, err := Analyze(dir, ""); err != nil || r.ExitCode != exitCode {
			t.Errorf("n1 sent to %s: %+v, %v", receiver, r, err)
		}
	}
}

func TestTimeoutsAreNotRankedAsLatencies(t *testing.T) {
	dir := latencyModel{latency: func(c func(string) float64) float64 { return c("disk n1") }}.simulateRun(t, "")
	ops := dir[run.HistoryFile]
	ops.Data = bytes.ReplaceAll(ops.Data, []byte(`"outcome":"ok"`), []byte(`"outcome":"unknown","error":"timeout"`))

	r, err := Analyze(dir, "")
	if err != nil || r.ExitCode != 4 || !strings.Contains(fmt.Sprint(r), "workload.timeout") {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestNoiseIgnoresOneStallButNotFrequentSpells(t *testing.T) {
	steady := slices.Repeat([]float64{100, 101}, 10)
	oneStall := slices.Concat(steady, []float64{300}, steady)
	spells := slices.Repeat([]float64{100, 101, 100, 101, 300, 303}, 7)
	if rare, frequent := relativeNoise(oneStall), relativeNoise(spells); rare > 0.02 || frequent < 0.5 {
		t.Errorf("the noise is %v with one stall, and %v with frequent spells", rare, frequent)
	}
}
