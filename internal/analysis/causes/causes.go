// Package causes finds what happened to a store during a slowdown: a change in the demand (overload, a hot key, large
// values), the store's own work (background work, an election, recovery) or errors.
//
// Each finding is a [Trigger], and needs positive evidence in the history, the events or the nodes' logs. A trigger
// has no time of its own. It only annotates the rows that package diagnose has measured.
package causes

import (
	"cmp"
	"io/fs"
	"sync"

	"brownout/internal/history"
	"brownout/internal/run"
)

// Units of time, in ns.
const (
	millisecond = int64(1e6)
	second      = int64(1e9)
)

// A Window is a period of slowdown whose triggers are to be found.
type Window struct {
	run.Span
	Baseline    run.Span // a period without a slowdown; empty if the run has none
	Leader      string   // the leader at the start of the window, if known
	CPUsAreBusy bool     // whether the nodes used about all the CPU time that they can get
	// StoredRate and BaselineStoredRate are the bytes per second that the nodes received from clients and stored.
	StoredRate, BaselineStoredRate float64
}

// A Trigger is an event that can make requests spend more time in some states.
type Trigger struct {
	run.Suspect
	States []run.State // the states in which it can add time
	// Coverage is the fraction of the time in these states that coincides with the trigger.
	Coverage      float64
	MaxWait       float64 // the longest wait of a mean request that it can cause, in ns; 0 if there is no bound
	AddsWork      bool    // whether it can raise the CPU time per request
	FailsRequests bool    // whether it harms clients even if it adds no time
}

// busyStates are the states in which requests wait for a store that has too much to do.
var busyStates = []run.State{
	run.OnCPU, run.Runnable, run.InGC, run.InCodec, run.InDisk, run.OnLocks, run.OnLink, run.OnDownstream, run.Queued,
	run.Unexplained,
}

// Evidence gives access to a run's records of its load and of the store's own work. Each source is read when it is
// first needed, and an unreadable source is treated as empty. A nil *Evidence is valid and finds nothing.
type Evidence struct {
	table            *history.Table
	events           func() *runEvents
	valueSizes       func() valueSizes
	loggedActivities func() []storeActivity // activities found in the nodes' logs
	stackActivities  func() []storeActivity // activities found in the stack samples
}

// NewEvidence returns the evidence of a run. table holds its measured operations and must stay open.
func NewEvidence(fsys fs.FS, table *history.Table) *Evidence {
	e := &Evidence{table: table}
	e.events = sync.OnceValue(func() *runEvents { return readEvents(fsys) })
	e.valueSizes = sync.OnceValue(func() valueSizes { return readValueSizes(fsys, e.events().valueSize) })
	e.loggedActivities = sync.OnceValue(func() []storeActivity { return readActivitiesFromLogs(fsys, e.events()) })
	e.stackActivities = sync.OnceValue(func() []storeActivity { return readActivitiesFromStacks(fsys) })
	return e
}

// Triggers returns the triggers in a window. One that can lead to another comes first, as more writes lead to a
// snapshot.
func (e *Evidence) Triggers(window Window) (out []*Trigger) {
	if e == nil || window.Length() <= 0 {
		return nil
	}

	w := &windowAnalysis{Evidence: e, Window: window, load: e.measureLoad(window.Span)}
	if base := e.measureLoad(window.Baseline); base.offered >= minSampleOps {
		w.baselineLoad = base
	}

	for _, find := range []func() *Trigger{
		w.findOOMKill, w.findProxy, w.findRefusals, w.findDiskError, w.findRecovery,
		w.findHotKey, w.findLargeValues, w.findOverload, w.findBackgroundWork, w.findElection,
	} {
		if t := find(); t != nil {
			out = append(out, t)
		}
	}
	return out
}

// These are the values of a trigger's confidence.
const (
	confidenceLikely   = 0.85 // the trigger began with the slowdown, or affects exactly the slow requests
	confidencePossible = 0.6  // the trigger is present
)

// minSampleOps is the smallest number of operations from which a fraction is meaningful.
const minSampleOps = 10

// A windowAnalysis is a window together with its load.
type windowAnalysis struct {
	*Evidence
	Window
	load, baselineLoad *loadStats // baselineLoad is nil if there is no usable baseline
}

// newTrigger returns a trigger that spans the whole window, on the node that served the most requests in it.
func (w *windowAnalysis) newTrigger(culprit string, states []run.State, evidence ...string) *Trigger {
	serving, _ := w.load.nodes.mostFrequent()
	return &Trigger{States: states, Coverage: 1, Suspect: run.Suspect{
		Culprit: culprit, Node: cmp.Or(serving, w.Leader), Confidence: confidenceLikely, Onset: w.Start, End: w.End,
		Evidence: evidence,
	}}
}

func (t *Trigger) addSignal(name, unit string, before, now float64, why string) {
	t.Signals = append(t.Signals, run.Signal{Name: name, Node: t.Node, Before: before, Now: now, Unit: unit, Why: why})
}
