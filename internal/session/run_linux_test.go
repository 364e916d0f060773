package session

import (
	"errors"
	"testing"

	"brownout/cluster"
	"brownout/internal/faultfs"
	"brownout/internal/livecluster"
	"brownout/internal/plan"
)

// A plainTarget is a fake store that does not report its fsync latency.
type plainTarget struct{ cluster.Target }

// A syncingTarget is a fake store that reports its own fsync latency.
type syncingTarget struct {
	cluster.Target
	cluster.Syncing
}

func TestDiskConfigUsesFaultInjectingFileSystemOnlyWhenNeeded(t *testing.T) {
	slowFS := cluster.DiskSlowFS
	if errors.Is(faultfs.CheckSupport(), errors.ErrUnsupported) {
		slowFS = cluster.DiskPlain
	}
	for _, tt := range []struct {
		name   string
		target cluster.Target
		disk   string
		fault  string
		kept   bool
		want   string
	}{
		{name: "store reports its fsync latency", target: syncingTarget{}, fault: "net.delay", want: cluster.DiskPlain},
		{name: "store does not report its fsync latency", target: plainTarget{}, fault: "net.delay", want: cluster.DiskAny},
		{name: "plan has a disk fault", target: syncingTarget{}, fault: "disk.hang", want: slowFS},
		{name: "cluster is kept running, so a user may add a disk fault", target: syncingTarget{}, fault: "net.delay", kept: true, want: cluster.DiskAny},
		{name: "scenario requests slowfs", target: syncingTarget{}, fault: "net.delay", disk: plan.DiskSlowFS, want: cluster.DiskAny},
		{name: "scenario requests the plain disk", target: plainTarget{}, fault: "net.delay", disk: plan.DiskPlain, want: cluster.DiskPlain},
	} {
		s := session{
			config: cluster.Config{Groups: []cluster.Group{{Target: tt.target}}},
			Options: Options{Plan: &plan.Plan{
				Target: plan.Target{Disk: tt.disk},
				Faults: []plan.Fault{{Kind: tt.fault}},
			}},
		}
		if tt.kept {
			s.Keep = func(livecluster.Info) bool { return true }
		}
		if got := s.diskConfig().Disk; got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}
