package cluster

import (
	"slices"
	"testing"
)

type targetWithEnv struct{ Target }

func (targetWithEnv) Command(*Node) Command { return Command{Env: []string{"A=target"}} }

func TestGroupAddsVariablesToTheTargetsCommand(t *testing.T) {
	env := func(n *Node) []string { return []string{"A=group", "AB=" + n.Name()} }
	n := NewNodes("/run", []Group{{Name: "store", Count: 1, Target: targetWithEnv{}, Env: env}})[0]

	if got := n.command().Env; !slices.Equal(got, []string{"A=target", "AB=n1"}) {
		t.Errorf("the variables are %q", got)
	}
}
