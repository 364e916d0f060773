package cgroup

import (
	"fmt"
	"path/filepath"
	"strconv"
)

// A Baseline holds a group's permanent resource limits, which apply when no fault lowers them. A value of 0 means no
// limit.
type Baseline struct {
	CPUs        float64
	MemoryBytes int64
	Pids        int64
}

// SetBaseline applies limits that later calls on g can lower but not raise. Clearing a CPU quota or a memory limit
// restores the baseline's limit. Call SetBaseline before other goroutines use g.
func (g *Group) SetBaseline(b Baseline) error {
	if b.CPUs > 0 {
		q, err := QuotaFor(100*b.CPUs, DefaultPeriod)
		if err == nil {
			err = g.setQuota(q)
		}
		if err != nil {
			return err
		}
		g.baseQuota = g.withinAncestorQuotas(q)
	}
	if b.MemoryBytes > 0 {
		if err := g.SetMemoryLimit(b.MemoryBytes); err != nil {
			return err
		}
		g.baseMemory = b.MemoryBytes
	}
	if b.Pids > 0 {
		dir, _, err := g.Dir("pids")
		if err == nil {
			err = write(filepath.Join(dir, "pids.max"), strconv.FormatInt(b.Pids, 10))
		}
		if err != nil {
			return fmt.Errorf("limit group %s to %d tasks: %w", g.name, b.Pids, err)
		}
	}
	return nil
}

// AtOwnQuota reports whether the group has a [Baseline] CPU quota, and its current quota equals that baseline.
func (g *Group) AtOwnQuota() bool {
	if g.baseQuota == (Quota{}) {
		return false
	}
	q, err := g.CPUQuota()
	return err == nil && q == g.baseQuota
}

// A View describes a group's directory in one cgroup hierarchy, from which a program can read the group's limits.
type View struct {
	Path        string
	Controllers []string // the controllers of a v1 hierarchy; nil on v2
}

// Views returns the directories in which a program finds the group's limits: those of the v1 controllers, or the v2
// directory if there are none.
func (g *Group) Views() (views []View) {
	for _, d := range g.dirs {
		if d.hierarchy.version == 1 && len(d.hierarchy.controllers) > 0 {
			views = append(views, View{d.path, d.hierarchy.controllers})
		}
	}
	if views == nil && g.v2Path() != "" {
		return []View{{Path: g.v2Path()}}
	}
	return views
}
