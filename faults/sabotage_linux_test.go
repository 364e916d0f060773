package faults_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/faults"
)

// checkNotVerified measures a fault that has not been injected. It fails the test unless the meter rejects the fault
// with a reason that contains why, in which "|" separates alternatives.
func checkNotVerified(
	t *testing.T, bench faults.Bench, kind string, site faults.Site, params faults.Dose, window time.Duration, why string,
) {
	t.Helper()
	m := newMeterWithBaseline(t.Context(), t, bench, kind, site, params)
	r := awaitMeasureResult(t, m, params, window, func(r measureResult) bool {
		inReason := func(one string) bool { return strings.Contains(r.Why, one) }
		return r.Yes || (r.isConclusive() && slices.ContainsFunc(strings.Split(why, "|"), inReason))
	})
	if r.Yes {
		t.Errorf("verified: %s; want no, because of %q", r.Why, why)
	}
}

// No fault is injected, so no meter may verify its fault. The table leaves out the kinds in
// TestFaultsInjectedAtHalfIntensityAreNotVerified, since a meter that rejects half of the intensity also rejects an
// absent fault.
func TestCPUMemoryAndProcessFaultsAreNotVerifiedUnlessInjected(t *testing.T) {
	t.Parallel()
	c := startClusterOnDisk(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	for _, tt := range []struct {
		kind   string
		params faults.Dose
		want   string // a substring of the reason that the meter must give
	}{
		{"cpu.pin", faults.Dose{"cpus": "0"}, "n1 may run on CPUs"},
		{"memory.limit", faults.Dose{"limit_bytes": int64(64 << 20)}, "tolerance"},
		{"memory.oom", faults.Dose{}, "still alive"},
		{"memory.stall", faults.Dose{"length_ns": 200 * ms}, "tolerance"},
		{"process.term", faults.Dose{}, "still alive"},
		{"process.restart", faults.Dose{"data": "lost"}, "still alive"},
	} {
		t.Run(tt.kind, func(t *testing.T) {
			site := faults.Site{Nodes: []string{"n1"}}
			if tt.kind == "cpu.pin" && faults.NumUsableCPUs() < 2 {
				t.Skip("one CPU")
			}
			checkNotVerified(t, bench, tt.kind, site, tt.params, 700*time.Millisecond, tt.want)
		})
	}
}

// The meter must count crashes per node: over a few rounds, two nodes crash nearly as often in total as three should.
func TestCrashLoopIsNotVerifiedIfOneNodeNeverCrashes(t *testing.T) {
	t.Parallel()
	bench := faults.NewBench(faults.Bed{Cluster: startCluster(t, 3)})
	all, params := []string{"n1", "n2", "n3"}, faults.Dose{"every_ns": 600 * ms}
	m, err := bench.Meter("process.crashloop", faults.Site{Nodes: all}, params)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	if _, err := m.Baseline(t.Context()); err != nil {
		t.Fatal(err)
	}
	inj, err := supportedProvider(t, bench, "process.crashloop", "signal").Inject(t.Context(),
		faults.Site{Nodes: all[:2]}, params)
	if err != nil {
		t.Fatal(err)
	}
	measureCtx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	_, answer, err := m.Measure(measureCtx, params)
	if err := errors.Join(err, inj.Heal(t.Context())); err != nil {
		t.Fatal(err)
	}
	if answer.Yes || !strings.Contains(answer.Why, "n3: 0 crashes") {
		t.Errorf("Measure = %v, %q", answer.Yes, answer.Why)
	}
}
