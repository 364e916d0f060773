package scenarios

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

const defaultTimeLimit = 10 * time.Minute

// validateSteering checks that a steered timeline has a load tool, and leaves everything to it.
func (s *Scenario) validateSteering() (out []spec.Problem) {
	t := s.Timeline
	if !t.Steered {
		if t.TimeLimit == 0 {
			return nil
		}
		return []spec.Problem{{
			Path: "timeline.time_limit", Msg: "time_limit applies only with steered: true", Hint: "remove it",
			DependsOn: []string{"timeline.steered"}, Code: UnusedField,
		}}
	}

	if s.Workload.Tool == nil {
		out = append(out, spec.Problem{
			Path: "timeline.steered", Msg: "a steered run needs a program that steers it",
			Hint: "set workload.command to your test, such as pytest", DependsOn: []string{"workload"},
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
			out = append(out, spec.Problem{
				Path: "timeline." + f.name, Hint: "remove it",
				Msg: "a steered timeline has no " + f.name + ", because the load tool decides what happens when",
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

// SteeredBy loads scenarios with a steering command in place of their workload and timeline. Such a scenario needs only
// a target. A fixed timeline is left out together with the expectations and checks, which describe that timeline.
type SteeredBy struct {
	Command   []string
	TimeLimit time.Duration // applies unless the scenario has its own; 0 for the longest possible run
}

// Load is like the function [Load].
func (by SteeredBy) Load(arg string, set []string) (*Scenario, []byte, error) {
	src, name, err := readScenario(arg)
	if err != nil {
		return nil, nil, err
	}
	return by.LoadText(src, name, set)
}

// LoadText is like the function [LoadText].
func (by SteeredBy) LoadText(src []byte, name string, set []string) (*Scenario, []byte, error) {
	doc, errs := openDocument(src, name)
	if errs != nil {
		return nil, nil, errs
	}
	if doc.root.Kind != yamldoc.Mapping {
		return doc.load(src, set) // reports the mistake
	}

	doc.treeDiffersFromText = true
	doc.hasExternalInput = true
	removeFixedLoad(doc.root)
	return doc.load(src, append(by.overrides(doc.root), set...))
}

// removeFixedLoad removes the fields that do not apply when a command steers the run.
func removeFixedLoad(root *yamldoc.Node) {
	if root.Entry("timeline") != nil && nestedEntry(root, "timeline", "steered") == nil {
		removeKeys(root, "timeline", "expect", "checks", "description")
	}

	if timeout := nestedEntry(root, "workload", "timeout"); timeout != nil {
		root.Entry("workload").Value.Keys = []yamldoc.Entry{*timeout}
	} else {
		removeKeys(root, "workload")
	}
}

func (by SteeredBy) overrides(root *yamldoc.Node) []string {
	command, _ := json.Marshal(by.Command) // strings always encode
	set := []string{"workload.command=" + string(command), "timeline.steered=true"}
	if root.Entry("version") == nil {
		set = append(set, "version=1")
	}
	if root.Entry("name") == nil {
		set = append(set, "name=test")
	}
	if nestedEntry(root, "timeline", "time_limit") == nil {
		limit := min(cmp.Or(by.TimeLimit, maxRunDuration), maxRunDuration)
		set = append(set, "timeline.time_limit="+quantity.Duration(limit))
	}
	return set
}

func nestedEntry(root *yamldoc.Node, section, key string) *yamldoc.Entry {
	if e := root.Entry(section); e != nil {
		return e.Value.Entry(key)
	}
	return nil
}

// A test often begins and ends with a step, but a scenario needs time to measure before and after them.
const (
	minFixedBaseline = 3 * time.Second
	minFixedRecovery = 5 * time.Second
)

// FixedTimeline returns a scenario for the directory dir that repeats the steps of a steered run at fixed times. source
// is the run's scenario, p has the actual times, and entries has the text of each step by its id.
//
// The load tool would request the steps a second time, so brownout's own clients replace it if the target has any.
func (Entries) FixedTimeline(source []byte, p *plan.Plan, entries map[string]string, dir string) ([]byte, error) {
	root, err := yamldoc.Parse(yamldoc.Normalize(source))
	if err != nil {
		return nil, err
	}
	timeline, err := fixedTimelineOf(p, entries)
	if err != nil {
		return nil, err
	}

	// The expectations and checks are about the load tool's requests.
	removeKeys(root, "timeline", "expect", "checks", "seed")
	root.Keys = append(root.Keys, yamldoc.Entry{Key: "timeline", Value: timeline},
		spec.ScalarEntry("seed", fmt.Sprint(p.Seed)))

	comment := "The faults and actions of a steered run, at their recorded times. "
	if acceptsDefaultLoad(p) {
		removeKeys(root, "workload", "workdir")
		comment += "brownout's own clients send the load."
	} else {
		comment += "brownout has no client for this target. Set workload to a load that needs no control URL."
	}
	return Copy([]byte(root.Block("")), filepath.Dir(p.File), dir, comment)
}

// acceptsDefaultLoad reports whether a scenario for the cluster of p needs no workload.
func acceptsDefaultLoad(p *plan.Plan) bool {
	s := scenarioOfCluster(p).Scenario
	s.ClusterOnly = false
	s = s.withDefaults()
	return slices.Concat(s.validateEndpoints(), s.validateTargetSupport(), s.validateWorkloadKind()) == nil
}

// A fixedStep is a fault or action of a steered run.
type fixedStep struct {
	list, id, name string
	start, end     time.Duration // the actual times
	fault          *plan.Fault   // nil for an action
	fixedEnd       time.Duration // when it is over at the latest in the fixed timeline
}

func stepsInOrder(p *plan.Plan) (steps []*fixedStep) {
	for _, f := range p.Faults {
		if f.End > f.Start { // otherwise it was never injected
			steps = append(steps, &fixedStep{list: "faults", id: f.ID, name: f.Name, start: f.Start, end: f.End, fault: &f})
		}
	}
	for _, a := range p.Actions {
		steps = append(steps, &fixedStep{list: "actions", id: a.ID, name: a.Name, start: a.At, end: a.At + a.For})
	}
	slices.SortStableFunc(steps, func(a, b *fixedStep) int { return cmp.Compare(a.start, b.start) })
	return steps
}

func fixedTimelineOf(p *plan.Plan, entries map[string]string) (*yamldoc.Node, error) {
	origin, recovery := p.Phases[0].End, minFixedRecovery
	if last := p.Phases[len(p.Phases)-1]; last.Name == "recovery" {
		recovery = max(recovery, last.End-last.Start)
	}
	timeline := &yamldoc.Node{Kind: yamldoc.Mapping}
	timeline.Keys = append(timeline.Keys, durationEntry("baseline", max(origin, minFixedBaseline)))

	var delay time.Duration // keeps the steps apart that did not overlap
	steps := stepsInOrder(p)
	for i, step := range steps {
		entry, err := yamldoc.Parse(yamldoc.Normalize([]byte(entries[step.id])))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", step.id, err)
		}
		for _, earlier := range steps[:i] {
			if earlier.name == step.name { // a test may reuse a name, but a scenario may not
				removeKeys(entry, "name")
			}
			if earlier.end <= step.start {
				delay = max(delay, earlier.fixedEnd-step.start)
			}
		}

		if step.fault != nil {
			step.fixedEnd = step.start + delay + setActualLength(entry, *step.fault, scenarioOfCluster(p))
		}
		entry.Keys = slices.Insert(entry.Keys, 0, durationEntry("at", max(step.start+delay-origin, 0)))
		appendItem(timeline, step.list, entry)
	}

	timeline.Keys = append(timeline.Keys, durationEntry("recovery", recovery))
	timeline, _ = treeForStorage(timeline, "timeline", new(secret.Set)) // a literal ${ must not become a variable
	return timeline, nil
}

// appendItem appends an item to the list under a key, which it creates if needed.
func appendItem(mapping *yamldoc.Node, key string, item *yamldoc.Node) {
	if mapping.Entry(key) == nil {
		mapping.Keys = append(mapping.Keys, yamldoc.Entry{Key: key, Value: &yamldoc.Node{Kind: yamldoc.List}})
	}
	list := mapping.Entry(key).Value
	list.Items = append(list.Items, item)
}

// setActualLength gives an entry the length that its fault f had, unless f ended as the entry says. If a scenario
// rejects so short a fault, it doubles that length. It returns how long the entry may then take, including a restart.
func setActualLength(entry *yamldoc.Node, f plan.Fault, cluster clusterScenario) time.Duration {
	const tolerance, maxRestartTime = 20 * time.Millisecond, 5 * time.Second
	actual := max(f.End-f.Start, time.Millisecond)
	s, err := decodeEntry(entry, "faults", cluster) // it fails if the fault has no end
	if err == nil && (actual+tolerance >= s.Timeline.Faults[0].length() || f.Params.StaysDown()) {
		return actual
	}

	changed := entry.Clone()
	if endsByItself(changed) {
		_, fields := faultKindOf(changed)
		removeKeys(fields, "length", "restart") // "for" implies them
	}
	var restartTime time.Duration
	if f.Effects().Any(plan.EndsProcess) {
		restartTime = min(actual, maxRestartTime) // the actual length includes it
	}

	for length := actual; length <= maxRunDuration; length *= 2 {
		removeKeys(changed, "for")
		changed.Keys = slices.Insert(changed.Keys, 0, durationEntry("for", length))
		if _, err := decodeEntry(changed, "faults", cluster); err == nil {
			entry.Keys = changed.Keys
			return length + restartTime
		}
	}
	return actual
}

func durationEntry(key string, d time.Duration) yamldoc.Entry {
	return spec.ScalarEntry(key, quantity.Duration(d.Round(time.Millisecond)))
}
