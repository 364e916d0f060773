package judge

import (
	"cmp"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

// actionResults returns the outcome of each planned action, in the plan's order.
func actionResults(rec *record.Record, phases []run.Phase) (out []run.Action) {
	if len(rec.Plan.Actions) == 0 {
		return nil
	}
	events := map[string][]run.Event{}
	for _, e := range rec.Events {
		switch e.Type {
		case run.ActionStarted, run.ActionEnded, run.TriggerFired, run.TriggerExpired:
			events[e.Fix] = append(events[e.Fix], e)
		}
	}
	var baseline *run.Pace
	if b, ok := record.FindPhase(phases, "baseline"); ok {
		baseline = performanceIn(rec, b.Start, b.End)
	}
	for _, p := range rec.Plan.Actions {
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
			if rec.WasKilled() {
				a.End = max(e.T, min(a.End, rec.LoadEnd()))
			}
			a.Verified = cmp.Or(e.Bit, run.EffectUnmeasured)
			a.Why = e.Text
			a.Measured = record.CloneOrEmpty(e.Measured)
			a.Rejected, _ = a.Measured[run.RejectedKey].(string)
			delete(a.Measured, run.RejectedKey)
		}
		a.During = performanceIn(rec, a.Start, a.End)
		for o := range rec.OpsDuring(a.Start, a.End) {
			isError := !o.Served() || rec.Index().Deadline.Late(o)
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

// actionsAsLoadEntries converts actions to load entries, so that an expectation can refer to the period of an action in
// the same way as to the period of a load entry.
func actionsAsLoadEntries(all []run.Action) (out []run.LoadEntry) {
	for _, a := range all {
		out = append(out, run.LoadEntry{ID: a.ID, Start: a.Start, End: a.End, Verified: a.Verified, Why: a.Why})
	}
	return out
}

// findUnverifiedAction returns a finding for the first action that was not verified, or the zero finding if all were.
func findUnverifiedAction(all []run.Action) findings.Finding {
	for _, a := range all {
		name := a.ID + " " + a.Kind + ": "
		switch {
		case a.Verified == run.EffectVerified:
		case a.Trigger != nil && a.Trigger.At == 0:
			return findings.Finding{Reason: run.ActionUnverified, Why: "an action never started: " + name + a.Why}
		case a.Rejected != "":
			return findings.Finding{Reason: run.ActionRejected, Why: "the store rejected an action: " + name +
				a.Rejected}
		case a.Verified == run.EffectAbsent:
			return findings.Finding{Reason: run.ActionUnverified, Why: "an action had no effect: " + name + a.Why}
		default:
			return findings.Finding{Reason: run.ActionUnverified, Why: "an action could not be verified: " + name +
				a.Why}
		}
	}
	return findings.Finding{}
}

// performanceIn returns the latency and throughput in [start, end), or nil if that period was not measured.
func performanceIn(rec *record.Record, start, end int64) *run.Pace {
	if end <= start {
		return nil
	}
	o := loadmetrics.Tabulate(rec, []run.Span{{Start: start, End: end}}).Ops[loadmetrics.AllKinds]
	if o.NotMeasured {
		return nil
	}
	return &run.Pace{
		P50: o.Response.P50, P99: o.Response.P99, Throughput: o.Throughput(), N: o.Response.N + o.Response.Refused,
		AtLeastFrom: o.Response.AtLeastFrom, IsTooShort: o.IsTooShort,
	}
}
