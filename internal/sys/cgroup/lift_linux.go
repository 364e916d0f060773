package cgroup

// LiftCPUQuota removes the CPU quota, that of the [Baseline] too. The next change of the quota applies the baseline
// again.
func (g *Group) LiftCPUQuota() error {
	defer g.changing()()
	q, err := g.CPUQuota()
	if err != nil {
		return err
	}
	dir, version, err := g.Dir("cpu")
	if err != nil {
		return err
	}
	q.Quota = -1
	if version == 2 {
		return g.setQuota2(q)
	}
	return g.setQuota1(dir, q)
}
