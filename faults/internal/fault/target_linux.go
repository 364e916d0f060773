package fault

import "brownout/cluster"

// LacksPing is for kinds of faults whose meters ask nodes whether they answer.
func LacksPing(t cluster.Target) string {
	if _, ok := t.(cluster.Pinger); !ok {
		return "a way to ask its nodes whether they answer, by which this is measured"
	}
	return ""
}

// LacksPath is for kinds that need the target's admin socket to serve a path.
func LacksPath(path string) func(cluster.Target) string {
	return func(t cluster.Target) string {
		if !cluster.Serves(t, path) {
			return "an admin socket that serves " + path
		}
		return ""
	}
}

// Missing is an [*Unsupported] if the target has not what a kind of fault needs of it.
func (b *Bench) Missing(kind string) error {
	for _, m := range b.rows {
		if m.Kind != kind || m.Lacks == nil {
			continue
		}
		if what := m.Lacks(b.Cluster.Target()); what != "" {
			cure := "target: kvserver, which has it"
			if what == LacksPing(nil) {
				cure = "set target.ready.http (as in :8080/health), which the probe then requests"
			}
			return &Unsupported{What: kind, Why: "the target lacks " + what, Cure: cure}
		}
	}
	return nil
}

// ClientAddr is where clients reach a node.
func (b *Bench) ClientAddr(n *cluster.Node) string { return cluster.ClientAddr(b.Cluster.Target(), n) }
