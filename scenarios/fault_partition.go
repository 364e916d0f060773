package scenarios

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/selector"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// This file has the spellings, the defaults and the validation of the link graphs of net.partition.

// graphSynonyms maps other names of link graphs to those in [plan.GraphNames].
var graphSynonyms = map[string]string{
	"star": plan.HubGraph, "single hub": plan.HubGraph, "a single hub": plan.HubGraph, "hub and spoke": plan.HubGraph,
	"line": plan.ChainGraph, "chained": plan.ChainGraph, "halves": plan.SplitGraph,
}

// groupSizesPattern matches the sizes of a split's groups, as in "2|3", "2/3" or "2-3 split".
var groupSizesPattern = regexp.MustCompile(`^(?:split[ _-]?)?(\d+(?: ?[|/:+-] ?\d+)+)(?:[ _-]?split)?$`)

// parseGroupSizes returns a split such as "2 | 3" if text gives the sizes of groups, and otherwise "".
func parseGroupSizes(text string) string {
	m := groupSizesPattern.FindStringSubmatch(strings.ToLower(strings.TrimSpace(text)))
	if m == nil {
		return ""
	}
	return strings.Join(strings.FieldsFunc(m[1], func(r rune) bool { return r < '0' || r > '9' }), " | ")
}

func normalizeGraphName(text string) string {
	if parseGroupSizes(text) != "" {
		return plan.SplitGraph
	}
	return cmp.Or(graphSynonyms[strings.NewReplacer("-", " ", "_", " ").Replace(strings.ToLower(text))], text)
}

// acceptGraphSpellings extends the spec of net.partition, which decodes into f. The name of a graph may also be the
// value of "shape" or of the fault itself, and the sizes of a split count as such a name.
func acceptGraphSpellings(sp *spec.Spec, f *Fault) {
	split := sp.FindField("split").Spec.Scalar
	split.Normalize = func(text string) string { return cmp.Or(parseGroupSizes(text), spec.NormalizeSelector(text)) }
	graph := sp.FindField("graph").Spec
	graph.Scalar.Normalize = normalizeGraphName
	graph.BeforeDecode = func(n *yamldoc.Node) { f.Split = cmp.Or(f.Split, parseGroupSizes(n.Text)) }
	shape := *graph
	shape.Doc = "another name for graph"
	sp.Fields = append(sp.Fields, spec.Optional("shape", &shape))
	sp.Scalar = graph.Scalar
	begin := sp.BeforeDecode
	sp.BeforeDecode = func(n *yamldoc.Node) {
		begin(n)
		graph.BeforeDecode(n)
	}
}

// withGraphsPlaced returns s with the default nodes in each link graph that does not select its own, as in "graph: hub"
// or "hub: true". It does not change the slices and maps of the original scenario.
func (s Scenario) withGraphsPlaced() Scenario {
	s.Timeline.Faults = slices.Clone(s.Timeline.Faults)
	for i := range s.Timeline.Faults {
		f := &s.Timeline.Faults[i]
		if k, _ := plan.LookupKind(f.Kind); k.SelectorForm != plan.OnPartition {
			continue
		}
		f.Params = f.Params.Clone()
		for _, name := range plan.GraphNames {
			isRequested := f.Params.String("graph") == name && !f.Params.Has(name)
			switch {
			case !isRequested && !slices.Contains(spec.BoolSpellings[0], f.Params.String(name)):
			case name == plan.SplitGraph:
				f.Split = cmp.Or(f.Split, selector.Minority+" | "+selector.Majority)
			case name == plan.RingGraph || name == plan.ChainGraph:
				f.Params[name] = selector.All
			case s.selectorCluster().Nodes.HasLeader():
				f.Params[name] = selector.OneFollower
			default:
				f.Params[name] = s.selectorCluster().Nodes.Example(0)
			}
		}
	}
	return s
}

// validateGraph checks a partition's hub, ring, chain, list of cut links and sizes of groups. isComplete is false if
// the fault has other selectors, or none, which the caller must check.
func (f *Fault) validateGraph(cluster selector.Cluster) (out []spec.Problem, isComplete bool) {
	var forms []string // the fields that each describe a whole graph
	for _, name := range []string{plan.HubGraph, plan.RingGraph, plan.ChainGraph, plan.BridgeGraph, "isolate"} {
		if f.Params.Has(name) {
			forms = append(forms, name)
		}
	}
	if f.Split != "" {
		forms = append(forms, plan.SplitGraph)
		out = f.validateGroupSizes(cluster)
	}
	isNamed := len(forms) > 0 && slices.Contains([]string{plan.HubGraph, plan.RingGraph, plan.ChainGraph}, forms[0])
	if !isNamed && !f.Params.Has("cut") {
		return out, false
	}
	name := "cut"
	if isNamed {
		name = forms[0]
		out = append(out, f.validateNamedGraph(name, cluster)...)
	}
	if f.Params.Has("cut") {
		cuts, err := selector.ParseCuts(f.Params.String("cut"))
		if err := cmp.Or(err, cuts.Check(cluster)); err != nil {
			out = append(out, spec.ProblemAt("cut", err, clusterFieldPaths...))
		}
	}
	if !isNamed && len(forms) > 0 {
		return out, false
	}
	reject := func(path, hint, format string, args ...any) {
		out = append(out, spec.Problem{Path: path, Msg: fmt.Sprintf(format, args...), Hint: hint})
	}
	switch {
	case len(forms) > 1:
		reject(name, "remove one, or write two faults", "%s cannot be combined with %s", name, forms[1])
	case f.From+f.To != "":
		reject(name, "remove from and to, and list further links in cut", "%s cannot be combined with from or to", name)
	case f.Params.Bool("one_way"):
		reject("one_way", "remove one_way, and list each one-way link in cut, as in A -> B",
			"%s cannot be combined with one_way", name)
	case f.Plane == "client" || f.Plane == "both":
		reject("plane", "remove plane, and list the clients' links in cut, as in client <-> "+cluster.Nodes.Example(0),
			"%s cannot be combined with plane: %s", name, f.Plane)
	}
	return out, true
}

// validateNamedGraph checks that a hub, a ring or a chain selects replicas, and has enough of them to cut a link.
func (f *Fault) validateNamedGraph(name string, cluster selector.Cluster) []spec.Problem {
	selected := selector.Parse(f.Params.String(name))
	if err := selected.Check(cluster); err != nil {
		return []spec.Problem{spec.ProblemAt(name, err, clusterFieldPaths...)}
	}
	reject := func(hint, format string, args ...any) []spec.Problem {
		return []spec.Problem{{Path: name, Msg: fmt.Sprintf(format, args...), Hint: hint, DependsOn: clusterFieldPaths}}
	}
	candidates := cluster.Nodes.Candidates(selected)
	if others := candidates.Where(func(n selector.Member) bool { return !n.Serves }); others != nil {
		return reject("list the links of other nodes in cut", "a %s consists of replicas, and %s is not one", name,
			others[0].Name)
	}
	replicas := len(cluster.Nodes.Where(func(n selector.Member) bool {
		return n.Serves && slices.ContainsFunc(candidates, func(c selector.Member) bool { return c.Set == n.Set })
	}))
	minReplicas := 3
	if name == plan.RingGraph {
		minReplicas = 4
	}
	switch {
	case replicas < minReplicas:
		return reject(fmt.Sprintf("set target.nodes to %d or more", minReplicas), "a %s of %s cuts no link", name,
			quantity.Plural(replicas, "node"))
	case name == plan.HubGraph && replicas-selected.Least(replicas) < 2:
		return reject("select one node, such as "+candidates.Example(0),
			"hub: %s leaves fewer than two of the %d nodes to cut off from each other", selected.Text, replicas)
	}
	return nil
}

// hasFixedPartition reports whether a period, which is a fault's id, a kind of fault or "" for all faults, includes a
// partition whose links stay the same.
func (s *Scenario) hasFixedPartition(period string) bool {
	for i, f := range s.Timeline.Faults {
		planned := plan.Fault{Kind: f.Kind, Profile: f.Profile, Follow: f.Follow, Params: f.Params}
		if planned.CutsFixedLinks() && slices.Contains([]string{"", f.Kind, f.Name, faultID(i)}, period) {
			return true
		}
	}
	return false
}

// validateGroupSizes checks that the groups of a split such as "2 | 3" add up to the number of replicas.
func (f *Fault) validateGroupSizes(cluster selector.Cluster) []spec.Problem {
	groups := selector.ParseSplit(f.Split).Groups
	replicas := cluster.Replicas()
	free := replicas
	if f.Params.Has(plan.BridgeGraph) {
		free -= selector.Parse(f.Params.String(plan.BridgeGraph)).Least(replicas)
	}
	sum := 0
	hasSize := false
	for i, g := range groups {
		size, isSize := g.Size()
		switch {
		case isSize:
			sum += size
			hasSize = true
		case i == len(groups)-1 && g.Is(selector.Others):
			sum = max(sum+1, free)
		case hasSize:
			return []spec.Problem{{
				Path: "split", Msg: fmt.Sprintf("split %q names nodes after a number", f.Split),
				Hint: "put the named groups first",
			}}
		default:
			sum += max(g.Least(replicas), len(cluster.Nodes.Named(strings.TrimSpace(g.Text))))
		}
	}
	if !hasSize || sum == free {
		return nil
	}
	hint := fmt.Sprint("set target.nodes to ", sum+replicas-free)
	if free > 1 {
		hint = fmt.Sprintf(`write split: "%d | %d", or %s`, free/2, free-free/2, hint)
	}
	return []spec.Problem{{
		Path: "split", Hint: hint, DependsOn: clusterFieldPaths,
		Msg: fmt.Sprintf("split %q needs %d nodes, but there are %d to divide", f.Split, sum, free),
	}}
}
