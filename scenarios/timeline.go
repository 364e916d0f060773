package scenarios

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/scenarios/internal/spec"
)

// A Timeline schedules the phases, faults and fixes of a run. Phases of zero length are skipped.
type Timeline struct {
	Warmup   time.Duration // length of the first phase, which is measured but not used in comparisons
	Baseline time.Duration // length of the fault-free phase that the fault phase is compared with
	Faults   []Fault
	Actions  []Action `json:",omitempty"`
	Fixes    []Fix
	Recovery time.Duration // length of the phase after the last fault

	Load   []LoadEntry `json:",omitempty"` // temporary changes of the client load, such as bursts
	Repeat *Repeat     `json:",omitempty"` // how to repeat the faults, load entries and actions; nil to run them once

	// NeedsFailover makes a run inconclusive unless an outage of the leader ends in a failover. It implies
	// ToleratesFollowerLoss.
	NeedsFailover bool `json:",omitempty"`
	// ToleratesFollowerLoss claims that the store serves while one follower is away.
	ToleratesFollowerLoss bool `json:",omitempty"`

	// Steered lets the load tool request the faults and actions while it runs, for at most TimeLimit. The other fields
	// must then be empty.
	Steered   bool          `json:",omitempty"`
	TimeLimit time.Duration `json:",omitempty"`
}

// timelineSpec returns the spec that decodes a scenario's timeline field into t. w determines which operations a load
// entry may name.
func timelineSpec(t *Timeline, w *Workload) *spec.Spec {
	return &spec.Spec{Doc: "what happens when: the length of each phase of the run, and the faults, actions, fixes " +
		"and changes of load. Their start times (`at`) count from the end of the baseline phase", Fields: []spec.Field{
		spec.Optional("warmup", spec.Duration("the length of the warm-up, the first phase of the load. Its "+
			"measurements are left out of comparisons. By default, there is no warm-up", "2s", &t.Warmup)),
		spec.Optional("baseline", spec.Duration("the length of the baseline, the phase without faults that later "+
			"phases are compared with. By default, there is no baseline", "6s",
			&t.Baseline)),
		spec.Optional("faults", &spec.Spec{
			Doc:      "the faults to inject, each with its time, kind and parameters",
			MaxItems: maxFaults, ItemSpec: spec.ItemsInto(&t.Faults, faultSpec),
		}),
		spec.Optional("load", loadEntriesSpec(&t.Load, w)),
		spec.Optional("actions", actionsSpec(t)),
		spec.Optional("fixes", &spec.Spec{
			Doc: "mitigations that brownout applies during or after a fault or a change of load, such as raising a " +
				"limit. The result shows how much they helped", MaxItems: maxFixes,
			ItemSpec: spec.ItemsInto(&t.Fixes, fixSpec),
		}),
		spec.Optional("repeat", repeatSpec(&t.Repeat)),
		spec.Optional("needs_failover", spec.Bool("makes a run inconclusive unless an outage of the leader ends in a "+
			"failover. It implies `tolerates_follower_loss`, and limits TCP's backoff to 1 s (default false)",
			func(v bool) { t.NeedsFailover = v })),
		spec.Optional("tolerates_follower_loss", spec.Bool("claims that the store serves while one follower is down "+
			"or cut off. A hang in that time fails the run (default false)",
			func(v bool) { t.ToleratesFollowerLoss = v })),
		spec.Optional("steered", spec.Bool("lets the load tool in `workload.command`, such as your own test, request "+
			"the faults and actions at the URL in BROWNOUT_CONTROL. The tool runs once, and the run ends with it. An "+
			"exit code other than 0 fails the run", func(v bool) { t.Steered = v })),
		spec.Optional("time_limit", timeoutSpec("the time after which brownout stops the load tool of a steered run, "+
			"which is then inconclusive (default 10m)", &t.TimeLimit)),
		spec.Optional("recovery", spec.Duration("the length of the recovery phase, in which the load continues after "+
			"the last fault has ended. By default, there is no recovery phase", "6s", &t.Recovery)),
	}}
}

// validate checks the timeline's phases, its repetition and its faults. Node selectors are checked against cluster.
func (t *Timeline) validate(cluster selector.Cluster) (out []spec.Problem) {
	for _, p := range []struct {
		name string
		d    time.Duration
	}{{"warmup", t.Warmup}, {"baseline", t.Baseline}, {"recovery", t.Recovery}} {
		out = append(out, checkTimeRange("timeline."+p.name, p.d, maxRunDuration)...)
	}
	isEmpty := t.Warmup+t.Baseline+t.Recovery <= 0 && len(t.entries()) == 0
	if isEmpty && !t.Steered {
		out = append(out, spec.Problem{
			Path: "timeline",
			Msg:  "the timeline is empty, so nothing would be measured: set timeline.baseline or add faults",
			Hint: "add baseline: 6s", DependsOn: []string{"timeline"},
		})
	}
	if len(t.Faults) > maxFaults {
		out = append(out, spec.Problem{
			Path: "timeline.faults",
			Msg:  fmt.Sprintf("%d faults; at most %d", len(t.Faults), maxFaults),
		})
	}
	out = append(out, t.validateRepeat()...)
	out = append(out, t.validateDiskCompatibility()...)
	for i := range t.Faults {
		path := "timeline.faults[" + strconv.Itoa(i) + "]"
		for _, p := range t.Faults[i].validate(cluster, true) {
			p.Path = spec.JoinPath(path, p.Path)
			for j, n := range p.DependsOn {
				if !slices.Contains(clusterFieldPaths, n) {
					p.DependsOn[j] = spec.JoinPath(path, n)
				}
			}
			p.Path = strings.TrimSuffix(p.Path, ".")
			out = append(out, p)
		}
	}
	return out
}

// Faulty returns the duration of the fault phase. The phase starts at the end of the baseline. It ends with the last
// fault, load entry or action or, if the timeline repeats, at the end of the repetitions.
func (t Timeline) Faulty() (end time.Duration) {
	if t.Repeat != nil {
		return t.Repeat.For + t.faultPhaseMargin()
	}
	_, end = t.entriesTimeRange()
	return end + t.faultPhaseMargin()
}

// A timelineEntry summarizes a fault, a load entry or an action. It holds the ID, kind and name by which expectations
// refer to the entry, and the period in which the entry is active.
type timelineEntry struct {
	id, kind, name string
	start, end     time.Duration
}

// timelineEntryPaths lists the paths of the YAML lists that hold faults, load entries and actions.
var timelineEntryPaths = []string{"timeline.faults", "timeline.load", "timeline.actions"}

// entries returns the faults, load entries and actions, which make up the fault phase.
func (t Timeline) entries() (out []timelineEntry) {
	for i, f := range t.Faults {
		out = append(out, timelineEntry{faultID(i), f.Kind, f.Name, f.At, f.At + f.length()})
	}
	for i, e := range t.Load {
		out = append(out, timelineEntry{loadEntryID(i), plan.LoadKind, e.Name, e.At, e.At + e.For})
	}
	for i, a := range t.Actions {
		out = append(out, timelineEntry{plan.ActionID(i), a.Kind, a.Name, a.At, a.At + a.actionLength()})
	}
	return out
}

// entriesTimeRange returns the earliest start and the latest end of the faults, load entries and actions, without
// repetitions.
func (t Timeline) entriesTimeRange() (start, end time.Duration) {
	for i, e := range t.entries() {
		if i == 0 || e.start < start {
			start = e.start
		}
		end = max(end, e.end)
	}
	return start, end
}

// Length returns the total length of all phases, which is how long the load runs.
func (t Timeline) Length() time.Duration { return t.Warmup + t.Baseline + t.Faulty() + t.Recovery }

// entryNameSpec returns the spec of the name of a fault or an action.
func entryNameSpec(noun, exampleID, example string, name *string) *spec.Spec {
	doc := fmt.Sprintf("a name for the %s. Results show it, and you can write it in place of an id such as `%s`, as "+
		"in `errors during %s < 1%%`", noun, exampleID, example)
	return spec.WithLowerCasing(spec.Text(doc, example, name))
}

// entryID returns the ID of the timeline entry that has the given name. It returns any other word unchanged.
func (t Timeline) entryID(word string) string {
	for _, e := range t.entries() {
		if e.name != "" && strings.EqualFold(e.name, word) {
			return e.id
		}
	}
	return word
}

// validateEntryNames checks that the name of each fault and action can mean nothing else.
func (s *Scenario) validateEntryNames() (out []spec.Problem) {
	owners := map[string]string{} // the path of the entry that has each name
	// Load entries may share a name with each other. It then selects all of them.
	for i, e := range s.Timeline.Load {
		owners[e.Name] = spec.ItemPath("timeline.load", i)
	}

	check := func(entry, name string) {
		if name == "" {
			return
		}
		p := spec.Problem{Path: entry + ".name", Hint: "choose another name"}
		switch meaning := s.otherMeaningOf(name); {
		case !entryNameRegexp().MatchString(name):
			p.Msg = fmt.Sprintf("invalid name %q", name)
			p.Hint = "begin with a letter, and use at most 32 of a-z, 0-9, _ and -"
			if word := strings.Join(strings.Fields(name), "-"); word != name {
				p.Corrections = []spec.Correction{{
					Hint: "write name: " + word, AddAt: spec.KeyLocation{Parent: p.Path}, Value: spec.ScalarNode(word),
				}}
			}
		case meaning != "":
			p.Msg = fmt.Sprintf("the name %s is ambiguous: it is also %s", name, meaning)
		case owners[name] != "":
			p.Msg = fmt.Sprintf("duplicate name %s: %s has it too", name, owners[name])
		default:
			owners[name] = entry
			return
		}
		out = append(out, p)
	}

	for i, f := range s.Timeline.Faults {
		check(spec.ItemPath("timeline.faults", i), f.Name)
	}
	for i, a := range s.Timeline.Actions {
		check(spec.ItemPath("timeline.actions", i), a.Name)
	}
	return out
}

// entryIDRegexp matches the ID of a fault, a load entry, an action, a fix, or a fault from "brownout fault add".
var entryIDRegexp = regexp.MustCompile(`^(f|l|a|fix|h)[0-9]+$`)

// otherMeaningOf describes what a word means in a place where the name of an entry may stand, or returns "".
func (s *Scenario) otherMeaningOf(word string) string {
	switch {
	case entryIDRegexp.MatchString(word):
		return "an id"
	case metric.IsReservedWord(word) || slices.Contains([]string{"after", "during", "in"}, word):
		return "a phase or another keyword of expectations"
	case selector.Parse(word).Check(s.selectorCluster()) == nil: // time_to_catch_up takes nodes or a fault
		return "a node, a group or a role"
	}
	return ""
}
