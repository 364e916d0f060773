package faults_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"brownout/faults"
	"brownout/internal/dev/needs"
)

func TestLiveSimultaneousFaultsOnOneLinkAreMeasuredIndividually(t *testing.T) {
	t.Parallel()
	checkSimultaneousFaults(t, showsEffect)
}

func TestAccuracySimultaneousFaultsOnOneLinkAreVerifiedIndividually(t *testing.T) {
	needs.QuietHost(t)
	checkSimultaneousFaults(t, withinTolerance)
}

// Several faults start together on one link, and each meter must show its own fault. A fault that is not injected
// must not be verified, whatever the others do.
func checkSimultaneousFaults(t *testing.T, accept criterion) {
	c := startCluster(t, 2)
	needs.Supported(t, c.Switch().Prepare(t.Context()))
	type fault struct {
		kind        string
		params      faults.Dose
		notInjected bool // true if the fault is measured but never injected
	}
	for _, tt := range []struct {
		name   string
		faults []fault
	}{
		{"two delays", []fault{{kind: "net.delay", params: faults.Dose{"add_ns": 20 * ms}}, {kind: "net.delay", params: faults.Dose{"add_ns": 7 * ms}}}},
		{"two delays, one not injected", []fault{
			{kind: "net.delay", params: faults.Dose{"add_ns": 20 * ms}},
			{kind: "net.delay", params: faults.Dose{"add_ns": 200 * ms}, notInjected: true},
		}},
		{"delay, loss and a rate limit", []fault{
			{kind: "net.delay", params: faults.Dose{"add_ns": 20 * ms, "jitter_ns": 3 * ms}},
			{kind: "net.loss", params: faults.Dose{"percent": 5.0}},
			{kind: "net.rate", params: faults.Dose{"limit_bits_per_s": int64(5e6), "queue_bytes": int64(256 << 10)}},
		}},
		{"loss, and corruption that is not injected", []fault{
			{kind: "net.loss", params: faults.Dose{"percent": 15.0}},
			{kind: "net.corrupt", params: faults.Dose{"percent": 10.0}, notInjected: true},
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bench := faults.NewBench(faults.Bed{Cluster: c})
			site := faults.Site{Links: []faults.Link{{From: "n1", To: "n2"}}}
			meters := make([]faults.Meter, len(tt.faults))
			for i, f := range tt.faults {
				m, err := bench.Meter(f.kind, site, f.params)
				if err != nil {
					t.Fatal(err)
				}
				defer m.Close()
				if _, err := m.Baseline(t.Context()); err != nil {
					t.Fatal(err)
				}
				meters[i] = m
			}
			all := true
			for _, f := range tt.faults {
				if all = all && !f.notInjected; f.notInjected {
					continue
				}
				inj, err := bench.Source(f.kind, "wire").Inject(t.Context(), site, f.params)
				if err != nil {
					t.Fatal(err)
				}
				defer func() {
					if err := inj.Heal(context.Background()); err != nil {
						t.Error(err)
					}
				}()
			}
			var wg sync.WaitGroup
			defer wg.Wait()
			for i, f := range tt.faults {
				wg.Go(func() {
					if all {
						awaitMeasureResult(t, meters[i], f.params, time.Second, accept(f.kind))
						return
					}
					// If one fault is missing, the verdicts on the others are unspecified. Check only the missing one.
					r := awaitMeasureResult(t, meters[i], f.params, time.Second, func(measureResult) bool { return true })
					if f.notInjected && r.Yes {
						t.Errorf("%s %v is verified: %s", f.kind, f.params, r.Why)
					}
				})
			}
		})
	}
}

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
