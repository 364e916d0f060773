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
	if errors.Is(faultfs.Probe(), errors.ErrUnsupported) {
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
		{name: "says how long its fsyncs take", target: syncingTarget{}, fault: "net.delay", want: cluster.DiskPlain},
		{name: "does not", target: plainTarget{}, fault: "net.delay", want: cluster.DiskAny},
		{name: "its disk gets slow", target: syncingTarget{}, fault: "disk.delay", want: slowFS},
		{name: "somebody may slow it down later", target: syncingTarget{}, fault: "net.delay", kept: true, want: cluster.DiskAny},
		{name: "the scenario wants ours", target: syncingTarget{}, fault: "net.delay", disk: plan.DiskSlowFS, want: cluster.DiskAny},
		{name: "the scenario wants the host's", target: plainTarget{}, fault: "net.delay", disk: plan.DiskPlain, want: cluster.DiskPlain},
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
