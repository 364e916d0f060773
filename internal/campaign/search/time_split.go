package search

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"brownout/internal/run"
)

// A TimeSplit divides the wall time of runs by activity. Each instant of a run counts toward exactly one part.
type TimeSplit struct {
	Start       time.Duration `json:"start_ns"`       // time until the cluster is up and set up
	Calibration time.Duration `json:"calibration_ns"` // time between the setup and the start of the load
	// Load is the time in which a healthy cluster is under load. It includes waiting for triggers, operator actions and
	// the checks between plans.
	Load time.Duration `json:"load_ns"`
	// time with an active fault; a crash counts as active until the node starts again
	Fault time.Duration `json:"fault_ns"`
	// Recovery is the store's own recovery time, while a node is starting or a leader is missing.
	Recovery time.Duration `json:"recovery_ns"`
	// Checks is the time after the load, for the replica comparison, the final reads and the check commands.
	Checks   time.Duration `json:"checks_ns"`
	Shutdown time.Duration `json:"shutdown_ns"` // time for stopping the cluster and judging the run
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

// splitTime computes the TimeSplit of a run from its events. began and ended are readings of the host's monotonic clock
// before and after the run.
func splitTime(events []run.Event, began, ended int64) (s TimeSplit) {
	loads := slices.IndexFunc(events, func(e run.Event) bool { return e.Type == run.LoadStarted })
	if loads < 0 {
		return TimeSplit{Start: time.Duration(ended - began)}
	}
	// This cannot fail, because run.ReadEvents has validated all event data.
	load, _ := run.Unpack[run.LoadStartData](events[loads])
	now := began
	spend := func(part *time.Duration, until int64) {
		next := min(max(load.ZeroMonotonicNS+until, now), ended)
		*part += time.Duration(next - now)
		now = next
	}
	for _, e := range events[:loads] {
		// Setup commands have no event, but the ClusterNote event follows them.
		if e.Type == run.NodeReady || e.Kind == run.ClusterNote {
			spend(&s.Start, e.T)
		}
	}
	spend(&s.Calibration, 0)

	state := runState{faults: map[string]run.Event{}, starting: map[string]bool{}, leaderless: map[int]bool{}}
	byTime := func(a, b run.Event) int { return cmp.Compare(a.T, b.T) }
	for _, e := range slices.SortedStableFunc(slices.Values(events[loads:]), byTime) {
		spend(state.currentPart(&s), e.T)
		if e.Type == run.RunEnded {
			break
		}
		state.apply(e)
	}
	s.Shutdown = time.Duration(ended - now)
	return s
}

// A runState is the state of a run after a prefix of its events. It determines the current part of a TimeSplit.
type runState struct {
	faults     map[string]run.Event // active faults, by ID
	starting   map[string]bool      // nodes that have started but are not ready yet
	leaderless map[int]bool         // shards that have no leader
	loadEnded  bool
}

// currentPart returns the field of s toward which time counts in this state.
func (r *runState) currentPart(s *TimeSplit) *time.Duration {
	switch {
	case r.loadEnded:
		return &s.Checks
	case len(r.faults) > 0: // An active fault takes precedence over a recovery, which the fault may delay.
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
			return f.Requested["restart_ns"] != nil && slices.Contains(f.Site().Nodes, e.Node)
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
