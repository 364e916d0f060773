package faults_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"brownout/faults"
	"brownout/faults/faultstest"
	"brownout/internal/sys/cgroup"
)

// This test must not run concurrently with others, because memory pressure saturates the disk.
func TestExclusiveMemoryFaultsConformToTheInjectAndHealContract(t *testing.T) {
	c := startClusterOnDisk(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	n, _ := c.Node("n1")
	site, nowhere := faults.Site{Nodes: []string{"n1"}}, faults.Site{Nodes: []string{"n9"}}
	residue := func() string {
		if l, err := n.Group().MemoryLimit(); err != nil || l != cgroup.NoMemoryLimit {
			return fmt.Sprintf("a limit of %d (%v)", l, err)
		}
		if m, err := n.Group().Memory(); err != nil || m.UnderOOM {
			return fmt.Sprintf("a process waits for memory (%v)", err)
		}
		return ""
	}
	for _, s := range []struct {
		kind, providers string
		params, changed faults.Dose
		hold            time.Duration
	}{
		{"memory.pressure", "cgroup2 cgroup1", faults.Dose{"limit_bytes": int64(16 << 20), "rate_bytes_per_s": int64(64 << 20)}, faults.Dose{"limit_bytes": int64(8 << 20), "rate_bytes_per_s": int64(64 << 20)}, time.Second},
		{"memory.stall", "cgroup1 cgroup2", faults.Dose{"length_ns": 200 * ms, "every_ns": 600 * ms}, nil, 2 * time.Second},
		{"memory.oom", "cgroup2 cgroup1", faults.Dose{"restart_ns": 300 * ms}, nil, 700 * time.Millisecond},
	} {
		t.Run(s.kind, func(t *testing.T) {
			_, version, _ := n.Group().Dir("memory")
			if s.kind == "memory.oom" && version == 2 {
				s.params, s.hold = faults.Dose{"restart_ns": 3000 * ms}, 4*time.Second // the kill alone may take a second in an emulated machine
			}
			if s.kind == "memory.stall" {
				if version == 2 {
					s.params = faults.Dose{"length_ns": 2000 * ms, "every_ns": 5000 * ms}
					s.hold = 4 * time.Second
				}
				bench.StartAllocationLoad(t.Context(), t.Cleanup, n)
			}
			faultstest.Conform(t, faultstest.Subject{
				Provider: supportedProvider(t, bench, s.kind, s.providers), Site: site, Nowhere: nowhere, Dose: s.params,
				Changed: s.changed, Hold: s.hold, Residue: residue,
				Meter: func(site faults.Site, d faults.Dose) (faults.Meter, error) { return bench.Meter(s.kind, site, d) },
			})
		})
	}
	t.Run("memory.limit", func(t *testing.T) {
		p := supportedProvider(t, bench, "memory.limit", "cgroup2 cgroup1")
		m, err := n.Group().Memory()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.Inject(t.Context(), site, faults.Dose{"limit_bytes": m.Anon / 2}); err == nil ||
			!strings.Contains(err.Error(), "or more") {
			t.Errorf("a limit that would kill: %v", err)
		}
		bench.StartPageCacheLoad(t.Context(), t.Cleanup, n)
		minLimit := (m.Usage - m.File) + 12<<20
		faultstest.Conform(t, faultstest.Subject{
			Provider: p, Site: site, Nowhere: nowhere, Hold: 2 * time.Second, Residue: residue,
			Dose: faults.Dose{"limit_bytes": minLimit + 16<<20}, Changed: faults.Dose{"limit_bytes": minLimit + 8<<20},
			Meter: func(site faults.Site, d faults.Dose) (faults.Meter, error) {
				return bench.Meter("memory.limit", site, d)
			},
		})
	})
}

// The meter must count a single stall, even though the stall has ended by the time the meter samples.
func TestMemoryStallIsCountedEvenIfItEndsBeforeSampling(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	site, params := faults.Site{Nodes: []string{"n1"}}, faults.Dose{"length_ns": 200 * ms}
	p := supportedProvider(t, bench, "memory.stall", "cgroup1 cgroup2")
	n, _ := c.Node("n1")
	if _, version, err := n.Group().Dir("memory"); err == nil && version == 2 {
		params = faults.Dose{"length_ns": 2000 * ms}
	}
	bench.StartAllocationLoad(t.Context(), t.Cleanup, n)
	if r, _ := measureOneShotFault(t, bench, "memory.stall", p, site, params); r.Values["n"] != 1 {
		t.Errorf("Measure = %v; want one stall", r.Values)
	}
}

// measureOneShotFault injects a fault that ends by itself, and measures it until it has ended.
func measureOneShotFault(
	t *testing.T, bench faults.Bench, kind string, p faults.Provider, site faults.Site, params faults.Dose,
) (faults.Reading, faults.Answer) {
	t.Helper()
	m := newMeterWithBaseline(t.Context(), t, bench, kind, site, params)
	inj, err := p.Inject(t.Context(), site, params)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	go func() {
		<-inj.(interface{ Done() <-chan struct{} }).Done()
		cancel()
	}()
	r, answer, err := m.Measure(ctx, params)
	if err != nil {
		t.Error(err)
	}
	if err := inj.Heal(t.Context()); err != nil {
		t.Error(err)
	}
	return r, answer
}
