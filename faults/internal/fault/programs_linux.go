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
	p.Running(n)
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.byNode[n.Name()])
}

// Running returns the executables and libraries that a node runs now.
func (p *NodePrograms) Running(n *cluster.Node) (running symbols.Programs) {
	p.mu.Lock()
	defer p.mu.Unlock()
	pids, _ := n.ProgramPids() // there are none while the node is down
	for _, pid := range pids {
		running = appendNew(running, p.cache.MappedBy(pid))
	}

	if p.byNode == nil {
		p.byNode = map[string]symbols.Programs{}
	}
	p.byNode[n.Name()] = appendNew(p.byNode[n.Name()], running)
	return running
}

func appendNew(list, more symbols.Programs) symbols.Programs {
	for _, program := range more {
		if !slices.Contains(list, program) {
			list = append(list, program)
		}
	}
	return list
}
