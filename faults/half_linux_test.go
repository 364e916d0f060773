package faults_test

import (
	"context"
	"testing"
	"time"

	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// Each fault is injected twice. With half of the requested intensity, its meter must not verify it. With the full
// intensity, its meter must not report a heal while the fault is still active.
func TestAccuracyFaultsInjectedAtHalfIntensityAreNotVerified(t *testing.T) {
	needs.QuietHost(t)
	c := startClusterOnDisk(t, 3)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	n1, _ := c.Node("n1")
	for _, tt := range []struct {
		kind, providers string
		whole, half     faults.Dose
	}{
		{"cpu.quota", "cgroup2 cgroup1", faults.Dose{"percent": 10.0, "period_ns": 50 * ms}, faults.Dose{"percent": 20.0, "period_ns": 50 * ms}},
		{"cpu.steal", "cgroup2 cgroup1", faults.Dose{"percent": 60.0, "burst_ns": 10 * ms}, faults.Dose{"percent": 30.0, "burst_ns": 10 * ms}},
		{"cpu.contend", "cgroup2 cgroup1", faults.Dose{"burners": int64(4), "weight": int64(4096)}, faults.Dose{"burners": int64(4), "weight": int64(1024)}},
		{"disk.delay", "fuse", faults.Dose{"op": "fsync", "add_ns": 40 * ms}, faults.Dose{"op": "fsync", "add_ns": 20 * ms}},
		{"disk.rate", "fuse", faults.Dose{"op": "write", "limit_bytes_per_s": int64(1 << 20)}, faults.Dose{"op": "write", "limit_bytes_per_s": int64(2 << 20)}},
		{"disk.iops", "fuse", faults.Dose{"op": "write", "limit": int64(100)}, faults.Dose{"op": "write", "limit": int64(200)}},
		{"disk.error", "fuse", faults.Dose{"op": "fsync", "errno": "EIO", "percent": 90.0}, faults.Dose{"op": "fsync", "errno": "EIO", "percent": 45.0}},
		{"disk.corrupt", "fuse", faults.Dose{"percent": 90.0, "bits": int64(1)}, faults.Dose{"percent": 45.0, "bits": int64(1)}},
		{"disk.contend", "tenant", faults.Dose{"rate": int64(200), "size_bytes": int64(16 << 10), "workers": int64(4)}, faults.Dose{"rate": int64(100), "size_bytes": int64(16 << 10), "workers": int64(4)}},
		{"memory.pressure", "cgroup2 cgroup1", faults.Dose{"limit_bytes": int64(16 << 20), "rate_bytes_per_s": int64(64 << 20)}, faults.Dose{"limit_bytes": int64(32 << 20), "rate_bytes_per_s": int64(64 << 20)}},
		{"process.pause", "freezer2 sigstop", faults.Dose{"length_ns": 400 * ms, "every_ns": 600 * ms}, faults.Dose{"length_ns": 200 * ms, "every_ns": 600 * ms}},
		{"gc.pause", "agent", faults.Dose{"length_ns": 400 * ms, "every_ns": 600 * ms}, faults.Dose{"length_ns": 200 * ms, "every_ns": 600 * ms}},
		{
			"gc.pause", "emulated",
			faults.Dose{"length_ns": 400 * ms, "every_ns": 600 * ms},
			faults.Dose{"length_ns": 200 * ms, "every_ns": 600 * ms},
		},
		{"gc.storm", "agent", faults.Dose{"heap_bytes": int64(64 << 20), "gogc": int64(10), "alloc_bytes_per_s": int64(64 << 20)}, faults.Dose{"heap_bytes": int64(64 << 20), "gogc": int64(20), "alloc_bytes_per_s": int64(64 << 20)}},
		{"process.crashloop", "signal", faults.Dose{"every_ns": 150 * ms}, faults.Dose{"every_ns": 400 * ms}},
		{"clock.skew", "agent", faults.Dose{"add_ns": 5000 * ms}, faults.Dose{"add_ns": 2500 * ms}},
		{"clock.skew", "agent", faults.Dose{"rate": 20.0}, faults.Dose{"rate": 10.0}},
		{
			"code.delay", "ptrace",
			faults.Dose{"function": tickingFunction, "add_ns": 20 * ms},
			faults.Dose{"function": tickingFunction, "add_ns": 10 * ms},
		},
		{"dns.delay", "nameserver", faults.Dose{"add_ns": 200 * ms}, faults.Dose{"add_ns": 100 * ms}},
		{"clock.offset", "timens", faults.Dose{"add_ns": 60_000 * ms}, faults.Dose{"add_ns": 30_000 * ms}},
		{"lock.hold", "agent", faults.Dose{"add_ns": 40 * ms, "which": "apply", "share": 100.0}, faults.Dose{"add_ns": 20 * ms, "which": "apply", "share": 100.0}},
		{"lock.convoy", "agent", faults.Dose{"hold_ns": 40 * ms, "period_ns": 100 * ms}, faults.Dose{"hold_ns": 20 * ms, "period_ns": 100 * ms}},
		{"codec.switch", "agent", faults.Dose{"bloat_bytes": int64(2 << 10)}, faults.Dose{"bloat_bytes": int64(1 << 10)}},
		{"neighbour.noisy", "cgroup2 cgroup1", faults.Dose{"cpu": 60.0}, faults.Dose{"cpu": 30.0}},
	} {
		for _, variant := range []struct {
			name   string
			params faults.Dose
		}{{"half", tt.half}, {"not healed", tt.whole}} {
			t.Run(tt.kind+" "+variant.name, func(t *testing.T) {
				hold := 800 * time.Millisecond
				if tt.kind == "cpu.quota" {
					hold = 3 * time.Second // the probe needs several periods
					startPingLoad(t, c, "n1")
				}
				if tt.kind == "memory.pressure" {
					bench.StartPageCacheLoad(t.Context(), t.Cleanup, n1)
				}
				site := faults.Site{Nodes: []string{"n1"}}
				if tt.kind == "codec.switch" { // only the leader encodes commands, so inject the fault on all nodes
					site.Nodes = []string{"n1", "n2", "n3"}
				}
				p := supportedProvider(t, bench, tt.kind, tt.providers)
				m := newMeterWithBaseline(t.Context(), t, bench, tt.kind, site, tt.whole)
				inj, err := p.Inject(t.Context(), site, variant.params)
				if err != nil {
					t.Fatal(err)
				}
				defer func() {
					if err := inj.Heal(context.WithoutCancel(t.Context())); err != nil {
						t.Error(err)
					}
				}()
				time.Sleep(30 * time.Millisecond)
				if variant.name == "not healed" {
					healCtx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
					defer cancel()
					r, a, err := m.Healed(healCtx)
					if p, ok := m.(interface{ Relapse(context.Context) string }); ok && a.Yes {
						a.Why = p.Relapse(healCtx)
						a.Yes = a.Why == ""
					}
					t.Log(r.Values, a.Why, err)
					if a.Yes {
						t.Error("taken for healed")
						logSamplesOnFailure(t, "during the fault", r)
					}
					return
				}
				enough := measureResult.isConclusive
				if tt.kind == "disk.rate" || tt.kind == "disk.iops" { // a busy host can halve the rate of one burst
					enough = func(r measureResult) bool { return r.isConclusive() && (!r.Yes || r.Values["n"].(int) >= 3) }
				}
				if tt.kind == "code.delay" { // other lengths may be those of another fault, so they refute nothing
					enough = func(r measureResult) bool { return r.value(run.FunctionHitsKey) >= 10 }
				}
				if r := awaitMeasureResult(t, m, tt.whole, hold, enough); r.Yes {
					t.Errorf("verified: %s", r.Why)
				}
			})
		}
	}
}
