package faults

import (
	"context"
	"errors"
	"fmt"

	"brownout/cluster"
	"brownout/faults/internal/cpu"
	"brownout/faults/internal/disk"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/fix"
	"brownout/faults/internal/nemesis"
	"brownout/faults/internal/net"
	"brownout/faults/internal/tenant"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
)

type (
	// A Bed is where a [Nemesis] plays.
	Bed = fault.Bed

	// A Place is one end of a path that is measured.
	Place = net.Place
	// Places are the ends of paths by their names.
	Places = net.Places
	// A Path is what was measured of the way from one place to another.
	Path = net.Path
	// PathOptions say how a path is measured.
	PathOptions = net.PathOptions
)

// NewNemesis returns a nemesis for a cluster that is up, with the healthy
// state of its links in force. Faults added by hand end with ctx; [Nemesis.Close]
// must be called in any case.
func NewNemesis(ctx context.Context, bed Bed) (*Nemesis, error) {
	b := fault.NewBench(bed, table).WithFixes(fix.All)
	b.Played = true
	if err := net.At(b).ApplyProfile(ctx); err != nil {
		return nil, fmt.Errorf("apply the healthy links' profile: %w", err)
	}
	return nemesis.New(ctx, b, bed.Clock, bed.Seed, bed.Emit, cpu.At(b).WatchDemand), nil
}

// ProbePath measures the links between two places, there and back.
func ProbePath(ctx context.Context, at Places, a, b string, opt PathOptions) ([]Path, error) {
	return net.ProbePath(ctx, at, a, b, opt)
}

// BlockFor says what block devices the nodes must have before they start, for
// faults that name a provider which hurts those: see [cluster.Config].
func BlockFor(fs []plan.Fault) string { return fault.DisksFor(table, fs, true).Block }

// Needs says what disks the nodes must have before they start, for faults that are to be
// played on them: see [cluster.Config].
func Needs(fs []plan.Fault) cluster.Disk {
	return disksFor(fs, !errors.Is(faultfs.Probe(), errors.ErrUnsupported))
}

func disksFor(fs []plan.Fault, slowfs bool) cluster.Disk {
	d := fault.DisksFor(table, fs, slowfs)
	d.Keep = disk.KeepFor(fs)
	return d
}

// NeedsOnPlain is [Needs] for nodes whose data shall lie on the host's file system as it is.
func NeedsOnPlain(fs []plan.Fault) cluster.Disk {
	d := disksFor(fs, false)
	if d.Disk == cluster.DiskAny {
		d.Disk = cluster.DiskPlain
	}
	return d
}

// DiskCost says in words what the nodes pay, on this host and now, for disks
// that can be hurt. It is "" where the targets have their disks to themselves.
func DiskCost(ctx context.Context, c *cluster.Cluster) (string, error) { return disk.DiskCost(ctx, c) }

// Helper processes: this program, started again under another name.

// SpinMain is "brownout _spin", which wants all the CPU time that it can get.
func SpinMain(args []string) int { return cpu.SpinMain(args) }

// TenantMain is "brownout _tenant", which eats what it is told to.
func TenantMain(args []string) int { return tenant.TenantMain(args) }

// FileProbeMain is "brownout _fileprobe", which times operations on a disk.
func FileProbeMain(args []string) int { return disk.FileProbeMain(args) }

// FloodMain is the process that floods links.
func FloodMain(args []string) int { return net.FloodMain(args) }
