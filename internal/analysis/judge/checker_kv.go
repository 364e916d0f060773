package judge

import (
	"context"
	"slices"
	"time"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/run"
)

// maxCrashDetectionDelay is the longest time, in ns, that the load generator takes to notice a crash. Other nodes may
// acknowledge writes during that time.
const maxCrashDetectionDelay = int64(250 * time.Millisecond)

// newKeyValueChecker returns the checker for a run of the key-value (kv) workload.
func newKeyValueChecker(r CheckerInput) checker.Checker {
	k := newRegisterChecker(watchOptions(r))
	var load run.LoadStartData
	if i := slices.IndexFunc(r.Events, func(e run.Event) bool { return e.Type == run.LoadStarted }); i >= 0 {
		load, _ = run.Unpack[run.LoadStartData](r.Events[i]) // the events were validated when they were read
	}
	if load.StaleReads {
		k.AllowStaleReads()
	}
	k.SetCrashes(crashesDuringLoad(r))
	k.Unaudited = !load.ReadsBeforeOverwrite
	k.conditions = &conditionTally{events: r.Events, staleReads: load.StaleReads, isSearch: r.Plan.Search != nil}
	return k
}

// crashesDuringLoad returns the node exits and failovers during the load. It returns nil if a fault wipes a node's
// disk, because such a run may be testing a node's first start, and no writes precede a first start.
func crashesDuringLoad(r CheckerInput) (all []checker.Crash) {
	replicated := r.Plan.Target.Nodes > 1
	for _, e := range r.Events {
		switch {
		case e.Type == run.LoadEnded:
			return all
		case e.Type == run.FaultFired && emptiesDisk(e):
			return nil
		case e.T <= 0:
		case e.Type == run.NodeExited, e.Type == run.LeaderChanged && e.Node != "" && replicated:
			c := checker.Crash{From: e.T, To: e.T}
			if replicated || len(r.Plan.Target.Groups) > 1 || r.Plan.Target.Downstream != nil {
				c.To += maxCrashDetectionDelay
			}
			all = append(all, c)
		}
	}
	return all
}

// doubtUnfamiliarWrites makes durability unknown if the key-value history is correct only because writes with a reply of
// another form count as unacknowledged.
func (rec *record) doubtUnfamiliarWrites(ctx context.Context, opt Options, findings []checker.Finding) error {
	isViolated := func(f checker.Finding) bool { return f.Verdict == checker.Illegal }
	reply := rec.history.unfamiliarReplies.doubtfulWrite
	if reply == "" || slices.ContainsFunc(findings, isViolated) || rec.workloadName() != "kv" {
		return nil
	}

	strict := newKeyValueChecker(CheckerInput{Plan: &rec.plan, Manifest: &rec.manifest, Events: rec.events})
	defer strict.Close()
	_, err := history.Scan(rec.fsys, func(recorded *history.Op) {
		op := *recorded
		if op.MayBeAcknowledged() {
			op.Outcome, op.Error = history.OK, ""
			op.Swapped, op.Result = op.Kind == history.CAS, op.Expect
		}
		strict.Add(&op)
	}, run.HistoryFile, run.SpoolFile)
	if err != nil {
		return err
	}

	ifAcknowledged, err := strict.Findings(ctx, opt.checkerOptions())
	if slices.ContainsFunc(ifAcknowledged, isViolated) {
		durable := &findings[slices.IndexFunc(findings, func(f checker.Finding) bool { return f.Name == checker.Durable })]
		durable.Verdict = checker.Unknown
		durable.Why = "a write is missing that got a " + reply + "; set the request's success in target.client"
	}
	return err
}
