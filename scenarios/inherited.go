package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/plan"
	"brownout/internal/target"
	"brownout/internal/target/compose"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// This file fits what a scenario inherits to what its user has written. Unlike [isSuperseded], its rules compare fields
// of different mappings, so they apply to the merged tree, after the overrides.

// depthOf returns how far the file that sets the node n at path is from the user: -1 for an override, 0 for the
// document itself, and more for each parent.
func (doc *document) depthOf(path string, n *yamldoc.Node) int {
	if doc.isOverridden(path) {
		return -1
	}
	from, _ := doc.fileOfLine(n.At.Line)
	return 1 + slices.IndexFunc(doc.parents, func(p parentFile) bool { return p.document == from })
}

// parentThatSets returns the parent file that sets the field at path, or nil if the field is absent or not inherited.
func (doc *document) parentThatSets(path string) *document {
	if n := doc.root.Find(path); n != nil && doc.depthOf(path, n) > 0 {
		return doc.parents[doc.depthOf(path, n)-1].document
	}
	return nil
}

func isBuiltin(file string) bool { return strings.HasPrefix(file, "builtin:") }

// yieldToUser removes the inherited fields that contradict the user's own.
func (doc *document) yieldToUser() {
	doc.yieldNodeCount()
	doc.yieldLinearizability()
	doc.yieldLoadEntries()
}

// yieldNodeCount keeps the size of another store's cluster from becoming the size of each of the user's groups. It is
// still the size of their only group of replicas.
func (doc *document) yieldNodeCount() {
	parent, own := doc.parentThatSets("target.nodes"), doc.root.Find("target")
	if parent == nil || kindOf(parent.root.Find("target")) == kindOf(own) {
		return
	}
	groups := own.Find("groups")
	if groups == nil && kindOf(own) != compose.Kind.Name {
		return
	}

	count := *own.Entry("nodes")
	removeKeys(own, "nodes")
	if groups == nil {
		return
	}

	replicas := slices.DeleteFunc(slices.Clone(groups.Keys), func(group yamldoc.Entry) bool {
		return slices.Contains(spec.BoolSpellings[1], lowerTextAt(group.Value, "replica"))
	})
	if len(replicas) == 1 && replicas[0].Value.Entry("nodes") == nil {
		only := replicas[0].Value
		only.Keys = append(slices.Clip(only.Keys), count)
	}
}

func kindOf(targetNode *yamldoc.Node) string {
	return cmp.Or(lowerTextAt(targetNode, "kind"), target.DefaultKind)
}

// lowerTextAt returns the scalar at a path below n in lower case, or "" if there is none.
func lowerTextAt(n *yamldoc.Node, path string) string {
	if n == nil || n.Find(path) == nil {
		return ""
	}
	return strings.ToLower(n.Find(path).Text)
}

// yieldLinearizability removes an inherited expectation of linearizability if the user declares stale reads.
func (doc *document) yieldLinearizability() {
	expectations := doc.root.Find("expect")
	if expectations == nil {
		return
	}

	owners := []string{"target"}
	if groups := doc.root.Find("target.groups"); groups != nil {
		for _, group := range groups.Keys {
			owners = append(owners, "target.groups."+group.Key)
		}
	}
	allowsStaleReads := func(owner string) bool {
		path := owner + ".guarantees.consistency"
		return lowerTextAt(doc.root, path) == plan.StaleReads &&
			doc.depthOf(path, doc.root.Find(path)) < doc.depthOf("expect", expectations)
	}
	if doc.parentThatSets("expect") == nil || !slices.ContainsFunc(owners, allowsStaleReads) {
		return
	}

	var kept []*yamldoc.Node
	for i, item := range expectations.Items {
		parsed, err := expect.Parse(item.Text)
		if err != nil || parsed.Kind != expect.Linearizable || doc.isOverridden(fmt.Sprintf("expect[%d]", i)) {
			kept = append(kept, item)
		}
	}
	expectations.Items = kept
}

// yieldLoadEntries removes a built-in scenario's changes of the rate if the user's load has no rate.
func (doc *document) yieldLoadEntries() {
	isClosed := lowerTextAt(doc.root, "workload.load") == "closed" ||
		slices.Contains(spec.BoolSpellings[0], lowerTextAt(doc.root, "workload.load.closed"))
	hasNoRate := isClosed || doc.root.Find("workload.command") != nil

	entries := doc.root.Find("timeline.load")
	if parent := doc.parentThatSets("timeline.load"); !hasNoRate || parent == nil || !isBuiltin(parent.name) {
		return
	}
	entries.Items = slices.DeleteFunc(slices.Clone(entries.Items), func(entry *yamldoc.Node) bool {
		return entry.Entry("rate") != nil
	})
}

// useTimelineOf implements the override timeline=NAME. It replaces the document's timeline and expectations with those
// of a built-in scenario. Of that scenario's other fields, it inherits all but the target.
func (doc *document) useTimelineOf(name string, source []byte) error {
	parent, err := doc.addParent("builtin:"+name, source)
	if err != nil {
		return err
	}
	if parent.root.Entry("extends") != nil {
		return fmt.Errorf("%s only varies another scenario; name that one", name)
	}

	inherited := parent.root.Clone()
	removeKeys(inherited, "target", "description", "tags")
	own := doc.root.Clone()
	removeKeys(own, "timeline", "expect", "description")
	doc.root = mergeNodes(inherited, own, "")

	doc.overrides = slices.DeleteFunc(doc.overrides, func(o override) bool { return concernsTimeline(o.path) })
	doc.treeDiffersFromText = true
	doc.hasExternalInput = true
	return nil
}

// concernsTimeline reports whether a path lies in the timeline or in the expectations.
func concernsTimeline(path string) bool {
	return slices.ContainsFunc([]string{"timeline", "expect"}, func(field string) bool {
		return path == field || spec.IsDescendantPath(path, field)
	})
}
