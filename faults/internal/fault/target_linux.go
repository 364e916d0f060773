package fault

import (
	"slices"

	"brownout/cluster"
)

// RequireAdminPath returns a function for [Fix.Lacks] that checks whether a target serves the given path on its admin
// socket.
func RequireAdminPath(path string) func(cluster.Target) string {
	return func(t cluster.Target) string {
		if !cluster.Serves(t, path) {
			return "an admin socket that serves " + path
		}
		return ""
	}
}

// MissingCapability calls lacks, which returns the name of a capability that a target is missing, for the target of
// each node. It returns that name if every node is missing the capability, and "" otherwise. It is called before a
// fault's nodes are selected. If only some nodes are missing the capability, the provider or the meter reports that
// later.
func (b *Bench) MissingCapability(lacks func(cluster.Target) string) string {
	if slices.ContainsFunc(b.Cluster.Boxes(), func(n *cluster.Node) bool { return lacks(n.Target()) == "" }) {
		return ""
	}
	return lacks(b.Cluster.Target())
}

// ClientAddr returns the address at which clients reach a node.
func (b *Bench) ClientAddr(n *cluster.Node) string { return cluster.ClientAddr(n.Target(), n) }
