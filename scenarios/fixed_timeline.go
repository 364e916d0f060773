package scenarios

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/scenarios/internal/yamldoc"
)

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
	root.Keys = append(root.Keys, yamldoc.Entry{Key: "timeline", Value: timeline}, scalarEntry("seed", fmt.Sprint(p.Seed)))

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
	s := scenarioOfCluster(p)
	s.ClusterOnly = false
	s = s.withDefaults()
	return slices.Concat(s.validateEndpoints(), s.validateTargetSupport(), s.validateWorkloadKind()) == nil
}

func fixedTimelineOf(p *plan.Plan, entries map[string]string) (*yamldoc.Node, error) {
	origin, recovery := p.Phases[0].End, minFixedRecovery
	if last := p.Phases[len(p.Phases)-1]; last.Name == "recovery" {
		recovery = max(recovery, last.End-last.Start)
	}
	timeline := &yamldoc.Node{Kind: yamldoc.Mapping}
	timeline.Keys = append(timeline.Keys, durationEntry("baseline", max(origin, minFixedBaseline)))

	usedNames := map[string]bool{}
	appendStep := func(list, id, name string, start time.Duration) (*yamldoc.Node, error) {
		entry, err := yamldoc.Parse(yamldoc.Normalize([]byte(entries[id])))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", id, err)
		}
		if usedNames[name] { // a test may reuse a name, but a scenario may not
			removeKeys(entry, "name")
		}
		usedNames[name] = true
		entry.Keys = slices.Insert(entry.Keys, 0, durationEntry("at", max(start-origin, 0)))

		if timeline.Entry(list) == nil {
			timeline.Keys = append(timeline.Keys, yamldoc.Entry{Key: list, Value: &yamldoc.Node{Kind: yamldoc.List}})
		}
		steps := timeline.Entry(list).Value
		steps.Items = append(steps.Items, entry)
		return entry, nil
	}

	for _, f := range p.Faults {
		if f.End <= f.Start { // it was never injected
			continue
		}
		entry, err := appendStep("faults", f.ID, f.Name, f.Start)
		if err != nil {
			return nil, err
		}
		setActualLength(entry, f, scenarioOfCluster(p))
	}
	for _, a := range p.Actions {
		if _, err := appendStep("actions", a.ID, a.Name, a.At); err != nil {
			return nil, err
		}
	}

	timeline.Keys = append(timeline.Keys, durationEntry("recovery", recovery))
	timeline, _ = treeForStorage(timeline, "timeline", new(secret.Set)) // a literal ${ must not become a variable
	return timeline, nil
}

// setActualLength gives an entry the length that its fault f had, unless f ended as the entry says. If a scenario
// rejects so short a fault, it gets the shortest of a few longer lengths.
func setActualLength(entry *yamldoc.Node, f plan.Fault, cluster Scenario) {
	const tolerance = 20 * time.Millisecond
	actual := max(f.End-f.Start, time.Millisecond)

	requested := entry.Clone()
	removeKeys(requested, "at")
	s, err := decodeEntry(requested, "faults", cluster) // it fails if the fault has no end
	if err == nil && (actual+tolerance >= s.Timeline.Faults[0].length() || f.Params.StaysDown()) {
		return
	}

	if endsByItself(requested) {
		_, fields := faultKindOf(requested)
		removeKeys(fields, "length", "restart") // "for" implies them
	}
	for length := actual; length <= maxRunDuration; length *= 2 {
		removeKeys(requested, "for")
		requested.Keys = slices.Insert(requested.Keys, 0, durationEntry("for", length))
		if _, err := decodeEntry(requested, "faults", cluster); err == nil {
			entry.Keys = append(entry.Keys[:1], requested.Keys...)
			return
		}
	}
}

func durationEntry(key string, d time.Duration) yamldoc.Entry {
	return scalarEntry(key, quantity.Duration(d.Round(time.Millisecond)))
}
