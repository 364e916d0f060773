package scenarios

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"reflect"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// isTrialOfCampaign reports whether a command that runs many trials made the plan in dir. Such a command may change
// the timeline and the load after it has resolved the scenario.
func isTrialOfCampaign(p *plan.Plan, dir string) bool {
	_, err := fs.Stat(run.FS(dir), run.TrialsFile)
	return err == nil || p.Search != nil || p.WhatIf != nil || p.Load.Turns != nil || p.ComparedFaults != nil
}

// planDifferences returns the fields in which a stored plan differs from the plan of its scenario. If the stored plan
// has its own timeline, only the programs and commands must agree.
func planDifferences(stored, resolved *plan.Plan, hasOwnTimeline bool) []string {
	if !hasOwnTimeline {
		return jsonDifferences("", jsonTree(withoutBookkeeping(*stored)), jsonTree(withoutBookkeeping(*resolved)))
	}

	fields := jsonDifferences("", jsonTree(commandsOf(stored)), jsonTree(commandsOf(resolved)))
	shown := slices.Concat(resolved.Actions, resolved.Fixes)
	for _, step := range slices.Concat(stored.Actions, stored.Fixes) {
		isSame := func(other plan.Fix) bool { return reflect.DeepEqual(step.Commands, other.Commands) }
		if step.Commands != nil && !slices.ContainsFunc(shown, isSame) {
			fields = append(fields, "the commands of "+step.ID)
		}
	}
	return fields
}

// withoutBookkeeping clears the fields that do not change what a run does, and those that a run fills in.
func withoutBookkeeping(p plan.Plan) *plan.Plan {
	p.File = ""
	p.SHA256 = ""
	p.Version = ""
	p.Description = ""
	p.Ops = plan.Ops{}
	p.Target.Warnings = nil
	p.Target.Slots = nil
	return &p
}

// commandsOf returns a plan that has only the fields of p that hold programs or commands, apart from its actions.
func commandsOf(p *plan.Plan) *plan.Plan {
	target := withoutBookkeeping(*p).Target
	target.Disk = "" // All trials of a sweep get the same disk.
	return &plan.Plan{
		Target:         target,
		Load:           plan.Load{Tool: p.Load.Tool},
		Checks:         p.Checks,
		WorkDir:        p.WorkDir,
		ActionCommands: p.ActionCommands,
	}
}

// jsonTree returns a plan as decoded JSON.
func jsonTree(p *plan.Plan) (tree any) {
	decoder := json.NewDecoder(bytes.NewReader(plan.Encode(p)))
	decoder.UseNumber()       // a float64 cannot hold every seed
	_ = decoder.Decode(&tree) // the text has just been encoded
	return tree
}

// positionKeys hold a place in the scenario file, which a comment can move.
var positionKeys = []string{"line", "col"}

// jsonDifferences returns the paths below path at which two decoded JSON values differ.
func jsonDifferences(path string, a, b any) (paths []string) {
	fieldsA, isObjectA := a.(map[string]any)
	fieldsB, isObjectB := b.(map[string]any)
	itemsA, _ := a.([]any)
	itemsB, _ := b.([]any)

	switch {
	case isObjectA && isObjectB:
		all := maps.Clone(fieldsB)
		maps.Copy(all, fieldsA)
		for _, key := range slices.Sorted(maps.Keys(all)) {
			if _, isNumber := all[key].(json.Number); !isNumber || !slices.Contains(positionKeys, key) {
				paths = append(paths, jsonDifferences(path+"."+key, fieldsA[key], fieldsB[key])...)
			}
		}
	case len(itemsA) > 0 && len(itemsA) == len(itemsB):
		for i := range itemsA {
			paths = append(paths, jsonDifferences(fmt.Sprintf("%s[%d]", path, i), itemsA[i], itemsB[i])...)
		}
	case !reflect.DeepEqual(a, b):
		paths = []string{strings.TrimPrefix(path, ".")}
	}
	return paths
}
