package cgroup

import "path/filepath"

// An OOM holds the counters that distinguish a kill at a group's own limit from one by the host or an outer group.
type OOM struct {
	Kills   uint64 // of the group's processes, by any OOM killer
	AtLimit uint64 // allocations that the group's own limit refused; v1 includes those that reclaim then satisfied
	Limit   int64  // or [NoLimit]
}

// OOM reads the group's counters.
func (g *Group) OOM() (o OOM, err error) {
	dir, version, err := g.memory()
	if err != nil {
		return o, err
	}
	if o.Limit, err = g.MemoryLimit(); err != nil {
		return o, err
	}
	if version == 2 {
		kv, err := flat(nil, filepath.Join(dir, "memory.events"))
		return OOM{kv["oom_kill"], kv["oom"], o.Limit}, err
	}
	kv, err := flat(nil, filepath.Join(dir, "memory.oom_control"))
	if err != nil {
		return o, err
	}
	hits, err := readInt(filepath.Join(dir, "memory.failcnt"))
	return OOM{kv["oom_kill"], uint64(hits), o.Limit}, err
}
