package requests

import (
	"maps"
	"slices"
	"strings"
	"sync"
)

// A Runtime holds the facts about a process's language runtime that the kernel's events do not reveal.
type Runtime struct {
	IsGo bool
	// HasGCThreads is set for a JVM whose garbage collector has threads of its own, which is any but the Serial GC.
	HasGCThreads bool
	// GILStart and GILEnd are the address range that contains the futexes of CPython's global interpreter lock (GIL).
	GILStart, GILEnd uint64
}

// A process holds the state that the threads of a traced process share.
type process struct {
	// runtime returns the process's language runtime. The first call looks it up, so that processes for which it does
	// not matter cost nothing.
	runtime     func() Runtime
	gilReleases []gilRelease // in time order
	gcWorkers   []*thread    // the threads that do the work of a JVM's GC pauses, as far as they have been seen
}

// A processTable holds the traced processes by their IDs.
type processTable struct {
	byPID       map[uint32]*process
	findRuntime func(pid int) Runtime // nil if no runtime is known
}

// SetRuntimeFinder sets the function that looks up the language runtime of a process. The tracker calls it at most once
// for each program that a process executes. Call SetRuntimeFinder before adding events.
func (tracker *Tracker) SetRuntimeFinder(find func(pid int) Runtime) {
	tracker.processes.findRuntime = find
}

func (all *processTable) findOrAdd(pid uint32) *process {
	if all.byPID == nil {
		all.byPID = map[uint32]*process{}
	}
	if all.byPID[pid] == nil {
		all.byPID[pid] = &process{}
		all.forgetRuntime(pid)
	}
	return all.byPID[pid]
}

// forgetRuntime makes a process look up its runtime again, because the process may now execute another program.
func (all *processTable) forgetRuntime(pid uint32) {
	p := all.findOrAdd(pid)
	p.runtime = sync.OnceValue(func() Runtime {
		if all.findRuntime == nil {
			return Runtime{}
		}
		return all.findRuntime(int(pid))
	})
}

// trim drops the processes that have none of the given threads, and the records from before a time.
func (all *processTable) trim(threads map[uint32]*thread, before int64) {
	inUse := map[*process]bool{}
	for _, t := range threads {
		inUse[t.process] = true
	}
	maps.DeleteFunc(all.byPID, func(_ uint32, p *process) bool { return !inUse[p] })
	for _, p := range all.byPID {
		old := max(p.gilReleaseIndexAfter(before), len(p.gilReleases)-maxSpansPerThread)
		if old > 0 && old >= len(p.gilReleases)/2 {
			p.gilReleases = slices.Clone(p.gilReleases[old:])
		}
		p.gcWorkers = slices.DeleteFunc(p.gcWorkers, func(t *thread) bool { return t.exited || t.process != p })
	}
}

func hasAnyPrefix(name string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}
