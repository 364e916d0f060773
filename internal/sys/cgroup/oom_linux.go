package cgroup

import "brownout/internal/sys/proc"

// An OOM holds a group's out-of-memory counters. They distinguish a kill at the group's own memory limit from a kill
// caused by the host or by an ancestor's limit.
type OOM struct {
	Kills uint64 // number of the group's processes killed by any OOM killer
	// AtLimit is the number of allocations that the group's own limit refused. On v1, it includes allocations that
	// succeeded after reclaim.
	AtLimit uint64
	Limit   int64 // the group's own memory limit in bytes, or [NoMemoryLimit]
}

// OOM reads the group's out-of-memory counters.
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
