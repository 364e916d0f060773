package cgroup

import "brownout/internal/sys/proc"

// An OOM holds the counters that distinguish a kill at a group's own limit from one by the host or an outer group.
type OOM struct {
	Kills   uint64 // number of the group's processes killed by any OOM killer
	AtLimit uint64 // allocations that the group's own limit refused; v1 includes those that reclaim then satisfied
	Limit   int64  // the group's own memory limit in bytes, or [NoLimit]
}

// OOM reads the group's counters.
func (g *Group) OOM(files *proc.Reader) (o OOM, err error) {
	dir, version, err := g.memoryDir()
	if err != nil {
		return o, err
	}
	if o.Limit, err = g.memoryLimit(files); err != nil {
		return o, err
	}
	if version == 2 {
		kv, err := readFlatFile(files, dir+"/memory.events")
		return OOM{kv["oom_kill"], kv["oom"], o.Limit}, err
	}
	kv, err := readFlatFile(files, dir+"/memory.oom_control")
	if err != nil {
		return o, err
	}
	hits, err := readIntWith(files, dir+"/memory.failcnt")
	return OOM{kv["oom_kill"], uint64(hits), o.Limit}, err
}
