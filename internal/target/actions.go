package target

import (
	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/selector"
)

// AddSpares sets each group's number of spare nodes. A spare is an extra sandbox for a member that the plan adds during
// the run.
func AddSpares(groups []cluster.Group, p *plan.Plan) {
	spares := p.Layout().Where(func(n plan.Node) bool { return n.Spare })
	for i, g := range groups {
		groups[i].Spares = len(spares.InGroup(g.Name))
	}
}

// PrepareAction prepares the node groups on which the operator action or fix f will run, for example by mounting the
// programs that f needs. It must be called before the sandboxes are built.
func PrepareAction(groups []cluster.Group, p *plan.Plan, f plan.Fix) error {
	on := f.On
	if f.Kind == plan.MemberAdd || f.Kind == plan.MemberRemove {
		on = selector.All
	}
	nodes := p.Layout()
	for i, g := range p.Target.NodeGroups() {
		if !canSelectGroup(on, g, nodes) {
			continue
		}
		if err := prepareTarget(groups[i].Target, f); err != nil {
			return err
		}
	}
	return nil
}

// prepareTarget lets t set up what the action f will need: membership changes, extra programs or new settings.
func prepareTarget(t cluster.Target, f plan.Fix) error {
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
