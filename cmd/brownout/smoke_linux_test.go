package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// smokeScenario injects five common causes of slowness. Faults that overlap do not disturb each other's probes.
const smokeScenario = `version: 1
name: smoke
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 10}
  mix: {get: 50%, put: 40%, cas: 5%, append: 5%}
  load: {rate: 50/s, clients: 8}
  timeout: 5s
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {at: 0s, for: 2s, net.delay: {from: n1, to: n2, add: 100ms}}
    - {at: 0s, for: 2s, disk.delay: {on: n3, op: fsync, add: 100ms}}
    - {at: 3s, for: 2s, net.rate: {from: n2, to: n3, limit: 1Mbit/s}}
    - {at: 3s, for: 2s, gc.pause: {on: n1, length: 200ms, every: 600ms}}
    - {at: 6s, for: 2s, cpu.quota: {on: n2, percent: 5%}}
  recovery: 1s
expect: [linearizable, no acknowledged write is lost]
`

// This is the only test of the commands in which "make test" starts a cluster. It asserts no verdict and no tolerance,
// because a busy host changes both.
func TestClusterStaysCorrectUnderFiveKindsOfSlowness(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, needs.File("/dev/fuse"))
	before := listHostResources(t)
	dir, file := writeScenario(t, smokeScenario)

	_, stderr, code := runBrownoutIn(t, dir, "run", file, "--out", "r", "--no-stacks")
	if code == console.ExitUnsupported {
		_, missing, _ := strings.Cut(stderr, "brownout: ")
		t.Skipf("unsupported on this host: %s", missing)
	}
	files := os.DirFS(filepath.Join(dir, "r"))
	res, err := run.ReadResult(files)
	if err != nil || code != res.ExitCode || len(res.Faults) != 5 {
		t.Fatalf("exit %d, %v; want a result with five faults\n%s", code, err, stderr)
	}

	checkRunOfCorrectStore(t, res)
	checkHistoryIsCorrect(t, res)
	checkNothingIsLeft(t, before)
	for _, f := range res.Faults {
		if f.Healed != run.HealedYes {
			t.Errorf("%s was not healed: %s", f.Kind, f.Why)
		}
	}

	// The bounds are half of the requested intensities, because a probe subtracts a baseline that noise can raise.
	linkDelay, slowDisk, bandwidthLimit, gcPause := res.Faults[0], res.Faults[1], res.Faults[2], res.Faults[3]
	checkMeasuredAtLeast(t, linkDelay, "p50_ns", 50e6)
	checkMeasuredAtLeast(t, slowDisk, "p50_ns", 50e6)
	checkMeasuredAtLeast(t, slowDisk, "node_hits", 1)
	checkMeasuredAtLeast(t, gcPause, "runtime_p50_ns", 100e6)
	if rate, _ := bandwidthLimit.Measured["bits_per_s"].(float64); rate <= 0 || rate > 2e6 {
		t.Errorf("a link limited to 1 Mbit/s carried %.0f bit/s: %s", rate, bandwidthLimit.Why)
	}
	if !wasQuotaEnforced(t, files, "n2") {
		t.Errorf("the kernel never enforced the CPU quota: %s", res.Faults[4].Why)
	}
}

// wasQuotaEnforced reports whether a run's telemetry shows that the kernel enforced a CPU quota on a node. The CPU
// controller counts periods only under a quota. It may throttle none of them, because a busy host can give the node
// less than its quota. Without that controller, the freezer enforces the quota.
func wasQuotaEnforced(t *testing.T, files fs.FS, node string) bool {
	for sample, err := range run.Samples(files) {
		if err != nil {
			t.Fatal(err)
		}
		enforcement := sample.Values["periods"] + sample.Values["frozen"] + sample.Values["frozen_ns"]
		if sample.Node == node && sample.Source == run.CgroupSource && enforcement > 0 {
			return true
		}
	}
	return false
}
