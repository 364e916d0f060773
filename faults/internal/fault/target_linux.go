package fault

import (
	"slices"

	"brownout/cluster"
)

// LacksPing is the [Mechanism.Lacks] of faults whose meter pings the nodes.
func LacksPing(t cluster.Target) string {
	if _, ok := t.(cluster.Pinger); !ok {
		return "a health check, which the probe needs"
	}
	return ""
}

// LacksPath returns the [Mechanism.Lacks] of faults that need a path on the target's admin socket.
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

// Missing returns an [*Unsupported] if the target lacks a capability that a kind of fault needs.
func (b *Bench) Missing(kind string) error {
	for _, m := range b.rows {
		if m.Kind != kind || m.Lacks == nil {
			continue
		}
		if what := b.Lacking(m.Lacks); what != "" {
			cure := "target: kvserver, which has it"
			if what == LacksPing(nil) {
				cure = "set target.ready.http (as in :8080/health), which the probe then requests"
			}
			return &Unsupported{What: kind, Why: "the target lacks " + what, Cure: cure}
		}
	}
	return nil
}

// ClientAddr returns the address at which clients reach a node.
func (b *Bench) ClientAddr(n *cluster.Node) string { return cluster.ClientAddr(n.Target(), n) }
