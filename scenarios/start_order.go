package scenarios

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/selector"
)

// afterSpec returns the spec of the field after. noun is "group" or "service".
func afterSpec(noun string, entries *[]string) *spec {
	doc := fmt.Sprintf("the %[1]ss whose nodes must be ready before this %[1]s starts for the first time. "+
		"`leader of NAME` also waits until that %[1]s has a leader", noun)
	return stringOrListSpec(doc, "primary", func() *[]string { return entries })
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
func (t *Target) validateAfter(g plan.Group, after plan.After) []problem {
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
		return []problem{problemAt(path, newUnknownWordProblem(msg, after.Group, names, hint))}
	}

	awaited := t.Groups[i]
	isBuiltIn := planned.Of(awaited).Program == nil
	if after.Until != plan.UntilLeader || isBuiltIn {
		return nil
	}
	if !awaited.Serves {
		msg := awaited.Name + " is not a replica, so it has no leader"
		return []problem{{path: path, msg: msg, hint: "write after: " + awaited.Name}}
	}
	if members := nodes.InGroup(awaited.Name); members != nil && members[0].Leaders == selector.NoLeader {
		msg := "brownout cannot determine the leader of " + awaited.Name
		return []problem{{path: path, msg: msg, hint: "set target.leader"}}
	}
	return nil
}
