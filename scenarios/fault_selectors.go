package scenarios

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/scenarios/internal/spec"
)

// validateSelectors checks the fault's node selectors, such as on, from and to, against the cluster. It also checks
// that follow: role is used only with a selector that names a role.
func (f *Fault) validateSelectors(k plan.Kind, cluster selector.Cluster) (out []spec.Problem) {
	report := func(name string, err error) {
		if err != nil {
			out = append(out, spec.ProblemAt(spec.JoinPath(k.Name, name), err, clusterFieldPaths...))
		}
	}
	switch k.SelectorForm {
	case plan.OnNodes:
		if f.On == "" {
			out = append(out, spec.Problem{
				Path: spec.JoinPath(k.Name, "on"), Msg: k.Name + " requires on",
				Remedies: []spec.Remedy{{"on: leader", "on: " + cluster.Nodes.Example(0)}},
			})
		} else {
			report("on", selector.Parse(f.On).Check(cluster))
		}
		if f.From+f.To+f.Split+f.Plane != "" {
			out = append(out, spec.Problem{Path: k.Name, Msg: k.Name + " does not take from, to, split or plane"})
		}
	case plan.OnCalls:
		out = f.validateCallers(cluster)
	default:
		for _, p := range f.validateLinks(k, cluster) {
			p.Path = strings.TrimSuffix(spec.JoinPath(k.Name, p.Path), ".")
			out = append(out, p)
		}
	}
	if f.Follow != "" && f.Follow != "role" {
		out = append(out, spec.Problem{
			Path: spec.JoinPath(k.Name, "follow"),
			Msg:  fmt.Sprintf("invalid follow %q; the only value is role", f.Follow),
		})
	} else if f.Follow != "" && !f.mayNameRole() {
		out = append(out,
			spec.Problem{Path: spec.JoinPath(k.Name, "follow"), Msg: "follow: role, but no selector names a role"})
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
func (f *Fault) validateLinks(k plan.Kind, cluster selector.Cluster) (out []spec.Problem) {
	if f.On != "" {
		out = append(out, spec.Problem{Path: "", Msg: k.Name + " does not take on", Hint: "write from: and to:"})
	}
	if !slices.Contains([]string{"", "peer", "client", "both"}, f.Plane) {
		out = append(out, spec.Problem{Path: "plane", Msg: fmt.Sprintf("%q is not one of peer, client, both", f.Plane)})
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
			return append(out, spec.Problem{Path: "", Msg: k.Name + " does not take split"})
		}
		if f.From+f.To != "" {
			out = append(out, spec.Problem{
				Path: "split",
				Msg:  "split cannot be combined with from or to: it names both sides; remove one",
			})
		}
		if err := selector.ParseSplit(f.Split).Check(cluster); err != nil {
			out = append(out, spec.ProblemAt("split", err, clusterFieldPaths...))
		}
		return out
	}
	if f.From+f.To == "" {
		first := cluster.Nodes.Example(0)
		pair := "from: " + first + ", to: " + cluster.Nodes.Example(1)
		remedies := []spec.Remedy{
			{"from: leader, to: followers", pair, "from: client, to: " + first}, {"from: every pair"},
		}
		if k.SelectorForm == plan.OnPartition {
			remedies = []spec.Remedy{{`split: "minority | majority"`}, remedies[0]}
		}
		return append(out, spec.Problem{
			Msg: k.Name + " selects no links", Remedies: remedies,
			DependsOn: []string{k.Name},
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
			out = append(out, spec.ProblemAt(side.name, err, clusterFieldPaths...))
		} else if side.Has(selector.Client) && !side.Is(selector.Client) {
			out = append(out, spec.Problem{Path: side.name, Msg: "client cannot be combined with nodes in from or to"})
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
		out = append(out, spec.Problem{
			Path: path, Msg: "there is no link from client to client",
			Hint: "name the nodes: client is the other end on this plane",
		})
	case f.Plane == "client":
		// For client traffic, f.From selects the nodes that send to clients, and f.To selects the nodes that receive
		// from clients. The two selectors may therefore be equal.
	case from.Text == "" || from != to:
	case from.Kind == selector.Fixed: // both selectors name the same fixed endpoint, such as client or cache
		out = append(out, spec.Problem{Path: "to", Msg: fmt.Sprintf("there is no link from %s to %[1]s", from.Name)})
	case from.Kind == selector.Role:
		out = append(out, spec.Problem{
			Path: "to",
			Msg: fmt.Sprintf("there is one %s, and no link from it to itself",
				from.Name), DependsOn: []string{"target.nodes"},
		})
	default:
		out = append(out, spec.Problem{Path: "to", Msg: fmt.Sprintf("there is no link from %s to itself", from.Name)})
	}
	isClientOrCache := func(w selector.Word) bool { return w.Name == selector.Client || w.Name == selector.Cache }
	if cluster.Replicas() == 1 && len(cluster.Nodes.Groups()) < 2 && !isClientOrCache(from) && !isClientOrCache(to) &&
		(f.Plane == "" || f.Plane == "peer") && out == nil {
		out = append(out, spec.Problem{
			Path: "", Msg: "a single node has no peer links",
			Hint: "use plane: client, or more nodes", DependsOn: []string{"target.nodes"},
		})
	}
	return out
}

// validatePartition checks the isolate and bridge parameters of a partition.
func (f *Fault) validatePartition(isolate, bridge string, cluster selector.Cluster) (out []spec.Problem) {
	shape := "isolate"
	words := isolate
	if isolate == "" {
		shape = "bridge"
		words = bridge
	}
	switch {
	case isolate != "" && f.Split != "":
		out = append(out, spec.Problem{
			Path: "isolate",
			Msg:  "isolate and split are mutually exclusive: each names both sides; remove one",
		})
	case f.From+f.To != "":
		out = append(out, spec.Problem{
			Path: shape,
			Msg:  shape + " cannot be combined with from or to: it names both sides; remove one",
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
			out = append(out, spec.ProblemAt(s.name, err, clusterFieldPaths...))
		} else if words.Is(selector.All) && !withClient {
			out = append(out, spec.Problem{Path: s.name, Msg: s.name + ": all leaves no node on the other side"})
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
		out = append(out, spec.Problem{Path: shape, Msg: fmt.Sprintf("%s: %s of %d nodes does not leave two groups",
			shape, words, cluster.Replicas()), Hint: "increase target.nodes", DependsOn: []string{"target.nodes"}})
	}
	if f.Split != "" {
		if err := selector.ParseSplit(f.Split).Check(cluster); err != nil {
			out = append(out, spec.ProblemAt("split", err, clusterFieldPaths...))
		}
	}
	return out
}

// validateCallers checks the fields from and to of a fault on requests.
func (f *Fault) validateCallers(cluster selector.Cluster) (out []spec.Problem) {
	to := spec.JoinPath(f.Kind, "to")
	callees := selector.Parse(f.To)
	switch {
	case f.On+f.Split+f.Plane != "":
		return []spec.Problem{{Path: f.Kind, Msg: f.Kind +
			" does not take on, split or plane", Hint: "write from: and to:"}}
	case f.To == "":
		return []spec.Problem{{
			Path: to, Msg: f.Kind + " requires to, the nodes that receive the requests",
			Remedies: []spec.Remedy{{"to: " + cluster.Nodes.Example(0)}},
		}}
	case callees.Has(selector.Client):
		return []spec.Problem{{
			Path: to, Msg: "the client receives no requests",
			Hint: "from is the caller and to is the callee, also for a fault on replies",
		}}
	}
	if err := callees.Check(cluster); err != nil {
		return []spec.Problem{spec.ProblemAt(to, err, clusterFieldPaths...)}
	}
	if f.From == "" {
		return nil
	}
	for _, p := range f.validateLinks(plan.Kind{Name: f.Kind, SelectorForm: plan.OnCalls}, cluster) {
		if p.Path == "" { // the hint of a link fault would offer plane
			p.Msg = "a single node has no other node to call"
			p.Hint = "write from: client"
		}
		p.Path = strings.TrimSuffix(spec.JoinPath(f.Kind, p.Path), ".")
		out = append(out, p)
	}
	return out
}

// validateCallees rejects a fault on requests whose callee has no known port, or serves that port with TLS.
func (s *Scenario) validateCallees() (out []spec.Problem) {
	for i, f := range s.Timeline.Faults {
		if !plan.IsRequestFault(f.Kind) || f.To == "" {
			continue
		}
		path := fmt.Sprintf("timeline.faults[%d].%s", i, f.Kind)
		port := int(f.Params.Float("port"))
		target := s.Target.toPlan()
		for _, g := range s.Target.selectableGroups(f.To) {
			program := target.Of(g).Program
			isClientPort := port == 0 || (program != nil && port == program.Port)
			p := spec.Problem{Path: path + ".to", DependsOn: []string{"target"}}
			switch {
			case g.Job:
				p.Msg = g.Name + " is a job: it has exited before the first fault"
				p.Hint = "select nodes that keep running"
			case port == 0 && program != nil && program.Port == 0:
				p.Msg = g.Name + " has no client port"
				p.Hint = "name the port that it serves, as in port: 8080"
			case target.TLS != nil && g.Serves && isClientPort:
				p.Msg = f.Kind + " cannot read requests that TLS encrypts, and target.tls is set"
				p.Hint = "run the target without TLS, select a port without it, or use a net fault"
			default:
				continue
			}
			out = append(out, p)
			break
		}
	}
	return out
}
