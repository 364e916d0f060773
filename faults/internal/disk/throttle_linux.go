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

// A throttleProvider limits the I/O of a node's cgroup on the block device below its data. It is never selected
// automatically, because nodes have such devices only if a scenario names the provider.
type throttleProvider struct {
	b              *Bench
	kind, provider string
}

func newThrottleProvider(kind, provider string) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &throttleProvider{b, kind, provider} }
}

func (p *throttleProvider) Probe(context.Context) error {
	version := 2
	other := "blkio.throttle"
	if p.provider == other {
		version = 1
		other = "io.max"
	}
	h, err := tenant.RequireController("io", version, p.kind+" by "+p.provider, other)
	if err != nil {
		return err
	}
	if err := cluster.ProbeLoop(); err != nil {
		return err
	}
	if p.b.Bench != nil && p.b.Cluster != nil {
		for _, n := range p.b.Cluster.Nodes() {
			if !n.OwnDisk() {
				return &fault.Unsupported{
					What: p.kind + " by " + p.provider, Why: "the nodes' data is not on dedicated block devices",
					Cure: "name the provider in a scenario whose other faults do not need slowfs: its nodes then get block devices",
				}
			}
		}
	}
	return tenant.WithProbeGroup(p.b.Bench, h, tryThrottle)
}

// tryThrottle checks that a cgroup can be throttled, on a temporary loop device.
func tryThrottle(g *cgroup.Group) (err error) {
	file, err := os.CreateTemp("", "bo-throttle-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close(), os.Remove(file.Name())) }()
	if err := file.Truncate(1 << 20); err != nil {
		return err
	}
	loop, err := dm.AttachLoop(file.Name())
	if err != nil {
		return err
	}
	defer loop.Close()
	var st unix.Stat_t
	if err := unix.Stat(loop.Path(), &st); err != nil {
		return fmt.Errorf("stat %s: %w", loop.Path(), err)
	}
	return errors.Join(g.SetIOLimit(st.Rdev, cgroup.IOLimit{WriteBytes: 1 << 20}),
		g.SetIOLimit(st.Rdev, cgroup.IOLimit{}))
}

func (p *throttleProvider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return p.b.ioLimits.Inject(ctx, site.Nodes, d, p.limitOf)
}

// limitOf returns the I/O limit that the fault parameters d request. A device has one limit for reads and one for
// writes, and none for other operations.
func (p *throttleProvider) limitOf(d fault.Dose) (l cgroup.IOLimit, err error) {
	op, bytes, ops := diskOp(d), int64(d.Float("limit_bytes_per_s")), int64(d.Float("limit"))
	if err := fault.CheckParamsSupported(p.kind, p.provider, d); err != nil {
		return l, err
	}
	switch {
	case p.kind == "disk.rate" && bytes < 4096:
		return l, fault.ErrorWithRemedy("use 4KiB/s or more", "limit of %d bytes/s is too low", bytes)
	case p.kind == "disk.rate" && op == faultfs.Read:
		l.ReadBytes = bytes
	case p.kind == "disk.rate":
		l.WriteBytes = bytes
	case op == faultfs.Read:
		l.ReadOps = ops
	default:
		l.WriteOps = ops
	}
	return l, nil
}

// applyIOLimits applies the lowest of the requested limits to a node's cgroup.
func (b *Bench) applyIOLimits(_ context.Context, n *cluster.Node, requested []cgroup.IOLimit) error {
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
	for _, a := range requested {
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

// haveOwnDisks reports whether the nodes have their own block devices, in which case only the device can be limited.
func (b *Bench) haveOwnDisks(site fault.Site) bool {
	nodes, err := b.Nodes(site.Nodes)
	return err == nil && len(nodes) > 0 && nodes[0].OwnDisk()
}
