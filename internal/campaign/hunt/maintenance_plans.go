package hunt

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/seed"
)

// This file has the plans that disturb a node while it rewrites its files: in a maintenance action, or while it
// catches up from a snapshot. Those moments are too short for a fault at a random time.

// maintenanceActions lists the operator actions in which a store rewrites its files.
var maintenanceActions = []string{plan.StoreSnapshot, plan.StoreCompact, plan.StoreDefragment}

// crashTemplates lists the faults that end a node in the middle of its work.
var crashTemplates = []faultTemplate{
	{"process", "process.kill", "on: {who}, restart: {for}", minFaultLength},
	{"power", "power.loss", "on: {who}, restart: {for}", minFaultLength},
	{"process", "process.crashloop", "on: {who}, every: {400ms..900ms}", maxFaultLength},
}

const (
	crashesInActionsPerRun = 3
	maintenanceTime        = time.Second // how long a plan waits for an action, or for a file operation in it
	// laggardOutage is how long a node is cut off, so that its peers have time to restart and to take writes.
	laggardOutage = 4 * time.Second
)

// withMaintenancePlans inserts this file's plans at random places before the last two plans.
func (d *Generator) withMaintenancePlans(number int, plans []Plan) []Plan {
	r := sampler{seed.Stream(d.Seed, fmt.Sprintf("hunt %d maintenance", number))}
	var added []Plan
	actions := d.supportedMaintenance()
	for i := 0; i < crashesInActionsPerRun && actions != nil; i++ {
		added = append(added, d.crashInAction(r, actions[r.IntN(len(actions))]))
	}
	if len(d.replicas) > 2 {
		added = append(added, d.catchUpFromRestartedPeers(r, actions))
	}

	for _, p := range added {
		if !slices.ContainsFunc(p.Faults, func(f search.Fault) bool { return !f.IsAction() && !d.supports(f) }) {
			plans = slices.Insert(plans, r.IntN(max(len(plans)-1, 1)), p)
		}
	}
	return plans
}

func (d *Generator) supportedMaintenance() (kinds []string) {
	for _, sequence := range d.actionSequences {
		if kind := sequence.steps[0].kind; slices.Contains(maintenanceActions, kind) {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// crashInAction returns a plan that crashes a node at one of an action's file operations, or shortly after its start.
// In half of the plans, a slow disk stretches the action.
func (d *Generator) crashInAction(r sampler, action string) Plan {
	node := r.pickNode(d.replicas)
	crash, cell := r.drawCrash(node)

	ops := slices.DeleteFunc(slices.Clone(d.FileOps), func(op FileOp) bool { return op.Action != action })
	if d.useTriggers && len(ops) > 0 && r.IntN(4) > 0 {
		crash.When = r.triggerAt(node, ops[r.IntN(len(ops))]) + string(r.fillPlaceholders(", nth: {1|1|2|5}", ""))
		crash.Wait = maintenanceTime
	} else {
		crash.At = r.randomDuration(10*time.Millisecond, maintenanceTime/2)
	}

	faults := []search.Fault{crash}
	if r.IntN(2) == 0 {
		params := r.fillPlaceholders("on: {who}, op: fsync, add: {5ms..60ms}", node)
		faults = append(faults, search.Fault{For: crash.End(), Kind: "disk.delay", Params: params})
	}
	return Plan{Cell: cell, Faults: append(faults, newMaintenance(action, node))}
}

func newMaintenance(action, node string) search.Fault {
	return search.Fault{For: maintenanceTime, Kind: action, Params: search.Params("on: " + node)}
}

// drawCrash returns a crash of a node, and its coverage cell.
func (s sampler) drawCrash(node string) (search.Fault, Cell) {
	t := crashTemplates[s.IntN(len(crashTemplates))]
	crash := search.Fault{For: t.minLength, Kind: t.kind, Params: s.fillPlaceholders(t.params, node)}
	return crash, Cell{t.family, roleOneNode, clusterStates[0].name}
}

// catchUpFromRestartedPeers returns a plan that cuts a node off while the others restart. A store keeps less of its log
// after a restart, so the node may need a snapshot. Two of three plans disturb it when it next renames a file.
func (d *Generator) catchUpFromRestartedPeers(r sampler, actions []string) Plan {
	node := r.pickNode(d.replicas)
	peers := slices.DeleteFunc(slices.Clone(d.replicas), func(peer string) bool { return peer == node })
	restart := fmt.Sprintf("on: %q, restart: {for}", strings.Join(peers, ","))
	p := Plan{Cell: Cell{"net", roleOneNode, clusterStates[0].name}, Faults: []search.Fault{
		{For: laggardOutage, Kind: "net.partition", Params: search.Params("from: " + node + ", plane: peer")},
		{At: laggardOutage / 3, For: minFaultLength, Kind: "process.kill", Params: search.Params(restart)},
	}}
	if !d.useTriggers || r.IntN(3) == 0 {
		return p
	}

	disturbance, _ := r.drawCrash(node)
	if actions != nil && r.IntN(2) == 0 {
		disturbance = newMaintenance(actions[r.IntN(len(actions))], node)
	}
	disturbance.At = laggardOutage
	disturbance.When = r.triggerAt(node, FileOp{Op: "rename"}) + string(r.fillPlaceholders(", nth: {1|2|3}", ""))
	disturbance.Wait = triggerWait
	p.Faults = append(p.Faults, disturbance)
	return p
}

// opsInMaintenance returns the kinds of file operation that nodes performed during their maintenance actions.
func opsInMaintenance(ops []run.FileOp, events []run.Event) (found []FileOp) {
	startedAt := map[string]int64{}
	for _, e := range events {
		if e.Type == run.ActionStarted {
			startedAt[e.Fault] = e.T
		}
		if e.Type != run.ActionEnded || e.Bit != run.EffectVerified || !slices.Contains(maintenanceActions, e.Kind) {
			continue
		}

		// A restart has file operations of its own, which the action does not cause.
		isStart := func(other run.Event) bool {
			return other.Type == run.NodeStarted && startedAt[e.Fault] <= other.T && other.T <= e.T
		}
		if slices.ContainsFunc(events, isStart) {
			continue
		}

		isDuring := func(t int64) bool { return startedAt[e.Fault] <= t && t <= e.T }
		for _, op := range ops {
			calls := append(slices.Clip(op.Again), op.First, op.Last)
			if slices.Contains(e.Nodes, op.Node) && op.Op != "read" && slices.ContainsFunc(calls, isDuring) {
				found = append(found, FileOp{Op: op.Op, File: op.File, Action: e.Kind})
			}
		}
	}
	return found
}
