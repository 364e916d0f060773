package faults_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/plan"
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

// checkAbsentFaults checks the absent faults of the kinds in some subsystems, with the meters of a calibration and with
// those of a run.
func checkAbsentFaults(t *testing.T, c *cluster.Cluster, site faults.Site, selects func(plan.Subsystem) bool) {
	calibration, inRun := faults.NewBench(faults.Bed{Cluster: c}), faults.NewBench(faults.Bed{Cluster: c})
	inRun.Played = true

	for _, row := range kindCases {
		if !selects(plan.SubsystemOf(row.kind)) {
			continue
		}
		for _, f := range row.absent {
			t.Run(row.kind, func(t *testing.T) {
				if f.params.Has("cpus") {
					needs.Host(t, needsTwoCPUs)
				}
				checkNotVerified(t, calibration, row.kind, site, f.params, 300*time.Millisecond, f.why)

				// A run's meter words its reason differently, and may not know if the idle store met nothing.
				m := newMeterWithBaseline(t.Context(), t, inRun, row.kind, site, f.params)
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				defer cancel()
				if r := measureOnce(ctx, t, m, f.params); r.Yes {
					t.Errorf("a run's meter verified it: %s", r.Why)
				}
			})
		}
	}
}

func isNetwork(s plan.Subsystem) bool { return s == plan.SubsystemNetwork }

func isDisk(s plan.Subsystem) bool { return s == plan.SubsystemDisk }

func TestLiveNetworkFaultsAreNotVerifiedUnlessInjected(t *testing.T) {
	t.Parallel()
	checkAbsentFaults(t, startCluster(t, 2), linkSite("n1", "n2"), isNetwork)
}

func TestLiveDiskFaultsAreNotVerifiedUnlessInjected(t *testing.T) {
	t.Parallel()
	checkAbsentFaults(t, startCluster(t, 1), siteN1, isDisk)
}

func TestLiveOtherFaultsAreNotVerifiedUnlessInjected(t *testing.T) {
	t.Parallel()
	isOther := func(s plan.Subsystem) bool { return !isNetwork(s) && !isDisk(s) }
	checkAbsentFaults(t, startClusterOnDisk(t, 1), siteN1, isOther)
}

// The meter must count crashes per node: over a few rounds, two nodes crash nearly as often in total as three should.
func TestLiveCrashLoopIsNotVerifiedIfOneNodeNeverCrashes(t *testing.T) {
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
	r := measureOnce(measureCtx, t, m, params)
	if err := errors.Join(r.err, inj.Heal(t.Context())); err != nil {
		t.Fatal(err)
	}
	if r.Yes || !strings.Contains(r.Why, "n3: 0 crashes") {
		t.Errorf("Measure = %v, %q", r.Yes, r.Why)
	}
}
