package judge

import (
	"fmt"
	"slices"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// This file applies the limits in [plan.Search]. The commands that search for failures, hunt and crashtest, set these
// limits for their runs.

// markDiskErrorExitsExpected marks each node exit during injected disk errors as expected. A store that exits after a
// failed system call is correct, provided that it starts again and has kept all acknowledged writes.
func markDiskErrorExitsExpected(events []run.Event) {
	for i, e := range events {
		if e.Type != run.NodeExited || !isUnexpectedExit(e) || !exitedDuringDiskError(events, e) {
			continue
		}
		d, _ := run.Unpack[run.ExitData](e) // isUnexpectedExit has validated the data
		d.Expected = true
		events[i].Data = run.Pack(d)
	}
}

// exitedDuringDiskError reports whether injected disk errors may have affected the process that exited.
func exitedDuringDiskError(events []run.Event, exit run.Event) bool {
	affectsNode := map[string]bool{} // ids of the faults that fail file operations on the exited node
	for _, e := range events {
		isOnNode := e.Node == exit.Node || slices.Contains(e.Site().Nodes, exit.Node)
		if isOnNode && effectsOfEvent(e).Any(plan.FailsFileOps) {
			affectsNode[e.Fault] = true
		}
	}
	var failing, healed, started int64
	for _, e := range events {
		switch {
		case e.T > exit.T:
		case e.Type == run.NodeStarted && e.Node == exit.Node:
			started = max(started, e.T)
		case !affectsNode[e.Fault]:
		// The trigger's event counts too, because the failed system call can end the process before FaultFired is
		// recorded.
		case e.Type == run.TriggerFired, e.Type == run.FaultFired:
			failing = max(failing, e.T)
		case e.Type == run.FaultHealed, e.Type == run.FaultFailed:
			healed = max(healed, e.T)
		}
	}
	return failing > 0 && (healed < failing || started <= healed)
}

// applySearchLimits adjusts the progress verdict of a run of `brownout hunt` or `brownout crashtest`. A hang that is
// shorter than the recovery timeout counts only as a stall.
//
// A verdict that would fail the run becomes unknown if interference may explain the stall.
func (rec *record) applySearchLimits(p *run.Progress) {
	limits := rec.plan.Search
	if limits == nil {
		return
	}
	if p.Verdict == progressHang && time.Duration(p.End-p.Start) < limits.Recover {
		p.Verdict = progressStalled
		p.Why = "no write was acknowledged " + spanText(run.Span{Start: p.Start, End: p.End})
	}
	if p.Verdict != progressHang && !rec.stalledTooLong(*p) {
		return
	}
	from := p.Start + rec.timeUntilLastNodeStart(*p)
	allowed := limits.MaxStall
	if p.Verdict == progressHang {
		allowed = limits.Recover
	}
	if cause := rec.explainGap(run.Span{Start: from, End: p.End}, int64(allowed)); cause.why != "" {
		p.Verdict = verdictUnknown
		p.Reason = cause.reason
		p.Why = run.WithCaveat(p.Why, cause.why)
	}
}

// stalledTooLong reports whether a stall lasted longer than a search for failures allows. Unlike a hang, a stall
// includes the time in which a node was not ready. It returns false for an HTTP load: a request may never succeed
// because the request itself is wrong, so only the probe after the load judges such a run.
func (rec *record) stalledTooLong(p run.Progress) bool {
	limits := rec.plan.Search
	if limits == nil || p.Verdict != progressStalled || rec.plan.Load.Kind == plan.HTTPKind {
		return false
	}
	return time.Duration(p.End-p.Start-rec.timeUntilLastNodeStart(p)) > limits.MaxStall
}

// timeUntilLastNodeStart returns the time from the start of a stall until the testbed last started a node during the
// stall. The store is not to blame for that time: a node that exits after a failed system call stays down until the
// plan restarts it, and a crash during a recovery makes the recovery start over.
func (rec *record) timeUntilLastNodeStart(stall run.Progress) (elapsed int64) {
	for _, e := range rec.events {
		if e.Type == run.TrialStarted && time.Duration(e.T-stall.Start) > hangThreshold {
			break // The store should have recovered before this trial began, so later node starts do not count.
		}
		if e.Type == run.NodeStarted && e.T <= stall.End {
			elapsed = max(elapsed, e.T-stall.Start)
		}
	}
	return elapsed
}

// longStallVerdict returns the verdict on a stall that exceeds the limit of a search. With a load tool the verdict is
// inconclusive, because the tool itself may be stuck.
func (j *judgement) longStallVerdict() (run.Verdict, finding) {
	p := j.res.Progress
	if !j.rec.stalledTooLong(p) {
		return run.Pass, finding{}
	}
	why := fmt.Sprintf("%s, longer than any plan and its recovery timeout of %s", p.Why,
		quantity.Duration(j.rec.plan.Search.Recover))
	if !j.rec.plan.Load.Source().Adjustable {
		return run.Inconclusive, finding{run.TooLittleData, why}
	}
	return run.Fail, finding{run.NotRecovered, why}
}
