package diagnose

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"brownout/internal/run"
)

// metricRates holds metrics by "source.name": a counter's growth per second, or a gauge's value.
type metricRates map[string]float64

// healthyServer holds the metrics of a server under a light load.
var healthyServer = metricRates{
	"sched.run_ns": 50e6, "sched.wait_ns": 20e6, "sched.slices": 1000, "sched.busiest_run_ns": 30e6, "sched.cpus": 4,
	"kernel.runs": 1000, "kernel.runnable_ns": 20e6, "kernel.fsync_count": 200, "kernel.fsync_ns": 200e6,
	"kernel.disk_blocked_ns": 190e6, "io.processes": 1,
}

// newInspection returns a five-second inspection of a process that has the metrics of healthyServer, overridden by
// change.
func newInspection(p Process, change metricRates) *Inspection {
	all := maps.Clone(healthyServer)
	maps.Copy(all, change)
	return &Inspection{Processes: []Process{p}, Samples: all.samples(p.Name, 5)}
}

// samples returns a sample of each metric at the start, and after every second.
func (m metricRates) samples(node string, seconds int64) (out []run.Sample) {
	for second := range seconds + 1 {
		for key, v := range m {
			if isCounterMetric(key) {
				v *= float64(second)
			}
			source, name, _ := strings.Cut(key, ".")
			s := run.Sample{T: second * 1e9, Node: node, Source: source, Values: map[string]float64{name: v}}
			if source == run.HostSource {
				s.Node = hostNode
			}
			out = append(out, s)
		}
	}
	return out
}

func isCounterMetric(key string) bool {
	source, name, _ := strings.Cut(key, ".")
	m, _ := run.LookupMetric(source, name)
	return m.Kind == run.Counter
}

func TestProcessDiagnosisBlamesOnlySlowOrSaturatedResources(t *testing.T) {
	link := func(least, most, segments, lost float64) TCPPath {
		return TCPPath{Peer: "10.0.0.2", Least: []float64{least}, Most: []float64{most}, Segments: segments, Lost: lost}
	}
	for _, tt := range []struct {
		name           string
		process        Process
		change         metricRates
		culprit, shows string
	}{
		{"healthy", Process{}, nil, run.CulpritUnknown, "fsync takes 950µs"},
		{
			"a supervisor without its server",
			Process{},
			metricRates{exitedServersMetric: 1},
			run.CulpritDown, "server process down",
		},
		{
			"CPU quota that also causes run-queue wait",
			Process{Quota: 5},
			metricRates{
				"cgroup.throttled_ns": 800e6, "kernel.throttled_ns": 2e9, "sched.wait_ns": 2e9,
				"sched.busiest_wait_ns": 900e6,
			},
			run.CulpritThrottling, "throttled 80 %",
		},
		{"only its cgroup is throttled", Process{}, metricRates{"cgroup.throttled_ns": 800e6}, run.CulpritUnknown, ""},
		{
			"another process takes the CPU",
			Process{Neighbours: map[string]time.Duration{"ffmpeg": 4 * time.Second}},
			metricRates{"kernel.runnable_ns": 1e9},
			run.CulpritCPU, "ffmpeg (80 % of the wait)",
		},
		{"one saturated thread", Process{}, metricRates{"sched.busiest_run_ns": 970e6}, run.CulpritCPU, "97 %"},
		{
			"slow fsyncs, and threads that queue for the log's lock",
			Process{},
			metricRates{
				"kernel.fsync_count": 40, "kernel.fsync_ns": 800e6, "kernel.disk_blocked_ns": 800e6,
				"kernel.lock_ns": 7e9, "kernel.lock_count": 100,
			},
			run.CulpritDisk, "fsync takes 20ms",
		},
		{
			"a background fsync",
			Process{},
			metricRates{"kernel.fsync_count": 1, "kernel.fsync_ns": 20e6, "kernel.disk_blocked_ns": 20e6},
			run.CulpritUnknown, "",
		},
		{"an fsync that hung before tracing began", Process{}, metricRates{"threads.in_fsync": 1}, run.CulpritDisk, "by sampling"},
		{"locks", Process{}, metricRates{"kernel.lock_ns": 3e9, "kernel.lock_count": 300}, run.CulpritLocks, "10ms"},
		{"memory reclaim", Process{}, metricRates{"kernel.reclaim_ns": 300e6}, run.CulpritMemory, "30 %"},
		{
			"a thrashing cgroup that also slows fsync",
			Process{},
			metricRates{
				"cgroup.memory_some_ns": 30e6, "kernel.fault_ns": 2e6, "kernel.fsync_count": 20,
				"kernel.fsync_ns": 200e6,
			},
			run.CulpritMemory, "memory pressure 3 %",
		},
		{"only its cgroup is under pressure", Process{}, metricRates{"cgroup.memory_some_ns": 30e6}, run.CulpritUnknown, ""},
		{"delay", Process{Paths: []TCPPath{link(20e6, 21e6, 500, 0)}}, nil, run.CulpritNetwork, "RTT to 10.0.0.2 is 20ms"},
		{"loss", Process{Paths: []TCPPath{link(1e5, 1e5, 500, 25)}}, nil, run.CulpritNetwork, "5 % of the segments"},
		{"a slow client", Process{Paths: []TCPPath{link(1e5, 20e6, 500, 0)}}, nil, run.CulpritUnknown, "to 20ms"},
		{
			"slow link that carries little traffic",
			Process{Paths: []TCPPath{link(1e5, 1e5, 5000, 0), link(80e6, 80e6, 20, 0)}},
			nil, run.CulpritUnknown, "",
		},
		{"a partition", Process{Paths: []TCPPath{{Conns: 40, Stuck: 20}}}, nil, run.CulpritNetwork, "time out"},
		{"one client disconnected", Process{Paths: []TCPPath{{Conns: 400, Stuck: 20}}}, nil, run.CulpritUnknown, ""},
		{"stopped", Process{}, metricRates{"sched.stopped": 1}, run.CulpritPause, "100 %"},
		{"exited", Process{Exited: 3e9}, nil, run.CulpritDown, "after 3s"},
	} {
		tt.process.Name = "server[1]"
		d, err := newInspection(tt.process, tt.change).diagnoseAndCheck(t)
		if err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		b := d.Bottleneck
		if b.Culprit != tt.culprit || (d.Answer == run.AnswerNoSlowdown) != (tt.culprit == run.CulpritUnknown) ||
			!strings.Contains(strings.Join(b.Evidence, "\n"), tt.shows) || len(d.Accounts[0].Nodes) != 1 {
			t.Errorf("%s: %s, %+v; want %s with %q", tt.name, d.Answer, b, tt.culprit, tt.shows)
		}
	}
}

func TestSlowLinkIsBlamedOnEndpointThatHasNoFastLink(t *testing.T) {
	link := func(peer string, rtt float64) TCPPath {
		return TCPPath{Peer: peer, Least: []float64{rtt}, Most: []float64{rtt}, Segments: 100}
	}
	in := newInspection(Process{Name: "leader", Paths: []TCPPath{link("a", 1e5), link("b", 5e6)}}, nil)
	b := newInspection(Process{Name: "b", Paths: []TCPPath{link("leader", 5e6)}}, nil)
	in.Processes, in.Samples = append(in.Processes, b.Processes...), append(in.Samples, b.Samples...)
	if d, err := in.diagnoseAndCheck(t); err != nil || d.Bottleneck.Node != "b" || d.Bottleneck.Peer != "leader" {
		t.Errorf("got %+v, %v", d.Bottleneck, err)
	}
}

func TestProcessDiagnosisFailsWithoutMetricSamples(t *testing.T) {
	in := Inspection{Processes: []Process{{Name: "server[1]"}}}
	if _, err := in.diagnoseAndCheck(t); !errors.Is(err, ErrTooShort) {
		t.Errorf("got %v, want %v", err, ErrTooShort)
	}
}

func mustDiagnoseInspection(t *testing.T, in *Inspection) run.Diagnosis {
	t.Helper()
	d, err := in.diagnoseAndCheck(t)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestProcessDiagnosisRanksResourcesByTheDelayTheyCause(t *testing.T) {
	paths := []TCPPath{pathWithRTT("a", 1e5, 4e6), {Peer: "idle"}}
	in := newInspection(Process{Name: "n1", Paths: paths, Unanswered: []UnansweredRequest{{Port: 80, Age: time.Second}}},
		metricRates{"sched.busiest_run_ns": 9e8, "sched.stopped": 1})
	d := mustDiagnoseInspection(t, in)
	assertEqual(t, "text", d.Text, "pause on n1; also cpu on n1 (observed for 5s, no baseline)")
	for _, s := range d.Suspects {
		assertEqual(t, "end of "+s.Culprit, s.End, 5e9)
	}
	assertEqual(t, "method", d.Method, run.MethodNodeMetrics)
	assertEqual(t, "reason for the method", d.MethodWhy, reasonNotTraced)
	assertEqual(t, "notes on the RTT and on the unanswered request", len(d.Missing), 2)
	a := d.Accounts[0]
	assertEqual(t, "saturated", a.Nodes[0].Saturated, []string{run.CulpritCPU, run.CulpritPause})
	assertEqual(t, "links", a.Links, []run.LinkAccount{{Node: "n1", Peer: "a", Delay: 1e5}})
	assertEqual(t, "source of the parts", a.Source, "")
	assertEqual(t, "parts", a.Parts, nil)
}

func TestDiagnosisFailsIfProcessIsObservedTooBriefly(t *testing.T) {
	for _, tt := range []struct {
		name   string
		length int64
		other  Process // a second process, which has no samples
		want   error
	}{
		{"just long enough", 300e6, Process{Name: "gone", Exited: 1}, nil},
		{"too short", 299e6, Process{Name: "gone", Exited: 1}, ErrTooShort},
		{"a running process without samples", 300e6, Process{Name: "unseen"}, ErrTooShort},
	} {
		in := &Inspection{Processes: []Process{{Name: "n1"}, tt.other}}
		for _, at := range []int64{1e9, 1e9 + tt.length} {
			values := map[string]float64{"run_ns": 0}
			in.Samples = append(in.Samples, run.Sample{T: at, Node: "n1", Source: run.SchedSource, Values: values})
		}
		d, err := in.diagnoseAndCheck(t)
		if !errors.Is(err, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, err, tt.want)
		} else if err == nil {
			assertEqual(t, "time of the suspect", run.Span{Start: d.Suspects[0].Onset, End: d.Suspects[0].End},
				run.Span{Start: 1e9, End: 13e8})
		}
	}
}

func TestProcessDiagnosisBlamesGarbageCollectorSeenInStackSamples(t *testing.T) {
	in := newInspection(Process{Name: "n1"}, metricRates{"sched.run_ns": 6e8})
	in.Stacks = gcStackSamples(secs(0, 5), 0.5)
	assertEqual(t, "culprit", mustDiagnoseInspection(t, in).Bottleneck.Culprit, run.CulpritGC)
}

// The traced CPU time is used only if polling missed much of it.
func TestCPUTimeComesFromKernelTracingIfPollingMissedMuchOfIt(t *testing.T) {
	for traced, want := range map[float64]float64{0.1: 0, 0.2: 0.2} {
		in := newInspection(Process{Name: "n1"}, metricRates{"sched.run_ns": 0})
		cpu := map[string]int64{"sh": int64(traced * 5e9)}
		in.Requests = []run.RequestSample{{T: 5e9, IntervalNS: 5e9, TracedNS: 5e9, Node: "n1", CPU: cpu}}
		d := mustDiagnoseInspection(t, in)
		assertEqual(t, "time on a CPU", d.Accounts[0].Nodes[0].Time[run.OnCPU], want)
	}
}

func TestProcessDiagnosisStatesItsDataSourceAndWarnsOfCPUSteal(t *testing.T) {
	fast := requestSamplesOf(secs(0, 5), clientFlow())
	slow := requestSamplesOf(secs(0, 5), clientFlow(parsePart(30, "disk")))
	for _, tt := range []struct {
		name          string
		requests      []run.RequestSample
		change        metricRates
		method        run.Method
		mentionsSteal bool
	}{
		{"too little steal", fast, metricRates{"host.steal_ns": 49e6}, run.MethodRequestTracing, false},
		{"steal may hide a cause", fast, metricRates{"host.steal_ns": 60e6}, run.MethodRequestTracing, true},
		{"requests were not traced", nil, metricRates{"host.steal_ns": 60e6}, run.MethodNodeMetrics, false},
		{"requests show the cause", slow, metricRates{"host.steal_ns": 60e6}, run.MethodRequestTracing, false},
		{"only metrics show the cause", fast, metricRates{"sched.stopped": 1}, run.MethodNodeMetrics, false},
	} {
		in := newInspection(Process{Name: "n1"}, tt.change)
		in.Requests = tt.requests
		d := mustDiagnoseInspection(t, in)
		assertEqual(t, tt.name+": method", d.Method, tt.method)
		notes := strings.Join(d.Missing, "\n")
		assertEqual(t, tt.name+": steal", strings.Contains(notes, "CPU steal took"), tt.mentionsSteal)
		assertEqual(t, tt.name+": call graph", d.Graph != nil, tt.requests != nil)
		assertEqual(t, tt.name+": measured parts", d.Accounts[0].Source == run.FromSockets, tt.requests != nil)
	}
}

// The usage includes the host's metrics, but not those of other processes.
func TestResourceUsageOfAProcessIsMeasuredUntilItExits(t *testing.T) {
	sample := func(at int64, node, source string, values usageValues) run.Sample {
		return run.Sample{T: at, Node: node, Source: source, Values: values}
	}
	in := &Inspection{Samples: []run.Sample{
		sample(0, "p", "sched", usageValues{"run_ns": 100, "cpus": 4}),
		sample(0, hostNode, "host", usageValues{"steal_ns": 0}),
		sample(5, "other", "sched", usageValues{"run_ns": 900}),
		sample(10, "p", "sched", usageValues{"run_ns": 104, "cpus": 1, "wait_ns": 7}),
		sample(20, "p", "sched", usageValues{"run_ns": 50, "cpus": 1}), // a child exited and took its total along
		sample(40, "p", "sched", usageValues{"run_ns": 56, "cpus": 2}),
		sample(45, hostNode, "host", usageValues{"steal_ns": 9}),
		sample(50, "p", "sched", usageValues{"run_ns": 99, "cpus": 9}),
	}}
	in.Processes = []Process{{Name: "p", Exited: 50}}
	o := in.observations()
	u := newProcessUsage(in.Processes[0], o, o.measureBreakdown(run.Span{End: 51}))
	assertEqual(t, "observed time", u.observedNS, 40)
	assertEqual(t, "used CPUs", u.usedCPUs, 0.25)
	assertEqual(t, "allowed CPUs", u.mean("sched.cpus"), 2)
	assertEqual(t, "steal", u.host.stolenCPUs, 0.2)
}

func TestProcessDiagnosisIncludesWhatTheStackSamplesShowAndLack(t *testing.T) {
	commit := run.Statement{Text: "COMMIT", State: run.StatementOnDisk, NS: 2e9}
	for _, tt := range []struct {
		name                      string
		sample                    run.StackSample
		wantMissing, wantEvidence string
	}{
		{"missing names", run.StackSample{Missing: []string{"function names"}}, "function names", ""},
		{"skipped statements", run.StackSample{StatementsSkipped: true}, statementsHint, ""},
		{"statements", run.StackSample{Statements: []run.Statement{commit}}, "", "`COMMIT`: 2 on average"},
	} {
		in := newInspection(Process{Name: "n1"}, nil)
		in.Missing = []string{"tracepoints"}
		in.Requests = requestSamplesOf(secs(0, 5), clientFlow(parsePart(30, "disk")))
		tt.sample.T, tt.sample.IntervalNS, tt.sample.Node = 1e9, 1e9, "n1"
		in.Stacks = []run.StackSample{tt.sample}
		d := mustDiagnoseInspection(t, in)
		assertEqual(t, tt.name, strings.Join(d.Missing, ""), "tracepoints"+tt.wantMissing)
		if evidence := strings.Join(d.Bottleneck.Evidence, "\n"); !strings.Contains(evidence, tt.wantEvidence) {
			t.Errorf("%s: no %q in\n%s", tt.name, tt.wantEvidence, evidence)
		}
	}
}

func TestFunctionIsNamedOnlyIfTheProcessComputesTooMuch(t *testing.T) {
	for _, computes := range []bool{false, true} {
		work := newRow(run.OnCPU, "n1", 1)
		work.standsOut = computes
		f := findingBetween(nil, clusterBreakdown(3e6, nil))
		f.functions = map[cause]run.Signal{work.cause(): {Place: &run.Place{Function: "serve"}}}

		var s run.Suspect
		f.addEvidence(&s, []*row{newRow(run.Runnable, "n1", 2), work})
		assertEqual(t, "has a function", s.Function() != "", computes)
	}
}

func TestCauseThatTracedRequestsDoNotShowSaysSo(t *testing.T) {
	for wait, want := range map[string]bool{"cpu": true, "disk": false} {
		in := inspectionServing(metricRates{"kernel.fsync_count": 10}, requestsFromClients(40, 1, wait))
		evidence := strings.Join(mustDiagnoseInspection(t, in).Bottleneck.Evidence, "\n")
		assertEqual(t, wait, strings.Contains(evidence, "does not list it"), want)
	}
}
