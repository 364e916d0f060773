package scenarios

import (
	"cmp"
	"reflect"
	"slices"

	"brownout/internal/plan"
	"brownout/internal/target"
	"brownout/internal/target/compose"
	"brownout/internal/target/program"
	"brownout/scenarios/internal/spec"
)

func isBuiltInStore(kind string) bool { return kind != program.Kind.Name && kind != compose.Kind.Name }

// separateStoreEnv returns the environment variables of a built-in store, and what remains of the decoded program p.
// The field env is always decoded into a program, but by itself it does not describe one.
func separateStoreEnv(kind string, p *plan.Program) (map[string]string, *plan.Program) {
	hasOnlyEnv := p != nil && p.Env != nil && reflect.DeepEqual(*p, plan.Program{Env: p.Env})
	if hasOnlyEnv && isBuiltInStore(cmp.Or(kind, target.DefaultKind)) {
		return p.Env, nil
	}
	return nil, p
}

// validateStoreEnv checks the environment variables of each group that runs a built-in store.
func (t *Target) validateStoreEnv() (out []spec.Problem) {
	hasEnv := func(g plan.Group) bool { return len(g.Env) > 0 }
	if len(t.Env) == 0 && !slices.ContainsFunc(t.Groups, hasEnv) {
		return nil
	}

	planned := t.toPlan()
	planned.Nodes = max(planned.Nodes, 1)
	nodes := program.PlannedNodeInfos(planned)
	for _, g := range planned.NodeGroups() {
		groupTarget := planned.Of(g)
		if !isBuiltInStore(groupTarget.Kind) && len(groupTarget.Env) > 0 { // only Go code can write this
			return []spec.Problem{{Path: "target.env", Msg: "Env is for a built-in store", Hint: "set Program.Env"}}
		}

		self := slices.IndexFunc(nodes, func(n program.NodeInfo) bool { return n.Group == g.Name })
		for _, m := range target.CheckEnv(groupTarget, self, nodes) {
			p := spec.Problem{Path: "target.env." + m.Setting, Msg: m.Msg, Hint: m.Hint, DependsOn: clusterFieldPaths}
			if _, isOwn := g.Env[m.Setting]; isOwn {
				p.Path = "target.groups." + g.Name + ".env." + m.Setting
			}

			isReported := func(other spec.Problem) bool { return other.Path == p.Path } // by a group that inherits it
			if !slices.ContainsFunc(out, isReported) {
				out = append(out, p)
			}
		}
	}
	return out
}
