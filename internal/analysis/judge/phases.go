package judge

import (
	"cmp"
	"slices"

	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// phaseResults returns the run's phases with their actual times and their metrics. Each phase lasts until the next
// phase starts. The last phase ends as planned or, if the run was interrupted or killed, when the load ended. The
// recovery phase does not start while a fault is still active past its planned end.
func phaseResults(rec *record.Record) []run.Phase {
	out := []run.Phase{}
	for _, e := range rec.Index().SortedEvents {
		if e.Type == run.PhaseStarted && e.Phase != "" {
			if n := len(out); n > 0 {
				out[n-1].End = e.T
			}
			out = append(out, run.Phase{Name: e.Phase, Start: e.T})
		}
	}
	if n := len(out); n > 0 {
		out[n-1].End = max(rec.LoadEnd(), out[n-1].Start)
	}
	if i := len(out) - 1; i >= 0 && out[i].Name == "recovery" {
		out[i].Start = min(run.RecoveryStart(rec.Events, out[i].Start), out[i].End)
		if i > 0 && out[i-1].Name != "baseline" {
			out[i].Start = min(max(out[i].Start, lastOverrunningFaultEnd(rec)), out[i].End)
			out[i-1].End = out[i].Start
		}
	}
	out = extendBaselineToTrigger(rec, withFaultPhase(out, rec.Index().SortedEvents))
	for i := range out {
		out[i] = loadmetrics.WithMetrics(rec, out[i])
	}
	return out
}

// withFaultPhase inserts a fault phase if the plan has none. That happens if no fault or action has a planned length,
// as with a restart. The run still waits for the restart before the recovery phase begins, and that wait must not count
// as part of the baseline. events must be sorted by time.
func withFaultPhase(phases []run.Phase, events []run.Event) []run.Phase {
	// minFaultPhase is the shortest delay of the recovery phase, in ns, for which a fault phase is inserted.
	const minFaultPhase = 1e8
	first := slices.IndexFunc(events, func(e run.Event) bool {
		return e.Type == run.FaultFired || e.Type == run.ActionStarted
	})
	i := slices.IndexFunc(phases, func(p run.Phase) bool { return p.Name != "warmup" && p.Name != "baseline" })
	if first < 0 || i < 0 || phases[i].Name != "recovery" || phases[i].Start-events[first].T < minFaultPhase {
		return phases
	}
	fault := run.Phase{Name: "fault", Start: events[first].T, End: phases[i].Start}
	if i > 0 {
		fault.Start = max(fault.Start, phases[i-1].Start)
		phases[i-1].End = fault.Start
	}
	return slices.Insert(phases, i, fault)
}

// extendBaselineToTrigger extends the baseline until the first trigger fired, or until another fault, action
// or load entry started if that was earlier.
func extendBaselineToTrigger(rec *record.Record, phases []run.Phase) []run.Phase {
	i := slices.IndexFunc(phases, func(p run.Phase) bool { return p.Name == "fault" })
	events := rec.Index().SortedEvents
	fired := slices.IndexFunc(events, func(e run.Event) bool { return e.Type == run.TriggerFired })
	if i < 0 || fired < 0 {
		return phases
	}
	start := min(events[fired].T, phases[i].End)
	for _, e := range events[:fired] {
		if e.Type == run.FaultFired || e.Type == run.ActionStarted {
			start = min(start, e.T)
		}
	}
	for _, e := range rec.Plan.Load.Entries {
		start = min(start, int64(e.Start))
	}
	if start <= phases[i].Start {
		return phases
	}
	if i == 0 || phases[i-1].Name != "baseline" {
		phases = slices.Insert(phases, i, run.Phase{Name: "baseline", Start: phases[i].Start})
		i++
	}
	phases[i-1].End = start
	phases[i].Start = start
	return phases
}

// lastOverrunningFaultEnd returns the end of the last fault that was active well past its planned end, or 0.
func lastOverrunningFaultEnd(rec *record.Record) (end int64) {
	for _, e := range rec.Events {
		if e.Type != run.FaultHealed {
			continue
		}
		if d, err := run.Unpack[run.HealData](e); err == nil && d.Overran {
			end = max(end, e.T)
		}
	}
	return end
}

// timeLostToLateHeals returns by how much slightly late heals have shortened the recovery phase. Only a fault that
// overran extends the load.
func timeLostToLateHeals(rec *record.Record, recovery run.Phase) int64 {
	due := lastOverrunningFaultEnd(rec)
	for _, e := range rec.Events {
		if e.Type == run.PhaseStarted && e.Phase == recovery.Name {
			due = max(due, e.T)
		}
	}
	return max(min(recovery.Start, run.RecoveryStart(rec.Events, due))-due, 0)
}

// faultResults returns the outcome of each planned fault, in the plan's order.
func faultResults(rec *record.Record, phases []run.Phase) []run.Fault {
	out := make([]run.Fault, 0, len(rec.Plan.Faults))
	var ended []loadmetrics.PendingRecoveryTime
	for _, p := range rec.Plan.Faults {
		f := run.Fault{
			ID: p.ID, Kind: p.Kind, Nodes: []string{}, Requested: record.CloneOrEmpty(p.Params),
			Measured: map[string]any{},
			Bit:      run.EffectUnmeasured, Healed: run.HealedNo, Recovery: -1, Name: p.Name,
		}
		fired, healed := rec.ReadFaultEvents(&f)
		switch {
		case !fired:
			f.Why = cmp.Or(f.Why, run.NeverInjected)
		case !healed:
			f.End = max(rec.LoadEnd(), f.Start)
		}
		if healed {
			f.Restart = restartTime(rec, &f)
		}
		out = append(out, f)
		if fired && healed {
			// The pointer stays valid, because out was allocated with its final capacity.
			ended = append(ended, loadmetrics.PendingRecoveryTime{End: f.End, RecoveryTime: &out[len(out)-1].Recovery})
		}
	}
	loadmetrics.SetRecoveryTimes(rec, ended, phases)
	assessLinkTraffic(rec, out)
	return out
}

// restartTime returns the longest time that one of a fault's nodes took from a start during the fault until it was
// ready.
func restartTime(rec *record.Record, f *run.Fault) (longest int64) {
	if !record.EffectsOf(*f).Any(plan.EndsProcess) {
		return 0
	}
	events := rec.Index().SortedEvents
	first, _ := slices.BinarySearchFunc(events, f.Start, func(e run.Event, t int64) int { return cmp.Compare(e.T, t) })
	started := map[string]int64{}
	for _, e := range events[first:] {
		switch at, starting := started[e.Node]; {
		case e.T > f.End+record.FaultTimeSlackNanos:
			return longest
		case e.Type == run.NodeStarted && slices.Contains(f.Site().Nodes, e.Node):
			started[e.Node] = e.T
		case e.Type == run.NodeReady && starting:
			longest = max(longest, e.T-at)
			delete(started, e.Node)
		}
	}
	return longest
}
