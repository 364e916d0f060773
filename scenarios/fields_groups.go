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

// maxSetupSteps is the maximum number of entries in target.setup.
const maxSetupSteps = 100

// groupsSpec returns a spec that validates target.groups but discards the values. Groups inherit fields that may come
// later in the file, so [Target.readGroups] stores them once the rest of the target is known.
func groupsSpec() *spec {
	return &spec{
		doc: "divides the nodes into named groups, for clusters whose nodes are not all alike. Each group inherits " +
			"the target's fields and can override most of them. Groups without `after` start in the listed order. " +
			"A group's name selects its nodes in a fault, as in `on: standby`",
		specForKey: func(string) *spec { return groupSpec(new(plan.Group), new(Target)) },
	}
}

// groupSpec returns the spec of one node group. Decoding stores the group in g, and the group's program and resources
// in groupTarget.
func groupSpec(g *plan.Group, groupTarget *Target) *spec {
	var after []string
	config := stringMapSpec("the store's settings for this group's nodes. Each one overrides the setting of the "+
		"same name in `target.config`", func() *map[string]string { return &g.Config })
	sp := &spec{
		doc: "a group of nodes",
		fields: append([]field{
			{"nodes", false, intSpec("the number of nodes in this group. The default is `target.nodes`, or 1 "+
				"if that is not set", "2",
				"%d nodes", 1, maxNodes, func(v int) { g.Count = v })},
			{"after", false, afterSpec("group", &after)},
			{"replica", false, boolSpec("whether this group's nodes hold a copy of the data (default true). "+
				"Write false for a proxy, for example. Selectors such as `majority` then ignore these nodes, "+
				"and so do the checks that compare replicas",
				func(v bool) { g.Serves = v })},
			{"set", false, replicaSetSpec(&g.Set)},
			{"start_timeout", false, timeoutSpec("the time that a node of this group may take from its start "+
				"until it is ready. It is added to `target.start_timeout`",
				&g.StartTimeout)},
			{"kind", false, targetKindSpec(&g.Kind)},
			{"config", false, config},
			{"restart", false, restartSpec("the restart policy of this group's nodes, which replaces "+
				"`target.restart`", &g.Restart)},
			{"resources", false, resourceLimitsSpec("the resource limits of this group's nodes. Each one "+
				"overrides the same limit in `target.resources`, whose other limits still "+
				"apply", &groupTarget.Resources, plan.AllNodes)},
			{"metrics", false, metricsSpec("the Prometheus endpoint of this group's nodes. A group of replicas "+
				"uses `target.metrics` by default",
				&g.Metrics)},
		}, programFields(groupTarget)...),
		rejectedKeys: map[string]string{
			"auth":       "all groups have the same login; set target.auth",
			"tls":        "all groups have the same TLS; set target.tls",
			"disk":       "all groups have the same kind of disk; set target.disk",
			"downstream": "the cache belongs to the whole cluster; set target.downstream",
			"setup":      "setup runs once for the whole cluster; write target.setup: [{on: GROUP, command: ...}]",
		},
		afterDecode: func() (string, error) {
			g.After = parseAfter(after)
			return "", nil
		},
	}
	sp.findField("port").spec = intSpec("the port on which this group's nodes serve clients. Write 0 for nodes "+
		"that are not replicas and have no such port", "7000",
		"port %d", 0, 65535, func(v int) { groupTarget.ensureProgram().Port = v })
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
		groupTarget := Target{}
		kind := e.Value.Entry("kind")
		if p := t.Program; p != nil && (kind == nil || strings.EqualFold(kind.Value.Text, t.Kind)) {
			groupTarget.Program = new(*p)
			groupTarget.Program.Env = maps.Clone(p.Env)
			groupTarget.Program.Files = maps.Clone(p.Files)
			groupTarget.Program.Guarantees = maps.Clone(p.Guarantees)
		}
		// Ignore the errors of this decoder. The first pass over the groups, with groupsSpec, has already reported
		// them.
		newDecoder().decode(e.Value, groupSpec(&g, &groupTarget), "")
		g.Program = groupTarget.Program
		if r, ok := groupTarget.Resources[plan.AllNodes]; ok {
			addResources(&t.Resources, g.Name, r)
		}
		if k, ok := target.LookupKind(cmp.Or(g.Kind, t.Kind, target.DefaultKind)); ok {
			for name, value := range g.Config {
				if s, ok := k.Setting(name); ok {
					canonical, _ := s.Canonical(value) // validation reports an invalid value later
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
		return "groups", &hintedError{"there are no groups", "write groups: {primary: {nodes: 1}}, or remove the field"}
	case t.Nodes != 0 && !inherited && t.Nodes != replicas && t.Nodes != all:
		return "nodes", &hintedError{
			fmt.Sprintf("nodes is %d, but the groups have %d", t.Nodes, all),
			"remove it, and set target.groups.NAME.nodes",
		}
	}
	return "", nil
}

// setupSpec returns the spec that decodes the list target.setup into steps.
func setupSpec(steps *[]plan.Step) *spec {
	const example = "psql -c 'create table t (i int)'"
	doc := "commands that set up the cluster, for example by creating a user. They run once, in order, when " +
		"all nodes are ready"
	return &spec{doc: doc, maxItems: maxSetupSteps, itemSpec: func(int) *spec {
		*steps = append(*steps, plan.Step{})
		s := &(*steps)[len(*steps)-1]
		command := scriptSpec("the setup command, which runs inside each selected node",
			example, func() *[]string { return &s.Command })
		return &spec{doc: "a setup step, or only its command", scalar: command.scalar, fields: []field{
			{"on", false, selectorSpec("the nodes on which the setup command runs. By default, it runs on the "+
				"first replica", "primary", &s.On)},
			{"command", true, command},
			{"retry", false, boolSpec("if true, brownout repeats the setup command until it succeeds or "+
				"`start_timeout` is over", func(v bool) { s.Retry = v })},
		}}
	}}
}

// timeoutSpec returns a spec that decodes a positive duration of at most maxRunDuration into v.
func timeoutSpec(doc string, v *time.Duration) *spec {
	sp := durationSpec(doc, "2m", v)
	parse := sp.scalar.set
	sp.scalar.set = func(t string) error {
		err := parse(t)
		if err == nil && (*v <= 0 || *v > maxRunDuration) {
			return fmt.Errorf("%s is out of range (1ms to 24h)", t)
		}
		return err
	}
	return sp
}

// stripGroupFromPath converts the path of a group's field to the path of the same field in the target. For example,
// target.groups.pool.env becomes target.env.
func stripGroupFromPath(path string) string {
	if rest, ok := strings.CutPrefix(path, "target.groups."); ok {
		if _, field, ok := strings.Cut(rest, "."); ok {
			return "target." + field
		}
	}
	return path
}

// withNodeCountFromGroups returns t with Nodes set to the number of replicas in its node groups. If no group consists
// of replicas, Nodes is unchanged.
func (t Target) withNodeCountFromGroups() Target {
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
func (t Target) toPlan() plan.Target {
	return plan.Target{
		Kind: t.Kind, Nodes: t.Nodes, Config: t.Config, Downstream: t.Downstream, Program: t.Program, Disk: t.Disk,
		Metrics: t.Metrics, Groups: t.Groups, Setup: t.Setup, StartTimeout: t.StartTimeout,
		Resources: t.Resources, Placement: t.Placement,
		Auth: t.Auth, TLS: t.TLS, Restart: t.Restart, Slots: t.Slots,
	}
}
