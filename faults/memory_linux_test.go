package faults_test

import (
	"strings"
	"testing"
	"time"

	"brownout/faults"
	"brownout/faults/internal/fault"
)

func TestLiveMemoryLimitThatWouldKillTheNodeIsRejected(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	p := supportedProvider(t, faults.NewBench(faults.Bed{Cluster: c}), "memory.limit", "cgroup2 cgroup1")
	m, err := c.Nodes()[0].Group().Memory()
	if err != nil {
		t.Fatal(err)
	}

	_, err = p.Inject(t.Context(), siteN1, faults.Dose{"limit_bytes": m.Anon / 2})
	if err == nil || !strings.Contains(err.Error(), "or more") {
		t.Errorf("Inject = %v, want the smallest valid limit", err)
	}
}

// The meter must count a single stall, even though the stall has ended by the time the meter samples.
func TestLiveMemoryStallIsCountedEvenIfItEndsBeforeSampling(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	site, params := faults.Site{Nodes: []string{"n1"}}, faults.Dose{"length_ns": 2000 * ms}
	p := supportedProvider(t, bench, "memory.stall", "cgroup1 cgroup2")
	m := newMeterWithBaseline(t.Context(), t, bench, "memory.stall", site, params)
	inj, err := p.Inject(t.Context(), site, params)
	if err != nil {
		t.Fatal(err)
	}

	<-inj.(fault.FiniteInjection).Done()
	awaitMeasureResult(t, m, params, time.Millisecond, showsEffect("memory.stall"))
	if err := inj.Heal(t.Context()); err != nil {
		t.Error(err)
	}
}
