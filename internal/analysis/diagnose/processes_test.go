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
	in := &Inspection{Processes: []Process{p}}
	for second := range int64(6) {
		for key, v := range all {
			source, name, _ := strings.Cut(key, ".")
			if m, _ := run.MetricNamed(source, name); m.Kind == run.Counter {
				v *= float64(second)
			}
			in.Samples = append(in.Samples,
				run.Sample{T: second * 1e9, Node: p.Name, Source: source, Values: map[string]float64{name: v}})
		}
	}
	return in
}

func TestProcessDiagnosisBlamesOnlyResourcesOverTheirLimit(t *testing.T) {
	link := func(least, most, segments, lost float64) Path {
		return Path{Peer: "10.0.0.2", Least: []float64{least}, Most: []float64{most}, Segments: segments, Lost: lost}
	}
	for _, tt := range []struct {
		name           string
		process        Process
		change         metricRates
		culprit, shows string
	}{
		{"healthy", Process{}, nil, run.CulpritUnknown, "fsync takes 1ms"},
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
		{"delay", Process{Paths: []Path{link(20e6, 21e6, 500, 0)}}, nil, run.CulpritNetwork, "RTT to 10.0.0.2 is 20ms"},
		{"loss", Process{Paths: []Path{link(1e5, 1e5, 500, 25)}}, nil, run.CulpritNetwork, "5 % of the segments"},
		{"a slow client", Process{Paths: []Path{link(1e5, 20e6, 500, 0)}}, nil, run.CulpritUnknown, "to 20ms"},
		{
			"slow link that carries little traffic",
			Process{Paths: []Path{link(1e5, 1e5, 5000, 0), link(80e6, 80e6, 20, 0)}},
			nil, run.CulpritUnknown, "",
		},
		{"a partition", Process{Paths: []Path{{Conns: 40, Stuck: 20}}}, nil, run.CulpritNetwork, "time out"},
		{"one client disconnected", Process{Paths: []Path{{Conns: 400, Stuck: 20}}}, nil, run.CulpritUnknown, ""},
		{"stopped", Process{}, metricRates{"sched.stopped": 1}, run.CulpritPause, "100 %"},
		{"exited", Process{Exited: 3e9}, nil, run.CulpritDown, "after 3s"},
	} {
		tt.process.Name = "server[1]"
		d, err := newInspection(tt.process, tt.change).Diagnose()
		if err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		b := d.Bottleneck
		if b.Culprit != tt.culprit || (d.Answer == run.None) != (tt.culprit == run.CulpritUnknown) ||
			!strings.Contains(strings.Join(b.Evidence, "\n"), tt.shows) || len(d.Accounts[0].Nodes) != 1 {
			t.Errorf("%s: %s, %+v; want %s with %q", tt.name, d.Answer, b, tt.culprit, tt.shows)
		}
	}
}

func TestSlowLinkIsBlamedOnProcessThatHasNoFastLinks(t *testing.T) {
	link := func(peer string, rtt float64) Path {
		return Path{Peer: peer, Least: []float64{rtt}, Most: []float64{rtt}, Segments: 100}
	}
	in := newInspection(Process{Name: "leader", Paths: []Path{link("a", 1e5), link("b", 5e6)}}, nil)
	b := newInspection(Process{Name: "b", Paths: []Path{link("leader", 5e6)}}, nil)
	in.Processes, in.Samples = append(in.Processes, b.Processes...), append(in.Samples, b.Samples...)
	if d, err := in.Diagnose(); err != nil || d.Bottleneck.Node != "b" || d.Bottleneck.Peer != "leader" {
		t.Errorf("got %+v, %v", d.Bottleneck, err)
	}
}

func TestProcessDiagnosisFailsWithoutSamples(t *testing.T) {
	in := Inspection{Processes: []Process{{Name: "server[1]"}}}
	if _, err := in.Diagnose(); !errors.Is(err, ErrTooShort) {
		t.Errorf("got %v, want %v", err, ErrTooShort)
	}
}
