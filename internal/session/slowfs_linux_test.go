package session

import (
	"errors"
	"testing"

	"brownout/cluster"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/sys/seccomp"
)

// kvserver must run on slowfs whenever its own fsync metrics could mislead or do not cover what the run needs.
func TestKVServerUsesFUSEDiskOnlyWhenNeeded(t *testing.T) {
	// Without FUSE, as in a default container, faults on fsync fall back to seccomp on a plain disk.
	lacksFUSE := errors.Is(faultfs.CheckSupport(), errors.ErrUnsupported)

	for _, tt := range []struct {
		name, fault, log, expect string
		pair                     *Pair
		plain                    bool
	}{
		{name: "a network fault", fault: "net.delay", expect: "p99(fsync) < 1s", plain: true},
		{name: "a kill", fault: "process.kill", plain: true},
		{name: "an fsync delay", fault: "disk.delay", plain: lacksFUSE || seccomp.Probe() == nil},
		{name: "an fsync delay and an expectation on fsyncs", fault: "disk.delay", expect: "p99(fsync) < 1s", plain: lacksFUSE},
		{name: "an fsync that hangs", fault: "disk.hang", plain: lacksFUSE},
		{name: "a pause", fault: "process.pause"},
		{name: "no WAL", fault: "net.delay", log: "bolt"},
		{name: "an expectation on a slowfs metric", fault: "net.delay", expect: "max(disk.waiting) < 1"},
		{name: "a comparison", fault: "net.delay", pair: &Pair{}},
	} {
		s := session{
			config: cluster.Config{Groups: []cluster.Group{{Target: syncingTarget{}}}},
			Options: Options{Pair: tt.pair, Plan: &plan.Plan{
				Target: plan.Target{Kind: "kvserver", Config: map[string]string{"log": tt.log}},
				Faults: []plan.Fault{{Kind: tt.fault, Params: plan.Params{"op": "fsync"}}},
				Expect: []plan.Expectation{{Text: tt.expect}},
			}},
		}
		if got := s.diskConfig().Disk; (got == cluster.DiskPlain) != tt.plain {
			t.Errorf("%s: disk %q, want plain: %v", tt.name, got, tt.plain)
		}
	}
}
