package hunt

import (
	"path"
	"slices"

	"brownout/internal/sys/symbols"
	"brownout/internal/sys/tracer"
)

// nodePrograms holds the executables and libraries of each node. They remain readable after the nodes have stopped.
type nodePrograms struct {
	cache  symbols.ProgramCache
	byNode map[string]symbols.Programs
}

func (p *nodePrograms) add(node string, pids []int) {
	if p.byNode == nil {
		p.byNode = map[string]symbols.Programs{}
	}
	for _, pid := range pids {
		for _, program := range p.cache.MappedBy(pid) {
			if !slices.Contains(p.byNode[node], program) {
				p.byNode[node] = append(p.byNode[node], program)
			}
		}
	}
}

// holdableName returns the name by which code.delay finds one of a node's functions, or "" if it cannot hold it.
func (p *nodePrograms) holdableName(node, function string) string {
	programs := p.byNode[node]
	sites := programs.Lookup(function)
	if len(sites) == 0 || len(sites) > tracer.MaxBreakpoints {
		return ""
	}

	short := programs.ShortName(function)
	if majorVersion.MatchString(short) { // "v3" does not say which package it is
		return path.Base(path.Dir(packageOf(function))) + "/" + short
	}
	return short
}
