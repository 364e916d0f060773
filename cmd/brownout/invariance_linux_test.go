package main

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// These tests measure one figure of a Redis server under a fault. They then change something that belongs to the
// testbed and not to the store, and require about the same figure.

// maxFigureShift is the fraction by which a figure may depend on the testbed.
const maxFigureShift = 0.15

func TestAccuracyLatencyUnderLinkDelayDoesNotDependOnTheTestbed(t *testing.T) {
	needs.QuietHost(t)
	checkInvariance(t, experiment{
		kind: "net.delay", params: "from: n1, to: client, add: 20ms", providers: []string{"netem"},
		resource: "network={delays: [{from: n1, to: client, delay: 20ms}]}",
		load:     "rate: 800/s", clients: 64, figure: p90Latency,
	})
}

func TestAccuracyThroughputUnderBandwidthLimitDoesNotDependOnTheTestbed(t *testing.T) {
	needs.QuietHost(t)
	checkInvariance(t, experiment{
		kind: "net.rate", params: "from: client, to: n1, limit: 4Mbit/s", providers: []string{"netem"},
		resource: "network={limit: 4Mbit/s}",
		load:     "closed: true", clients: 8, figure: throughput,
	})
}

func TestAccuracyThroughputUnderCPUQuotaDoesNotDependOnTheTestbed(t *testing.T) {
	needs.QuietHost(t)
	checkInvariance(t, experiment{
		kind: "cpu.quota", params: "on: n1, percent: 20%", providers: []string{"freezer2"},
		resource: "target.resources={cpu: 200m}",
		load:     "closed: true", clients: 64, figure: throughput,
		runs: 3, // the work that a shared host does in a CPU second varies
	})
}

func TestAccuracyLatencyUnderFsyncDelayDoesNotDependOnTheTestbed(t *testing.T) {
	needs.QuietHost(t)
	checkInvariance(t, experiment{
		kind: "disk.delay", params: "on: n1, op: fsync, add: 20ms", providers: []string{"seccomp"},
		resource: "target.resources={disk: {latency: 20ms}}", syncsEachWrite: true,
		load: "rate: 400/s", clients: 64, figure: p90Latency,
	})
}

func TestAccuracyLatencyUnderIOPSLimitDoesNotDependOnTheTestbed(t *testing.T) {
	needs.QuietHost(t)
	checkInvariance(t, experiment{
		kind: "disk.iops", params: "on: n1, limit: 100",
		resource: "target.resources={disk: {iops: 100}}", syncsEachWrite: true,
		load: "rate: 400/s", clients: 64, figure: p90Latency,
	})
}

func TestAccuracyThroughputUnderDiskRateLimitDoesNotDependOnTheTestbed(t *testing.T) {
	needs.QuietHost(t)
	checkInvariance(t, experiment{
		kind: "disk.rate", params: "on: n1, limit: 256KiB/s",
		resource: "target.resources={disk: {bandwidth: 256KiB/s}}", syncsEachWrite: true,
		load: "closed: true", clients: 16, figure: throughput,
		runs: 3, // a closed loop does not make up for a stall of the host's disk
	})
}

func TestAccuracyLatencyUnderPausesDoesNotDependOnTheTestbed(t *testing.T) {
	needs.QuietHost(t)
	checkInvariance(t, experiment{
		kind: "process.pause", params: "on: n1, length: 200ms, every: 500ms", providers: []string{"sigstop"},
		load: "rate: 400/s", clients: 128, figure: p90Latency,
	})
}

// An experiment is a fault, a load, and the figure that they should determine.
type experiment struct {
	kind, params   string
	providers      []string // alternatives to the default provider
	resource       string   // the override that sets the same limit for the whole run; "" if there is none
	syncsEachWrite bool
	load           string
	clients        int
	figure         func(run.Ops) float64
	runs           int // the figure is the median of this many runs; 0 means 1
}

func p90Latency(ops run.Ops) float64 { return float64(ops.Response.P90) / 1e6 }
func throughput(ops run.Ops) float64 { return ops.Rate }

func checkInvariance(t *testing.T, e experiment) {
	needs.Host(t, needs.Root, needs.Program("redis-server"))
	want := e.measure(t, run.Pass)
	check := func(t *testing.T, got float64) {
		t.Helper()
		t.Logf("%.4g against %.4g: %+.1f%%", got, want, 100*(got/want-1))
		if want == 0 || math.Abs(got-want) > maxFigureShift*want {
			t.Errorf("the figure moved by more than %.0f%%", 100*maxFigureShift)
		}
	}

	for _, provider := range e.providers {
		t.Run(provider, func(t *testing.T) {
			if !faults.Supported(t.Context(), e.kind, provider) {
				t.Skipf("needs the provider %s", provider)
			}
			other := e
			other.params += ", provider: " + provider
			check(t, other.measure(t, run.Pass))
		})
	}
	t.Run("twice the clients", func(t *testing.T) {
		check(t, e.measure(t, run.Pass, fmt.Sprint("workload.load.clients=", 2*e.clients)))
	})
	t.Run("probes off", func(t *testing.T) {
		t.Setenv("BROWNOUT_PROBES", "off")
		check(t, e.measure(t, run.Inconclusive))
	})
	t.Run("from a child cgroup", func(t *testing.T) {
		defer enterChildCgroup(t)()
		check(t, e.measure(t, run.Pass))
	})
	if e.syncsEachWrite {
		t.Run("without passthrough", func(t *testing.T) { check(t, e.measure(t, run.Pass, "target.disk=fuse")) })
	}
	if e.resource != "" {
		t.Run("as a resource", func(t *testing.T) {
			check(t, e.measure(t, run.Pass, e.resource, "timeline={warmup: 500ms, baseline: 3s}"))
		})
	}
}

// measure runs the experiment with some overrides. It returns the figure of the fault, or of the baseline if the
// overrides remove the fault.
func (e experiment) measure(t *testing.T, want run.Verdict, overrides ...string) float64 {
	t.Helper()
	_, file := writeScenario(t, e.scenario())

	var figures []float64
	for range max(e.runs, 1) {
		res, _ := runForResult(t, file, overrides...)
		if res.Verdict != want {
			t.Fatalf("the verdict is %s, want %s: %s", res.Verdict, want, res.Why)
		}

		phase := "fault"
		if len(res.Faults) == 0 {
			phase = "baseline"
		}
		i := slices.IndexFunc(res.Phases, func(p run.Phase) bool { return p.Name == phase })
		figures = append(figures, e.figure(res.Phases[i].Ops["all"]))
	}
	return stats.Median(figures)
}

func (e experiment) scenario() string {
	persistence := "--appendonly no"
	if e.syncsEachWrite {
		persistence = "--appendonly yes --appendfsync always"
	}
	return fmt.Sprintf(`version: 1
name: invariance
target:
  kind: exec
  nodes: 1
  port: 6379
  client: redis
  command: redis-server --dir {data} --protected-mode no %s
workload: {keys: {count: 1000}, mix: {put: 100%%}, load: {%s, clients: %d}}
timeline:
  warmup: 0s
  baseline: 1s
  faults: [{at: 0s, for: 3s, %s: {%s}}]
  recovery: 500ms
`, persistence, e.load, e.clients, e.kind, e.params)
}
