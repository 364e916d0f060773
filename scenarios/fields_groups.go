package scenarios

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/target"
	"brownout/scenarios/internal/yamldoc"
)

const maxSteps = 100

// groupsSpec returns a spec that validates target.groups but discards the values. Groups inherit fields that may come
// later in the file, so [Target.readGroups] stores them once the rest of the target is known.
func groupsSpec() *spec {
	return &spec{
		doc:  "node groups by name, in start order; a group overrides fields of the target, and its name is a selector",
		free: func(string) *spec { return groupSpec(new(plan.Group), new(Target)) },
	}
}

// groupSpec returns the spec of one group. Decoding stores the group in g, and its program and resources in
// groupTarget.
func groupSpec(g *plan.Group, of *Target) *spec {
	var after []string
	afterSpec := listOfTexts("groups whose nodes must be ready before this group starts", "primary",
		func() *[]string { return &after })
	afterSpec.leaf = &leaf{example: "primary", set: func(t string) error {
		after = strings.Fields(strings.ReplaceAll(t, ",", " "))
		return nil
	}}
	config := namedTexts("settings that replace the target's", func() *map[string]string { return &g.Config })
	sp := &spec{
		doc: "a group of nodes",
		fields: append([]field{
			{"nodes", false, integer("number of nodes (default: target.nodes, or 1)", "2",
				"%d nodes", 1, maxNodes, func(v int) { g.Count = v })},
			{"after", false, afterSpec},
			{"replica", false, yesNo("false keeps its nodes out of quorum selectors and replica checks (default true)",
				func(v bool) { g.Serves = v })},
			{"set", false, setSpec(&g.Set)},
			{"start_timeout", false, timeoutSpec("timeout from a node's start to its readiness, added to the target's",
				&g.StartTimeout)},
			{"kind", false, targetKindSpec(&g.Kind)},
			{"config", false, config},
			{"restart", false, restartSpec("restart policy that replaces the target's", &g.Restart)},
			{"resources", false, limitsSpec("resources that replace the target's", &of.Resources, plan.AllNodes)},
			{"metrics", false, metricsSpec("Prometheus endpoint of its nodes (default for replicas: the target's)",
				&g.Metrics)},
		}, programFields(of)...),
		absent: map[string]string{
			"auth":       "all groups have the same login; set target.auth",
			"tls":        "all groups have the same TLS; set target.tls",
			"disk":       "all groups have the same kind of disk; set target.disk",
			"downstream": "the cache belongs to the whole cluster; set target.downstream",
			"setup":      "setup runs once for the whole cluster; write target.setup: [{on: GROUP, command: ...}]",
		},
		end: func() (string, error) {
			for _, name := range after {
				g.After = append(g.After, plan.After{Group: name})
			}
			return "", nil
		},
	}
	sp.field("port").spec = integer("client port of each node; 0 for a non-replica that has none", "7000",
		"port %d", 0, 65535, func(v int) { of.program().Port = v })
	return sp
}

// readGroups decodes the groups in n, the YAML node of the target, into t.Groups. Each group starts from a copy of the
// target's program.
func (t *Target) readGroups(n *yamldoc.Node) (field string, err error) {
	e := n.Entry("groups")
	if e == nil {
		return "", nil
	}
	inherited := false
	replicas := 0
	all := 0
	for _, e := range e.Value.Keys {
		g := plan.Group{Name: e.Key, Count: cmp.Or(t.Nodes, 1), Serves: true}
		of := Target{}
		kind := e.Value.Entry("kind")
		if p := t.Program; p != nil && (kind == nil || strings.EqualFold(kind.Value.Text, t.Kind)) {
			of.Program = new(*p)
			of.Program.Env = maps.Clone(p.Env)
			of.Program.Files = maps.Clone(p.Files)
			of.Program.Guarantees = maps.Clone(p.Guarantees)
		}
		// decoding with groupsSpec has already reported the errors
		(&decoder{marks: map[string]mark{}}).decode(e.Value, groupSpec(&g, &of), "")
		g.Program = of.Program
		if r, ok := of.Resources[plan.AllNodes]; ok {
			addResources(&t.Resources, g.Name, r)
		}
		if k, ok := target.Named(cmp.Or(g.Kind, t.Kind, target.Default)); ok {
			for name, value := range g.Config {
				if s, ok := k.Setting(name); ok {
					canonical, _ := s.Canonical(value) // validation reports the error
					g.Config[name] = cmp.Or(canonical, value)
				}
			}
		}
		t.Groups = append(t.Groups, g)
		inherited = inherited || e.Value.Entry("nodes") == nil
		all += g.Count
		if g.Serves {
			replicas += g.Count
		}
	}
	switch {
	case len(t.Groups) == 0:
		return "groups", &hinted{"there are no groups", "write groups: {primary: {nodes: 1}}, or remove the field"}
	case t.Nodes != 0 && !inherited && t.Nodes != replicas && t.Nodes != all:
		return "nodes", &hinted{
			fmt.Sprintf("nodes is %d, but the groups have %d", t.Nodes, all),
			"remove it, and set target.groups.NAME.nodes",
		}
	}
	return "", nil
}

func setupSpec(steps *[]plan.Step) *spec {
	const example = "psql -c 'create table t (i int)'"
	doc := "commands that run once, in order, when all nodes are ready"
	return &spec{doc: doc, most: maxSteps, item: func(int) *spec {
		*steps = append(*steps, plan.Step{})
		s := &(*steps)[len(*steps)-1]
		command := scriptSpec("command to run in each selected node", example, func() *[]string { return &s.Command })
		return &spec{doc: "a setup step, or only its command", leaf: command.leaf, fields: []field{
			{"on", false, selectorSpec("nodes to run it on (default: the first replica)", "primary", &s.On)},
			{"command", true, command},
			{"retry", false, yesNo("repeat it until it succeeds, within start_timeout", func(v bool) { s.Retry = v })},
		}}
	}}
}

// timeoutSpec returns the spec of a positive duration of at most maxRunLength.
func timeoutSpec(doc string, v *time.Duration) *spec {
	sp := duration(doc, "2m", v)
	parse := sp.leaf.set
	sp.leaf.set = func(t string) error {
		err := parse(t)
		if err == nil && (*v <= 0 || *v > longestRun) {
			return fmt.Errorf("%s is out of range (1ms to 24h)", t)
		}
		return err
	}
	return sp
}

// stripGroup converts the path of a group's field to the path of the same field in the target. For example,
// target.groups.pool.env becomes target.env.
func ungrouped(path string) string {
	if rest, ok := strings.CutPrefix(path, "target.groups."); ok {
		if _, field, ok := strings.Cut(rest, "."); ok {
			return "target." + field
		}
	}
	return path
}

// withGroups returns t with Nodes set to the number of replicas in its groups.
func (t Target) withGroups() Target {
	if slices.ContainsFunc(t.Groups, func(g plan.Group) bool { return g.Serves }) {
		t.Nodes = 0
	}
	for _, g := range t.Groups {
		if g.Serves {
			t.Nodes += g.Count
		}
	}
	return t
}

// toPlan converts t to a [plan.Target].
func (t Target) planned() plan.Target {
	return plan.Target{
		Kind: t.Kind, Nodes: t.Nodes, Config: t.Config, Downstream: t.Downstream, Program: t.Program, Disk: t.Disk,
		Metrics: t.Metrics, Groups: t.Groups, Setup: t.Setup, StartTimeout: t.StartTimeout,
		Resources: t.Resources, Placement: t.Placement,
		Auth: t.Auth, TLS: t.TLS, Restart: t.Restart, Slots: t.Slots,
	}
}
