package stacks

import (
	"slices"

	"brownout/internal/run"
	"brownout/internal/sys/perf"
	"brownout/internal/sys/symbols"
)

// completeStack returns the addresses of a perf record. The kernel follows only frame pointers, which CPython and most
// shared libraries lack, so it unwinds the record's copy of the stack unless the process is a Go program.
func (p *process) completeStack(r perf.Record) perf.Stack {
	u := r.User
	if len(u.Memory) == 0 || p.symbols.IsGo() {
		return r.Stack
	}
	return r.Stack.WithUserAddresses(p.symbols.UnwindCopy(u.BP, u.SP, u.PC, u.Memory, r.Stack.UserAddresses()))
}

// addOnCPUSample counts a sample of a running thread. period is the time that the sample stands for.
func (p *process) addOnCPUSample(r perf.Record, st *stack, period int64) {
	st.onCPUTime += period
	if t := p.threads[r.TID]; t != nil {
		t.idlePolls = 0
		t.hasRun = true
	}
	// In Node.js, the main thread serves the requests. In CPython, a collection on any thread stops all of them.
	if vm := p.symbols.VM(); (vm == symbols.NodeJS && r.TID == r.PID) || vm == symbols.Python {
		p.onCPUSamples = append(p.onCPUSamples, timedSample{r.Time, r.TID, st})
	}
}

// refreshNames updates the names of the process's generated code. It then discards the names of the cached stacks,
// since their addresses may have got a name or a different one.
func (p *process) refreshNames() {
	if !p.symbols.RefreshGeneratedNames() {
		return
	}
	for _, st := range p.stacks {
		st.frames = ""
	}
	for _, t := range p.threads {
		for _, st := range t.recentStacks {
			if st != nil {
				st.frames = ""
			}
		}
	}
}

// measureNameCoverage describes the on-CPU samples and the waits since the last emitted sample.
func (p *process) measureNameCoverage(period int64) nameCoverage {
	c := nameCoverage{
		runtime: p.symbols.VM(), hasNames: p.symbols.HasGeneratedNames(),
		isStripped: p.symbols.HasStrippedRuntime(),
	}
	if c.runtime == "" {
		return c
	}
	const minCallers = 3 // every Java method has at least the frames that start its thread
	for _, st := range p.stacks {
		count := int(st.onCPUTime / period)
		if count == 0 {
			continue
		}
		c.samples += count
		addrs := perf.Stack(st.addrs).UserAddresses()
		at := slices.IndexFunc(addrs, p.symbols.IsJITCode)
		if at >= 0 && p.symbols.FunctionName(addrs[at]) == symbols.UnknownFunction {
			c.unnamed += count
		}
		if at >= 0 && len(addrs)-at <= minCallers {
			c.withoutCallers += count
		}
	}
	for _, t := range p.threads {
		for w, ns := range t.waits {
			if w.servingRequest {
				c.requestWaits += int(ns / int64(pollInterval))
			}
		}
	}
	return c
}

// A nodeProfile sums the processes of a node over one interval.
type nodeProfile struct {
	on, off   map[string]int64 // nanoseconds by stack
	pauses    run.Pauses
	missing   []string
	processes []*symbols.Process // the processes that have contributed
}

// addProcess adds a process's stacks since the last emitted sample to its node's profile.
func (s *Sampler) addProcess(p *process, profile *nodeProfile) {
	p.refreshNames()
	missing := p.measureNameCoverage(s.period).missing(s.nodes[p.nodeIndex].Name)
	profile.missing = append(profile.missing, missing...)
	s.sumProcess(p, profile.on, profile.off)
	p.pauses.addPauses(&profile.pauses, p.onCPUSamples, s.period)
	p.onCPUSamples = p.onCPUSamples[:0]
	profile.processes = append(profile.processes, p.symbols)
}

// origins returns a function that finds the origin of a function in any of the node's processes.
func (n *nodeProfile) origins() originFunc {
	known := map[string]symbols.Origin{}
	return func(name string) symbols.Origin {
		origin, ok := known[name]
		if !ok {
			for _, p := range n.processes {
				origin = max(origin, p.Origin(name))
			}
			known[name] = origin
		}
		return origin
	}
}

// fill adds the profile to sample, and the origins to the stacks that sample already has.
func (n *nodeProfile) fill(sample *run.StackSample) {
	origin := n.origins()
	sample.OnCPU = foldStacks(n.on, true, maxOnCPUStacks, origin)
	sample.OffCPU = foldStacks(n.off, false, maxOffCPUStacks, origin)
	for i := range sample.Goroutines {
		sample.Goroutines[i].Origins = origin.letters(sample.Goroutines[i].Frames)
	}
	sample.GCPauses = n.pauses
	slices.Sort(n.missing)
	sample.Missing = append(sample.Missing, slices.Compact(n.missing)...)
}
