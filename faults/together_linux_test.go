package faults_test

import (
	"context"
	"testing"
	"time"

	"brownout/faults"
	"brownout/internal/dev/needs"
)

// The faults must be verified even though the delay makes a connection's last bytes arrive long after it was cut.
func TestLiveResetAndHalfOpenConnectionsAreVerifiedOnADelayedLink(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	needs.Supported(t, c.Switch().Prepare(t.Context()))
	bench := faults.NewBench(faults.Bed{Cluster: c})
	site := faults.Site{Links: []faults.Link{{From: "n1", To: "n2"}}}
	slow, err := bench.Source("net.delay", "wire").Inject(t.Context(), site, faults.Dose{"add_ns": 400 * ms})
	if err != nil {
		t.Fatal(err)
	}
	defer slow.Heal(context.Background())
	for _, f := range []struct {
		kind, provider string
		params         faults.Dose
	}{
		{"net.halfopen", "ebpf", faults.Dose{"new": "pass"}},
		{"net.reset", "sock_diag", faults.Dose{}},
	} {
		m, err := bench.Meter(f.kind, site, f.params)
		if err != nil {
			t.Fatal(err)
		}
		defer m.Close()
		if _, err := m.Baseline(t.Context()); err != nil {
			t.Errorf("%s: baseline: %v", f.kind, err)
			continue
		}
		inj, err := bench.Source(f.kind, f.provider).Inject(t.Context(), site, f.params)
		if err != nil {
			t.Fatal(err)
		}
		awaitMeasureResult(t, m, f.params, 2500*time.Millisecond, measureResult.isVerified)
		if err := inj.Heal(t.Context()); err != nil {
			t.Error(err)
		}
	}
}
