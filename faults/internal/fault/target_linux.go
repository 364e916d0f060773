package fault

import (
	"slices"

	"brownout/cluster"
)

// LacksPath returns the [Fix.Lacks] of fixes and faults that need a path on the target's admin socket.
func LacksPath(path string) func(cluster.Target) string {
	return func(t cluster.Target) string {
		if !cluster.Serves(t, path) {
			return "an admin socket that serves " + path
		}
		return ""
	}
}

// Lacking returns the capability that every node's target lacks, or "" if some node has it. Selectors are not resolved
// yet, so the provider or the meter reports a selected node that lacks it.
func (b *Bench) Lacking(lacks func(cluster.Target) string) string {
	if slices.ContainsFunc(b.Cluster.Boxes(), func(n *cluster.Node) bool { return lacks(n.Target()) == "" }) {
		return ""
	}
	return lacks(b.Cluster.Target())
}

// ClientAddr returns the address at which clients reach a node.
func (b *Bench) ClientAddr(n *cluster.Node) string { return cluster.ClientAddr(n.Target(), n) }
