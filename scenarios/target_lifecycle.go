package scenarios

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// afterSpec returns the spec of the field after. noun is "group" or "service".
func afterSpec(noun string, entries *[]string) *spec.Spec {
	doc := fmt.Sprintf("the %[1]ss whose nodes must be ready before this %[1]s starts for the first time. "+
		"`leader of NAME` also waits until that %[1]s has a leader", noun)
	return spec.StringOrList(doc, "primary", func() *[]string { return entries })
}

// dependencyPattern matches one start dependency: NAME, or "leader of NAME".
var dependencyPattern = regexp.MustCompile(`(leader\s+of\s+)?([^\s,]+)`)

// parseAfter returns the start dependencies in the field after. Commas or spaces separate those within one entry.
func parseAfter(entries []string) (all []plan.After) {
	for _, match := range dependencyPattern.FindAllStringSubmatch(strings.Join(entries, ","), -1) {
		after := plan.After{Group: match[2]}
		if match[1] != "" {
			after.Until = plan.UntilLeader
		}
		all = append(all, after)
	}
	return all
}

// validateAfter checks that the group g can wait for the given dependency.
func (t *Target) validateAfter(g plan.Group, after plan.After) []spec.Problem {
	path := t.groupFieldPath(g, "after")
	planned := t.toPlan()
	nodes := planned.Layout()

	i := t.groupIndex(after.Group)
	if i < 0 {
		names := slices.Sorted(slices.Values(nodes.Groups()))
		hint := "groups: " + strings.Join(names, ", ")
		if after.Group == plan.UntilLeader {
			hint = "write after: leader of " + t.Groups[0].Name
		}
		msg := fmt.Sprintf("there is no group %q", after.Group)
		return []spec.Problem{spec.ProblemAt(path, spec.NewUnknownWordProblem(msg, after.Group, names, hint))}
	}

	awaited := t.Groups[i]
	isBuiltIn := planned.Of(awaited).Program == nil
	if after.Until != plan.UntilLeader || isBuiltIn {
		return nil
	}
	if !awaited.Serves {
		msg := awaited.Name + " is not a replica, so it has no leader"
		return []spec.Problem{{Path: path, Msg: msg, Hint: "write after: " + awaited.Name}}
	}
	if members := nodes.InGroup(awaited.Name); members != nil && members[0].Leaders == selector.NoLeader {
		msg := "brownout cannot determine the leader of " + awaited.Name
		return []spec.Problem{{Path: path, Msg: msg, Hint: "set target.leader"}}
	}
	return nil
}

var restartPolicies = []string{plan.RestartOnFailure, plan.RestartAlways, plan.RestartNever}

// restartPolicyAliases maps the restart policy names of Docker, systemd and Kubernetes to the names that brownout uses.
var restartPolicyAliases = map[string]string{
	"no": plan.RestartNever, "unless-stopped": plan.RestartAlways, "onfailure": plan.RestartOnFailure,
}

// restartSpec returns a spec that decodes a restart policy, which is written either as a name or as a mapping with
// options.
func restartSpec(doc string, v **plan.Restart) *spec.Spec {
	r := &plan.Restart{Policy: plan.RestartOnFailure}
	policy := &spec.Scalar{
		Example: plan.RestartOnFailure, Enum: restartPolicies,
		Normalize: func(t string) string {
			return cmp.Or(restartPolicyAliases[strings.ToLower(t)], strings.ToLower(t))
		},
		Set: func(t string) error {
			r.Policy = t
			*v = r
			return nil
		},
	}
	delay := timeoutSpec("the time to wait before each restart. By default, it begins at 100ms and doubles with "+
		"each restart in a row, up to 1m", &r.Delay)
	delay.Scalar.Example = "1s"
	return &spec.Spec{Doc: doc, Scalar: policy, BeforeDecode: func(*yamldoc.Node) { *v = r }, Fields: []spec.Field{
		spec.Optional("policy", &spec.Spec{
			Doc: "when to restart the node. `on-failure` restarts it unless it exited with code 0, and applies " +
				"if you write `restart` as a mapping without `policy`. `always` restarts it after any exit, and " +
				"`never` leaves it down",
			Scalar: policy,
		}),
		spec.Optional("delay", delay),
		spec.Optional("max", spec.Int("the maximum number of restarts in a row. The count starts again once a process "+
			"has run for 10s. By default, there is no limit", "5",
			"%d restarts", 1, 1_000_000, func(n int) { r.Max = n })),
	}}
}

// validateRestartPolicies checks the restart policies of a target that was built in Go code. For a scenario file, the
// decoder has checked them already.
func (t *Target) validateRestartPolicies() (out []spec.Problem) {
	check := func(path string, r *plan.Restart) {
		if r != nil && (!slices.Contains(restartPolicies, r.Policy) || r.Delay < 0 || r.Max < 0) {
			out = append(out, spec.Problem{
				Path: path, Msg: "invalid restart policy", Hint: "write restart: {policy: on-failure, delay: 1s}",
			})
		}
	}
	check("target.restart", t.Restart)
	for _, g := range t.Groups {
		check("target.groups."+g.Name+".restart", g.Restart)
	}
	return out
}

// neverRestartFaultDuration is the default duration of a fault with restart: never. It is long enough for a typical
// failover.
const neverRestartFaultDuration = 5 * time.Second

// validateNeverRestartFaults rejects a fault with restart: never if it leaves no replica running, or if a later fault
// selects the same node by name.
func (s *Scenario) validateNeverRestartFaults() (out []spec.Problem) {
	for i, f := range s.Timeline.Faults {
		if !f.Params.StaysDown() {
			continue
		}
		reject := func(msg string) {
			out = append(out, spec.Problem{
				Path: fmt.Sprintf("timeline.faults[%d].%s.restart", i, f.Kind), Msg: msg,
				Hint: "select another node, or write a downtime, as in restart: 3s", DependsOn: []string{"target"},
			})
		}
		serves := slices.ContainsFunc(s.Target.selectableGroups(f.On), func(g plan.Group) bool { return g.Serves })
		_, named := selector.NodeNumber(f.On)
		later := slices.IndexFunc(s.Timeline.Faults, func(o Fault) bool { return named && o.On == f.On && o.At > f.At })
		switch {
		case f.On == selector.All || (serves && s.Target.Nodes == 1):
			reject("restart: never would leave no replica to judge")
		case later >= 0:
			reject(fmt.Sprintf("%s stays down, but the later fault %s selects it", f.On, faultID(later)))
		}
	}
	return out
}
