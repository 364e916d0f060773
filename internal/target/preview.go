package target

import (
	"errors"
	"slices"
	"strconv"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/target/program"
)

// A NodeCommand describes the command that one node of a plan will run.
type NodeCommand struct {
	Node, Group string
	Addr        string // client address; only the IP address if the port is unknown
	Argv        []string
	Init        []string // command that runs before Argv if the node's disk is empty; may be nil
}

// PreviewCommands returns each node's expanded command without starting anything. It needs neither root nor Linux: if
// a built-in target cannot run on this host, its command is just its name. dir is the scenario's directory.
func PreviewCommands(t plan.Target, dir string) (out []NodeCommand) {
	places := program.PlannedNodeInfos(t)
	var nodes []*cluster.Node
	isContainer := func(g plan.Group) bool { return g.Program != nil && g.Program.Container != nil }
	// Do not construct container targets for a preview, because their constructor unpacks images.
	if !slices.ContainsFunc(t.Groups, isContainer) {
		if groups, err := NewGroups(t, dir); err == nil {
			nodes = cluster.NewNodes(".", groups)
			places = program.NodeInfos(nodes[0])
		}
	}
	specs := map[string]plan.Target{}
	for _, g := range t.NodeGroups() {
		specs[g.Name] = t.Of(g)
	}
	for i, at := range places {
		spec := specs[at.Group]
		c := NodeCommand{Node: at.Name, Group: at.Group, Addr: at.IP.String(), Argv: []string{spec.Kind}}
		if at.Port != 0 {
			c.Addr += ":" + strconv.Itoa(at.Port)
		}
		switch p := spec.Program; {
		case p != nil && p.Container != nil:
			c.Argv = p.Command
		case p != nil:
			c.Argv = program.ExpandArgs(p.Command, i, places)
			c.Init = program.ExpandArgs(p.Init, i, places)
		case nodes != nil:
			c.Argv = nodes[i].Target().Command(nodes[i]).Argv
		}
		out = append(out, c)
	}
	return out
}

// CheckInstalled returns an error if this host lacks the program of the target called name. The error includes the
// remedy.
func CheckInstalled(name string) error {
	if _, err := New(plan.Target{Kind: name, Nodes: 1}, "."); errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}
