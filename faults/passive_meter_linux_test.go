package faults_test

import (
	"context"
	"maps"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/kvserver"
)

// A faultInARun is a fault on n1 whose meter behaves as in a run, where it must not disturb the node.
type faultInARun struct {
	provider faults.Provider
	meter    faults.Meter
	params   faults.Dose
}

func prepareFaultAsInARun(t *testing.T, c *cluster.Cluster, kind, providers string, params faults.Dose) faultInARun {
	bench := faults.NewBench(faults.Bed{Cluster: c})
	bench.Played = true
	provider := supportedProvider(t, bench, kind, providers)
	return faultInARun{provider, newMeterWithBaseline(t.Context(), t, bench, kind, siteN1, params), params}
}

// inject injects params, which may differ from those that the meter expects.
func (f faultInARun) inject(t *testing.T, params faults.Dose) (heal func()) {
	inj, err := f.provider.Inject(t.Context(), siteN1, params)
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := inj.Heal(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// measureFor takes length, even if the meter finishes earlier.
func (f faultInARun) measureFor(t *testing.T, length time.Duration) measureResult {
	ctx, cancel := context.WithTimeout(t.Context(), length)
	defer cancel()
	r := measureOnce(ctx, t, f.meter, f.params)
	<-ctx.Done()
	return r
}

func TestLiveLockFaultsShowOnAnIdleNodeInARun(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	for kind, params := range map[string]faults.Dose{
		"lock.hold":   {"add_ns": 5 * ms},
		"lock.convoy": {"hold_ns": 5 * ms, "period_ns": 50 * ms},
	} {
		t.Run(kind, func(t *testing.T) {
			f := prepareFaultAsInARun(t, c, kind, "agent", params)
			heal := f.inject(t, params)
			awaitMeasureResult(t, f.meter, params, 500*time.Millisecond, func(r measureResult) bool {
				return r.atLeast("p50_ns", float64(5*ms))
			})
			heal()
			awaitHealed(t, f.meter)
		})
	}
}

func TestAccuracyPassiveMetersNoticeAWeakOrUnhealedFault(t *testing.T) {
	needs.QuietHost(t)
	c := startCluster(t, 1)
	startCommandLoad(t, c, "n1", 4, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n")

	for _, tt := range []struct {
		kind, providers   string
		requested, weaker faults.Dose
	}{
		{"cpu.quota", "cgroup2 cgroup1", faults.Dose{"percent": 10.0}, faults.Dose{"percent": 20.0}},
		{"cpu.quota", "freezer2", faults.Dose{"percent": 10.0}, faults.Dose{"percent": 20.0}},
		{"cpu.steal", "cgroup2 cgroup1", faults.Dose{"percent": 60.0}, faults.Dose{"percent": 30.0}},
		{"cpu.contend", "cgroup2 cgroup1", faults.Dose{"weight": int64(1024)}, faults.Dose{"weight": int64(512)}},
		{"lock.hold", "agent", faults.Dose{"add_ns": 10 * ms}, faults.Dose{"add_ns": 5 * ms}},
		{"lock.convoy", "agent", faults.Dose{"hold_ns": 20 * ms, "period_ns": 50 * ms}, faults.Dose{"hold_ns": 10 * ms}},
	} {
		t.Run(tt.kind+" by "+tt.providers, func(t *testing.T) {
			f := prepareFaultAsInARun(t, c, tt.kind, tt.providers, tt.requested)
			weaker := maps.Clone(tt.requested)
			maps.Copy(weaker, tt.weaker)

			heal := f.inject(t, weaker)
			if r := f.measureFor(t, time.Second); r.Yes || !r.isConclusive() {
				t.Error("half of the intensity was not rejected")
			}
			heal()

			defer f.inject(t, tt.requested)()
			if _, answer, err := f.meter.Healed(t.Context()); answer.Yes || err != nil {
				t.Errorf("Healed = %+v, %v; want no", answer, err)
			}
		})
	}
}

// The node is idle, so the meter causes all of its work.
func TestAccuracyServerMetersTakeLittleOfTheLockAndTheCPU(t *testing.T) {
	needs.QuietHost(t)
	c := startCluster(t, 1)
	n := c.Nodes()[0]

	percentsDuring := func(t *testing.T, wait func()) (cpu, lock float64) {
		var before, after kvserver.Metrics
		adminGet(t, n, "/metrics", &before)
		cpuBefore := cpuSecondsOfCgroup(t, n)
		wait()
		cpuSeconds := cpuSecondsOfCgroup(t, n) - cpuBefore
		adminGet(t, n, "/metrics", &after)

		elapsed := float64(after.UptimeNS - before.UptimeNS)
		held := float64(after.Locks.ApplyHold.SumNS - before.Locks.ApplyHold.SumNS)
		return 100 * cpuSeconds * 1e9 / elapsed, 100 * held / elapsed
	}
	idleCPU, _ := percentsDuring(t, func() { time.Sleep(time.Second) })

	for kind, params := range map[string]faults.Dose{
		"lock.hold":    {"add_ns": 5 * ms},
		"lock.convoy":  {"hold_ns": 10 * ms, "period_ns": 500 * ms},
		"codec.switch": {"codec": "xml"},
		"gc.pause":     {"length_ns": 500 * ms}, // shorter pauses need more frequent pings
		"clock.skew":   {"add_ns": 1000 * ms},
	} {
		t.Run(kind, func(t *testing.T) {
			f := prepareFaultAsInARun(t, c, kind, "agent", params)
			defer f.inject(t, params)()
			time.Sleep(550 * time.Millisecond) // a GC pause itself uses CPU time

			var r measureResult
			cpu, lock := percentsDuring(t, func() { r = f.measureFor(t, 1500*time.Millisecond) })
			t.Logf("the meter took %.2f%% of a CPU and %.2f%% of the lock", cpu-idleCPU, lock)

			ofLimitedResource := cpu - idleCPU
			if strings.HasPrefix(kind, "lock.") {
				ofLimitedResource = lock
			}
			if !r.isVerified() || ofLimitedResource > 2 {
				t.Errorf("verified %t; want that, with at most 2%%", r.isVerified())
			}
		})
	}
}
