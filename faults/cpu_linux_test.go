package faults_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/sys/cgroup"
)

// supportedProvider returns the first of the space-separated providers that works on this host. It skips the test if
// none does.
func supportedProvider(t *testing.T, bench faults.Bench, kind, names string) faults.Provider {
	t.Helper()
	var why error
	for name := range strings.FieldsSeq(names) {
		p := bench.Source(kind, name)
		if why = p.Probe(t.Context()); why == nil {
			return p
		}
		if !errors.Is(why, errors.ErrUnsupported) {
			break
		}
	}
	needs.Supported(t, why)
	return nil
}

func TestAccuracyCPUQuotaCanBeAPercentageOfMeasuredUsage(t *testing.T) {
	needs.QuietHost(t)
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	site := faults.Site{Nodes: []string{"n1"}}
	params := faults.Dose{"of_demand": 50.0, "period_ns": 50 * ms}
	p := supportedProvider(t, bench, "cpu.quota", "cgroup2 cgroup1")
	startPingLoad(t, c, "n1")
	go bench.Watch(t.Context())
	n, _ := c.Node("n1")
	from, err := n.Group().CPUUsage()
	if err != nil {
		t.Fatal(err)
	}
	begun := time.Now()
	time.Sleep(1500 * time.Millisecond)
	to, err := n.Group().CPUUsage()
	if err != nil {
		t.Fatal(err)
	}
	used := 100 * float64(to-from) / float64(time.Since(begun))
	inj, err := p.Inject(t.Context(), site, params)
	if err != nil {
		t.Fatal(err)
	}
	q, err := n.Group().CPUQuota()
	if e := inj.Heal(t.Context()); e != nil {
		t.Error(e)
	}
	if got := q.Percent(); err != nil || got < used/4 || got > used {
		t.Errorf("half of a demand of %.1f %% became %.1f %% (%v)", used, got, err)
	}
}

func TestLiveErrorForInvalidFaultParametersNamesTheValidRange(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	for _, tt := range []struct {
		kind, providers string
		params          faults.Dose
		want            string
	}{
		{"cpu.quota", "cgroup2 cgroup1", faults.Dose{"percent": 5.0, "period_ns": 10 * ms}, "1ms or more"},
		{
			"cpu.quota", "cgroup2 cgroup1",
			faults.Dose{"percent": 20.0, "period_ns": 100 * ms, "burst_ns": 30 * ms},
			"quota of one period, 20ms",
		},
		{"cpu.quota", "cgroup2 cgroup1", faults.Dose{}, "either percent or of_demand"},
		{
			"cpu.quota", "cgroup2 cgroup1",
			faults.Dose{"of_demand": 50.0, "period_ns": 50 * ms},
			"too short to measure CPU usage",
		},
		{"cpu.quota", "freezer2", faults.Dose{"percent": 60.0, "period_ns": 2 * ms}, "period: 4ms"},
		{"cpu.steal", "cgroup2 cgroup1", faults.Dose{"percent": 5.0, "burst_ns": 100 * ms}, "1ms to 50ms"},
		{"cpu.steal", "cgroup2 cgroup1", faults.Dose{"percent": 50.0, "cpus": "4000"}, "this host has"},
		{"cpu.pin", "cgroup2 cgroup1 affinity", faults.Dose{"cpus": "4000"}, "this host has"},
		{"memory.limit", "cgroup2 cgroup1", faults.Dose{"limit_bytes": int64(1) << 50}, "this host has"},
		{"memory.limit", "cgroup2 cgroup1", faults.Dose{"limit_bytes": int64(1) << 20}, "or more"},
		{"memory.pressure", "cgroup2 cgroup1", faults.Dose{"limit_bytes": int64(4096)}, "1MiB or more"},
		{"memory.pressure", "cgroup2 cgroup1", faults.Dose{"limit_bytes": int64(1) << 50}, "this host has"},
		{"memory.stall", "cgroup1 cgroup2", faults.Dose{}, "the length must be above 0"},
		{"gc.storm", "agent", faults.Dose{"heap_bytes": int64(1) << 50, "gogc": int64(10)}, "half of this host's available memory"},
		{"process.crashloop", "signal", faults.Dose{}, "every must be above 0"},
		{"lock.hold", "agent", faults.Dose{}, "above 0s"},
		{"lock.convoy", "agent", faults.Dose{"hold_ns": 30 * ms, "period_ns": 100 * ms, "contenders": int64(3)}, "at most 90%"},
		{"codec.switch", "agent", faults.Dose{}, "one of codec, bloat and fields"},
		{"clock.offset", "timens", faults.Dose{"add_ns": int64(1) << 60, "direction": "back"}, "this host's uptime"},
		{"clock.skew", "agent", faults.Dose{"rate": 100.0, "direction": "back"}, "less than 100%"},
		{"clock.skew", "agent", faults.Dose{}, "either add or rate"},
		{"neighbour.noisy", "cgroup2 cgroup1", faults.Dose{}, "at least one of"},
		{"neighbour.noisy", "cgroup2 cgroup1", faults.Dose{"cpu": 1e6}, "exceeds this host's"},
		{"neighbour.noisy", "cgroup2 cgroup1", faults.Dose{"memory_bytes": int64(1) << 50}, "half of this host's available memory"},
	} {
		t.Run(tt.kind, func(t *testing.T) {
			p := supportedProvider(t, bench, tt.kind, tt.providers)
			inj, err := p.Inject(t.Context(), faults.Site{Nodes: []string{"n1"}}, tt.params)
			if err == nil {
				inj.Heal(t.Context())
			}
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%v: %v; want %q", tt.params, err, tt.want)
			}
		})
	}
}

// cpuCgroupProvider returns "cgroup1" or "cgroup2", depending on the version of this host's cpu controller.
func cpuCgroupProvider(t *testing.T) string {
	h, err := cgroup.Discover()
	if err != nil {
		t.Fatal(err)
	}
	c, err := h.Controller("cpu")
	needs.Supported(t, err)
	return fmt.Sprintf("cgroup%d", c.Version)
}

// checkCPUShareTaken checks the share of a CPU that a meter attributes to its fault. The bounds are loose, since other
// processes on the host can lower that share. They still catch a meter that wrongly adds or subtracts the CPU time of
// another fault, which would double or cancel the share.
func checkCPUShareTaken(t *testing.T, m faults.Meter, params faults.Dose, percent float64) {
	t.Helper()
	r := awaitMeasureResult(t, m, params, time.Second, measureResult.isConclusive)
	if got, _ := r.Values["percent"].(float64); got < percent/4 || got > percent+15 {
		t.Errorf("%.1f %% taken, requested %v %%: %s", got, percent, r.Why)
	}
}

// The meter of cpu.steal takes its baseline while a noisy neighbour is active. The neighbour's CPU time must be neither
// added to the measured steal, nor subtracted from it after the neighbour has healed.
func TestAccuracyCPUStealMeasurementExcludesANoisyNeighbour(t *testing.T) {
	needs.QuietHost(t)
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	site, provider := faults.Site{Nodes: []string{"n1"}}, cpuCgroupProvider(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*waitTimeout)
	defer cancel()
	neighbour, err := bench.Source("neighbour.noisy", provider).Inject(ctx, site, faults.Dose{"cpu": 60.0})
	if err != nil {
		t.Fatal(err)
	}
	params := faults.Dose{"percent": 40.0, "burst_ns": 20 * ms}
	m := newMeterWithBaseline(ctx, t, bench, "cpu.steal", site, params)
	steal, err := bench.Source("cpu.steal", provider).Inject(ctx, site, params)
	if err != nil {
		t.Fatal(err)
	}
	if err := neighbour.Heal(ctx); err != nil {
		t.Error(err)
	}
	checkCPUShareTaken(t, m, params, 40)
	if err := steal.Heal(ctx); err != nil {
		t.Error(err)
	}
}

// The meter of cpu.pin must use the affinity of the node's own process. Another process in the node's cgroup must not
// mislead it, even if that process has the lowest pid, as can happen after pids wrap around.
func TestLiveCPUPinVerificationIgnoresOtherProcessesInTheNodeCgroup(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, needsTwoCPUs)
	other := exec.Command("sleep", "600")
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = other.Process.Kill(); _ = other.Wait() }()
	c := startCluster(t, 1)
	if err := c.Nodes()[0].Group().Add(other.Process.Pid); err != nil {
		t.Fatal(err)
	}
	bench := faults.NewBench(faults.Bed{Cluster: c})
	site, params := faults.Site{Nodes: []string{"n1"}}, faults.Dose{"cpus": "1"}
	m := newMeterWithBaseline(t.Context(), t, bench, "cpu.pin", site, params)
	pin, err := bench.Source("cpu.pin", "affinity").Inject(t.Context(), site, params)
	if err != nil {
		t.Fatal(err)
	}
	// Unpin the other process, as if it had joined the cgroup after the injection.
	var all unix.CPUSet
	for i := range runtime.NumCPU() {
		all.Set(i)
	}
	if err := unix.SchedSetaffinity(other.Process.Pid, &all); err != nil {
		t.Fatal(err)
	}
	awaitMeasureResult(t, m, params, time.Second, measureResult.isVerified)
	if err := pin.Heal(t.Context()); err != nil {
		t.Error(err)
	}
}

// For each node, a meter must count only the CPU time that was taken on that node's own CPU, even if some fault runs
// busy loops on another CPU.
func TestAccuracyCPUFaultVerificationIgnoresLoadOnOtherCPUs(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needsTwoCPUs)
	c := startCluster(t, 2)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	provider := cpuCgroupProvider(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*waitTimeout)
	defer cancel()
	injectAndCheck := func(kind string, site faults.Site, params faults.Dose, want float64) {
		t.Helper()
		m := newMeterWithBaseline(ctx, t, bench, kind, site, params)
		fault, err := bench.Source(kind, provider).Inject(ctx, site, params)
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := fault.Heal(context.WithoutCancel(ctx)); err != nil {
				t.Error(err)
			}
		}()
		checkCPUShareTaken(t, m, params, want)
	}
	both := faults.Site{Nodes: []string{"n1", "n2"}}
	injectAndCheck("cpu.steal", both, faults.Dose{"percent": 30.0, "burst_ns": 10 * ms}, 30)
	elsewhere, err := bench.Source("cpu.steal", provider).Inject(ctx, faults.Site{Nodes: []string{"n2"}},
		faults.Dose{"percent": 80.0, "burst_ns": 10 * ms, "cpus": "0"})
	if err != nil {
		t.Fatal(err)
	}
	injectAndCheck("cpu.contend", faults.Site{Nodes: []string{"n1"}},
		faults.Dose{"burners": int64(2), "weight": int64(1024), "cpus": "1"}, 50)
	if err := elsewhere.Heal(ctx); err != nil {
		t.Error(err)
	}
}

// The meter takes its baseline while another cpu.steal is active. After that fault has healed, the meter must measure
// the requested share without subtracting the other fault's.
func TestAccuracyCPUStealMeasurementExcludesAnEarlierFault(t *testing.T) {
	needs.QuietHost(t)
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	site, provider := faults.Site{Nodes: []string{"n1"}}, cpuCgroupProvider(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*waitTimeout)
	defer cancel()
	other, err := bench.Source("cpu.steal", provider).Inject(ctx, site,
		faults.Dose{"percent": 50.0, "burst_ns": 10 * ms})
	if err != nil {
		t.Fatal(err)
	}
	params := faults.Dose{"percent": 25.0, "burst_ns": 10 * ms}
	m := newMeterWithBaseline(ctx, t, bench, "cpu.steal", site, params)
	steal, err := bench.Source("cpu.steal", provider).Inject(ctx, site, params)
	if err != nil {
		t.Fatal(err)
	}
	if err := other.Heal(ctx); err != nil {
		t.Error(err)
	}
	checkCPUShareTaken(t, m, params, 25)
	if err := steal.Heal(ctx); err != nil {
		t.Error(err)
	}
}

// Kernel threads compete with the cgroup of the whole run, so its weight bounds what the busy loops take from them.
func TestLiveCPUContentionAtMaximumWeightKeepsTheWeightOfTheRunBounded(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	provider := faults.NewBench(faults.Bed{Cluster: c}).Source("cpu.contend", cpuCgroupProvider(t))
	before, err := c.Group().CPUShares()
	if err != nil {
		t.Fatal(err)
	}

	params := faults.Dose{"burners": int64(1), "weight": int64(cgroup.MaxShares)}
	contention, err := provider.Inject(t.Context(), faults.Site{Nodes: []string{"n1"}}, params)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := c.Group().CPUShares(); err != nil || got != 8192 {
		t.Errorf("the run has %d CPU shares, %v; want 8192", got, err)
	}

	if err := contention.Heal(t.Context()); err != nil {
		t.Error(err)
	}
	if got, err := c.Group().CPUShares(); err != nil || got != before {
		t.Errorf("after the heal, the run has %d CPU shares, %v; want %d", got, err, before)
	}
}

// The busy loops of cpu.contend must not starve kernel threads that the whole host depends on, such as those that write
// file system journals.
func TestAccuracyCPUContentionDoesNotStarveKernelThreads(t *testing.T) {
	needs.QuietHost(t)
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	all := make([]string, runtime.NumCPU())
	for i := range all {
		all[i] = strconv.Itoa(i)
	}
	params := faults.Dose{"burners": int64(4 * len(all)), "weight": int64(cgroup.MaxShares), "cpus": strings.Join(all, ",")}
	f, err := os.Create(filepath.Join(t.TempDir(), "f"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	syncs := func(duration time.Duration) (n int) {
		for begun := time.Now(); time.Since(begun) < duration; n++ {
			if _, err := f.Write(make([]byte, 4096)); err != nil {
				t.Fatal(err)
			}
			if err := f.Sync(); err != nil {
				t.Fatal(err)
			}
		}
		return n
	}
	const window = time.Second
	before := syncs(window)
	fault, err := bench.Source("cpu.contend", cpuCgroupProvider(t)).Inject(t.Context(),
		faults.Site{Nodes: []string{"n1"}}, params)
	if err != nil {
		t.Fatal(err)
	}
	during := syncs(window)
	if err := fault.Heal(t.Context()); err != nil {
		t.Error(err)
	}
	t.Logf("%d fsyncs in %v, %d beside burners on all CPUs", before, window, during)
	if during < before/500 { // an fsync takes seconds if the journal thread has to wait behind the busy loops
		t.Errorf("%d fsyncs beside the burners, %d before", during, before)
	}
}

// On a very busy host, a fault can heal before its meter samples again. Measure must then return an error instead of a
// verdict on the intensity.
func TestLiveMeasuringANoisyNeighbourAfterItHasHealedReturnsAnError(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	site := faults.Site{Nodes: []string{"n1"}}
	ctx, cancel := context.WithTimeout(t.Context(), 3*waitTimeout)
	defer cancel()
	params := faults.Dose{"cpu": 20.0}
	m := newMeterWithBaseline(ctx, t, bench, "neighbour.noisy", site, params)
	neighbour, err := bench.Source("neighbour.noisy", cpuCgroupProvider(t)).Inject(ctx, site, params)
	if err != nil {
		t.Fatal(err)
	}
	awaitMeasureResult(t, m, params, 300*time.Millisecond, measureResult.isConclusive)
	canceledCtx, cancelNow := context.WithCancel(ctx)
	cancelNow()
	if err := neighbour.Heal(ctx); err != nil {
		t.Fatal(err)
	}
	if r, answer, err := m.Measure(canceledCtx, params); err == nil || !strings.Contains(err.Error(), "too late") {
		t.Errorf("after it had left: %v, %+v, %v; want that it was too late", r, answer, err)
	}
}
