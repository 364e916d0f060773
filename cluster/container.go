package cluster

import (
	"slices"

	"brownout/internal/plan"
)

// An Instance holds the name and the static addresses of one node of a [Container].
type Instance = plan.Instance

// instanceOf returns the name and static addresses that a target's container specifies for node k of its group.
func instanceOf(t Target, k int) Instance {
	if f, ok := t.(Furnished); ok {
		if c := f.Furniture().Container; c != nil && k < len(c.Instances) {
			return c.Instances[k]
		}
	}
	return Instance{}
}

// Limits are the resource limits that a node has while no fault is active; 0 means no limit. A fault can only lower
// them.
type Limits struct {
	CPUs        float64
	MemoryBytes int64
	Pids        int64
}

// sandboxOptions returns the mounts, host names and limits that the node's target requests for its sandbox. ok is false
// if the target requests none, because it does not implement [Furnished].
func (n *Node) sandboxOptions() (f Furniture, ok bool) {
	t, ok := n.Target().(Furnished)
	if ok {
		f = t.Furniture()
	}
	return f, ok
}

// hostNames returns the names that resolve to the node.
func (n *Node) hostNames() []string {
	if n.isSpare() { // a spare node does not run yet, so the service's names must not resolve to it
		return []string{n.name}
	}
	f, _ := n.sandboxOptions()
	var names []string
	for _, name := range append([]string{n.name, f.Hostname, n.instance.Name}, f.Aliases...) {
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
