package trigger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/nearest"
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
	programs      symbols.Programs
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
		ts.programs.Of(n)
	}
	return nil
}

func (ts *Triggers) armFunctionTrigger(
	n *cluster.Node, f plan.Fault, fire func(string),
) (_ fault.ArmedTrigger, err error) {
	t := &functionTrigger{node: n, spec: f.When, programs: ts.programs.Of(n), faultPauses: f.Provider == "sigstop"}
	sites, err := t.findSites()
	if err != nil {
		return nil, err
	}
	t.trap, err = uprobe.StopAtNthHit(n.InitPid(), sites, f.When.Nth,
		func(site int) { fire("call of " + t.functionNames[site]) })
	return t, err
}

// CheckFunction returns an error unless the function of a trigger is in the programs of some node.
func (ts *Triggers) CheckFunction(spec *plan.Trigger) (err error) {
	for _, n := range ts.cluster.Boxes() {
		t := &functionTrigger{node: n, spec: spec, programs: ts.programs.Of(n)}
		_, ofNode := t.findSites()
		if ofNode == nil {
			return nil
		}
		err = cmp.Or(err, ofNode)
	}

	if missing, ok := errors.AsType[*fault.NoEventError](err); ok && missing.Similar != nil {
		const maxSuggestions = 5
		return fmt.Errorf("%w; %s", err, nearest.DidYouMean(missing.Similar[:min(len(missing.Similar), maxSuggestions)]))
	}
	return err
}

func (t *functionTrigger) findSites() ([]uprobe.Site, error) {
	n := t.node
	var sites []uprobe.Site
	for _, p := range t.programs {
		entries, err := p.Entries(t.spec.Function)
		if err != nil {
			return nil, &fault.NoEventError{Why: n.Name() + ": " + err.Error() + "; a trigger on a file or a log line needs no symbols"}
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
	return sites, nil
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
	for _, name := range t.programs.Similar(t.spec.Function) {
		if !slices.Contains(t.functionNames, name) {
			out = append(out, "function "+name)
		}
	}
	return out
}
