package disk

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
	"brownout/internal/faultfs"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/dm"
)

// A throttleFault caps what a node's processes ask of the block device below
// their data. It is never chosen by itself: nodes have such devices only where a
// scenario names the provider.
type throttleFault struct {
	b              *Bench
	kind, provider string
}

func newThrottle(kind, provider string) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &throttleFault{b, kind, provider} }
}

func (f *throttleFault) Probe(context.Context) error {
	version := 2
	other := "blkio.throttle"
	if f.provider == other {
		version = 1
		other = "io.max"
	}
	h, err := tenant.Controller("io", version, f.kind+" by "+f.provider, other)
	if err != nil {
		return err
	}
	if err := cluster.ProbeLoop(); err != nil {
		return err
	}
	if f.b.Bench != nil && f.b.Cluster != nil {
		for _, n := range f.b.Cluster.Nodes() {
			if !n.OwnDisk() {
				return &fault.Unsupported{
					What: f.kind + " by " + f.provider, Why: "the nodes' data is not on dedicated block devices",
					Cure: "name the provider in a scenario whose other faults do not need slowfs: its nodes then get block devices",
				}
			}
		}
	}
	return tenant.WithProbeGroup(f.b.Bench, h, tryThrottle)
}

// tryThrottle limits a group on a device that nobody else uses.
func tryThrottle(g *cgroup.Group) (err error) {
	file, err := os.CreateTemp("", "bo-throttle-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close(), os.Remove(file.Name())) }()
	if err := file.Truncate(1 << 20); err != nil {
		return err
	}
	loop, err := dm.Attach(file.Name())
	if err != nil {
		return err
	}
	defer loop.Close()
	var st unix.Stat_t
	if err := unix.Stat(loop.Path(), &st); err != nil {
		return fmt.Errorf("stat %s: %w", loop.Path(), err)
	}
	return errors.Join(g.SetIOLimit(st.Rdev, cgroup.IOLimit{WriteBytes: 1 << 20}), g.SetIOLimit(st.Rdev, cgroup.IOLimit{}))
}

func (f *throttleFault) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return f.b.throttles.Inject(ctx, site.Nodes, d, f.limitOf)
}

// limitOf is what a dose asks for. A device has a limit for each direction, and
// knows nothing of other operations.
func (f *throttleFault) limitOf(d fault.Dose) (l cgroup.IOLimit, err error) {
	op, bytes, ops := diskOp(d), int64(d.Float("limit_bytes_per_s")), int64(d.Float("limit"))
	if err := fault.Cannot(f.kind, f.provider, d); err != nil {
		return l, err
	}
	switch {
	case f.kind == "disk.rate" && bytes < 4096:
		return l, fault.Refuse("use 4KiB/s or more", "limit of %d bytes/s is too low", bytes)
	case f.kind == "disk.rate" && op == faultfs.Read:
		l.ReadBytes = bytes
	case f.kind == "disk.rate":
		l.WriteBytes = bytes
	case op == faultfs.Read:
		l.ReadOps = ops
	default:
		l.WriteOps = ops
	}
	return l, nil
}

// setThrottle makes the lowest of the limits that are asked for the node's own.
func (b *Bench) setThrottle(_ context.Context, n *cluster.Node, asked []cgroup.IOLimit) error {
	dev, err := DeviceOf(n)
	if err != nil {
		return err
	}
	var all cgroup.IOLimit
	lower := func(l *int64, v int64) {
		if v > 0 && (*l == 0 || v < *l) {
			*l = v
		}
	}
	for _, a := range asked {
		lower(&all.ReadBytes, a.ReadBytes)
		lower(&all.WriteBytes, a.WriteBytes)
		lower(&all.ReadOps, a.ReadOps)
		lower(&all.WriteOps, a.WriteOps)
	}
	return n.Group().SetIOLimit(dev, all)
}

// DeviceOf returns the number of the block device that holds a node's data.
func DeviceOf(n *cluster.Node) (uint64, error) {
	var st unix.Stat_t
	if err := unix.Stat(n.Data(), &st); err != nil {
		return 0, fmt.Errorf("find the device of %s: %w", n.Name(), err)
	}
	return st.Dev, nil
}

// ownDisks reports whether the nodes have block devices of their own, where
// only the device can be limited.
func (b *Bench) ownDisks(site fault.Site) bool {
	nodes, err := b.Nodes(site.Nodes)
	return err == nil && len(nodes) > 0 && nodes[0].OwnDisk()
}
