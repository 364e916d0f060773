package cpu

import (
	"context"
	"errors"
	"slices"
	"syscall"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/sys/bpf"
)

// RemoveQuotas removes every CPU quota of these nodes until the returned injection is healed.
func (b *Bench) RemoveQuotas(ctx context.Context, nodes []string) (fault.Injection, error) {
	return b.quotas.Inject(ctx, nodes, nil, func(fault.Dose) (quota, error) { return quota{unlimited: true}, nil })
}

func anyUnlimited(requested []quota) bool {
	return slices.ContainsFunc(requested, func(q quota) bool { return q.unlimited })
}

// ApplySlowdown applies the BPF slowdown s to the cgroups of these nodes until the returned injection is healed.
func (b *Bench) ApplySlowdown(ctx context.Context, s *bpf.CPUSlowdown, nodes []string) (fault.Injection, error) {
	l := &fault.RequestLedger[string, bool]{}
	l.Apply = fault.ApplyPerNode(b.Bench, func(_ context.Context, n *cluster.Node, requested []bool) error {
		id, err := cgroupID(n)
		if err != nil {
			return err
		}
		if len(requested) == 0 {
			return s.Remove(id)
		}
		return s.Add(id)
	})
	return l.Inject(ctx, nodes, nil, func(fault.Dose) (bool, error) { return true, nil })
}

// cgroupID returns the id of a node's v2 cgroup, which is the inode number of its directory.
func cgroupID(n *cluster.Node) (uint64, error) {
	dir, err := n.Group().V2Dir()
	if err != nil {
		return 0, err
	}
	if dir == nil {
		return 0, errors.New("the host has no cgroup v2 hierarchy; mount one at /sys/fs/cgroup/unified")
	}
	defer dir.Close()
	var st syscall.Stat_t
	err = syscall.Fstat(int(dir.Fd()), &st)
	return st.Ino, err
}
