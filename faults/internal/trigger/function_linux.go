package trigger

import (
	"context"
	"fmt"
	"path"
	"slices"
	"syscall"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/sys/symbols"
	"brownout/internal/sys/uprobe"
)

// maxFunctions limits the number of functions that one name may match, because detaching the uprobe of each function
// takes 0.1 s.
const maxFunctions = 16

// A functionTrigger stops the node's process at the entry of a function.
type functionTrigger struct {
	node          *cluster.Node
	spec          *plan.Trigger
	programs      []*symbols.Program
	functionNames []string
	trap          *uprobe.Trap
	faultPauses   bool // true if the fault sends SIGSTOP itself, so that healing the fault resumes the process
	callCount     int
}

// prepareFunctions reads the symbols of the nodes' programs while they are running, because a trigger may later be
// armed on a node that is down.
func (ts *Triggers) prepareFunctions() error {
	if err := uprobe.Probe(); err != nil {
		return err
	}
	for _, n := range ts.cluster.Boxes() {
		ts.programsOf(n)
	}
	return nil
}

// programsOf returns the executables and libraries that a node has been seen to run.
func (ts *Triggers) programsOf(n *cluster.Node) []*symbols.Program {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	pids, _ := n.Pids() // there are no pids while the node is down
	for _, pid := range pids {
		for _, p := range ts.programs.MappedBy(pid) {
			if !slices.Contains(ts.programsByNode[n.Name()], p) {
				ts.programsByNode[n.Name()] = append(ts.programsByNode[n.Name()], p)
			}
		}
	}
	return slices.Clone(ts.programsByNode[n.Name()])
}

func (ts *Triggers) armFunctionTrigger(
	n *cluster.Node, f plan.Fault, fire func(string),
) (_ fault.ArmedTrigger, err error) {
	t := &functionTrigger{node: n, spec: f.When, programs: ts.programsOf(n), faultPauses: f.Provider == "sigstop"}
	var sites []uprobe.Site
	for _, p := range t.programs {
		entries, err := p.Entries(f.When.Function)
		if err != nil {
			return nil, &fault.NoEventError{Why: n.Name() + ": " + err.Error()}
		}
		for _, e := range entries {
			t.functionNames = append(t.functionNames, e.Name)
			sites = append(sites, uprobe.Site{Path: p.Path(), Offset: e.Offset})
		}
	}
	switch {
	case len(sites) == 0:
		return nil, &fault.NoEventError{
			Similar: t.similarFunctions(),
			Why: n.Name() + " has no function with that name; " +
				"inlined functions, Java methods, and those of stripped C programs or of programs without valid section " +
				"headers have no address",
		}
	case len(sites) > maxFunctions:
		return nil, &fault.NoEventError{Similar: t.functionNames, Why: fmt.Sprintf(
			"%d functions have that name (at most %d); write more of it", len(sites), maxFunctions)}
	}
	t.trap, err = uprobe.StopAtNthHit(n.InitPid(), sites, f.When.Nth,
		func(site int) { fire("call of " + t.functionNames[site]) })
	return t, err
}

func (t *functionTrigger) Release(context.Context) {
	for _, count := range []func() int{t.trap.Disarm, t.trap.Close} {
		before := t.callCount
		t.callCount = count()
		if before < t.spec.Nth && t.callCount >= t.spec.Nth && !t.faultPauses {
			pids, _ := t.node.Pids() // the fault may have killed the processes
			for _, pid := range pids {
				_ = syscall.Kill(pid, syscall.SIGCONT)
			}
		}
	}
}

func (t *functionTrigger) Similar(context.Context) []string {
	if t.callCount > 0 {
		return describeTooFew(t.callCount, t.spec.Nth)
	}
	return append([]string{t.functionNames[0] + " exists, but was not called"}, t.similarFunctions()...)
}

// similarFunctions describes the other functions whose names are similar to the requested name, with the most similar
// first.
func (t *functionTrigger) similarFunctions() (out []string) {
	type scored struct {
		name  string
		score float64
	}
	var all []scored
	for _, p := range t.programs {
		for name := range p.Names() {
			short := path.Base(name)
			if s := similarity(t.spec.Function, short); s >= 0.5 && !slices.Contains(t.functionNames, name) {
				all = append(all, scored{name, s + similarity(short, t.spec.Function)/2})
			}
		}
	}
	sortByScore(all, func(s scored) float64 { return s.score })
	for _, s := range all {
		out = append(out, "function "+s.name)
	}
	return out
}
