package scenarios

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/target/program"
	"brownout/internal/workload/tool"
	"brownout/scenarios/internal/spec"
)

const (
	maxChecks           = 100
	defaultCheckTimeout = time.Minute
)

// loadToolFields returns the YAML fields of a workload that describe an external load tool, such as pgbench.
func loadToolFields(w *Workload) []spec.Field {
	t := func() *plan.Tool {
		if w.Tool == nil {
			w.Tool = &plan.Tool{}
		}
		return w.Tool
	}
	output := &spec.Spec{
		Doc: "how brownout reads measurements from the load tool's output. Name a known tool, or describe the " +
			"format with `json` or `regex`. By default, brownout reads JSON lines if the tool prints any, and " +
			"otherwise measures the tool's network traffic",
		Scalar: &spec.Scalar{
			Example: plan.OutputJSON,
			Enum: append([]string{plan.OutputJSON, plan.OutputIgnored},
				slices.Sorted(maps.Keys(plan.OutputPresets))...),
			Set: func(v string) error { t().Output.Format = v; return nil },
		},
		Fields: []spec.Field{
			spec.Optional("regex", &spec.Spec{
				Doc: "a regular expression that extracts measurements from a line of the load tool's output. " +
					"The name of each group says what the group holds, and is one of " +
					strings.Join(tool.MeasurementNames(), ", "),
				Scalar: &spec.Scalar{
					Example: `'took (?P<latency_ms>[0-9.]+) ms'`,
					Set:     func(v string) error { t().Output.Regex = v; return nil },
				},
			}),
			spec.Optional("json", spec.StringMap("for a load tool that prints JSON lines, a mapping from each "+
				"measurement, such as `latency_ms`, to the path of the JSON field that holds it",
				func() *map[string]string { return &t().Output.Keys })),
			spec.Optional("where", spec.StringMap("selects the JSON lines that are measurements. It maps the path of "+
				"a JSON field to the value that the field must have",
				func() *map[string]string { return &t().Output.Where })),
		},
	}
	return []spec.Field{
		spec.Optional("command", scriptSpec("the command of a load tool, such as pgbench, which runs instead of "+
			"brownout's own clients. It can contain the placeholders {leader}, {port} and {duration}",
			"pgbench -h {leader} -T {duration}", func() *[]string { return &t().Command })),
		spec.Optional("env", spec.StringMap("the environment variables of the load tool. The `checks` that run "+
			"outside the nodes get them too",
			func() *map[string]string { return &t().Env })),
		spec.Optional("output", output),
	}
}

// checksSpec returns the spec that decodes a scenario's checks: the user's commands that run after the recovery phase.
func checksSpec(checks *[]plan.Check) *spec.Spec {
	return &spec.Spec{
		Doc: "your own commands that check the system after the recovery phase. The run fails if one of them " +
			"exits with a code other than 0. If a command times out or cannot be started (exit codes 126 and " +
			"127), the run is inconclusive instead", MaxItems: maxChecks,
		ItemSpec: func(int) *spec.Spec {
			*checks = append(*checks, plan.Check{})
			c := &(*checks)[len(*checks)-1]
			command := scriptSpec("the command that performs the check", "./verify.sh {leader}",
				func() *[]string { return &c.Command })
			return &spec.Spec{Doc: "a check", Scalar: command.Scalar, Fields: []spec.Field{
				spec.Required("command", command),
				spec.Optional("name", spec.Text("the name under which the result lists the check. The default is "+
					"`checks[N]`, where N counts from 0", "balances", &c.Name)),
				spec.Optional("on", spec.Text("the nodes inside which the check runs. By default, it runs outside the "+
					"nodes, on the same network as the clients", "leader", &c.On)),
				spec.Optional("env", spec.StringMap("the environment variables of the command",
					func() *map[string]string { return &c.Env })),
				spec.Optional("timeout", spec.Duration("the time that the check may take (default 1m). 0s also "+
					"selects the default", "30s", &c.Timeout)),
			}}
		},
	}
}

// Source reports the capabilities of the workload's load generator, such as whether it sends at a fixed rate and
// whether it records keys and values.
func (w Workload) Source() plan.Source {
	return plan.Load{Kind: w.Kind, Closed: w.Load.Closed, Tool: w.Tool}.Source()
}

// planLoadForTool returns the plan's load for an external load tool. brownout cannot see when the tool intends to send
// its requests, so it treats the load as a closed loop.
func (w Workload) planLoadForTool() plan.Load {
	return plan.Load{
		Kind: plan.ToolKind, Tool: w.Tool, Closed: true, Timeout: w.Timeout,
		Mix: []plan.Share{{Kind: string(history.ToolRequest), P: 1}},
	}
}

// checksWithDefaults returns a copy of s.Checks with default names and timeouts.
func (s *Scenario) checksWithDefaults() []plan.Check {
	out := slices.Clone(s.Checks)
	for i := range out {
		out[i].Name = cmp.Or(out[i].Name, fmt.Sprintf("checks[%d]", i))
		out[i].Timeout = cmp.Or(out[i].Timeout, defaultCheckTimeout)
	}
	return out
}

// validateCommandPlaceholders checks that a command is not empty, and that its arguments and environment use only known
// placeholders. onNode is true if the command runs on a node, and false if it runs in the clients' network namespace.
func (s *Scenario) validateCommandPlaceholders(
	path string, argv []string, env map[string]string, onNode bool,
) (out []spec.Problem) {
	self := -1
	places := program.PlannedNodeInfos(s.Target.toPlan())
	if onNode && len(places) > 0 {
		self = 0
	}
	expand := func(path, text string) {
		if _, err := program.Expand(tool.PlaceholderValues{}.Expand(text), self, places); err != nil {
			p := spec.ProblemAt(path, err, clusterFieldPaths...)
			p.Hint = "load tools and checks also have {leader}, {port} and {duration}"
			out = append(out, p)
		}
	}
	if len(argv) == 0 || argv[0] == "" {
		return []spec.Problem{{Path: path + ".command", Msg: "the command is missing", DependsOn: []string{path}}}
	}
	for _, arg := range argv {
		expand(path+".command", arg)
	}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		expand(path+".env."+name, env[name])
	}
	return out
}

// validateChecks validates the command, the timeout and the node selector of each entry of s.Checks.
func (s *Scenario) validateChecks() (out []spec.Problem) {
	for i, c := range s.Checks {
		path := fmt.Sprintf("checks[%d]", i)
		out = append(out, s.validateCommandPlaceholders(path, c.Command, c.Env, c.On != "")...)
		out = append(out, checkTimeRange(path+".timeout", c.Timeout, maxRunDuration)...)
		if c.On == "" {
			continue
		}
		if err := selector.Parse(c.On).Check(s.Target.selectorCluster()); err != nil {
			out = append(out, spec.ProblemAt(path+".on", err, clusterFieldPaths...))
		}
	}
	return out
}

// validateLoadTool validates an external load tool, and rejects the fixes that only the built-in clients support.
func (s *Scenario) validateLoadTool() (out []spec.Problem) {
	w := s.Workload
	if w.Tool == nil && w.Kind == plan.ToolKind {
		return []spec.Problem{{Path: "workload.kind", Msg: "remove kind, and set workload.command"}}
	} else if w.Tool == nil {
		return nil
	}
	out = s.validateCommandPlaceholders("workload", w.Tool.Command, w.Tool.Env, false)
	if err := tool.CheckOutput(w.Tool.Output); err != nil {
		out = append(out, spec.ProblemAt("workload.output", err))
	}
	for i, f := range s.Timeline.Fixes {
		if f.Kind == "load.thin" {
			out = append(out, spec.Problem{
				Path: fmt.Sprintf("timeline.fixes[%d]", i), Msg: f.Kind + " cannot change the load of workload.command",
			})
		}
	}
	return out
}
