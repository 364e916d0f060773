package record

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// plannedSpan returns the span of a phase. Steered runs and the oldest runs measure the load as one phase without a name.
func (rec *Record) plannedSpan(phase string) run.Span {
	if phase == "" {
		return run.Span{End: rec.LoadEnd()}
	}
	for _, p := range rec.Plan.Phases {
		if p.Name == phase {
			return run.Span{Start: int64(p.Start), End: int64(p.End)}
		}
	}
	return run.Span{}
}

// FindPhase returns the phase called name.
func FindPhase(phases []run.Phase, name string) (run.Phase, bool) {
	i := slices.IndexFunc(phases, func(p run.Phase) bool { return p.Name == name })
	if i < 0 {
		return run.Phase{}, false
	}
	return phases[i], true
}

// LoadEnd returns the time at which the load ended, either as planned or earlier.
func (rec *Record) LoadEnd() int64 { return rec.Index().loadEnd() }

func (rec *Record) findLoadEnd() int64 {
	end := int64(math.MaxInt64)
	if n := len(rec.Plan.Phases); n > 0 {
		end = int64(rec.Plan.Phases[n-1].End)
		// The recovery phase starts only after the last fault has been healed, which may delay the end of the load.
		if e, ok := rec.LastEvent(run.PhaseStarted); ok && e.Phase == "recovery" {
			// Ignore a delay of 1 ns, because an event that is planned for time 0 is recorded at time 1.
			if late := e.T - int64(rec.Plan.Phases[n-1].Start); late > 1 {
				end += late
			}
		}
	}
	if e, ok := rec.LastEvent(run.ViolationFound); ok { // after a violation, the load only waited for replies
		end = min(end, e.T)
	}
	if e, ok := rec.LastEvent(run.LoadEnded); ok {
		return min(end, e.T)
	}
	for _, e := range rec.Events {
		if e.Type == run.RunEnded || e.Type == run.Interrupted {
			end = min(end, e.T)
		}
	}
	if rec.WasKilled() {
		return min(end, rec.LastRecordedTime())
	}
	if end == math.MaxInt64 {
		end = 0
		for o := range rec.MeasuredOps.All() {
			end = max(end, o.Return)
		}
	}
	return end
}

// WasKilled reports whether the recording breaks off while the load is still running.
func (rec *Record) WasKilled() bool {
	_, loadStarted := rec.LastEvent(run.LoadStarted)
	_, loadEnded := rec.LastEvent(run.LoadEnded)
	_, runEnded := rec.LastEvent(run.RunEnded)
	return loadStarted && !loadEnded && !runEnded
}

// LastRecordedTime returns the latest time at which an event or an operation shows that the run was still going on.
func (rec *Record) LastRecordedTime() (last int64) {
	for _, e := range rec.Events {
		last = max(last, e.T)
	}
	for o := range rec.MeasuredOps.All() {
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

// ReadFaultEvents fills in f from the events of that fault.
func (rec *Record) ReadFaultEvents(f *run.Fault) (fired, healed bool) {
	for _, e := range rec.Index().byFault[f.ID] {
		switch e.Type {
		case run.FaultFired:
			fired = true
			f.Start = e.T
			f.Provider = e.Provider
			f.Nodes = append(f.Nodes[:0], e.Nodes...)
			if len(e.Requested) > 0 {
				f.Requested = CloneOrEmpty(e.Requested)
			}
		case run.FaultMeasured:
			f.Measured = CloneOrEmpty(e.Measured)
			f.Bit = cmp.Or(e.Bit, run.EffectUnmeasured)
			f.Why = findings.JoinReasons(f.DescribeUnreached(), e.Text)
			f.Remedy = cmp.Or(f.Remedy, e.Remedy)
		case run.FaultHealed:
			healed = true
			f.End = e.T
		case run.FaultHealVerified:
			f.Healed = cmp.Or(e.Healed, run.HealedNo)
			if f.Healed != run.HealedYes {
				f.Why = findings.JoinReasons(f.Why, "healing not verified: "+e.Text)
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
			f.Why = findings.JoinReasons(f.Why, e.Text)
			f.Remedy = cmp.Or(f.Remedy, e.Remedy)
		case run.RoleMoved:
			f.RoleMoved = findings.JoinReasons(f.RoleMoved, e.Text)
		case run.FaultChanged:
			if len(e.Nodes) > 0 {
				f.RoleMoved = findings.JoinReasons(f.RoleMoved, "the fault moved to "+strings.Join(e.Nodes, ","))
				f.Nodes = append(f.Nodes, slices.DeleteFunc(slices.Clone(e.Nodes),
					func(n string) bool { return slices.Contains(f.Nodes, n) })...)
			}
		}
	}
	return fired, healed
}

// actionTriggerHolds returns the periods in which the trigger of an action may have kept a node blocked. Such a period
// ends with the action at the latest.
func (rec *Record) actionTriggerHolds() (holds []activeFault) {
	byAction := map[string]int{} // index in holds
	for _, e := range rec.Events {
		i, held := byAction[e.Fix]
		switch {
		case e.Type == run.TriggerFired && e.Fix != "":
			byAction[e.Fix] = len(holds)
			span := run.Span{Start: e.T - FaultTimeSlackNanos, End: math.MaxInt64}
			holds = append(holds, activeFault{span, triggerHoldEffects, run.Site{Nodes: []string{e.Node}}, span.End})
		case e.Type == run.ActionEnded && held:
			length := int64(plan.Params(e.Measured).Float(run.HeldKey))
			holds[i].End = holds[i].Start + length + 2*FaultTimeSlackNanos
			holds[i].maxEndSoFar = holds[i].End
		}
	}
	return holds
}

func CloneOrEmpty(m map[string]any) map[string]any {
	if m == nil {
		return map[string]any{}
	}
	return maps.Clone(m)
}
