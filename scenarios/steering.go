package scenarios

import (
	"cmp"
	"time"

	"brownout/internal/plan"
)

const defaultTimeLimit = 10 * time.Minute

// validateSteering checks that a steered timeline has a load tool, and leaves everything to it.
func (s *Scenario) validateSteering() (out []problem) {
	t := s.Timeline
	if !t.Steered {
		if t.TimeLimit == 0 {
			return nil
		}
		return []problem{{
			path: "timeline.time_limit", msg: "time_limit applies only with steered: true", hint: "remove it",
			dependsOn: []string{"timeline.steered"},
		}}
	}

	if s.Workload.Tool == nil {
		out = append(out, problem{
			path: "timeline.steered", msg: "a steered run needs a program that steers it",
			hint: "set workload.command to your test, such as pytest", dependsOn: []string{"workload"},
		})
	}
	for _, f := range []struct {
		name  string
		isSet bool
	}{
		{"warmup", t.Warmup != 0},
		{"baseline", t.Baseline != 0},
		{"faults", len(t.Faults) > 0},
		{"actions", len(t.Actions) > 0},
		{"fixes", len(t.Fixes) > 0},
		{"repeat", t.Repeat != nil},
		{"recovery", t.Recovery != 0},
	} {
		if f.isSet {
			out = append(out, problem{
				path: "timeline." + f.name, hint: "remove it",
				msg: "a steered timeline has no " + f.name + ", because the load tool decides what happens when",
			})
		}
	}
	return append(out, checkTimeRange("timeline.time_limit", t.TimeLimit, maxRunDuration)...)
}

// resolveSteering completes the plan of a cluster whose faults and actions are requested while it runs.
func (s *Scenario) resolveSteering(p *plan.Plan) {
	if s.Timeline.Steered || s.ClusterOnly {
		p.ActionCommands = s.Target.Actions
	}
	if !s.Timeline.Steered {
		return
	}

	tool := *p.Load.Tool
	tool.TimeLimit = cmp.Or(s.Timeline.TimeLimit, defaultTimeLimit)
	if !tool.Output.Expected() { // a test may print JSON, such as brownout's replies, that is no measurement
		tool.Output.Format = plan.OutputIgnored
	}
	p.Load.Tool = &tool
	p.Phases = []plan.Phase{{Name: "baseline", End: tool.TimeLimit}}
}
