package cgroup

import (
	"path/filepath"
	"strings"

	"brownout/internal/sys/proc"
)

// settingFiles lists, by controller, the files that hold a group's limits and weights. Only the files of the
// controller's cgroup version exist on a host.
var settingFiles = map[string][]string{
	"cpu": {
		"cpu.cfs_quota_us", "cpu.cfs_period_us", "cpu.cfs_burst_us", "cpu.shares", "cpu.max", "cpu.max.burst",
		"cpu.weight", "cpu.idle",
	},
	"cpuset": {"cpuset.cpus"},
	"memory": {"memory.limit_in_bytes", "memory.max", "memory.high"},
	"io": {
		"blkio.throttle.read_bps_device", "blkio.throttle.write_bps_device", "blkio.throttle.read_iops_device",
		"blkio.throttle.write_iops_device",
		"io.max",
	},
}

// Settings returns the limits and weights of the given controllers, by file name. ownChanges counts the changes made
// through this Group. If values differs between two calls while ownChanges does not, another program has changed the
// settings.
func (g *Group) Settings(controllers ...string) (values map[string]string, ownChanges int) {
	g.changeMu.Lock()
	defer g.changeMu.Unlock()
	values = map[string]string{}
	for _, c := range controllers {
		dir, _, err := g.Dir(c)
		if err != nil {
			continue
		}
		for _, file := range settingFiles[c] {
			if b, err := proc.ReadFile(filepath.Join(dir, file)); err == nil {
				values[file] = strings.TrimSpace(string(b))
			}
		}
	}
	return values, g.numChanges
}

// beginChange takes a lock for the change of a setting, so that [Group.Settings] never sees a partial change. Call
// endChange when the change is complete.
func (g *Group) beginChange() (endChange func()) {
	g.changeMu.Lock()
	return func() {
		g.numChanges++
		g.changeMu.Unlock()
	}
}

// Threads returns the IDs of the group's threads in the v1 hierarchy of a controller. ok is false if the controller is
// in v2, where all threads stay in their process's group.
func (g *Group) Threads(controller string) (tids []int, ok bool) {
	dir := g.v1Path(controller)
	if dir == "" {
		return nil, false
	}
	tids, err := readPids(nil, filepath.Join(dir, "tasks"))
	return tids, err == nil
}
