package judge

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// unexercisedReplicaWarnings returns a warning for each node that served requests before its last fault but none
// afterwards, although the load is spread over all nodes. In that case the checks cannot show whether the fault damaged
// the node's state.
func (rec *record) unexercisedReplicaWarnings(faults []run.Fault) (warnings []string) {
	load := rec.plan.Load
	if !load.Source().Keyed || !load.IsSpread() || rec.testbed.replicaReads != nil {
		return nil
	}
	for _, n := range rec.nodes.Replicas() {
		last := lastFault(faults, []run.FailedNode{{Node: n.Name}})
		served := func(o *history.Op) bool { return o.Node == n.Name && o.Outcome == history.OK }
		if last == nil || rec.findOp(run.Span{Start: 0, End: last.Start}, served) == nil {
			continue
		}
		after := func(o *history.Op) bool { return served(o) && o.Call >= last.End }
		servedAfter := rec.findOp(run.Span{Start: last.End, End: allTime.End}, after) != nil
		for o := range rec.backgroundOps.During(last.End, allTime.End) {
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
func (rec *record) clientProgramWarning() string {
	faulted := slices.ContainsFunc(rec.events, func(e run.Event) bool {
		return e.Type == run.FaultFired || e.Type == run.ActionStarted
	})
	program := rec.plan.Target.Program
	if faulted || program == nil || len(program.Client) == 0 {
		return ""
	}
	if isBuiltIn := program.API != nil || plan.ProtocolOf(program.Client...).Name != ""; isBuiltIn {
		return ""
	}
	return fmt.Sprintf("no fault was injected, so check the outcomes of the client program (%s): "+
		"it may report ok only for a request that the store acknowledged", strings.Join(program.Client, " "))
}
