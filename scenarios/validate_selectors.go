package scenarios

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/selector"
)

// validateSelectors checks the fault's node selectors, such as on, from and to, against the cluster. It also checks
// that follow: role is used only with a selector that names a role.
func (f *Fault) validateSelectors(k plan.Kind, cluster selector.Cluster) (out []problem) {
	report := func(name string, err error) {
		if err != nil {
			out = append(out, problemAt(joinPath(k.Name, name), err, clusterFieldPaths...))
		}
	}
	switch k.SelectorForm {
	case plan.OnNodes:
		if f.On == "" {
			out = append(out, problem{
				path: joinPath(k.Name, "on"), msg: k.Name + " requires on",
				remedies: []remedy{{"on: leader", "on: " + cluster.Nodes.Example(0)}},
			})
		} else {
			report("on", selector.Parse(f.On).Check(cluster))
		}
		if f.From+f.To+f.Split+f.Plane != "" {
			out = append(out, problem{path: k.Name, msg: k.Name + " does not take from, to, split or plane"})
		}
	case plan.OnCalls:
		out = f.validateCallers(cluster)
	default:
		for _, p := range f.validateLinks(k, cluster) {
			p.path = strings.TrimSuffix(joinPath(k.Name, p.path), ".")
			out = append(out, p)
		}
	}
	if f.Follow != "" && f.Follow != "role" {
		out = append(out, problem{
			path: joinPath(k.Name, "follow"),
			msg:  fmt.Sprintf("invalid follow %q; the only value is role", f.Follow),
		})
	} else if f.Follow != "" && !f.mayNameRole() {
		out = append(out, problem{path: joinPath(k.Name, "follow"), msg: "follow: role, but no selector names a role"})
	}
	return out
}

// mayNameRole reports whether any of the fault's node selectors depends on a role, such as leader. It also returns true
// if a selector is invalid.
func (f *Fault) mayNameRole() bool {
	terms := f.Params.PartitionTerms()
	for _, words := range []string{f.On, f.From, f.To, f.Split} {
		terms = append(terms, selector.ParseSplit(words).Words()...)
	}
	return slices.ContainsFunc(terms, func(w selector.Word) bool {
		return w.Kind == selector.Role || (w.Kind == selector.Unknown && w.Text != "")
	})
}

// validateLinks checks the fields from, to, split and plane of a network fault. The paths of the returned problems are
// relative to the YAML mapping under the kind's name.
func (f *Fault) validateLinks(k plan.Kind, cluster selector.Cluster) (out []problem) {
	if f.On != "" {
		out = append(out, problem{path: "", msg: k.Name + " does not take on", hint: "write from: and to:"})
	}
	if !slices.Contains([]string{"", "peer", "client", "both"}, f.Plane) {
		out = append(out, problem{path: "plane", msg: fmt.Sprintf("%q is not one of peer, client, both", f.Plane)})
	}
	if k.SelectorForm == plan.OnPartition {
		problems, isComplete := f.validateGraph(cluster)
		out = append(out, problems...)
		if isComplete {
			return out
		}
	}
	isolate := f.Params.String("isolate")
	bridge := f.Params.String("bridge")
	if k.SelectorForm == plan.OnPartition && isolate+bridge != "" {
		return append(out, f.validatePartition(isolate, bridge, cluster)...)
	}
	if f.Split != "" {
		if k.SelectorForm != plan.OnPartition {
			return append(out, problem{path: "", msg: k.Name + " does not take split"})
		}
		if f.From+f.To != "" {
			out = append(out, problem{
				path: "split",
				msg:  "split cannot be combined with from or to: it names both sides; remove one",
			})
		}
		if err := selector.ParseSplit(f.Split).Check(cluster); err != nil {
			out = append(out, problemAt("split", err, clusterFieldPaths...))
		}
		return out
	}
	if f.From+f.To == "" {
		first := cluster.Nodes.Example(0)
		pair := "from: " + first + ", to: " + cluster.Nodes.Example(1)
		remedies := []remedy{
			{"from: leader, to: followers", pair, "from: client, to: " + first}, {"from: every pair"},
		}
		if k.SelectorForm == plan.OnPartition {
			remedies = []remedy{{`split: "minority | majority"`}, remedies[0]}
		}
		return append(out, problem{
			msg: k.Name + " selects no links", remedies: remedies,
			dependsOn: []string{k.Name},
		})
	}
	senders := selector.Parse(f.From)
	receivers := selector.Parse(f.To)
	for _, side := range []struct {
		name string
		selector.Selector
	}{{"from", senders}, {"to", receivers}} {
		if side.Text == "" {
			continue
		}
		if err := side.Check(cluster, selector.Client, selector.EveryPair); err != nil {
			out = append(out, problemAt(side.name, err, clusterFieldPaths...))
		} else if side.Has(selector.Client) && !side.Is(selector.Client) {
			out = append(out, problem{path: side.name, msg: "client cannot be combined with nodes in from or to"})
		}
	}
	from, to := senders.Sole(cluster.Replicas()), receivers.Sole(cluster.Replicas())
	switch {
	case f.Plane == "client" && (f.From == "" || from.Name == selector.Client) &&
		(f.To == "" || to.Name == selector.Client):
		path := "to"
		if f.To == "" {
			path = "from"
		}
		out = append(out, problem{
			path: path, msg: "there is no link from client to client",
			hint: "name the nodes: client is the other end on this plane",
		})
	case f.Plane == "client":
		// For client traffic, f.From selects the nodes that send to clients, and f.To selects the nodes that receive
		// from clients. The two selectors may therefore be equal.
	case from.Text == "" || from != to:
	case from.Kind == selector.Fixed: // both selectors name the same fixed endpoint, such as client or cache
		out = append(out, problem{path: "to", msg: fmt.Sprintf("there is no link from %s to %[1]s", from.Name)})
	case from.Kind == selector.Role:
		out = append(out, problem{
			path: "to",
			msg: fmt.Sprintf("there is one %s, and no link from it to itself",
				from.Name), dependsOn: []string{"target.nodes"},
		})
	default:
		out = append(out, problem{path: "to", msg: fmt.Sprintf("there is no link from %s to itself", from.Name)})
	}
	isClientOrCache := func(w selector.Word) bool { return w.Name == selector.Client || w.Name == selector.Cache }
	if cluster.Replicas() == 1 && len(cluster.Nodes.Groups()) < 2 && !isClientOrCache(from) && !isClientOrCache(to) &&
		(f.Plane == "" || f.Plane == "peer") && out == nil {
		out = append(out, problem{
			path: "", msg: "a single node has no peer links",
			hint: "use plane: client, or more nodes", dependsOn: []string{"target.nodes"},
		})
	}
	return out
}

// validatePartition checks the isolate and bridge parameters of a partition.
func (f *Fault) validatePartition(isolate, bridge string, cluster selector.Cluster) (out []problem) {
	shape := "isolate"
	words := isolate
	if isolate == "" {
		shape = "bridge"
		words = bridge
	}
	switch {
	case isolate != "" && f.Split != "":
		out = append(out, problem{
			path: "isolate",
			msg:  "isolate and split are mutually exclusive: each names both sides; remove one",
		})
	case f.From+f.To != "":
		out = append(out, problem{
			path: shape,
			msg:  shape + " cannot be combined with from or to: it names both sides; remove one",
		})
	}
	// If the partition affects client traffic, the clients form the other side, so even all nodes may be isolated.
	withClient := bridge == "" && (f.Plane == "client" || f.Plane == "both") &&
		!selector.Parse(isolate).Has(selector.Client)
	for _, s := range []struct{ name, words string }{{"isolate", isolate}, {"bridge", bridge}} {
		if s.words == "" {
			continue
		}
		words := selector.Parse(s.words)
		var extraTerms []string
		if s.name == "isolate" {
			extraTerms = []string{selector.Client}
		}
		if err := words.Check(cluster, extraTerms...); err != nil {
			out = append(out, problemAt(s.name, err, clusterFieldPaths...))
		} else if words.Is(selector.All) && !withClient {
			out = append(out, problem{path: s.name, msg: s.name + ": all leaves no node on the other side"})
		}
	}
	minUnselected := 1 // how many nodes must remain unselected to form the other sides of the partition
	switch {
	case bridge != "":
		minUnselected = 2
	case withClient:
		minUnselected = 0
	}
	if out == nil && len(cluster.Nodes.Groups()) < 2 &&
		cluster.Replicas()-selector.Parse(words).Least(cluster.Replicas()) < minUnselected {
		out = append(out, problem{path: shape, msg: fmt.Sprintf("%s: %s of %d nodes does not leave two groups",
			shape, words, cluster.Replicas()), hint: "increase target.nodes", dependsOn: []string{"target.nodes"}})
	}
	if f.Split != "" {
		if err := selector.ParseSplit(f.Split).Check(cluster); err != nil {
			out = append(out, problemAt("split", err, clusterFieldPaths...))
		}
	}
	return out
}
