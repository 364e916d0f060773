package faults_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/faults/faultstest"
	"brownout/internal/dev/needs"
	"brownout/internal/wire"
)

// No fault is injected, so no meter may verify its fault. This is what makes a run inconclusive if its faults had no
// effect.
func TestNetworkAndKillFaultsAreNotVerifiedUnlessInjected(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	for _, tt := range []struct {
		kind   string
		params faults.Dose
		want   string // a substring of the reason that the meter must give
	}{
		{"net.delay", faults.Dose{"add_ns": 5 * ms}, "tolerance"},
		{"net.rate", faults.Dose{"limit_bits_per_s": int64(10e6)}, "tolerance"},
		{"net.partition", faults.Dose{}, "arrived"},
		{"net.loss", faults.Dose{"percent": 20.0}, "lost"},
		{"net.loss", faults.Dose{"first": int64(50)}, "none of"},
		{"net.duplicate", faults.Dose{"percent": 20.0}, "duplicated"},
		{"net.reorder", faults.Dose{"percent": 20.0, "add_ns": 5 * ms}, "reordered"},
		{"net.corrupt", faults.Dose{"percent": 20.0}, "lost"},
		{"net.reset", faults.Dose{"every_ns": 200 * ms}, "not reset"},
		{"net.halfopen", faults.Dose{"new": "pass"}, "still delivered"},
		{"net.flood", faults.Dose{"limit_bits_per_s": int64(20e6)}, "of flood traffic (expected"},
		{"process.kill", faults.Dose{}, "still alive"},
	} {
		t.Run(tt.kind, func(t *testing.T) {
			site := faults.Site{Nodes: []string{"n3"}}
			if strings.HasPrefix(tt.kind, "net.") {
				site = faults.Site{Links: []faults.Link{{From: "n1", To: "n3"}}}
			}
			checkNotVerified(t, bench, tt.kind, site, tt.params, time.Second, tt.want)
		})
	}
}

// A link that was dead before the fault makes a link graph another graph than the requested one.
func TestLinkGraphIsNotVerifiedIfAnotherLinkIsDead(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	cut := func(from, to string) {
		i, _ := c.Index(from)
		j, _ := c.Index(to)
		needs.Supported(t, c.Switch().Impair(t.Context(), i, j, wire.Impairment{Partition: true}))
	}
	params := faults.Dose{"cut": "n1 -> n3"}
	site := faults.Site{Links: []faults.Link{{From: "n1", To: "n3"}}}
	cut("n2", "n3")
	m := newMeterWithBaseline(t.Context(), t, bench, "net.partition", site, params)
	cut("n1", "n3")
	awaitMeasureResult(t, m, params, 200*time.Millisecond, func(r measureResult) bool {
		return !r.Yes && strings.Contains(r.Why, "should be unaffected")
	})
}

// A meter must not verify its fault if another fault with a similar effect is injected, such as a freeze instead of a
// GC pause.
func TestFaultIsNotVerifiedIfASimilarFaultWasInjectedInstead(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	pause := faults.Dose{"length_ns": 200 * ms}
	for _, tt := range []struct {
		name, kind, provider string // the case's name, and the fault that is injected
		meter                string // the kind of fault whose meter is used
		params               faults.Dose
		want                 string
	}{
		{"frozen process is not a GC pause", "process.pause", "freezer2", "gc.pause", pause, "no GC pause"},
		{"GC pause is not a process pause", "gc.pause", "agent", "process.pause", pause, "no full stop"},
		{"network delay is not a held lock", "net.delay", "wire", "lock.hold", faults.Dose{"add_ns": 60 * ms}, "mean hold time"},
		{
			"downtime shorter than requested", "process.restart", "signal", "process.kill",
			faults.Dose{"down_ns": 100 * ms, "restart_ns": 5000 * ms},
			": down for",
		},
		{"process pauses are not a lock convoy", "process.pause", "freezer2", "lock.convoy", faults.Dose{
			"length_ns": 40 * ms, "every_ns": 100 * ms,
			"hold_ns": 40 * ms, "period_ns": 100 * ms,
		}, "apply lock wait"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if raceEnabled && tt.kind == "gc.pause" {
				t.Skip("the target is built with the race detector")
			}
			site := faults.Site{Nodes: []string{"n3"}}
			p := bench.Source(tt.kind, tt.provider)
			needs.Supported(t, p.Probe(t.Context()))
			m, err := bench.Meter(tt.meter, site, tt.params)
			if err != nil {
				t.Fatal(err)
			}
			defer m.Close()
			if _, err := m.Baseline(t.Context()); err != nil {
				t.Fatal(err)
			}
			where := site
			if strings.HasPrefix(tt.kind, "net.") {
				where = faults.Site{Links: []faults.Link{{From: "client", To: "n3"}}}
			}
			inj, err := p.Inject(t.Context(), where, tt.params)
			if err != nil {
				t.Fatal(err)
			}
			r := awaitMeasureResult(t, m, tt.params, time.Second, measureResult.isConclusive)
			if err := inj.Heal(t.Context()); err != nil {
				t.Error(err)
			}
			// If the host prolonged a pause, the meter rejects it for its length before it checks the mechanism.
			if r.Yes || (!strings.Contains(r.Why, tt.want) && !r.tookEffect()) {
				t.Errorf("Measure = %v, %q; want no, because of %q", r.Yes, r.Why, tt.want)
			}
		})
	}
}

// The cache runs in a sandbox that does not count as a node, but faults can address it by name like a node.
func TestFaultsCanTargetTheCacheServerByName(t *testing.T) {
	t.Parallel()
	c := startClusterWith(t, 1, nil, func(cfg *cluster.Config) { cfg.Cache = true })
	if names := len(c.Nodes()); names != 1 || len(c.Boxes()) != 2 {
		t.Fatalf("%d nodes, %d boxes", names, len(c.Boxes()))
	}
	bench := faults.NewBench(faults.Bed{Cluster: c})
	for _, tt := range []struct {
		kind, provider string
		site           faults.Site
		params         faults.Dose
	}{
		{"net.delay", "wire", faults.Site{Links: []faults.Link{{From: "n1", To: "cache"}}}, faults.Dose{"add_ns": 20 * ms}},
		{"process.pause", "sigstop", faults.Site{Nodes: []string{"cache"}}, faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}},
		{"disk.delay", "fuse", faults.Site{Nodes: []string{"cache"}}, faults.Dose{"op": "fsync", "add_ns": 20 * ms}},
		{"process.kill", "signal", faults.Site{Nodes: []string{"cache"}}, faults.Dose{"restart_ns": 200 * ms}},
	} {
		t.Run(tt.kind, func(t *testing.T) {
			nowhere := faults.Site{Nodes: []string{"n9"}}
			if tt.site.Links != nil {
				nowhere = faults.Site{Links: []faults.Link{{From: "cache", To: "n9"}}}
			}
			faultstest.Conform(t, faultstest.Subject{
				Provider: bench.Source(tt.kind, tt.provider), Site: tt.site, Nowhere: nowhere, Dose: tt.params,
				Hold:    time.Second,
				Residue: func() string { return "" },
				Meter:   func(site faults.Site, d faults.Dose) (faults.Meter, error) { return bench.Meter(tt.kind, site, d) },
			})
		})
	}
}

// This test cancels the injection's context in the middle of a pause. The node must resume.
func TestInterruptedPauseResumesTheNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	n, _ := c.Node("n1")
	for _, provider := range []string{"freezer2", "sigstop", "freezer1"} {
		p := bench.Source("process.pause", provider)
		if err := p.Probe(t.Context()); err != nil {
			t.Log(provider, err)
			continue
		}
		ctx, cancel := context.WithCancel(t.Context())
		inj, err := p.Inject(ctx, faults.Site{Nodes: []string{"n1"}}, faults.Dose{"length_ns": 60_000 * ms})
		if err != nil {
			t.Fatal(provider, err)
		}
		cancel()
		if err := inj.Heal(t.Context()); err != nil {
			t.Error(provider, err)
		}
		wait, cancel := context.WithTimeout(t.Context(), waitTimeout)
		if err := n.WaitReady(wait); err != nil {
			t.Errorf("after a pause by %s: %v", provider, err)
		}
		cancel()
		if s := faults.FrozenReason(n); s != "" {
			t.Error(provider, s)
		}
	}
}

func TestQuickCalibrationMeasuresNetworkAndDiskDelay(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	rows, err := faults.Quick(t.Context(), "/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	measured := map[string]bool{}
	for _, r := range rows { // ignore the verdict, since a busy host may make a row inaccurate
		measured[r.Kind] = r.Provider != "" && r.Requested != "" && r.N > 0
	}
	for _, kind := range []string{"net.delay", "disk.delay"} {
		if !measured[kind] {
			t.Errorf("%s was not measured: %+v", kind, rows)
		}
	}
}

// This test also checks that Calibrate rejects an unknown family of faults.
func TestCalibrateMeasuresClockOffset(t *testing.T) {
	startCluster(t, 1) // skips the test if this host cannot run a cluster
	rows, err := faults.Calibrate(t.Context(), "/proc/self/exe", []string{"clock.offset"})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rows {
		t.Logf("%+v", r)
		if r.Verdict != faults.RowOK {
			t.Errorf("%s is %s: %s", r.Kind, r.Verdict, r.Why)
		}
	}
	if len(rows) == 0 {
		t.Error("no rows")
	}
	if _, err := faults.Calibrate(t.Context(), "/proc/self/exe", []string{"magic"}); err == nil {
		t.Error("a family that there is not was calibrated")
	}
}
