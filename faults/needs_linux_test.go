package faults

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
)

func TestDiskSetupIsChosenFromThePlannedFaults(t *testing.T) {
	f := func(kind, provider, op string) plan.Fault {
		return plan.Fault{Kind: kind, Provider: provider, Params: plan.Params{"op": op}}
	}
	slowfs, plain := cluster.DiskSlowFS, cluster.DiskPlain
	fsync := []faultfs.Op{"fsync"}
	for _, tt := range []struct {
		name                          string
		faults                        []plan.Fault
		wantWithFUSE, wantWithoutFUSE cluster.Disk // the expected disks on a host with and without FUSE
	}{
		{
			"no disk fault",
			[]plan.Fault{f("cpu.quota", "", "")},
			cluster.Disk{Disk: cluster.DiskAny, Passthrough: true},
			cluster.Disk{Disk: cluster.DiskAny, Passthrough: true},
		},
		{
			"disk contention works on any disk",
			[]plan.Fault{f("disk.contend", "", "")},
			cluster.Disk{Disk: cluster.DiskAny, Passthrough: true},
			cluster.Disk{Disk: cluster.DiskAny, Passthrough: true},
		},
		{
			"delay with the default provider",
			[]plan.Fault{f("disk.delay", "", "fsync")},
			cluster.Disk{Disk: slowfs, Passthrough: true},
			cluster.Disk{Disk: plain, Passthrough: true, Trap: fsync},
		},
		{
			"delay by FUSE",
			[]plan.Fault{f("disk.delay", "fuse", "fsync")},
			cluster.Disk{Disk: slowfs, Passthrough: true},
			cluster.Disk{Disk: slowfs, Passthrough: true},
		},
		{
			"delay by seccomp",
			[]plan.Fault{f("disk.delay", "seccomp", "write")},
			cluster.Disk{Disk: plain, Trap: []faultfs.Op{"write"}},
			cluster.Disk{Disk: plain, Trap: []faultfs.Op{"write"}},
		},
		{
			"fault that seccomp cannot inject",
			[]plan.Fault{f("disk.delay", "", "fsync"), f("disk.full", "", "")},
			cluster.Disk{Disk: slowfs},
			cluster.Disk{Disk: slowfs, Trap: fsync},
		},
		{
			"ext4 power loss together with a delay",
			[]plan.Fault{f("disk.delay", "", "fsync"), f("power.loss", "ext4", "")},
			cluster.Disk{Disk: plain, Trap: fsync, Loop: true},
			cluster.Disk{Disk: plain, Trap: fsync, Loop: true},
		},
		{
			"first device-mapper fault chooses the file system",
			[]plan.Fault{f("disk.error", "dm-flakey", "fsync"), f("disk.delay", "dm-delay", "fsync")},
			cluster.Disk{Disk: slowfs, Passthrough: true, Block: cluster.BlockBare},
			cluster.Disk{Disk: slowfs, Passthrough: true, Block: cluster.BlockBare},
		},
	} {
		if diff := cmp.Diff(tt.wantWithFUSE, fault.DisksFor(mechanismTable, tt.faults, true)); diff != "" {
			t.Errorf("%s: -want +got\n%s", tt.name, diff)
		}
		if diff := cmp.Diff(tt.wantWithoutFUSE, fault.DisksFor(mechanismTable, tt.faults, false)); diff != "" {
			t.Errorf("%s, without FUSE: -want +got\n%s", tt.name, diff)
		}
	}
}
