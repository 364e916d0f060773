package fault

import (
	"slices"
	"sync"

	"brownout/cluster"
	"brownout/internal/sys/symbols"
)

// NodePrograms remembers the symbols of the nodes' programs, so that a function can be found while its node is down.
// The zero value is ready for use. It is safe for concurrent use.
type NodePrograms struct {
	mu     sync.Mutex
	cache  symbols.ProgramCache
	byNode map[string]symbols.Programs
}

// Of returns the executables and libraries that a node runs, or ran at an earlier call.
func (p *NodePrograms) Of(n *cluster.Node) symbols.Programs {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byNode == nil {
		p.byNode = map[string]symbols.Programs{}
	}

	pids, _ := n.ProgramPids() // there are none while the node is down
	for _, pid := range pids {
		for _, program := range p.cache.MappedBy(pid) {
			if !slices.Contains(p.byNode[n.Name()], program) {
				p.byNode[n.Name()] = append(p.byNode[n.Name()], program)
			}
		}
	}
	return slices.Clone(p.byNode[n.Name()])
}
