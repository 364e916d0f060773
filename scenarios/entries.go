package scenarios

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// Entries reads and writes single entries of a timeline: the faults and actions that are requested while a cluster
// runs. They have the fields and the error messages of a scenario, but begin at once.
type Entries struct{}

// ParseFault parses an entry of timeline.faults for the cluster of p. It reads no file and no environment variable.
func (Entries) ParseFault(text string, p *plan.Plan) (plan.Fault, error) {
	entry, err := parseEntry(text, "fault")
	if err != nil {
		return plan.Fault{}, entryError("fault", err)
	}

	cluster := scenarioOfCluster(p)
	cluster.forbidsFiles = true
	f, err := decodeFault(entry, cluster)
	if err == nil && f.Params.NewAddress() && p.Load.IsSteered() && hasBuiltInStore(p.Target) {
		return plan.Fault{}, errors.New("fault: in a steered run, a built-in store finds its peers at fixed addresses — " +
			"remove address: new, or use a scenario with timeline.faults")
	}
	return f, entryError("fault", err)
}

func hasBuiltInStore(t plan.Target) bool {
	for _, g := range t.NodeGroups() {
		if t.Of(g).Program == nil {
			return true
		}
	}
	return false
}

// ParseAction parses an entry of timeline.actions, which follows the actions of p. It refuses an action that brings its
// own command, or that had to be known when the cluster started.
func (Entries) ParseAction(text string, p *plan.Plan) (plan.Action, error) {
	entry, err := parseEntry(text, "action")
	if err != nil {
		return plan.Action{}, entryError("action", err)
	}

	cluster := scenarioOfCluster(p)
	for _, earlier := range p.Actions {
		if earlier.Kind == plan.MemberAdd || earlier.Kind == plan.MemberRemove {
			cluster.Timeline.Actions = append(cluster.Timeline.Actions, Action{Kind: earlier.Kind, On: earlier.On})
		}
	}
	s, err := decodeEntry(entry, "actions", cluster)
	if err != nil {
		return plan.Action{}, entryError("action", err)
	}

	requested := &s.Timeline.Actions[len(s.Timeline.Actions)-1]
	switch {
	case requested.Commands != nil || len(requested.Config) > 0:
		return plan.Action{}, fmt.Errorf("action: a request cannot give %s a command, a variable or a setting — "+
			"use a scenario with timeline.actions", requested.Kind)
	case s.addedNodeNames()[requested] != "":
		return plan.Action{}, errors.New("action: a running cluster has no spare node for member.add — " +
			"set on to a node that member.remove has removed")
	}

	a := s.resolveFix(requested, 0)
	a.Name = requested.Name
	a.For = requested.actionLength()
	a.Line = 0
	return a, nil
}

// parseEntry parses the YAML of one entry, and expands no variables. noun is "fault" or "action".
func parseEntry(text, noun string) (*yamldoc.Node, error) {
	example := `{"net.delay": {"from": "leader", "add": "20ms"}}`
	if noun == "action" {
		example = `{"node.restart": {"on": "n1"}}`
	}
	notAnEntry := Errors{{Msg: fmt.Sprintf("expected one entry of timeline.%ss", noun), Hint: "write it like " + example}}
	if strings.TrimSpace(text) == "" {
		return nil, notAnEntry
	}

	doc := &document{text: yamldoc.Normalize([]byte(text))}
	if err := doc.parseText(); err != nil {
		return nil, Errors{doc.yamlError(err)}
	}
	if doc.root.Kind != yamldoc.Mapping {
		return nil, notAnEntry
	}

	for _, e := range doc.root.Keys {
		if _, isAction := plan.LookupActionKind(e.Key); isAction && noun == "fault" {
			return nil, Errors{{Msg: e.Key + " is an action", Hint: `send it as {"verb": "action", "action": …}`}}
		}
	}
	for _, key := range []string{"at", "when"} {
		if doc.root.Entry(key) != nil {
			return nil, Errors{{Msg: key + " is for scenario files only", Hint: "remove it, and the " + noun + " begins at once"}}
		}
	}
	return doc.root, nil
}

// A clusterScenario has the parts of a running cluster's scenario that decide whether an entry is valid.
type clusterScenario struct {
	Scenario
	forbidsFiles bool
}

func scenarioOfCluster(p *plan.Plan) clusterScenario {
	t := p.Target
	s := Scenario{ClusterOnly: true, Network: p.Network, Target: Target{
		Kind: t.Kind, Nodes: t.Nodes, Config: t.Config, Downstream: t.Downstream, Program: t.Program, Disk: t.Disk,
		Groups: t.Groups, Slots: t.Slots, Resources: t.Resources, Restart: t.Restart, Auth: t.Auth, TLS: t.TLS,
		Actions: p.ActionCommands,
	}}
	return clusterScenario{Scenario: s}
}

// decodeEntry returns cluster with an entry appended to the list timeline.faults or timeline.actions.
func decodeEntry(entry *yamldoc.Node, list string, cluster clusterScenario) (*Scenario, error) {
	root, err := yamldoc.Parse("version: 1\nname: by-hand\nworkload: {keys: {count: 1}, load: {rate: 1/s}}\n" +
		"timeline: {baseline: 1s, " + list + ": [{at: 0s}]}\n")
	if err != nil {
		return nil, err
	}
	item := root.Find("timeline." + list).Items[0]
	item.Keys = append(item.Keys, entry.Clone().Keys...)

	s, errs := decodeTimeline(root, cluster)
	if errs == nil {
		return s, nil
	}
	return nil, spec.VerifyHints(root, errs, func(root *yamldoc.Node, _ string) Errors {
		_, errs := decodeTimeline(root, cluster)
		return errs
	})
}

// decodeTimeline decodes root into s, and returns the errors of decoding it and of validating its timeline.
func decodeTimeline(root *yamldoc.Node, s clusterScenario) (*Scenario, Errors) {
	decoded := Scenario{Timeline: s.Timeline}
	decoded.Timeline.Actions = slices.Clone(s.Timeline.Actions)
	d := &spec.Decoder{Spans: map[string]spec.SourceSpan{}, ForbidsFiles: s.forbidsFiles}
	d.Decode(root, scenarioSpec(&decoded), "")
	s.Name, s.Workload, s.Timeline = decoded.Name, decoded.Workload, decoded.Timeline

	full := s.withDefaults()
	for _, p := range full.validateWithRemedies("") {
		isReported := d.DecodeFailed(p.Path) || slices.ContainsFunc(p.DependsOn, d.DecodeFailed)
		if strings.HasPrefix(p.Path, "timeline") && !isReported {
			d.Errs = append(d.Errs, p.ToError())
		}
	}
	for _, e := range d.Errs {
		e.Line = 0 // The position is in a generated file, whose corrected entry would not help the user.
	}
	return &full, d.Errs
}

// entryError formats the errors of an entry, each with its field in place of a position.
func entryError(noun string, err error) error {
	list, ok := errors.AsType[Errors](err)
	if !ok {
		return err
	}

	var out []error
	for _, e := range list {
		_, field, _ := strings.Cut(e.Path, "].")
		msg := strings.TrimSpace(noun+" "+field) + ": " + e.Msg
		if e.Hint != "" {
			msg += " — " + e.Hint
		}
		out = append(out, errors.New(msg))
	}
	return errors.Join(out...)
}

func removeKeys(mapping *yamldoc.Node, keys ...string) {
	mapping.Keys = slices.DeleteFunc(mapping.Keys, func(e yamldoc.Entry) bool { return slices.Contains(keys, e.Key) })
}

// placeholderFaultLength is the duration that validation assumes for a fault that lasts until it is removed.
const placeholderFaultLength = time.Hour

// decodeFault validates an entry of timeline.faults for a running cluster. Without "for", the result's End equals its
// Start: the fault lasts until it is removed, or ends by itself.
func decodeFault(entry *yamldoc.Node, cluster clusterScenario) (plan.Fault, error) {
	hasFor := entry.Entry("for") != nil
	isOpenPause := !hasFor && isPauseWithoutLength(entry)
	if !hasFor && !endsByItself(entry) {
		length := placeholderFaultLength
		if isOpenPause {
			length = time.Minute // a scenario limits the length of a pause
		}
		entry = entry.Clone()
		entry.Keys = append(entry.Keys, spec.ScalarEntry("for", length.String()))
	}

	s, err := decodeEntry(entry, "faults", cluster)
	if err != nil {
		return plan.Fault{}, err
	}
	f := s.Timeline.Faults[0].resolve(0, s.Target.toPlan().ShardSlots())
	f.Line = 0
	if !hasFor {
		f.End = 0
	}
	if isOpenPause {
		delete(f.Params, "length_ns")
	}
	return f, nil
}

// isPauseWithoutLength reports whether an entry of timeline.faults freezes nodes once, and has no field "length".
func isPauseWithoutLength(entry *yamldoc.Node) bool {
	kind, fields := faultKindOf(entry)
	return kind.MayBeOpenEnded && fields.Entry("length") == nil && fields.Entry("every") == nil
}

// endsByItself reports whether a scenario accepts an entry of timeline.faults without "for".
func endsByItself(entry *yamldoc.Node) bool {
	kind, fields := faultKindOf(entry)
	if !kind.Instant || isPauseWithoutLength(entry) {
		return false
	}

	provider := fields.Entry("provider")
	waitsForCollection := provider != nil && plan.WaitsForCollection(provider.Value.Text)
	if fields.Entry("every") != nil || fields.Entry("idle") != nil || waitsForCollection {
		return false
	}

	_, restarts := kind.Param("restart")
	return !restarts || fields.Entry("restart") != nil
}

// faultKindOf returns the kind of an entry of timeline.faults, and the mapping under its name. Both are zero if the entry
// names no kind.
func faultKindOf(entry *yamldoc.Node) (plan.Kind, *yamldoc.Node) {
	for _, e := range entry.Keys {
		if kind, ok := plan.LookupKind(e.Key); ok {
			return kind, e.Value
		}
	}
	return plan.Kind{}, nil
}
