package target

import (
	"cmp"
	"errors"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/target/program"
)

// A NodeCommand is what one node of a plan will run.
type NodeCommand struct {
	Node, Group string
	Addr        string // client address; only the IP address if the port is unknown
	Argv        []string
}

// Commands returns each node's expanded command without starting anything. It needs neither root nor Linux: if
// a built-in target cannot run on this host, its command is just its name. dir is the scenario's directory.
func Commands(t plan.Target, dir string) (out []NodeCommand) {
	programs := map[string]*plan.Program{}
	groups, err := Groups(t, dir)
	for _, g := range t.NodeGroups() {
		programs[g.Name] = cmp.Or(g.Program, t.Program)
		if err != nil {
			groups = append(groups, cluster.Group{Name: g.Name, Count: g.Count, Serves: g.Serves, Hostname: g.Hostname})
		}
	}
	for _, n := range cluster.NewNodes(".", groups) {
		c := NodeCommand{Node: n.Name(), Group: n.GroupName(), Addr: n.IP4().String(), Argv: []string{t.Kind}}
		if p := programs[c.Group]; p != nil {
			c.Addr, c.Argv = n.Addr(p.Port), program.ExpandAll(p.Command, n)
		} else if n.Target() != nil {
			c.Addr, c.Argv = cmp.Or(cluster.ClientAddr(n.Target(), n), c.Addr), n.Target().Command(n).Argv
		}
		out = append(out, c)
	}
	return out
}

// Installed returns an error with the remedy if this host lacks the program of the target called name.
func Installed(name string) error {
	if _, err := New(plan.Target{Kind: name, Nodes: 1}, "."); errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}
