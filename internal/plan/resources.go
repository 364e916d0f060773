package plan

import (
	"cmp"
	"time"
)

// Resources are the limits that a node has without any fault, like those of a pod or a cloud volume. A zero field means
// no limit.
type Resources struct {
	CPU         float64       `json:"cpu_percent,omitempty"` // 100 is one CPU
	MemoryBytes int64         `json:"memory_bytes,omitempty"`
	Latency     time.Duration `json:"disk_latency_ns,omitempty"` // delay added to each fsync and each uncached read
	IOPS        int64         `json:"disk_iops,omitempty"`
	Bandwidth   int64         `json:"disk_bytes_per_s,omitempty"`
	Files       int64         `json:"files,omitempty"` // the maximum number of open file descriptors of each process
}

// LimitsDisk reports whether r sets a disk limit, which requires slowfs.
func (r Resources) LimitsDisk() bool { return r.Latency > 0 || r.IOPS > 0 || r.Bandwidth > 0 }

// Over returns r with its zero fields taken from base.
func (r Resources) Over(base Resources) Resources {
	return Resources{
		cmp.Or(r.CPU, base.CPU), cmp.Or(r.MemoryBytes, base.MemoryBytes),
		cmp.Or(r.Latency, base.Latency), cmp.Or(r.IOPS, base.IOPS), cmp.Or(r.Bandwidth, base.Bandwidth),
		cmp.Or(r.Files, base.Files),
	}
}

// ResourceMap holds resources by the name of a node, the name of a group, or [AllNodes].
type ResourceMap map[string]Resources

// AllNodes is the name that stands for every node.
const AllNodes = "all"

// Of returns the resources of a node. Each field comes from the node's own entry, or else from its group's entry, or
// else from the entry for [AllNodes].
func (m ResourceMap) Of(node, group string) Resources {
	return m[node].Over(m[group]).Over(m[AllNodes])
}

// LimitsDisk reports whether any node needs slowfs for its resources.
func (m ResourceMap) LimitsDisk() bool {
	for _, r := range m {
		if r.LimitsDisk() {
			return true
		}
	}
	return false
}

// Values of [Target.Placement].
const (
	PlacementAuto = "auto" // separate CPUs for the testbed and for each node, if the host has enough
	PlacementOff  = "off"
)
