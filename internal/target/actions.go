package target

import (
	"slices"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/target/program"
)

// PrepareAction makes the groups ready for one of a plan's actions or fixes, before their sandboxes are built. It adds
// the spare node and mounts the programs that the action needs.
func PrepareAction(groups []cluster.Group, t plan.Target, f plan.Fix) error {
	number, _ := selector.Number(f.On)
	if f.Kind == plan.MemberAdd && !slices.ContainsFunc(cluster.NewNodes("", groups), func(n *cluster.Node) bool {
		return number == 0 || n.Name() == f.On
	}) {
		for i, g := range slices.Backward(groups) {
			if g.Serves && g.Hostname == "" {
				groups[i].Spares++
				break
			}
		}
	}
	on := f.On
	known := program.Planned(t)
	if f.Kind == plan.MemberAdd || f.Kind == plan.MemberRemove ||
		number > 0 && !slices.ContainsFunc(known, func(p program.Place) bool { return p.Name == on }) {
		on = selector.All
	}
	for i, g := range t.NodeGroups() {
		if !selects(on, g, known) {
			continue
		}
		if err := prepare(groups[i].Target, f); err != nil {
			return err
		}
	}
	return nil
}

func prepare(t cluster.Target, f plan.Fix) error {
	if m, ok := t.(interface{ AllowMemberChanges() }); ok && (f.Kind == plan.MemberAdd || f.Kind == plan.MemberRemove) {
		m.AllowMemberChanges()
	}
	if p, ok := t.(interface{ Bring(...[]string) error }); ok && f.Commands != nil {
		return p.Bring(f.Commands.Run, f.Commands.Verify, f.Commands.Node)
	}
	if u, ok := t.(cluster.Upgradable); ok && len(f.Config) > 0 {
		return u.Prepare(f.Config)
	}
	return nil
}
