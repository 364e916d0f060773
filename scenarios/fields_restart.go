package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/scenarios/internal/yamldoc"
)

var restartPolicies = []string{plan.RestartOnFailure, plan.RestartAlways, plan.RestartNever}

// restartPolicyAliases maps the restart policy names of Docker, systemd and Kubernetes to the names that brownout uses.
var restartPolicyAliases = map[string]string{
	"no": plan.RestartNever, "unless-stopped": plan.RestartAlways, "onfailure": plan.RestartOnFailure,
}

// restartSpec returns a spec that decodes a restart policy, which is written either as a name or as a mapping with
// options.
func restartSpec(doc string, v **plan.Restart) *spec {
	r := &plan.Restart{Policy: plan.RestartOnFailure}
	policy := &scalarSpec{
		example: plan.RestartOnFailure, enum: restartPolicies,
		normalize: func(t string) string { return cmp.Or(restartPolicyAliases[strings.ToLower(t)], strings.ToLower(t)) },
		set: func(t string) error {
			r.Policy = t
			*v = r
			return nil
		},
	}
	delay := timeoutSpec("the time to wait before each restart. By default, it begins at 100ms and doubles with "+
		"each restart in a row, up to 1m", &r.Delay)
	delay.scalar.example = "1s"
	return &spec{doc: doc, scalar: policy, beforeDecode: func(*yamldoc.Node) { *v = r }, fields: []field{
		{"policy", false, &spec{
			doc: "when to restart the node. `on-failure` restarts it unless it exited with code 0, and applies " +
				"if you write `restart` as a mapping without `policy`. `always` restarts it after any exit, and " +
				"`never` leaves it down",
			scalar: policy,
		}},
		{"delay", false, delay},
		{"max", false, intSpec("the maximum number of restarts in a row. The count starts again once a process "+
			"has run for 10s. By default, there is no limit", "5",
			"%d restarts", 1, 1_000_000, func(n int) { r.Max = n })},
	}}
}

// validateRestartPolicies checks the restart policies of a target that was built in Go code. For a scenario file, the
// decoder has checked them already.
func (t *Target) validateRestartPolicies() (out []problem) {
	check := func(path string, r *plan.Restart) {
		if r != nil && (!slices.Contains(restartPolicies, r.Policy) || r.Delay < 0 || r.Max < 0) {
			out = append(out, problem{
				path: path, msg: "invalid restart policy", hint: "write restart: {policy: on-failure, delay: 1s}",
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
func (s *Scenario) validateNeverRestartFaults() (out []problem) {
	for i, f := range s.Timeline.Faults {
		if !f.Params.StaysDown() {
			continue
		}
		reject := func(msg string) {
			out = append(out, problem{
				path: fmt.Sprintf("timeline.faults[%d].%s.restart", i, f.Kind), msg: msg,
				hint: "select another node, or write a downtime, as in restart: 3s", dependsOn: []string{"target"},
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
