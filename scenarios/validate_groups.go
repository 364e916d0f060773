package scenarios

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/target"
	"brownout/internal/target/kind"
	"brownout/internal/target/program"
)

// routingKeywords are the values of workload.endpoints that cannot be used as the name of a group.
var routingKeywords = []string{"leader", plan.RouteAny, "nearest", selector.Client}

// isRoutingKeyword reports whether a value of workload.endpoints is a routing mode, as opposed to a node or a group.
// For compatibility, a group may be called round_robin, and the value then refers to that group.
func (t *Target) isRoutingKeyword(endpoints string) bool {
	return slices.Contains(routingKeywords, endpoints) ||
		(endpoints == plan.RouteRoundRobin && t.groupIndex(endpoints) < 0)
}

// validateGroups checks the target's node groups, their programs and the setup steps.
func (t *Target) validateGroups() (out []problem) {
	planned := t.toPlan()
	total := 0
	places := program.PlannedNodeInfos(planned)
	for i, g := range t.Groups {
		reject := func(field, hint, format string, a ...any) {
			path := strings.TrimSuffix("target.groups."+g.Name+"."+field, ".")
			out = append(out, problem{path: path, msg: fmt.Sprintf(format, a...), hint: hint})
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
			out = append(out, problem{path: t.groupFieldPath(g, "after"), msg: msg, hint: "remove one dependency"})
		}
	}
	if total > maxNodes {
		msg := fmt.Sprintf("the groups have %d nodes; the limit is %d", total, maxNodes)
		out = append(out, problem{path: "target.groups", msg: msg})
	}
	if len(t.Groups) > 0 && !slices.ContainsFunc(t.Groups, func(g plan.Group) bool { return g.Serves }) {
		out = append(out, problem{
			path: "target.groups", msg: "no group is a replica", hint: "remove one replica: false",
		})
	}
	if out == nil {
		out = t.validateReplicaSets()
	}
	out = slices.Concat(out, t.validateSetup(places),
		checkTimeRange("target.start_timeout", t.StartTimeout, maxRunDuration))
	seen := map[string]bool{} // remove duplicates, because several groups can inherit the same mistake
	return slices.DeleteFunc(out, func(p problem) bool {
		defer func() { seen[p.path+p.msg] = true }()
		return seen[p.path+p.msg]
	})
}

// validateGroup checks the settings and the program of a group's nodes. If the group has inherited an invalid value,
// the problem points at the target's field instead of the group's.
func (t *Target) validateGroup(g plan.Group, groupTarget plan.Target, nodeInfos []program.NodeInfo) (out []problem) {
	path := "target.groups." + g.Name + "."
	if k, ok := target.LookupKind(groupTarget.Kind); !ok {
		return []problem{problemAt(path+"kind", validateTargetKind(groupTarget.Kind))}
	} else if len(g.Config) > 0 {
		for _, p := range validateConfig(k, groupTarget.Config) {
			p.path = path + strings.TrimPrefix(p.path, "target.")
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
		at.dependsOn = []string{"target." + m.Setting}
		if slices.Contains(missing, m) {
			if what, required := map[string]string{"command": "command", "port": "client port"}[m.Setting]; required {
				at.msg = "the group " + g.Name + " has no " + what
			}
		} else if slices.Contains(inherited, m) {
			at.path = "target." + m.Setting
		}
		out = append(out, at)
	}
	if g.Serves && (!slices.Equal(p.Client, t.replicaPrograms()[0].Client) ||
		!reflect.DeepEqual(p.API, t.clientAPI())) {
		out = append(out, problem{path: path + "client", msg: "replicas differ in client", hint: "set target.client"})
	}
	return out
}

func (t *Target) validateSetup(nodeInfos []program.NodeInfo) (out []problem) {
	for i, step := range t.Setup {
		path := fmt.Sprintf("target.setup[%d]", i)
		if len(step.Command) == 0 {
			out = append(out, problem{path: path + ".command", msg: "the step has no command"})
		}
		for _, a := range step.Command {
			if _, err := program.Expand(a, 0, nodeInfos); len(nodeInfos) > 0 && err != nil {
				out = append(out, problemAt(path+".command", err, clusterFieldPaths...))
			}
		}
		on := selector.Parse(step.On)
		if err := on.Check(t.selectorCluster()); step.On != "" && err != nil {
			out = append(out, problemAt(path+".on", err, clusterFieldPaths...))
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
func (s *Scenario) validateEndpoints() []problem {
	t := &s.Target
	endpoints := s.Workload.Endpoints
	planned := t.toPlan()
	cluster := t.selectorCluster()
	reject := func(hint, format string, a ...any) []problem {
		return []problem{{path: "workload.endpoints", msg: fmt.Sprintf(format, a...), hint: hint, dependsOn: clusterFieldPaths}}
	}
	places := program.PlannedNodeInfos(planned)
	entry := slices.IndexFunc(places,
		func(p program.NodeInfo) bool { return p.Name == endpoints || p.Group == endpoints })
	if t.isRoutingKeyword(endpoints) {
		entry = slices.IndexFunc(places, func(p program.NodeInfo) bool { return !p.Auxiliary })
	} else if err := cluster.CheckNode(endpoints); err != nil {
		return []problem{problemAt("workload.endpoints", err, clusterFieldPaths...)}
	} else if entry < 0 || (len(t.Groups) == 0 && !strings.HasPrefix(endpoints, "n")) {
		names := slices.Sorted(slices.Values(append(cluster.Nodes.Groups(), cluster.Nodes.Example(0))))
		known := slices.Concat(routingKeywords[:3], []string{plan.RouteRoundRobin}, slices.Compact(names))
		msg := fmt.Sprintf("%q is not one of %s", endpoints, strings.Join(known, ", "))
		return []problem{problemAt("workload.endpoints", newUnknownWordProblem(msg, endpoints, known, ""), clusterFieldPaths...)}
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
		return []problem{{
			path: "target.groups." + name, msg: "the group " + name + " has no client protocol",
			hint: "write client: redis, or the command of a client program; or run a load tool with workload.command",
		}}
	case !builtIn && len(p.Client) == 0:
		return []problem{{
			path: "target.client", msg: "target " + groupTarget.Kind + " has no client protocol",
			hint: "write client: redis, or the command of a client program; " +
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
