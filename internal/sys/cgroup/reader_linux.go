package cgroup

import (
	"fmt"
	"os"
	"time"

	"brownout/internal/sys/proc"
)

// A Reader reads the statistics of any cgroup, not only those that brownout created. Unlike a [Group], it cannot change
// the cgroup.
type Reader struct{ statsSource }

// A statsSource has the read-only methods of a [Group].
type statsSource interface {
	StatBy(files *proc.Reader) (Stat, error)
	PidsBy(files *proc.Reader) ([]int, error)
	FrozenBy(files *proc.Reader) (bool, error)
	FrozenTime(files *proc.Reader) (time.Duration, bool)
}

// Reader returns a read-only view of the group.
func (g *Group) Reader() *Reader { return &Reader{g} }

// Reader opens any cgroup by its path in /proc/PID/cgroup, such as /system.slice/etcd.service.
// Read-only hierarchies work too. The error matches [os.ErrNotExist] if no hierarchy has the cgroup.
func (h *Host) Reader(path string) (*Reader, error) {
	g := h.existingGroup(path)
	if g.dirs == nil {
		return nil, fmt.Errorf("open cgroup %s: %w", path, os.ErrNotExist)
	}
	return g.Reader(), nil
}
