package judge

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// phaseResults returns the run's phases with their actual times and their metrics. Each phase lasts until the next
// phase starts. The last phase ends as planned or, if the run was interrupted or killed, when the load ended. The
// recovery phase does not start while a fault is still active past its planned end.
func (rec *record) phaseResults() []run.Phase {
	out := []run.Phase{}
	for _, e := range rec.index().sortedEvents {
		if e.Type == run.PhaseStarted && e.Phase != "" {
			if n := len(out); n > 0 {
				out[n-1].End = e.T
			}
			out = append(out, run.Phase{Name: e.Phase, Start: e.T})
		}
	}
	if n := len(out); n > 0 {
		out[n-1].End = max(rec.loadEnd(), out[n-1].Start)
	}
	if i := len(out) - 1; i > 0 && out[i].Name == "recovery" && out[i-1].Name != "baseline" {
		out[i].Start = min(max(out[i].Start, rec.lastOverrunningFaultEnd()), out[i].End)
		out[i-1].End = out[i].Start
	}
	out = rec.extendBaselineToTrigger(withFaultPhase(out, rec.index().sortedEvents))
	for i := range out {
		out[i] = rec.withMetrics(out[i])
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
func (rec *record) extendBaselineToTrigger(phases []run.Phase) []run.Phase {
	i := slices.IndexFunc(phases, func(p run.Phase) bool { return p.Name == "fault" })
	events := rec.index().sortedEvents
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
	for _, e := range rec.plan.Load.Entries {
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
func (rec *record) lastOverrunningFaultEnd() (end int64) {
	for _, e := range rec.events {
		if e.Type != run.FaultHealed {
			continue
		}
		if d, err := run.Unpack[run.HealData](e); err == nil && d.Overran {
			end = max(end, e.T)
		}
	}
	return end
}

// loadEnd returns the time at which the load ended, either as planned or earlier.
func (rec *record) loadEnd() int64 { return rec.index().loadEnd() }

func (rec *record) findLoadEnd() int64 {
	end := int64(math.MaxInt64)
	if n := len(rec.plan.Phases); n > 0 {
		end = int64(rec.plan.Phases[n-1].End)
		// The recovery phase starts only after the last fault has been healed, which may delay the end of the load.
		if e, ok := rec.lastEvent(run.PhaseStarted); ok && e.Phase == "recovery" {
			// Ignore a delay of 1 ns, because an event that is planned for time 0 is recorded at time 1.
			if late := e.T - int64(rec.plan.Phases[n-1].Start); late > 1 {
				end += late
			}
		}
	}
	if e, ok := rec.lastEvent(run.ViolationFound); ok { // after a violation, the load only waited for replies
		end = min(end, e.T)
	}
	if e, ok := rec.lastEvent(run.LoadEnded); ok {
		return min(end, e.T)
	}
	for _, e := range rec.events {
		if e.Type == run.RunEnded || e.Type == run.Interrupted {
			end = min(end, e.T)
		}
	}
	if rec.wasKilled() {
		return min(end, rec.lastRecordedTime())
	}
	if end == math.MaxInt64 {
		end = 0
		for o := range rec.measuredOps.All() {
			end = max(end, o.Return)
		}
	}
	return end
}

// wasKilled reports whether the recording breaks off while the load is still running.
func (rec *record) wasKilled() bool {
	_, loadStarted := rec.lastEvent(run.LoadStarted)
	_, loadEnded := rec.lastEvent(run.LoadEnded)
	_, runEnded := rec.lastEvent(run.RunEnded)
	return loadStarted && !loadEnded && !runEnded
}

// lastRecordedTime returns the latest time at which an event or an operation shows that the run was still going on.
func (rec *record) lastRecordedTime() (last int64) {
	for _, e := range rec.events {
		last = max(last, e.T)
	}
	for o := range rec.measuredOps.All() {
		// The history of a killed run is completed with estimates: the return times of the operations in flight, and
		// the planned writes that may have been sent, which have no node. All of those have an unknown outcome.
		if o.Outcome != history.Unknown {
			last = max(last, o.Return)
		} else if o.Node != "" {
			last = max(last, o.Call)
		}
	}
	return last
}

// findPhase returns the phase called name.
func findPhase(phases []run.Phase, name string) (run.Phase, bool) {
	i := slices.IndexFunc(phases, func(p run.Phase) bool { return p.Name == name })
	if i < 0 {
		return run.Phase{}, false
	}
	return phases[i], true
}

// faultResults returns the outcome of each planned fault, in the plan's order.
func (rec *record) faultResults(phases []run.Phase) []run.Fault {
	out := make([]run.Fault, 0, len(rec.plan.Faults))
	var ended []pendingRecoveryTime
	for _, p := range rec.plan.Faults {
		f := run.Fault{
			ID: p.ID, Kind: p.Kind, Nodes: []string{}, Requested: cloneOrEmpty(p.Params), Measured: map[string]any{},
			Bit: run.EffectUnmeasured, Healed: run.HealedNo, Recovery: -1, Name: p.Name,
		}
		fired, healed := rec.readFaultEvents(&f)
		switch {
		case !fired:
			f.Why = cmp.Or(f.Why, run.NeverInjected)
		case !healed:
			f.End = max(rec.loadEnd(), f.Start)
		}
		if healed {
			f.Restart = rec.restartTime(&f)
		}
		out = append(out, f)
		if fired && healed {
			// The pointer stays valid, because out was allocated with its final capacity.
			ended = append(ended, pendingRecoveryTime{f.End, &out[len(out)-1].Recovery})
		}
	}
	rec.setRecoveryTimes(ended, phases)
	rec.assessLinkTraffic(out)
	return out
}

// restartTime returns the longest time that one of a fault's nodes took from a start during the fault until it was
// ready.
func (rec *record) restartTime(f *run.Fault) (longest int64) {
	if !effectsOf(*f).Any(plan.EndsProcess) {
		return 0
	}
	events := rec.index().sortedEvents
	first, _ := slices.BinarySearchFunc(events, f.Start, func(e run.Event, t int64) int { return cmp.Compare(e.T, t) })
	started := map[string]int64{}
	for _, e := range events[first:] {
		switch at, starting := started[e.Node]; {
		case e.T > f.End+faultTimeSlackNanos:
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

// readFaultEvents fills in f from the events of that fault.
func (rec *record) readFaultEvents(f *run.Fault) (fired, healed bool) {
	for _, e := range rec.index().byFault[f.ID] {
		switch e.Type {
		case run.FaultFired:
			fired = true
			f.Start = e.T
			f.Provider = e.Provider
			f.Nodes = append(f.Nodes[:0], e.Nodes...)
			if len(e.Requested) > 0 {
				f.Requested = cloneOrEmpty(e.Requested)
			}
		case run.FaultMeasured:
			f.Measured = cloneOrEmpty(e.Measured)
			f.Bit = cmp.Or(e.Bit, run.EffectUnmeasured)
			f.Why = joinReasons(f.DescribeUnreached(), e.Text)
			f.Remedy = cmp.Or(f.Remedy, e.Remedy)
		case run.FaultHealed:
			healed = true
			f.End = e.T
		case run.FaultHealVerified:
			f.Healed = cmp.Or(e.Healed, run.HealedNo)
			if f.Healed != run.HealedYes {
				f.Why = joinReasons(f.Why, "healing not verified: "+e.Text)
				if c := run.CauseOf(e.Measured); c != "" && f.Bit == run.EffectVerified {
					f.Measured = c.Mark(f.Measured)
				}
			}
		case run.TriggerFired, run.TriggerExpired:
			if t, err := run.Unpack[run.Trigger](e); err == nil { // the events were validated when they were read
				f.Trigger = &t
			}
			if e.Type == run.TriggerExpired {
				f.Why = e.Text
			}
		case run.FaultFailed:
			f.Why = joinReasons(f.Why, e.Text)
			f.Remedy = cmp.Or(f.Remedy, e.Remedy)
		case run.RoleMoved:
			f.RoleMoved = joinReasons(f.RoleMoved, e.Text)
		case run.FaultChanged:
			if len(e.Nodes) > 0 {
				f.RoleMoved = joinReasons(f.RoleMoved, "the fault moved to "+strings.Join(e.Nodes, ","))
				f.Nodes = append(f.Nodes, slices.DeleteFunc(slices.Clone(e.Nodes),
					func(n string) bool { return slices.Contains(f.Nodes, n) })...)
			}
		}
	}
	return fired, healed
}

func joinReasons(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}
