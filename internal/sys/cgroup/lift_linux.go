package cgroup

// LiftCPUQuota removes the CPU quota, that of the [Baseline] too. The next change of the quota applies the baseline
// again.
func (g *Group) LiftCPUQuota() error {
	defer g.beginChange()()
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
		return g.setQuotaV2(q)
	}
	return g.setQuotaV1(dir, q)
}
