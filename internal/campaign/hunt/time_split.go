package hunt

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"brownout/internal/run"
)

// A TimeSplit divides the wall time of runs by what they waited for. Each instant of a run is in exactly one part.
type TimeSplit struct {
	Start       time.Duration `json:"start_ns"`       // until the cluster is up and set up
	Calibration time.Duration `json:"calibration_ns"` // from then until the load starts
	Load        time.Duration `json:"load_ns"`        // on a healthy cluster: triggers, actions and checkpoints
	Fault       time.Duration `json:"fault_ns"`       // a fault is active; a crash lasts until the node starts
	Recovery    time.Duration `json:"recovery_ns"`    // a node starts or a leader is missing: the store's own time
	Checks      time.Duration `json:"checks_ns"`      // after the load: replicas, final reads and check commands
	Shutdown    time.Duration `json:"shutdown_ns"`    // stopping the cluster and judging its directory
}

// Plus returns the sum of two splits.
func (s TimeSplit) Plus(o TimeSplit) TimeSplit {
	return TimeSplit{
		Start:       s.Start + o.Start,
		Calibration: s.Calibration + o.Calibration,
		Load:        s.Load + o.Load,
		Fault:       s.Fault + o.Fault,
		Recovery:    s.Recovery + o.Recovery,
		Checks:      s.Checks + o.Checks,
		Shutdown:    s.Shutdown + o.Shutdown,
	}
}

// splitTime divides the time between two readings of the host's monotonic clock by the events of the run between them.
func splitTime(events []run.Event, began, ended int64) (s TimeSplit) {
	loads := slices.IndexFunc(events, func(e run.Event) bool { return e.Type == run.LoadStarted })
	if loads < 0 {
		return TimeSplit{Start: time.Duration(ended - began)}
	}
	load, _ := run.Unpack[run.LoadStartData](events[loads]) // run.ReadEvents has checked all data
	now := began
	spend := func(part *time.Duration, until int64) {
		next := min(max(load.Zero+until, now), ended)
		*part += time.Duration(next - now)
		now = next
	}
	for _, e := range events[:loads] {
		// Setup commands have no event, but the note on the cluster follows them.
		if e.Type == run.NodeReady || e.Kind == run.ClusterNote {
			spend(&s.Start, e.T)
		}
	}
	spend(&s.Calibration, 0)

	state := runState{faults: map[string]run.Event{}, starting: map[string]bool{}, leaderless: map[int]bool{}}
	byTime := func(a, b run.Event) int { return cmp.Compare(a.T, b.T) }
	for _, e := range slices.SortedStableFunc(slices.Values(events[loads:]), byTime) {
		spend(state.part(&s), e.T)
		if e.Type == run.RunEnded {
			break
		}
		state.apply(e)
	}
	s.Shutdown = time.Duration(ended - now)
	return s
}

// A runState is what a run waits for after some of its events.
type runState struct {
	faults     map[string]run.Event // active ones, by id
	starting   map[string]bool      // by node
	leaderless map[int]bool         // by shard
	loadEnded  bool
}

func (r *runState) part(s *TimeSplit) *time.Duration {
	switch {
	case r.loadEnded:
		return &s.Checks
	case len(r.faults) > 0: // also during a recovery, which the fault may delay
		return &s.Fault
	case len(r.starting) > 0 || len(r.leaderless) > 0:
		return &s.Recovery
	}
	return &s.Load
}

func (r *runState) apply(e run.Event) {
	switch e.Type {
	case run.LoadEnded:
		r.loadEnded = true
	case run.FaultFired:
		r.faults[e.Fault] = e
	case run.FaultHealed, run.FaultFailed:
		delete(r.faults, e.Fault)
	case run.NodeStarted:
		r.starting[e.Node] = true
		// A crash is reported as healed only after the recovery.
		maps.DeleteFunc(r.faults, func(_ string, f run.Event) bool {
			return f.Requested["restart_ns"] != nil && slices.Contains(f.Nodes, e.Node)
		})
	case run.NodeReady, run.NodeExited:
		delete(r.starting, e.Node)
	case run.LeaderChanged:
		shard := 0
		if d, _ := run.Unpack[run.LeaderData](e); d.Shard != nil {
			shard = *d.Shard
		}
		if e.Node == "" {
			r.leaderless[shard] = true
		} else {
			delete(r.leaderless, shard)
		}
	}
}
