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

// An absentFault is measured but never injected, so its meter must not verify it. This is what makes a run inconclusive
// if its faults had no effect. The intensities are too high for a busy host to imitate.
type absentFault struct {
	kind   string
	params faults.Dose
	why    string // see checkNotVerified
}

func checkAbsentFaults(t *testing.T, c *cluster.Cluster, site faults.Site, all []absentFault) {
	bench := faults.NewBench(faults.Bed{Cluster: c})
	for _, f := range all {
		t.Run(f.kind, func(t *testing.T) {
			if f.kind == "cpu.pin" {
				needs.Host(t, needsTwoCPUs)
			}
			checkNotVerified(t, bench, f.kind, site, f.params, 300*time.Millisecond, f.why)
		})
	}
}

func TestLiveNetworkFaultsAreNotVerifiedUnlessInjected(t *testing.T) {
	t.Parallel()
	checkAbsentFaults(t, startCluster(t, 2), linkSite("n1", "n2"), []absentFault{
		{"net.delay", faults.Dose{"add_ns": 100 * ms}, "not delayed"},
		{"net.rate", faults.Dose{"limit_bits_per_s": int64(10e6)}, "not limited"},
		{"net.partition", faults.Dose{}, "not dropped"},
		{"net.loss", faults.Dose{"percent": 20.0}, "lost"},
		{"net.loss", faults.Dose{"first": int64(50)}, "not lost"},
		{"net.duplicate", faults.Dose{"percent": 20.0}, "duplicated"},
		{"net.reorder", faults.Dose{"percent": 20.0, "add_ns": 5 * ms}, "reordered"},
		{"net.corrupt", faults.Dose{"percent": 20.0}, "corrupted"},
		{"net.reset", faults.Dose{"every_ns": 200 * ms}, "not reset"},
		{"net.halfopen", faults.Dose{"new": "pass"}, "still delivered"},
		{"net.flood", faults.Dose{"limit_bits_per_s": int64(20e6)}, "of flood traffic (expected"},
	})
}

func TestLiveDiskFaultsAreNotVerifiedUnlessInjected(t *testing.T) {
	t.Parallel()
	checkAbsentFaults(t, startCluster(t, 1), siteN1, []absentFault{
		{"disk.delay", faults.Dose{"op": "write", "add_ns": 500 * ms, "jitter_ns": 20 * ms, "dist": "normal"}, "tolerance"},
		{"disk.delay", faults.Dose{"op": "fsync", "trace": "200ms, 200ms, 200ms, 400ms"}, "tolerance"},
		{"disk.hang", faults.Dose{"op": "fsync"}, "returned"},
		{"disk.hang", faults.Dose{"op": "all"}, "returned"},
		{"disk.hang", faults.Dose{"op": "write", "each_ns": 500 * ms}, "tolerance"},
		{"disk.rate", faults.Dose{"op": "write", "limit_bytes_per_s": int64(64 << 10)}, "above the limit"},
		{"disk.iops", faults.Dose{"op": "all", "limit": int64(20)}, "above the limit"},
		{"disk.error", faults.Dose{"op": "fsync", "errno": "EIO", "percent": 20.0}, "none of"},
		{"disk.error", faults.Dose{"op": "open", "errno": "EROFS", "after": int64(3)}, "none of"},
		{"disk.full", faults.Dose{"free_bytes": int64(8192)}, "none of"},
		{"disk.full", faults.Dose{"free_bytes": int64(20e6)}, "more space is free"},
		{"disk.torn", faults.Dose{"prefix": 50.0, "restart_ns": 100 * ms}, "still alive"},
		{"disk.corrupt", faults.Dose{"percent": 30.0, "bits": int64(3)}, "none of"},
		{
			"disk.contend",
			faults.Dose{"rate": int64(100), "size_bytes": int64(16 << 10), "workers": int64(2)},
			"the load process is not running",
		},
		{"power.loss", faults.Dose{"restart_ns": 100 * ms}, "still alive"},
	})
}

// The table leaves out the kinds in TestAccuracyFaultsInjectedAtHalfIntensityAreNotVerified, since a meter that rejects
// half of the intensity also rejects an absent fault.
func TestLiveCPUMemoryAndProcessFaultsAreNotVerifiedUnlessInjected(t *testing.T) {
	t.Parallel()
	checkAbsentFaults(t, startClusterOnDisk(t, 1), siteN1, []absentFault{
		{"cpu.pin", faults.Dose{"cpus": "0"}, "n1 may run on CPUs"},
		{"memory.limit", faults.Dose{"limit_bytes": int64(32 << 20)}, "tolerance"},
		{"memory.oom", faults.Dose{}, "still alive"},
		{"memory.stall", faults.Dose{"length_ns": 5000 * ms}, "tolerance"},
		{"process.term", faults.Dose{}, "still alive"},
		{"process.restart", faults.Dose{"data": "lost"}, "still alive"},
		{"process.kill", faults.Dose{}, "still alive"},
	})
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
