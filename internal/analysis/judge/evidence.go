package judge

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// unexercisedReplicaWarnings returns a warning for each node that served requests before its last fault but none
// afterwards, although the load is spread over all nodes. In that case the checks cannot show whether the fault damaged
// the node's state.
func unexercisedReplicaWarnings(rec *record.Record, faults []run.Fault) (warnings []string) {
	load := rec.Plan.Load
	if !load.Source().Keyed || !load.IsSpread() || rec.Testbed.ReplicaReads != nil {
		return nil
	}
	for _, n := range rec.Nodes.Replicas() {
		last := lastFault(faults, []run.FailedNode{{Node: n.Name}})
		served := func(o *history.Op) bool { return o.Node == n.Name && o.Outcome == history.OK }
		if last == nil || rec.FindOp(run.Span{Start: 0, End: last.Start}, served) == nil {
			continue
		}
		after := func(o *history.Op) bool { return served(o) && o.Call >= last.End }
		servedAfter := rec.FindOp(run.Span{Start: last.End, End: record.AllTime.End}, after) != nil
		for o := range rec.BackgroundOps.During(last.End, record.AllTime.End) {
			servedAfter = servedAfter || after(o)
		}
		if !servedAfter {
			warnings = append(warnings, fmt.Sprintf("%s served no request after %s %s was healed, so the checks say "+
				"nothing about its state; lengthen timeline.recovery", n.Name, last.ID, last.Kind))
		}
	}
	return warnings
}

// clientProgramWarning returns a warning that the user's own client program may have caused a violation, if the run
// used such a program and had no fault or action. Otherwise it returns "".
func clientProgramWarning(rec *record.Record) string {
	faulted := slices.ContainsFunc(rec.Events, func(e run.Event) bool {
		return e.Type == run.FaultFired || e.Type == run.ActionStarted
	})
	program := rec.Plan.Target.Program
	if faulted || program == nil || len(program.Client) == 0 {
		return ""
	}
	if isBuiltIn := program.API != nil || plan.ProtocolOf(program.Client...).Name != ""; isBuiltIn {
		return ""
	}
	return fmt.Sprintf("no fault was injected, so check the outcomes of the client program (%s): "+
		"it may report ok only for a request that the store acknowledged", strings.Join(program.Client, " "))
}

// stallWarnings describes the first stall of a connected majority, unless an expectation or a hang is about it.
func (j *judgement) stallWarnings() []string {
	i := slices.IndexFunc(j.res.Partitions, func(p run.Partition) bool { return p.Outcome == run.MajorityStalled })
	if i < 0 || j.res.Progress.FollowerAway != "" || slices.ContainsFunc(j.rec.Expectations,
		func(e record.Expectation) bool { return e.IsAboutMajority() }) {
		return nil
	}
	p := j.res.Partitions[i]
	return []string{fmt.Sprintf("stall during %s: %s", strings.Join(p.Faults, " and "), p.Why)}
}
