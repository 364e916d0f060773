package session

import (
	"errors"
	"testing"

	"brownout/cluster"
	"brownout/internal/faultfs"
	"brownout/internal/livecluster"
	"brownout/internal/plan"
	"brownout/internal/sys/seccomp"
)

// A plainTarget is a fake store that does not report its fsync latency.
type plainTarget struct{ cluster.Target }

// A syncingTarget is a fake store that reports its own fsync latency.
type syncingTarget struct {
	cluster.Target
	cluster.Syncing
}

func TestNodesGetThePlainDiskUnlessTheRunNeedsMore(t *testing.T) {
	// Without FUSE, as in a default container, faults on fsync fall back to seccomp on a plain disk.
	lacksFUSE := errors.Is(faultfs.CheckSupport(), errors.ErrUnsupported)
	const onFsyncs = "p99(fsync) < 1s"

	for _, tt := range []struct {
		name, fault, compared, expect, disk, log string
		isProgram, isKept, isLean, wantPlain     bool
	}{
		{name: "a CPU fault", fault: "cpu.quota", wantPlain: true},
		{name: "a GC pause", fault: "gc.pause", wantPlain: true},
		{name: "a user's program", fault: "net.delay", isProgram: true, wantPlain: true},
		{name: "an fsync delay", fault: "disk.delay", wantPlain: lacksFUSE || seccomp.Probe() == nil},
		{name: "an fsync delay of a program", fault: "disk.delay", isProgram: true, wantPlain: lacksFUSE},
		{name: "an fsync delay without a WAL", fault: "disk.delay", log: "bolt", wantPlain: lacksFUSE},
		{name: "an fsync delay with an expectation", fault: "disk.delay", expect: onFsyncs, wantPlain: lacksFUSE},
		{name: "an fsync that hangs", fault: "disk.hang", wantPlain: lacksFUSE},
		{name: "a control", compared: "disk.hang", wantPlain: lacksFUSE},
		{name: "an expectation on the store's metric", expect: onFsyncs, wantPlain: true},
		{name: "an expectation on a program's fsyncs", expect: onFsyncs, isProgram: true},
		{name: "an expectation on a slowfs metric", expect: "max(disk.waiting) < 1"},
		{name: "a cluster that is kept running", isKept: true},
		{name: "a search without a fault on the disk", fault: "net.delay", isLean: true, wantPlain: true},
		{name: "a search with an fsync delay", fault: "disk.delay", isLean: true, wantPlain: lacksFUSE},
		{name: "slowfs is chosen", disk: plan.DiskSlowFS},
		{name: "plain is chosen", disk: plan.DiskPlain, isKept: true, wantPlain: true},
	} {
		s := session{config: cluster.Config{Groups: []cluster.Group{{Target: syncingTarget{}}}}}
		s.Plan = &plan.Plan{
			Target:         plan.Target{Disk: tt.disk, Config: map[string]string{"log": tt.log}},
			Faults:         []plan.Fault{{Kind: tt.fault, Params: plan.Params{"op": "fsync"}}},
			ComparedFaults: []plan.Fault{{Kind: tt.compared, Params: plan.Params{"op": "fsync"}}},
			Expect:         []plan.Expectation{{Text: tt.expect}},
		}
		s.Lean = tt.isLean
		if tt.isProgram {
			s.config.Groups[0].Target = plainTarget{}
		}
		if tt.isKept {
			s.Keep = func(livecluster.Info) bool { return true }
		}

		if got := s.diskConfig().Disk; (got == cluster.DiskPlain) != tt.wantPlain {
			t.Errorf("%s: disk %q, want plain: %v", tt.name, got, tt.wantPlain)
		}
	}
}
