package judge

import (
	"cmp"
	"math"
	"slices"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// actionResults returns the outcome of each planned action, in the plan's order.
func (rec *record) actionResults(phases []run.Phase) (out []run.Action) {
	if len(rec.plan.Actions) == 0 {
		return nil
	}
	events := map[string][]run.Event{}
	for _, e := range rec.events {
		switch e.Type {
		case run.ActionStarted, run.ActionEnded, run.TriggerFired, run.TriggerExpired:
			events[e.Fix] = append(events[e.Fix], e)
		}
	}
	var baseline *run.Pace
	if b, ok := findPhase(phases, "baseline"); ok {
		baseline = rec.performanceIn(b.Start, b.End)
	}
	for _, p := range rec.plan.Actions {
		a := run.Action{
			ID: p.ID, Kind: p.Kind, Start: int64(p.At), End: int64(p.At), Nodes: []string{}, Requested: p.Requested(),
			Measured: map[string]any{}, Verified: run.EffectUnmeasured, Why: "the run ended first", Before: baseline,
			Name: p.Name,
		}
		for _, e := range events[p.ID] {
			if e.Type == run.TriggerFired || e.Type == run.TriggerExpired {
				readActionTrigger(&a, e)
				continue
			}
			a.Nodes = append(a.Nodes[:0], e.Nodes...)
			if e.Type == run.ActionStarted {
				a.Start = e.T
				continue
			}
			a.Done = e.T
			a.End = max(e.T, a.Start+int64(p.For))
			if rec.wasKilled() {
				a.End = max(e.T, min(a.End, rec.loadEnd()))
			}
			a.Verified = cmp.Or(e.Bit, run.EffectUnmeasured)
			a.Why = e.Text
			a.Measured = cloneOrEmpty(e.Measured)
			a.Rejected, _ = a.Measured[run.RejectedKey].(string)
			delete(a.Measured, run.RejectedKey)
		}
		a.During = rec.performanceIn(a.Start, a.End)
		for o := range rec.opsDuring(a.Start, a.End) {
			isError := !o.Served() || rec.index().deadline.Late(o)
			if isError && o.Due >= a.Start && o.Due < a.End {
				a.Errors++
			}
		}
		out = append(out, a)
	}
	return out
}

// readActionTrigger stores in a the outcome of its trigger, from a TriggerFired or TriggerExpired event.
func readActionTrigger(a *run.Action, e run.Event) {
	if t, err := run.Unpack[run.Trigger](e); err == nil { // the events were validated when they were read
		a.Trigger = &t
	}
	if e.Type == run.TriggerExpired {
		a.Why = e.Text
	}
}

// actionTriggerHolds returns the periods in which the trigger of an action may have kept a node blocked. Such a period
// ends with the action at the latest.
func (rec *record) actionTriggerHolds() (holds []activeFault) {
	byAction := map[string]int{} // index in holds
	for _, e := range rec.events {
		i, held := byAction[e.Fix]
		switch {
		case e.Type == run.TriggerFired && e.Fix != "":
			byAction[e.Fix] = len(holds)
			span := run.Span{Start: e.T - faultTimeSlackNanos, End: math.MaxInt64}
			holds = append(holds, activeFault{span, triggerHoldEffects, run.Site{Nodes: []string{e.Node}}, span.End})
		case e.Type == run.ActionEnded && held:
			length := int64(plan.Params(e.Measured).Float(run.HeldKey))
			holds[i].End = holds[i].Start + length + 2*faultTimeSlackNanos
			holds[i].maxEndSoFar = holds[i].End
		}
	}
	return holds
}

// actionsAsLoadEntries converts actions to load entries, so that an expectation can refer to the period of an action in
// the same way as to the period of a load entry.
func actionsAsLoadEntries(all []run.Action) (out []run.LoadEntry) {
	for _, a := range all {
		out = append(out, run.LoadEntry{ID: a.ID, Start: a.Start, End: a.End, Verified: a.Verified, Why: a.Why})
	}
	return out
}

// findUnverifiedAction returns a finding for the first action that was not verified, or the zero finding if all were.
func findUnverifiedAction(all []run.Action) finding {
	for _, a := range all {
		name := a.ID + " " + a.Kind + ": "
		switch {
		case a.Verified == run.EffectVerified:
		case a.Trigger != nil && a.Trigger.At == 0:
			return finding{run.ActionUnverified, "an action never started: " + name + a.Why}
		case a.Rejected != "":
			return finding{run.ActionRejected, "the store rejected an action: " + name + a.Rejected}
		case a.Verified == run.EffectAbsent:
			return finding{run.ActionUnverified, "an action had no effect: " + name + a.Why}
		default:
			return finding{run.ActionUnverified, "an action could not be verified: " + name + a.Why}
		}
	}
	return finding{}
}

// unavailablePeriods returns the periods up to end in which the store may stall without a fault: a node is down, an
// action is running, or the membership is unknown. A removed node counts as down only until its removal.
func (rec *record) unavailablePeriods(end int64) (busy []run.Span) {
	since := map[string]int64{}
	removed := map[string]bool{}
	begin := func(key string, t int64) {
		if _, already := since[key]; !already {
			since[key] = t
		}
	}
	finish := func(key string, t int64) {
		if from, ok := since[key]; ok {
			busy = append(busy, run.Span{Start: from, End: t})
			delete(since, key)
		}
	}
	for _, e := range rec.index().sortedEvents {
		switch {
		case e.Type == run.NodeExited && !removed[e.Node]:
			begin("down "+e.Node, e.T)
		case e.Type == run.NodeReady:
			finish("down "+e.Node, e.T)
		case e.Type == run.ActionStarted:
			begin("action "+e.Fix, e.T)
		case e.Type == run.ActionEnded:
			finish("action "+e.Fix, e.T)
		case e.Type != run.MemberChanged:
		case e.Kind == run.MemberJoining || e.Kind == run.MemberLeaving:
			begin("member "+e.Node, e.T)
			removed[e.Node] = false
		default:
			finish("member "+e.Node, e.T)
			removed[e.Node] = e.Kind == run.MemberRemoved
			if removed[e.Node] {
				finish("down "+e.Node, e.T)
			}
		}
	}
	for _, t := range since {
		busy = append(busy, run.Span{Start: t, End: end})
	}
	return slices.DeleteFunc(busy, func(s run.Span) bool { return s.Start >= end })
}

// performanceIn returns the latency and throughput in [start, end), or nil if that period was not measured.
func (rec *record) performanceIn(start, end int64) *run.Pace {
	if end <= start {
		return nil
	}
	o := rec.tabulate([]run.Span{{Start: start, End: end}}).Ops[allKinds]
	if o.NotMeasured {
		return nil
	}
	return &run.Pace{
		P50: o.Response.P50, P99: o.Response.P99, Throughput: o.Rate, N: o.Response.N + o.Response.Refused,
		AtLeastFrom: o.Response.AtLeastFrom,
	}
}
