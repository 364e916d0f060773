package scenarios

import (
	"cmp"
	"encoding/json"
	"time"

	"brownout/internal/quantity"
	"brownout/scenarios/internal/yamldoc"
)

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
