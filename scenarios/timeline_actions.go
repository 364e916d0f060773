package scenarios

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/goccy/go-yaml"

	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/target"
	"brownout/internal/target/program"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// maxActions is the maximum number of entries in timeline.actions.
const maxActions = 1000

// An Action is an operator action in the timeline, such as adding a member or restarting a node. Its Kind is one of the
// names in [plan.ActionKinds]. It has the same fields as a [Fix].
type Action = Fix

// actionsSpec returns the spec that decodes the list timeline.actions into t.Actions.
func actionsSpec(t *Timeline) *spec.Spec {
	return &spec.Spec{
		Doc: "maintenance steps that brownout performs as an operator would, such as a rolling restart. Those " +
			"without `when` run one at a time",
		MaxItems: maxActions,
		ItemSpec: spec.ItemsInto(&t.Actions, actionSpec),
	}
}

// actionSpec returns the spec that decodes one entry of timeline.actions into a.
func actionSpec(a *Action) *spec.Spec {
	sp := fixOrActionSpec("action", plan.ActionKinds, a,
		spec.Required("at", spec.Duration("the start time, counted from the end of the baseline phase. It is "+
			"required unless the action has `when`. With `when`, brownout begins to watch for the event at "+
			"this time (default 0s)", "2s", &a.At)),
		spec.Optional("when", triggerSpec(&a.When, "action")),
		spec.Optional("for", timeoutSpec("the minimum time for which the action counts as running, for example "+
			"in an expectation with `during` (default 1s). An action that takes longer counts until it is done. "+
			"With `when`, the node stays blocked at the event for at most this time, and never for more than "+
			"10s", &a.For)),
		spec.Optional("name", entryNameSpec("action", "a1", "upgrade", &a.Name)),
	)
	sp.FindField("at").Spec.OptionalWithField = "when"
	return sp
}

// commandFields returns the YAML fields that hold the commands of an action of the given kind. inTargetActions is true
// for an entry of target.actions and false for an entry of the timeline. commands returns the struct in which the
// decoded commands are stored.
func commandFields(kind string, inTargetActions bool, commands func() *plan.Commands) (fields []spec.Field) {
	run := scriptSpec("the command to run inside the node", "mystore-cli compact",
		func() *[]string { return &commands().Run })
	verify := scriptSpec("a command that exits with code 0 once the action has taken effect. brownout repeats it "+
		"until it does, or until the action times out",
		"test -s /data/backup", func() *[]string { return &commands().Verify })
	node := commandSpec("exec, compose: new command line of the node", "./mystore-v2 --data {data}",
		func() *[]string { return &commands().Node })
	env := spec.StringMap("exec, compose: new environment variables of the node",
		func() *map[string]string { return &commands().Env })
	switch {
	case kind == plan.NodeRestart:
		return []spec.Field{spec.Optional("command", node), spec.Optional("env", env), spec.Optional("verify", verify)}
	case kind == plan.MemberAdd && inTargetActions:
		return []spec.Field{
			spec.Optional("command", run),
			spec.Optional("verify", verify),
			spec.Optional("node_command", node),
			spec.Optional("env", env),
			spec.Optional("start_first", spec.Bool("start the node before the command runs", func(v bool) {
				commands().StartFirst = v
			})),
		}
	case kind == plan.Exec, inTargetActions:
		return []spec.Field{spec.Required("command", run), spec.Optional("verify", verify)}
	}
	return nil
}

// targetActionsSpec returns the spec that decodes target.actions, which maps action kinds to the user's commands.
func targetActionsSpec(t *Target) *spec.Spec {
	sp := &spec.Spec{
		Doc: "the commands with which brownout performs operator actions, such as `leader.move`, on your own " +
			"program. In these commands, {node.name} and {node.ip} stand for the node that is added, removed " +
			"or made the leader",
		RejectedKeys: map[string]string{
			plan.NodeRestart: "node.restart needs no command: brownout stops and starts the node",
			plan.Exec:        "exec has its command in the timeline",
		},
	}
	for _, k := range plan.ActionKinds {
		if sp.RejectedKeys[k.Name] != "" {
			continue
		}
		action := &spec.Spec{
			Doc:    k.Doc,
			Fields: commandFields(k.Name, true, func() *plan.Commands { return t.Actions[k.Name] }),
		}
		action.Scalar = action.Fields[0].Spec.Scalar
		action.BeforeDecode = func(*yamldoc.Node) {
			if t.Actions == nil {
				t.Actions = map[string]*plan.Commands{}
			}
			t.Actions[k.Name] = &plan.Commands{}
		}
		sp.Fields = append(sp.Fields, spec.Optional(k.Name, action))
	}
	return sp
}

// actionLength returns the planned duration of an action: f.For, or the default if f.For is 0.
func (f Fix) actionLength() time.Duration { return cmp.Or(f.For, plan.DefaultActionDuration) }

// resolveActions converts the timeline's actions to their plan form, and adds their repetitions. The times in the
// result count from the start of the run.
func (s *Scenario) resolveActions(baselineEnd time.Duration, repetitionStarts []time.Duration) (out []plan.Action) {
	for i := range s.Timeline.Actions {
		entry := &s.Timeline.Actions[i]
		a := s.resolveFix(entry, baselineEnd)
		a.ID = plan.ActionID(i)
		a.Name = entry.Name
		a.For = entry.actionLength()
		a.When = s.Timeline.resolveTrigger(entry.When, entry.At, a.For, s.Target.toPlan().ShardSlots())
		out = append(out, a)
	}
	perRepetition := len(out)
	out = repeatEntries(out, repetitionStarts, func(a *plan.Action) (*string, *time.Duration, *time.Duration) {
		return &a.ID, &a.At, new(time.Duration)
	})
	added := s.addedNodeNames()
	for i := perRepetition; i < len(out); i++ {
		if added[&s.Timeline.Actions[i%perRepetition]] != "" {
			out[i].On = "" // the first repetition has added the new node, so later ones re-add a removed node
		}
	}
	return out
}

// actionsAndFixes returns the actions and fixes, sorted by start time.
func (t *Timeline) actionsAndFixes() (all []*Fix) {
	for _, list := range [][]Fix{t.Actions, t.Fixes} {
		for i := range list {
			all = append(all, &list[i])
		}
	}
	slices.SortStableFunc(all, func(a, b *Fix) int { return cmp.Compare(a.At, b.At) })
	return all
}

// layoutWithAddedNodes returns the target's nodes, including the nodes that the timeline adds. added maps each
// member.add action that creates a node to the name of that node.
func (s *Scenario) layoutWithAddedNodes() (nodes plan.Layout, added map[*Fix]string) {
	t := s.Target.toPlan()
	nodes = t.Layout()
	added = map[*Fix]string{}
	for _, f := range s.Timeline.actionsAndFixes() {
		if f.Kind != plan.MemberAdd || len(added) > maxNodes {
			continue
		}
		if n, ok := t.NewMember(nodes, f.On); ok {
			nodes = append(nodes, n)
			added[f] = n.Name
		}
	}
	return nodes, added
}

// addedNodeNames maps each member.add action that creates a node to the name of that node.
func (s *Scenario) addedNodeNames() map[*Fix]string {
	_, added := s.layoutWithAddedNodes()
	return added
}

// selectorCluster returns the description of the cluster against which the timeline's node selectors are validated. It
// includes the nodes that the timeline adds.
func (s *Scenario) selectorCluster() selector.Cluster {
	nodes, _ := s.layoutWithAddedNodes()
	return selector.Cluster{Nodes: nodes, Shards: s.Target.toPlan().Shards()}
}

// validateActions validates timeline.actions and target.actions.
func (s *Scenario) validateActions() (out []spec.Problem) {
	for i := range s.Timeline.Actions {
		a, path := &s.Timeline.Actions[i], fmt.Sprintf("timeline.actions[%d]", i)
		found := checkTimeRange("at", a.At, maxRunDuration)
		if k, ok := plan.LookupActionKind(a.Kind); ok {
			found = slices.Concat(found, checkTimeRange("for", a.For, maxRunDuration), s.validateFixParams(a, k))
		} else {
			hint := nearest.Hint(a.Kind, spec.KindNames(plan.ActionKinds))
			found = append(found, spec.Problem{Msg: fmt.Sprintf("unknown action %q", a.Kind), Hint: hint})
		}
		out = append(out, prefixProblemPaths(path, found)...)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Target.Actions)) {
		out = append(out, prefixProblemPaths(spec.JoinPath("target.actions", name),
			s.validateCommands(name, s.Target.Actions[name]))...)
	}
	return out
}

// prefixProblemPaths prepends path to the field path of each problem, in place, and returns problems.
func prefixProblemPaths(path string, problems []spec.Problem) []spec.Problem {
	for i, p := range problems {
		problems[i].Path = strings.TrimSuffix(spec.JoinPath(path, p.Path), ".")
	}
	return problems
}

// validateAction validates an action, or a fix whose kind is also an action kind. The paths of the returned problems
// are relative to the YAML mapping under the kind's name.
func (s *Scenario) validateAction(f *Fix, k plan.FixKind) (out []spec.Problem) {
	reject := func(name, hint, format string, a ...any) {
		out = append(out, spec.Problem{
			Path: name, Msg: fmt.Sprintf(format, a...), Hint: hint,
			DependsOn: []string{"target"},
		})
	}
	t := &s.Target
	on := cmp.Or(f.On, k.DefaultSelector)
	groups := t.selectableGroups(on)
	if len(groups) == 0 { // the selector names a node that does not exist yet
		groups = t.selectableGroups(selector.All)
	}
	for _, g := range groups {
		groupTarget := t.toPlan().Of(g)
		def, known := target.LookupKind(groupTarget.Kind)
		switch {
		case !known || out != nil:
		case g.Job:
			reject("on", "select nodes that keep running", "%s is a job: it has exited before the first action", g.Name)
		case k.Name == plan.NodeRestart:
			out = validateRestart(f, def, groupTarget)
		case k.Name == plan.Exec:
		case !g.Serves && !strings.HasPrefix(k.Name, "store."):
			reject("on", "select replicas", "%s is not a replica of the store", g.Name)
		case t.Actions[k.Name] == nil && !slices.Contains(def.Actions, k.Name):
			supported := slices.Concat(def.Actions, []string{plan.NodeRestart, plan.Exec})
			reject("", fmt.Sprintf("%s has %s; or map it to a command: target.actions: {%s: COMMAND}", def.Name,
				strings.Join(supported, ", "), k.Name), "the target %s has no %s", def.Name, k.Name)
		case t.Actions[k.Name] == nil && def.WhyUnsupported != nil:
			if msg, hint := def.WhyUnsupported(k.Name, def.WithDefaults(groupTarget.Config),
				groupTarget.Nodes); msg != "" {
				reject("", hint, "%s", msg)
			}
		}
	}
	if k.Name == plan.Exec && (f.Commands == nil || len(f.Commands.Run) == 0) {
		reject("command", "write command: COMMAND", "exec has no command")
	}
	return slices.Concat(out, s.validateCommands(k.Name, f.Commands), s.validateMembership(f, on))
}

// validateMembership checks an action against the cluster membership that results from the earlier actions and fixes.
// on is the action's node selector.
func (s *Scenario) validateMembership(f *Fix, on string) []spec.Problem {
	reject := func(name, hint, format string, a ...any) []spec.Problem {
		return []spec.Problem{{Path: name, Msg: fmt.Sprintf(format, a...), Hint: hint, DependsOn: clusterFieldPaths}}
	}
	added := s.addedNodeNames()
	cluster := s.selectorCluster()
	replicaSetOf := func(f *Fix) string {
		nodes := cluster.Nodes.Candidates(selector.Parse(cmp.Or(f.On, added[f], selector.Leader)))
		return append(nodes, plan.Node{})[0].Set
	}
	peers := cluster.Nodes.InSet(replicaSetOf(f))
	members := len(peers.Replicas())
	maybeRemoved := false
	addedLater := map[string]bool{}
	all := s.Timeline.actionsAndFixes()
	for i, o := range all {
		switch from := selector.Parse(cmp.Or(o.On, selector.Follower)); {
		case i >= slices.Index(all, f):
			addedLater[added[o]] = o != f
		case replicaSetOf(o) != replicaSetOf(f):
		case o.Kind == plan.MemberAdd:
			members++
		case o.Kind == plan.MemberRemove:
			members -= from.Least(members)
			maybeRemoved = maybeRemoved || slices.ContainsFunc(from.Words, func(w selector.Word) bool {
				return w.Text == on || w.Kind == selector.Role || w.Kind == selector.Random
			})
		}
	}
	to := f.Params.String("to")
	for _, w := range selector.Parse(on + "," + to).Words {
		if w.Text != "" && addedLater[w.Text] {
			return reject("", "move this entry behind that member.add", "%s is added only later", w.Text)
		}
	}
	isNode := func(name string) bool {
		_, ok := cluster.Nodes.Find(name)
		return ok
	}
	switch f.Kind {
	case plan.LeaderMove:
		switch {
		case !cluster.Nodes.HasLeader():
			problems := reject("", "set target.leader", "brownout cannot determine this program's leader")
			problems[0].Code = spec.UnknownLeader
			return problems
		case members == 1:
			return reject("", "increase target.nodes", "a single node cannot transfer leadership")
		case to != "":
			return validateNewLeader(on, to, cluster, peers)
		}
	case plan.MemberRemove:
		if selector.Parse(on).Least(members) >= members {
			return reject("on", "add a member first, or select fewer", "removing %s leaves no member", on)
		}
	case plan.MemberAdd:
		const hint = "name a node that an earlier member.remove removes"
		// A cache node does not count toward maxNodes.
		counted := cluster.Nodes.Where(func(n plan.Node) bool { return n.Serves || !n.Shorthand })
		switch {
		case (added[f] != "" || on == "") && len(counted) > maxNodes:
			return reject("", hint, "a cluster has at most %d nodes, removed ones included", maxNodes)
		case added[f] != "":
		case !isNode(on):
			return reject("on", "omit it for a new node, or "+hint, "%q is neither a node nor the next new one", on)
		case !maybeRemoved:
			return reject("on", "omit it for a new node, or "+hint, "%s is already a member", on)
		}
		def, _ := target.LookupKind(s.Target.Kind)
		if rejoins := added[f] == "" || s.Timeline.Repeat != nil; rejoins && def.NoRejoinReason != "" {
			return reject("", "add a new node once: member.add: {}", "%s", def.NoRejoinReason)
		}
	}
	return nil
}

// validateNewLeader checks the selector to of a leader.move. on selects the old leader, and peers is its replica set.
func validateNewLeader(on, to string, cluster selector.Cluster, peers plan.Layout) []spec.Problem {
	reject := func(hint, format string, a ...any) []spec.Problem {
		return []spec.Problem{{Path: "to", Msg: fmt.Sprintf(format, a...), Hint: hint, DependsOn: clusterFieldPaths}}
	}
	source := peers.Example(0)
	if peers.Named(on) != nil {
		source = on
	}
	useOtherNode := "write to: " + peers.Where(func(n plan.Node) bool { return n.Name != source }).Example(0)
	destination := selector.Parse(to)
	isPeer := func(n plan.Node) bool { return peers.Named(n.Name) != nil }
	switch err := destination.Check(cluster); {
	case cluster.CheckNode(to) != nil:
		return reject(useOtherNode, "%v", cluster.CheckNode(to))
	case err != nil:
		return []spec.Problem{spec.ProblemAt("to", err, clusterFieldPaths...)}
	case destination.Has(selector.Minority) || destination.Has(selector.Majority):
		return reject("write to: one follower", "to takes nodes, groups, regions and roles, but no minority or majority")
	case cluster.Nodes.Candidates(destination).Where(isPeer) == nil:
		return reject(useOtherNode, "%s is not in the leader's replica set", to)
	case to == on:
		return reject(useOtherNode, "%s is both the source and the destination", to)
	}
	return nil
}

// validateCommands checks an action's commands and their placeholders. c may be nil.
func (s *Scenario) validateCommands(kind string, c *plan.Commands) (out []spec.Problem) {
	places := program.PlannedNodeInfos(s.Target.toPlan())
	if c == nil || len(places) == 0 {
		return nil
	}
	for _, name := range s.addedNodeNames() {
		places = append(places, program.NodeInfo{Name: name, Group: places[0].Group})
	}
	if c.Verify == nil && (kind == plan.MemberRemove || strings.HasPrefix(kind, "store.")) {
		out = append(out, spec.Problem{
			Msg:  "brownout cannot verify " + kind + " without a second command",
			Hint: "write {command: COMMAND, verify: COMMAND}; verify must exit with 0 once the action has taken effect",
		})
	}
	if (c.Node != nil || c.Env != nil) && kind == plan.MemberAdd && len(s.Target.replicaPrograms()) == 0 {
		out = append(out, spec.Problem{Msg: "node_command and env need a target of kind exec or compose"})
	}
	for _, text := range slices.Concat(c.Run, c.Verify, c.Node, slices.Sorted(maps.Values(c.Env))) {
		if _, err := program.Expand(program.BindNodePlaceholders(text, places[0].Name), 0, places); err != nil {
			out = append(out, spec.ProblemAt("", err, clusterFieldPaths...))
		}
	}
	return out
}

// ActionParams returns the parameters of each of the scenario's actions as one line of flow-style YAML, without the
// enclosing braces. source is the text that [Load] returned with s.
func ActionParams(s *Scenario, source []byte) ([]string, error) {
	if len(s.Timeline.Actions) == 0 {
		return nil, nil
	}
	var file struct {
		Timeline struct {
			Actions []map[string]any `yaml:"actions"`
		} `yaml:"timeline"`
	}
	if err := yaml.UnmarshalWithOptions(source, &file, yaml.UseOrderedMap()); err != nil {
		return nil, fmt.Errorf("read timeline.actions: %w", err)
	}
	params := make([]string, len(s.Timeline.Actions))
	for i, entry := range file.Timeline.Actions[:min(len(params), len(file.Timeline.Actions))] {
		if value := entry[s.Timeline.Actions[i].Kind]; value != nil {
			b, err := yaml.MarshalWithOptions(value, yaml.JSON())
			if err != nil {
				return nil, fmt.Errorf("copy action %d: %w", i+1, err)
			}
			params[i] = strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(string(b)), "{"), "}")
		}
	}
	return params, nil
}
