package cgroup

// LiftCPUQuota removes the group's CPU quota, including the quota of the [Baseline]. The next change of the quota
// applies the baseline again.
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
