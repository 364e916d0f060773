package scenarios

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/selector"
	"brownout/internal/target"
	"brownout/internal/target/kind"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// A Fix is a mitigation that is applied while faults are active, such as moving the leader or raising a limit.
type Fix struct {
	At     time.Duration // start time, counted from the end of the baseline phase
	Kind   string        // one of the names in [plan.FixKinds]
	On     string        // node selector; the default depends on Kind
	Fault  string        // ID or name of the fault that the fix heals or changes, such as f1
	Params plan.Params
	Config map[string]string // new settings of the target, for a node.restart; [Schema] lists them
	Line   int               // line number in the file

	// For is used only by an [Action]. It is the minimum duration of the period that is attributed to the action, by
	// default 1s.
	For      time.Duration  `json:",omitempty"`
	Commands *plan.Commands `json:",omitempty"` // commands of a fix or action of kind exec or node.restart

	// When is used only by an [Action]. It is an event at which to start the action. If it is set, At is the time at
	// which the trigger is armed.
	When *plan.Trigger `json:",omitempty"`

	// Name is used only by an [Action]. It is optional, and may be used in place of an ID such as a1.
	Name string `json:",omitempty"`
}

// fixSpec returns the spec that decodes one entry of timeline.fixes into fix.
func fixSpec(fix *Fix) *spec.Spec {
	return fixOrActionSpec("fix", plan.FixKinds, fix, spec.Required("at", spec.Duration(
		"the time at which the fix is applied, counted from the end of the baseline phase. It must be later than "+
			"the start of the first fault, action or change of load", "8s", &fix.At)))
}

// fixOrActionSpec returns a spec that decodes a fix (a mitigation) or an operator action into f. The entry has the
// given common fields and exactly one of kinds. noun is "fix" or "action", for error messages.
func fixOrActionSpec(noun string, kinds []plan.FixKind, f *Fix, commonFields ...spec.Field) *spec.Spec {
	sp := &spec.Spec{
		Doc: "one " + noun, OneOfNoun: noun, Fields: commonFields, OneOf: spec.KindNames(kinds),
		RejectedKeys: map[string]string{},
	}
	sp.BeforeDecode = func(n *yamldoc.Node) { f.Line = n.At.Line }
	for _, k := range kinds {
		sp.Fields = append(sp.Fields, spec.Optional(k.Name, fixKindSpec(k, f)))
	}
	for _, name := range spec.FixKindNames() {
		if !slices.Contains(sp.OneOf, name) {
			sp.RejectedKeys[name] = name + " is not an action; write it in timeline.fixes"
		}
	}
	return sp
}

// fixKindSpec returns a spec that decodes the mapping under the name of the fix or action kind k into f.
func fixKindSpec(k plan.FixKind, f *Fix) *spec.Spec {
	sp := &spec.Spec{Doc: k.Doc}
	sp.BeforeDecode = func(*yamldoc.Node) {
		f.Kind = k.Name
		f.Params = plan.Params{}
	}
	add := func(name string, required bool, s *spec.Spec) {
		sp.Fields = append(sp.Fields, spec.Field{Name: name, Required: required, Spec: s})
	}
	switch {
	case k.Effect != plan.ChangesNoFault:
		add("fault", true,
			spec.WithLowerCasing(spec.Text("id or name of the fault to change: f1 is the first in the file",
				"f1", &f.Fault)))
	case k.DefaultSelector != "":
		add("on", false, spec.Selector("the nodes to act on, such as `n1` or `followers` (default "+
			k.DefaultSelector+")", k.DefaultSelector, &f.On))
	case k.Name == plan.MemberAdd:
		add("on", false,
			spec.Selector("name of a removed node (default: a new node with the next number)", "n4", &f.On))
	}
	for _, p := range k.Params {
		add(p.Name, p.Required, paramSpec(plan.Kind{}, p, &f.Params))
	}
	if k.Config {
		add("config", false, restartConfigSpec(f))
	}
	sp.Fields = append(sp.Fields, commandFields(k.Name, false, func() *plan.Commands {
		f.Commands = cmp.Or(f.Commands, &plan.Commands{})
		return f.Commands
	})...)
	return sp
}

// restartConfigSpec returns a spec that decodes the new settings of a node.restart. It accepts the settings of every
// target kind. A setting that several kinds have is stored as written, and is checked once the target is known.
func restartConfigSpec(f *Fix) *spec.Spec {
	sp := &spec.Spec{Doc: "new settings of the target", BeforeDecode: func(*yamldoc.Node) {
		f.Config = map[string]string{}
	}}
	sp.Fields = allTargetSettings(configSettings, func(name, value string) { f.Config[name] = value })
	for _, setting := range sp.Fields {
		setting.Spec.Scalar.Example = cmp.Or(setting.Spec.Scalar.Example, "text")
		if setting.Spec.ExtraSchemaForms != nil {
			*setting.Spec = spec.Spec{
				Doc: setting.Name + " as in target.config", SchemaAcceptsAny: true,
				Scalar: &spec.Scalar{
					Example: setting.Spec.Scalar.Example,
					Set:     func(t string) error { f.Config[setting.Name] = t; return nil },
				},
			}
		}
	}
	return sp
}

// fixID returns the ID of the fix at index i, such as fix1.
func fixID(i int) string { return "fix" + strconv.Itoa(i+1) }

// validateFixes validates timeline.fixes.
func (s *Scenario) validateFixes() (out []spec.Problem) {
	if n := len(s.Timeline.Fixes); n > maxFixes {
		out = append(out, spec.Problem{Path: "timeline.fixes", Msg: fmt.Sprintf("%d fixes; at most %d", n, maxFixes)})
	}
	for i := range s.Timeline.Fixes {
		out = append(out, prefixProblemPaths(fmt.Sprintf("timeline.fixes[%d]", i),
			s.validateFix(&s.Timeline.Fixes[i]))...)
	}
	return out
}

// validateFix validates one entry of timeline.fixes. The paths of the returned problems are relative to that entry.
func (s *Scenario) validateFix(f *Fix) (out []spec.Problem) {
	k, ok := plan.LookupFixKind(f.Kind)
	if !ok {
		return []spec.Problem{{
			Msg:  fmt.Sprintf("unknown fix %q", f.Kind),
			Hint: nearest.Hint(f.Kind, spec.FixKindNames()),
		}}
	}
	out = checkTimeRange("at", f.At, maxRunDuration)
	t := s.Timeline
	first, _ := t.entriesTimeRange()
	hasEntries := len(t.entries()) > 0
	_, action := plan.LookupActionKind(f.Kind)
	timing := spec.Problem{Path: "at", DependsOn: timelineEntryPaths}
	switch end := t.Faulty() + t.Recovery; {
	case hasEntries && f.At <= first, !hasEntries && !action:
		// A fix must start after the first timeline entry. In a timeline without entries, only a fix whose kind is also
		// an operator action is valid.
		timing.Msg = "no fault is active at " + quantity.Duration(f.At)
		timing.Hint = s.faultTimesHint()
		if action {
			timing.Hint += "; timeline.actions needs no fault"
		}
		out = append(out, timing)
	case f.At >= end:
		timing.Msg = fmt.Sprintf("the run ends %s after the baseline, before this fix", quantity.Duration(end))
		timing.Hint = "apply it earlier, or increase timeline.recovery"
		out = append(out, timing)
	}
	if k.Effect != plan.ChangesNoFault {
		out = append(out, s.validateChangedFault(f, k)...)
	}
	return append(out, s.validateFixParams(f, k)...)
}

// validateFixParams validates the parameters of a fix or an action. The paths of the problems are relative to the fix
// or action.
func (s *Scenario) validateFixParams(f *Fix, k plan.FixKind) (out []spec.Problem) {
	reject := func(name, hint, format string, a ...any) {
		out = append(out, spec.Problem{Path: name, Msg: fmt.Sprintf(format, a...), Hint: hint})
	}
	if on := cmp.Or(f.On, k.DefaultSelector); on != "" && k.Name != plan.MemberAdd {
		if err := selector.Parse(on).Check(s.selectorCluster()); err != nil {
			return []spec.Problem{spec.ProblemAt(spec.JoinPath(k.Name, "on"), err, clusterFieldPaths...)}
		}
	}
	has := func(name string) bool {
		i := slices.IndexFunc(k.Params, func(p plan.Param) bool { return p.Name == name })
		return i >= 0 && f.Params.Has(k.Params[i].Key())
	}
	for _, p := range k.Params {
		v, given := f.Params[p.Key()]
		switch {
		case !given && p.Required:
			reject(p.Name, "", "%s has no %s", k.Name, p.Name)
		case given && len(p.Words) > 0 && !slices.Contains(p.Words, f.Params.String(p.Name)):
			reject(p.Name, "", "%v is not one of %s", v, strings.Join(p.Words, ", "))
		case given && p.Type != plan.Word && p.Type != plan.Selector && p.Type != plan.Limit:
			if err := checkBounds(p, v); err != nil {
				reject(p.Name, "", "%v", err)
			}
		}
	}
	if k.AnyOf != nil && !slices.ContainsFunc(k.AnyOf, has) {
		reject("", "set at least one of them", "%s requires one of %s", k.Name, strings.Join(k.AnyOf, ", "))
	}
	if _, action := plan.LookupActionKind(k.Name); action {
		out = append(out, s.validateAction(f, k)...)
	}
	if l := s.Workload.Load; k.Name == "load.thin" && l.Closed && int(f.Params.Float("to")/100*float64(l.Clients)) < 1 {
		reject("to", "increase workload.load.clients", "%s of %d clients is less than one",
			quantity.Percent(f.Params.Float("to")), l.Clients)
	}
	return prefixProblemPaths(k.Name, out)
}

// validateRestart checks the changes that the node.restart f makes to a group of nodes. groupTarget is the target as it
// applies to that group, and k is its kind.
func validateRestart(f *Fix, k kind.Kind, groupTarget plan.Target) (out []spec.Problem) {
	reject := func(path, hint, format string, a ...any) {
		out = append(out, spec.Problem{
			Path: path, Msg: fmt.Sprintf(format, a...), Hint: hint,
			DependsOn: []string{"target"},
		})
	}
	if (f.Params.Has("gogc") || f.Params.Has("memory_bytes")) && !k.ServesAdminPath("/collector") {
		reject("", "use config, or env for a target of kind exec", "the target %s has no gogc or memory", k.Name)
	}
	if c := f.Commands; c != nil && (c.Node != nil || c.Env != nil) && groupTarget.Program == nil {
		reject("", "use config", "command and env need a target of kind exec or compose, not %s", k.Name)
	}
	if len(f.Config) > 0 && groupTarget.Program != nil {
		reject("config", "use command or env", "the target %s has no settings", k.Name)
		return out
	}
	for _, name := range slices.Sorted(maps.Keys(f.Config)) {
		if k.FixedSettings == nil || slices.Contains(k.FixedSettings, name) {
			reject(spec.JoinPath("config", name), "", "%s cannot change during a run", name)
		}
	}
	if len(f.Config) == 0 || out != nil {
		return out
	}
	for _, p := range validateConfig(k, mergeSettings(groupTarget.Config, f.Config)) {
		p.Path = strings.TrimPrefix(p.Path, "target.")
		p.DependsOn = []string{"target.config"}
		out = append(out, p)
	}
	return out
}

// mergeSettings returns a copy of the settings base, overridden by config.
func mergeSettings(base, config map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, base)
	maps.Copy(all, config)
	if all["lock"] != "sharded" && config["lock_shards"] == "" {
		// Unless the new settings specify lock_shards, drop it, because it applies only to a sharded lock.
		delete(all, "lock_shards")
	}
	return all
}

// validateChangedFault validates a fix that heals a fault or raises a fault's limit. The fault must exist and be active
// at the time of the fix, and a new limit must be above the current limit.
func (s *Scenario) validateChangedFault(f *Fix, k plan.FixKind) (out []spec.Problem) {
	reject := func(name, hint, format string, a ...any) []spec.Problem {
		return append(out, spec.Problem{
			Path: spec.JoinPath(k.Name, name), Msg: fmt.Sprintf(format, a...), Hint: hint,
			DependsOn: []string{"timeline.faults"},
		})
	}
	fault := s.faultByID(f.Fault)
	switch {
	case fault == nil:
		return reject("fault", s.faultListHint(), "there is no fault %q in this timeline", f.Fault)
	case !fault.isActiveAt(f.At):
		return reject("fault", s.faultTimesHint(), "%s is not active at %s", f.Fault, quantity.Duration(f.At))
	case k.Effect != plan.RaisesFaultLimit:
		return nil
	}
	limit, ok := plan.LimitParamOf(fault.Kind)
	switch {
	case !ok:
		return reject("fault", "", "%s %s has no limit to raise; these faults do: %s",
			f.Fault, fault.Kind, strings.Join(plan.LimitFaultKinds(), ", "))
	case fault.Params.Has("trace"):
		return reject("fault", "", "%s replays a trace, so its limit is not constant", f.Fault)
	case fault.Profile != nil:
		return reject("fault", "", "%s has a profile, so its limit is not constant", f.Fault)
	}
	to, err := parseParam(limit, spec.NormalizeParam(limit, f.Params.String("to")))
	if err == nil {
		err = checkBounds(limit, to)
	}
	if err != nil {
		hint := "write to: " + paramExample(limit)
		if old, ok := fault.Params[limit.Key()]; ok { // the example value might not be above the current limit
			hint = "write a limit above " + formatParam(limit, old)
		}
		return reject("to", hint, "limit of %s: %v", fault.Kind, err)
	}
	if old, ok := fault.Params[limit.Key()]; ok &&
		(plan.Params{"v": to}).Float("v") <= (plan.Params{"v": old}).Float("v") {
		return reject("to", "", "%s is not above the current limit %s of %s",
			formatParam(limit, to), formatParam(limit, old), f.Fault)
	}
	return nil
}

// isActiveAt reports whether the time at is strictly between the fault's start and its end.
func (f *Fault) isActiveAt(at time.Duration) bool { return f.At < at && at < f.At+f.length() }

// faultByID returns the fault with the given name or ID, such as f1, or nil if there is no such fault.
func (s *Scenario) faultByID(id string) *Fault {
	id = s.Timeline.entryID(id)
	for i := range s.Timeline.Faults {
		if faultID(i) == id {
			return &s.Timeline.Faults[i]
		}
	}
	return nil
}

// faultTimesHint returns a hint that lists when each fault is active.
func (s *Scenario) faultTimesHint() string {
	var words []string
	for i, f := range s.Timeline.Faults {
		words = append(words, fmt.Sprintf("%s is active from %s to %s",
			faultID(i), quantity.Duration(f.At), quantity.Duration(f.At+f.length())))
	}
	if words == nil {
		return "the timeline has no faults"
	}
	return strings.Join(words, ", ")
}

// resolveFix converts a fix to its plan form. The time in the result counts from the start of the run. A new limit is
// stored under the same key, and in the same unit, as the fault parameter that it replaces.
func (s *Scenario) resolveFix(f *Fix, baselineEnd time.Duration) plan.Fix {
	k, _ := plan.LookupFixKind(f.Kind) // validation has checked the kind
	on := keysToShards(cmp.Or(f.On, k.DefaultSelector, s.addedNodeNames()[f]), s.Target.toPlan().ShardSlots())
	r := plan.Fix{
		Kind: f.Kind, At: baselineEnd + f.At, For: f.For, On: on, Params: plan.Params{},
		Fault:  s.Timeline.entryID(f.Fault),
		Config: maps.Clone(f.Config), Commands: cmp.Or(f.Commands, s.Target.Actions[f.Kind]), Line: f.Line,
	}
	maps.Copy(r.Params, f.Params)
	if to := f.Params.String("to"); f.Kind == plan.LeaderMove && to != "" {
		r.Params["to"] = keysToShards(to, s.Target.toPlan().ShardSlots())
	}
	def, _ := target.LookupKind(s.Target.Kind)
	for name, value := range def.WithDefaults(f.Config) {
		if f.Config[name] != "" {
			r.Config[name] = value // use the canonical spelling of the value
		}
	}
	if k.Effect == plan.RaisesFaultLimit {
		kind := s.faultByID(f.Fault).Kind
		limit, _ := plan.LimitParamOf(kind)
		to, err := parseParam(limit, spec.NormalizeParam(limit, f.Params.String("to")))
		if err != nil {
			panic(errors.Join(errors.New("scenarios: limit of a checked fix"), err))
		}
		r.Params = plan.Params{limit.Key(): to}
	}
	return r
}

// loadReductions returns the time and the remaining fraction of the load for each load.thin fix, sorted by time.
func loadReductions(fixes []plan.Fix) (out []plan.Thin) {
	for _, f := range fixes {
		if f.Kind == "load.thin" {
			out = append(out, plan.Thin{At: f.At, To: f.Params.Float("to") / 100})
		}
	}
	slices.SortStableFunc(out, func(a, b plan.Thin) int { return cmp.Compare(a.At, b.At) })
	return out
}
