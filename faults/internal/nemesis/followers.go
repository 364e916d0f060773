package nemesis

import (
	"slices"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/selector"
)

// withRejoiningFollowers returns statuses in which "followers" matches every replica that does not lead, and to which
// the fault can apply. A replica that is rejoining would otherwise escape the fault, and form a healthy majority.
func withRejoiningFollowers(f plan.Fault, s selector.Selector, st []cluster.Status) []cluster.Status {
	selectsFollowers := slices.ContainsFunc(s.Words, func(w selector.Word) bool { return w.Name == selector.Followers })
	if !selectsFollowers || cluster.Shards(st) > 1 { // a silent node does not say which shards it holds
		return st
	}

	st = slices.Clone(st)
	for _, g := range cluster.ReplicaGroups(st) {
		leaders := g.Leaders()
		for i, node := range st {
			// Without a known leader, a silent node may be the one.
			isLed := len(leaders) == 1 && node.Set == g.Set && node.Leaders != cluster.ManyLeaders
			if isLed && !node.Auxiliary && node.Node != leaders[0] && (node.Err == nil || needsNoProcess(f)) {
				st[i].Role, st[i].Err, st[i].Shards = cluster.RoleFollower, nil, nil
			}
		}
	}
	return st
}

// needsNoProcess reports whether a fault can be put in place for a node that is down.
func needsNoProcess(f plan.Fault) bool {
	switch plan.SubsystemOf(f.Kind) {
	case plan.SubsystemNetwork:
		return true
	case plan.SubsystemDisk:
		return !plan.EffectsOf(f.Kind, f.Params).Any(plan.EndsProcess)
	case plan.SubsystemCPU:
		return !f.Params.Has("of_demand")
	}
	return false
}
