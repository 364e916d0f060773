package scenarios

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/target"
	"brownout/internal/target/kind"
	"brownout/internal/target/program"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// maxSetupSteps is the maximum number of entries in target.setup.
const maxSetupSteps = 100

// groupsSpec returns a spec that validates target.groups but discards the values. Groups inherit fields that may come
// later in the file, so [Target.readGroups] stores them once the rest of the target is known.
func groupsSpec() *spec.Spec {
	return &spec.Spec{
		Doc: "divides the nodes into named groups, for clusters whose nodes are not all alike. Each group inherits " +
			"the target's fields and can override most of them. Groups without `after` start in the listed order. " +
			"A group's name selects its nodes in a fault, as in `on: standby`",
		SpecForKey: func(string) *spec.Spec { return groupSpec(new(plan.Group), new(Target)) },
	}
}

// groupSpec returns the spec of one node group. Decoding stores the group in g, and the group's program and resources
// in groupTarget.
func groupSpec(g *plan.Group, groupTarget *Target) *spec.Spec {
	var after []string
	config := spec.StringMap("the store's settings for this group's nodes. Each one overrides the setting of the "+
		"same name in `target.config`", func() *map[string]string { return &g.Config })
	sp := &spec.Spec{
		Doc: "a group of nodes",
		Fields: append([]spec.Field{
			spec.Optional("nodes", spec.Int("the number of nodes in this group. The default is `target.nodes`, or 1 "+
				"if that is not set", "2",
				"%d nodes", 1, maxNodes, func(v int) { g.Count = v })),
			spec.Optional("after", afterSpec("group", &after)),
			spec.Optional("replica", spec.Bool("whether this group's nodes hold a copy of the data (default true). "+
				"Write false for a proxy, for example. Selectors such as `majority` then ignore these nodes, "+
				"and so do the checks that compare replicas",
				func(v bool) { g.Serves = v })),
			spec.Optional("set", replicaSetSpec(&g.Set)),
			spec.Optional("start_timeout", timeoutSpec("the time that a node of this group may take from its start "+
				"until it is ready. It is added to `target.start_timeout`",
				&g.StartTimeout)),
			spec.Optional("kind", targetKindSpec(&g.Kind)),
			spec.Optional("config", config),
			spec.Optional("restart", restartSpec("the restart policy of this group's nodes, which replaces "+
				"`target.restart`", &g.Restart)),
			spec.Optional("resources", resourceLimitsSpec("the resource limits of this group's nodes. Each one "+
				"overrides the same limit in `target.resources`, whose other limits still "+
				"apply", &groupTarget.Resources, plan.AllNodes)),
			spec.Optional("metrics", metricsSpec("the Prometheus endpoint of this group's nodes. A group of replicas "+
				"uses `target.metrics` by default",
				&g.Metrics)),
		}, programFields(groupTarget)...),
		RejectedKeys: map[string]string{
			"auth":       "all groups have the same login; set target.auth",
			"tls":        "all groups have the same TLS; set target.tls",
			"disk":       "all groups have the same kind of disk; set target.disk",
			"downstream": "the cache belongs to the whole cluster; set target.downstream",
			"setup":      "setup runs once for the whole cluster; write target.setup: [{on: GROUP, command: ...}]",
		},
		AfterDecode: func() (string, error) {
			g.After = parseAfter(after)
			return "", nil
		},
	}
	sp.FindField("port").Spec = spec.Int("the port on which this group's nodes serve clients. Write 0 for nodes "+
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
		spec.NewDecoder().Decode(e.Value, groupSpec(&g, &groupTarget), "")
		g.Env, g.Program = separateStoreEnv(cmp.Or(g.Kind, t.Kind), groupTarget.Program)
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
		return "groups", &spec.HintedError{
			Msg:  "there are no groups",
			Hint: "write groups: {primary: {nodes: 1}}, or remove the field",
		}
	case t.Nodes != 0 && !inherited && t.Nodes != replicas && t.Nodes != all:
		return "nodes", &spec.HintedError{
			Msg:  fmt.Sprintf("nodes is %d, but the groups have %d", t.Nodes, all),
			Hint: "remove it, and set target.groups.NAME.nodes",
		}
	}
	return "", nil
}

// setupSpec returns the spec that decodes the list target.setup into steps.
func setupSpec(steps *[]plan.Step) *spec.Spec {
	const example = "psql -c 'create table t (i int)'"
	doc := "commands that set up the cluster, for example by creating a user. They run once, in order, when " +
		"all nodes are ready"
	return &spec.Spec{Doc: doc, MaxItems: maxSetupSteps, ItemSpec: func(int) *spec.Spec {
		*steps = append(*steps, plan.Step{})
		s := &(*steps)[len(*steps)-1]
		command := scriptSpec("the setup command, which runs inside each selected node",
			example, func() *[]string { return &s.Command })
		return &spec.Spec{Doc: "a setup step, or only its command", Scalar: command.Scalar, Fields: []spec.Field{
			spec.Optional("on", spec.Selector("the nodes on which the setup command runs. By default, it runs on the "+
				"first replica", "primary", &s.On)),
			spec.Required("command", command),
			spec.Optional("retry", spec.Bool("if true, brownout repeats the setup command until it succeeds or "+
				"`start_timeout` is over", func(v bool) { s.Retry = v })),
		}}
	}}
}

// timeoutSpec returns a spec that decodes a positive duration of at most maxRunDuration into v.
func timeoutSpec(doc string, v *time.Duration) *spec.Spec {
	sp := spec.Duration(doc, "2m", v)
	parse := sp.Scalar.Set
	sp.Scalar.Set = func(t string) error {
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
		Auth: t.Auth, TLS: t.TLS, Restart: t.Restart, Slots: t.Slots, Env: t.Env,
	}
}

// routingKeywords are the values of workload.endpoints that cannot be used as the name of a group.
var routingKeywords = []string{"leader", plan.RouteAny, "nearest", plan.RouteRoundRobin, selector.Client}

// validateGroups checks the target's node groups, their programs and the setup steps.
func (t *Target) validateGroups() (out []spec.Problem) {
	planned := t.toPlan()
	total := 0
	places := program.PlannedNodeInfos(planned)
	for i, g := range t.Groups {
		reject := func(field, hint, format string, a ...any) {
			path := strings.TrimSuffix("target.groups."+g.Name+"."+field, ".")
			out = append(out, spec.Problem{Path: path, Msg: fmt.Sprintf(format, a...), Hint: hint})
		}
		total += g.Count
		switch groupTarget := planned.Of(g); {
		case !selector.IsValidGroupName(g.Name) || slices.Contains(routingKeywords, g.Name):
			reject("", "use a-z, 0-9, _ and -, and no node name or selector such as n1, leader or client",
				"%q cannot name a group", g.Name)
		case t.groupIndex(g.Name) < i || (g.Name == plan.CacheGroup && t.Downstream != nil):
			reject("", "rename one of them", "there are two groups called %s", g.Name)
		case g.Count < 1 || g.Count > maxNodes:
			reject("nodes", "", "%d nodes is out of range (1 to %d)", g.Count, maxNodes)
		case g.Serves && groupTarget.Kind != t.Kind:
			reject("", "add replica: false, or write target.kind: "+groupTarget.Kind,
				"the replicas run %s, so the group %s cannot run %s", t.Kind, g.Name, groupTarget.Kind)
		case g.Program != nil && g.Program.Container != nil:
		case g.Program != nil && groupTarget.Kind != plan.ExecKind:
			reject("kind", "remove kind", "%s is started by brownout; command and port are for kind: exec",
				groupTarget.Kind)
		default:
			out = append(out, t.validateGroup(g, groupTarget, places)...)
		}
		for _, after := range g.After {
			out = append(out, t.validateAfter(g, after)...)
		}
		if cycle := t.findStartOrderCycle([]string{g.Name}, map[string]bool{}); cycle != nil &&
			slices.Min(cycle) == g.Name {
			msg := "after forms a cycle: " + strings.Join(cycle, " → ")
			out = append(out, spec.Problem{Path: t.groupFieldPath(g, "after"), Msg: msg, Hint: "remove one dependency"})
		}
	}
	if total > maxNodes {
		msg := fmt.Sprintf("the groups have %d nodes; the limit is %d", total, maxNodes)
		out = append(out, spec.Problem{Path: "target.groups", Msg: msg})
	}
	if len(t.Groups) > 0 && !slices.ContainsFunc(t.Groups, func(g plan.Group) bool { return g.Serves }) {
		out = append(out, spec.Problem{
			Path: "target.groups", Msg: "no group is a replica", Hint: "remove one replica: false",
		})
	}
	if out == nil {
		out = t.validateReplicaSets()
	}
	out = slices.Concat(out, t.validateSetup(places),
		checkTimeRange("target.start_timeout", t.StartTimeout, maxRunDuration))
	seen := map[string]bool{} // remove duplicates, because several groups can inherit the same mistake
	return slices.DeleteFunc(out, func(p spec.Problem) bool {
		defer func() { seen[p.Path+p.Msg] = true }()
		return seen[p.Path+p.Msg]
	})
}

// validateGroup checks the settings and the program of a group's nodes. If the group has inherited an invalid value,
// the problem points at the target's field instead of the group's.
func (t *Target) validateGroup(
	g plan.Group, groupTarget plan.Target, nodeInfos []program.NodeInfo,
) (out []spec.Problem) {
	path := "target.groups." + g.Name + "."
	if k, ok := target.LookupKind(groupTarget.Kind); !ok {
		return []spec.Problem{spec.ProblemAt(path+"kind", validateTargetKind(groupTarget.Kind))}
	} else if len(g.Config) > 0 {
		for _, p := range validateConfig(k, groupTarget.Config) {
			p.Path = path + strings.TrimPrefix(p.Path, "target.")
			out = append(out, p)
		}
	}
	if groupTarget.Kind != plan.ExecKind {
		return out
	}
	self := slices.IndexFunc(nodeInfos, func(p program.NodeInfo) bool { return p.Group == g.Name })
	p := cmp.Or(groupTarget.Program, &plan.Program{})
	base := cmp.Or(t.Program, &plan.Program{})
	missing := program.Check(&plan.Program{}, self, nodeInfos)
	inherited := program.Check(base, self, nodeInfos)
	for _, m := range program.Check(p, self, nodeInfos) {
		at := mistakesToProblems(path, []kind.SettingError{m})[0]
		at.DependsOn = []string{"target." + m.Setting}
		if slices.Contains(missing, m) {
			if what, required := map[string]string{"command": "command", "port": "client port"}[m.Setting]; required {
				at.Msg = "the group " + g.Name + " has no " + what
			}
		} else if slices.Contains(inherited, m) {
			at.Path = "target." + m.Setting
		}
		out = append(out, at)
	}
	if g.Serves && !haveSameClient(p, t.replicaPrograms()[0]) {
		out = append(out,
			spec.Problem{Path: path + "client", Msg: "replicas differ in client", Hint: "set target.client"})
	}
	return out
}

func haveSameClient(a, b *plan.Program) bool {
	return slices.Equal(a.Client, b.Client) && reflect.DeepEqual(a.API, b.API) &&
		slices.Equal(a.UnknownErrors, b.UnknownErrors)
}

func (t *Target) validateSetup(nodeInfos []program.NodeInfo) (out []spec.Problem) {
	for i, step := range t.Setup {
		path := fmt.Sprintf("target.setup[%d]", i)
		if len(step.Command) == 0 {
			out = append(out, spec.Problem{Path: path + ".command", Msg: "the step has no command"})
		}
		for _, a := range step.Command {
			if _, err := program.Expand(a, 0, nodeInfos); len(nodeInfos) > 0 && err != nil {
				out = append(out, spec.ProblemAt(path+".command", err, clusterFieldPaths...))
			}
		}
		on := selector.Parse(step.On)
		if err := on.Check(t.selectorCluster()); step.On != "" && err != nil {
			out = append(out, spec.ProblemAt(path+".on", err, clusterFieldPaths...))
		}
	}
	return out
}

// groupIndex returns the index of the named group in t.Groups, or -1 if there is no such group.
func (t *Target) groupIndex(name string) int {
	return slices.IndexFunc(t.Groups, func(g plan.Group) bool { return g.Name == name })
}

// findStartOrderCycle searches for a cycle in the start order of the groups, by extending chain along their after
// fields. It returns the extended chain if that leads back to chain[0], and nil otherwise.
func (t *Target) findStartOrderCycle(chain []string, seen map[string]bool) []string {
	i := t.groupIndex(chain[len(chain)-1])
	if i < 0 || seen[t.Groups[i].Name] {
		return nil
	}
	seen[t.Groups[i].Name] = true
	for _, after := range t.Groups[i].After {
		longer := append(slices.Clone(chain), after.Group)
		if after.Group == chain[0] {
			return longer
		} else if found := t.findStartOrderCycle(longer, seen); found != nil {
			return found
		}
	}
	return nil
}

// replicaPrograms returns the program of each group of replicas, or nil for a built-in target.
func (t *Target) replicaPrograms() (all []*plan.Program) {
	planned := t.toPlan()
	for _, g := range planned.NodeGroups() {
		if of := planned.Of(g); g.Serves && (of.Program != nil || of.Kind == plan.ExecKind) {
			all = append(all, cmp.Or(of.Program, &plan.Program{}))
		}
	}
	return all
}

// hasClientProtocol reports whether the replicas have a client protocol.
func (t *Target) hasClientProtocol() bool {
	all := t.replicaPrograms()
	return len(all) == 0 || len(all[0].Client) > 0
}

// validateEndpoints checks that clients can reach the nodes that workload.endpoints names.
func (s *Scenario) validateEndpoints() []spec.Problem {
	t := &s.Target
	endpoints := s.Workload.Endpoints
	planned := t.toPlan()
	cluster := t.selectorCluster()
	reject := func(hint, format string, a ...any) []spec.Problem {
		return []spec.Problem{{
			Path: "workload.endpoints", Msg: fmt.Sprintf(format, a...), Hint: hint,
			DependsOn: clusterFieldPaths,
		}}
	}
	places := program.PlannedNodeInfos(planned)
	entry := slices.IndexFunc(places,
		func(p program.NodeInfo) bool { return p.Name == endpoints || p.Group == endpoints })
	if slices.Contains(routingKeywords, endpoints) {
		entry = slices.IndexFunc(places, func(p program.NodeInfo) bool { return !p.Auxiliary })
	} else if err := cluster.CheckNode(endpoints); err != nil {
		return []spec.Problem{spec.ProblemAt("workload.endpoints", err, clusterFieldPaths...)}
	} else if entry < 0 || (len(t.Groups) == 0 && !strings.HasPrefix(endpoints, "n")) {
		names := slices.Sorted(slices.Values(append(cluster.Nodes.Groups(), cluster.Nodes.Example(0))))
		known := slices.Concat(routingKeywords[:len(routingKeywords)-1], slices.Compact(names))
		msg := fmt.Sprintf("%q is not one of %s", endpoints, strings.Join(known, ", "))
		return []spec.Problem{spec.ProblemAt("workload.endpoints",
			spec.NewUnknownWordProblem(msg, endpoints, known, ""), clusterFieldPaths...)}
	}
	if entry < 0 {
		return nil // there are no replicas
	}
	groups := planned.NodeGroups()
	groupTarget := planned.Of(groups[slices.IndexFunc(groups, func(g plan.Group) bool { return g.Name == places[entry].Group })])
	p := cmp.Or(groupTarget.Program, &plan.Program{})
	builtIn := groupTarget.Program == nil && groupTarget.Kind != plan.ExecKind
	switch {
	case s.Workload.Kind == plan.HTTPKind:
		return s.validateHTTPEndpoints(groupTarget)
	case !builtIn && places[entry].Auxiliary && p.Port == 0:
		return reject("set its port", "%s has no client port", endpoints)
	case s.ClusterOnly || !s.Workload.Source().Adjustable:
	case !builtIn && len(p.Client) == 0 && t.hasClientProtocol() && endpoints != selector.Client:
		// Only the selected proxy lacks a client protocol. That is valid, because a proxy uses the protocol of the
		// replicas.
	case !builtIn && len(p.Client) == 0 && places[entry].Auxiliary && p.Container == nil:
		name := places[entry].Group
		return []spec.Problem{{
			Path: "target.groups." + name, Msg: "the group " + name + " has no client protocol",
			Hint: "write client: redis, or the command of a client program; or run a load tool with workload.command",
		}}
	case !builtIn && len(p.Client) == 0:
		return []spec.Problem{{
			Path: "target.client", Msg: "target " + groupTarget.Kind + " has no client protocol",
			Hint: "write client: redis, or the command of a client program; " +
				"or send requests with workload.kind: http, or run a load tool with workload.command",
		}}
	case endpoints == selector.Client &&
		(builtIn || p.API != nil || (len(p.Client) == 1 && slices.Contains(program.Protocols, p.Client[0]))):
		return reject("use leader, any, nearest, a node or a group", "endpoints: client needs a client program")
	}
	return nil
}

// selectorCluster returns the description of the cluster against which node selectors are validated.
func (t Target) selectorCluster() selector.Cluster { return t.toPlan().Cluster() }

// clusterFieldPaths lists the paths of the scenario fields that determine the result of [Target.selectorCluster].
var clusterFieldPaths = []string{
	"target.nodes", "target.groups", "target.config.shards", "target.downstream",
	"target.leader",
}
