package scenarios

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/selector"
	"brownout/kvserver/slots"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// A Fault is a fault to inject, as one entry of the timeline.
type Fault struct {
	At   time.Duration // start time, counted from the end of the baseline phase
	For  time.Duration // duration; required unless faults of this kind end by themselves
	Kind string        // one of the names in [plan.Kinds]
	// On, From, To and Split are node selectors, such as "leader" or "n1,n2". On selects the affected nodes, From and
	// To select the senders and receivers of network traffic, and Split lists the sides of a partition. The kind's
	// [plan.SelectorForm] determines which of these fields apply.
	On       string
	From, To string
	Split    string
	// Plane selects the traffic that a network fault affects: peer (between nodes, the default), client or both.
	Plane string
	// Follow is "role" if the fault moves with the selected role, for example to a new leader. If it is "", the fault
	// stays on the original node.
	Follow   string
	Provider string        // injection mechanism; "" lets brownout choose
	Profile  *plan.Profile // intensity over time; nil means constant full intensity
	Params   plan.Params
	Line     int // line number in the file

	// When is an event at which to inject the fault. If it is set, At is the time at which the trigger is armed.
	When *plan.Trigger `json:",omitempty"`

	Name string `json:",omitempty"` // optional name, which may be used in place of an ID such as f1
}

// faultSpec returns the spec that decodes one entry of timeline.faults into fault.
func faultSpec(fault *Fault) *spec.Spec {
	sp := &spec.Spec{Doc: "one fault", OneOfNoun: "fault", RejectedKeys: map[string]string{}, Fields: []spec.Field{
		spec.Required("at", spec.Duration("the time at which the fault starts, counted from the end of the baseline "+
			"phase. It is required unless the fault has `when`. With `when`, brownout begins to watch for the "+
			"event at this time (default 0s)",
			"5s", &fault.At)),
		spec.Optional("when", triggerSpec(&fault.When, "fault")),
		spec.Optional("for", spec.Duration("how long the fault lasts", "10s", &fault.For)),
		spec.Optional("profile", profileSpec(&fault.Profile)),
		spec.Optional("name", entryNameSpec("fault", "f1", "slow-disk", &fault.Name)),
	}}
	for _, guess := range []string{"load", "load.burst", "load.ramp", "load.spike", "burst"} {
		sp.RejectedKeys[guess] = guess + " is not a fault: write timeline.load: [{at: 3s, for: 1s, rate: 5000/s}]"
	}
	sp.FindField("at").Spec.OptionalWithField = "when"
	sp.BeforeDecode = func(n *yamldoc.Node) { fault.Line = n.At.Line }
	for _, k := range plan.Kinds {
		sp.OneOf = append(sp.OneOf, k.Name)
		sp.Fields = append(sp.Fields, spec.Optional(k.Name, faultKindSpec(k, fault)))
	}
	return sp
}

// faultKindSpec returns the spec that decodes the mapping under a fault kind's name into f. The mapping holds the
// fault's node selectors, its parameters and its provider (the injection mechanism).
func faultKindSpec(k plan.Kind, f *Fault) *spec.Spec {
	sp := &spec.Spec{Doc: k.Doc, OneOfCheckedByValidation: k.OneOf}
	sp.BeforeDecode = func(*yamldoc.Node) {
		f.Kind = k.Name
		f.Params = plan.Params{}
	}
	add := func(name string, required bool, s *spec.Spec) {
		sp.Fields = append(sp.Fields, spec.Field{Name: name, Required: required, Spec: s})
	}
	switch k.SelectorForm {
	case plan.OnNodes:
		add("on", true, spec.Selector(
			"nodes: n1,n2, leader, one follower, followers, all but leader, minority, majority, "+
				"all; a role may be of shard 1 or of key k7", "leader", &f.On))
		sp.FindField("on").Spec.AbsenceCheckedByValidation = true
	case plan.OnCalls:
		add("from", false, spec.Selector("callers: a node selector, or client (default: all nodes and the client)",
			"client", &f.From))
		add("to", true, spec.Selector("callees: a node selector", "leader", &f.To))
		sp.FindField("to").Spec.AbsenceCheckedByValidation = true
	default:
		add("from", false, spec.Selector("senders: a node selector, client, or every pair", "leader", &f.From))
		add("to", false, spec.Selector("receivers: a node selector, or client", "followers", &f.To))
		if k.SelectorForm == plan.OnPartition {
			add("split", false, spec.Selector(
				"groups of nodes that cannot reach each other, or their sizes; a node in no group reaches all",
				"n1 | n2,n3", &f.Split, " | "))
		}
		add("plane", false, spec.Text("affected traffic: peer (between nodes, the default), client, or both", "peer",
			&f.Plane, "peer", "client", "both"))
	}
	for _, p := range k.Params {
		add(p.Name, p.Required, paramSpec(k, p, &f.Params))
		if p.Type.IsTrace() {
			sp.AfterDecode = func() (string, error) { return p.Name, f.readTrace(p) }
		}
	}
	if length := sp.FindField("length"); length != nil { // see [Timeline.withImpliedLengths]
		length.Spec.MayBeImplied = true
		length.Spec.AbsenceCheckedByValidation = true
	}
	if k.SelectorForm == plan.OnPartition {
		acceptGraphSpellings(sp, f)
	}
	add("follow", false, spec.Text("role: move the fault when the role moves (default: stay on the node)", "role",
		&f.Follow, "role"))
	names := plan.Providers[k.Name]
	add("provider", false, spec.Text("injection mechanism ("+plan.DefaultProviderDoc+")",
		slices.Concat(names, []string{"wire"})[0], &f.Provider, names...))
	return sp
}

// withImpliedLengths returns t with a length for each single pause or stall that has only a for field: it lasts for
// that time.
func (t Timeline) withImpliedLengths() Timeline {
	t.Faults = slices.Clone(t.Faults)
	for i, f := range t.Faults {
		k, _ := plan.LookupKind(f.Kind)
		length, hasLength := k.Param("length")
		isOneImmediatePause := hasLength && !f.Params.Has("every_ns") && !plan.WaitsForCollection(f.Provider)
		if isOneImmediatePause && f.For > 0 {
			t.Faults[i].Params = plan.Params{length.Key(): int64(f.For)}
			maps.Copy(t.Faults[i].Params, f.Params)
		}
	}
	return t
}

// validate checks one fault of the timeline. The paths of the returned problems are relative to the fault. If mustEnd
// is true, a fault that would last until it is removed is rejected.
func (f *Fault) validate(cluster selector.Cluster, mustEnd bool) (out []spec.Problem) {
	k, ok := plan.LookupKind(f.Kind)
	if !ok {
		p := spec.Problem{Msg: fmt.Sprintf("unknown fault %q", f.Kind)}
		if f.Kind != "" { // An entry that could not be decoded has no kind.
			p.Hint = nearest.Hint(f.Kind, spec.FaultKindNames())
		}
		return []spec.Problem{p}
	}
	out = append(out, checkTimeRange("at", f.At, maxRunDuration)...)
	out = append(out, checkTimeRange("for", f.For, maxRunDuration)...)
	out = append(out, f.validateParams(k)...)
	out = append(out, f.validateDuration(k, mustEnd)...)
	out = append(out, f.validateSpread(k)...)
	out = append(out, f.validateProfile(k)...)
	out = append(out, f.validateNewAddress()...)
	out = append(out, f.validateFeasibility(k)...)
	if err := checkGlob(f.Params.String("file")); err != nil {
		out = append(out, spec.ProblemAt(spec.JoinPath(f.Kind, "file"), err))
	}
	if names := plan.Providers[f.Kind]; f.Provider != "" && !slices.Contains(names, f.Provider) {
		out = append(out, spec.Problem{
			Path: spec.JoinPath(k.Name, "provider"),
			Msg: fmt.Sprintf("%[1]s has no provider %[2]q; its providers are %[3]s", k.Name, f.Provider,
				strings.Join(names, ", ")),
		})
	}
	if r := plan.FindUnsupportedParam(f.Kind, f.Provider, f.Params); r != nil {
		path := spec.JoinPath(k.Name, r.Param)
		needs := []string(nil)
		// If the file does not set the unsupported parameter, the error points at the provider field instead.
		if p, _ := k.Param(r.Param); !f.Params.Has(p.Key()) {
			path = spec.JoinPath(k.Name, "provider")
			needs = []string{k.Name}
		}
		out = append(out, spec.Problem{
			Path: path, Msg: fmt.Sprintf("%s cannot inject this %s: %s", f.Provider, k.Name, r.Why),
			Remedies: spec.NewRemedies(strings.Split(r.Cure, ", or ")...), DependsOn: needs,
		})
	}
	return append(out, f.validateSelectors(k, cluster)...)
}

// length returns how long a fault lasts: the value of its for field, or else of its length or restart parameter. It
// returns 0 if none of these is set.
func (f *Fault) length() time.Duration {
	switch {
	case f.For != 0:
		return f.For
	case f.Params.Has("length_ns"):
		return f.Params.Duration("length")
	}
	return f.Params.Duration("restart")
}

// validateDuration checks the fault's "for" field against its parameters "length", "every" and "restart". If mustEnd is
// true, it also rejects a fault that would never end.
func (f *Fault) validateDuration(k plan.Kind, mustEnd bool) (out []spec.Problem) {
	length := f.Params.Duration("length")
	every := f.Params.Duration("every")
	restart := f.Params.Duration("restart")
	_, hasLength := k.Param("length")
	_, hasRestart := k.Param("restart")
	switch {
	case f.For == 0 && (!k.IsInstantWith(f.Params) || every != 0) && mustEnd:
		out = append(out, spec.Problem{
			Path: "for", Msg: fmt.Sprintf("%s does not end by itself: for is missing", k.Name),
			Remedies: []spec.Remedy{plan.LongerDuration(10 * time.Second)}, DependsOn: []string{
				"for",
				spec.JoinPath(k.Name, "every"),
			},
		})
	case f.For == 0 && mustEnd && plan.WaitsForCollection(f.Provider):
		out = append(out, spec.Problem{
			Path: "for", Msg: fmt.Sprintf("the provider %s waits for a garbage collection: for is missing", f.Provider),
			Remedies:  []spec.Remedy{plan.LongerDuration((length + 10*time.Second).Truncate(time.Second))},
			DependsOn: []string{"for"},
		})
	case f.length() == 0 && mustEnd && hasRestart:
		out = append(out, spec.Problem{
			Path:     k.Name,
			Msg:      fmt.Sprintf("%s never ends: no restart time is set", k.Name),
			Remedies: spec.NewRemedies("restart: 3s", "for: 10s"), DependsOn: []string{k.Name, "for"},
		})
	case hasLength && f.For != 0 && f.For < length:
		out = append(out, spec.Problem{Path: "for", Msg: fmt.Sprintf("for %s is shorter than the pause of %s",
			quantity.Duration(f.For), quantity.Duration(length)), Remedies: []spec.Remedy{plan.LongerDuration(length)}})
	case hasLength && every != 0 && every <= length:
		out = append(out, spec.Problem{
			Path: spec.JoinPath(k.Name, "every"),
			Msg: fmt.Sprintf("a pause of %s every %s would never end", quantity.Duration(length),
				quantity.Duration(every)),
			Remedies: spec.NewRemedies(plan.DurationField("every", 2*length), "no every"),
		})
	case f.Params.String("dist") == "pareto" && every != 0 && every < 2*length:
		// Pauses with a Pareto distribution last 1.9 times their median on average.
		out = append(out, spec.Problem{
			Path: spec.JoinPath(k.Name, "every"),
			Msg: fmt.Sprintf("heavy-tailed pauses with a median of %s average nearly twice that, too long to "+
				"repeat every %s", quantity.Duration(length), quantity.Duration(every)),
			Remedies: spec.NewRemedies(plan.DurationField("every", 2*length)),
		})
	case f.For != 0 && every >= f.For:
		out = append(out, spec.Problem{
			Path: spec.JoinPath(k.Name, "every"),
			Msg: fmt.Sprintf("the fault ends after %s, before a second round could begin (every: %s)",
				quantity.Duration(f.For), quantity.Duration(every)), Remedies: []spec.Remedy{
				plan.LongerDuration(2 * every),
				{"no every"},
			},
		})
	case restart != 0 && f.For != 0 && f.For < restart:
		out = append(out, spec.Problem{
			Path: "for", Msg: fmt.Sprintf("for %s ends before the restart after %s",
				quantity.Duration(f.For), quantity.Duration(restart)),
			Remedies: []spec.Remedy{plan.LongerDuration(restart)},
		})
	}
	return out
}

// validateSpread checks that even the shortest random interval of a periodic fault is a valid interval.
func (f *Fault) validateSpread(k plan.Kind) []spec.Problem {
	interval := f.Params.Interval()
	every, _ := k.Param("every")
	shortestAllowed, _ := quantity.ParseDuration(every.Min) // 0 if the kind has no interval
	if length := f.Params.Duration("length"); f.Params.String("dist") == "pareto" {
		shortestAllowed = max(shortestAllowed, 2*length)
	} else {
		shortestAllowed = max(shortestAllowed, length+time.Millisecond)
	}
	// Other checks report a mean that is too short.
	if interval.Dev == 0 || interval.Mean < shortestAllowed || interval.Min() >= shortestAllowed {
		return nil
	}
	narrower := quantity.Spread{Mean: interval.Mean, Dev: interval.Mean - shortestAllowed}
	return []spec.Problem{{
		Path: spec.JoinPath(k.Name, "every"), Hint: "write every: " + narrower.String(),
		Msg: fmt.Sprintf("every %s can be shorter than the %s that this fault needs between two starts", interval,
			quantity.Duration(shortestAllowed)),
	}}
}

// validateFeasibility checks a fault's parameters against each other and against its length. It rejects a fault that no
// mechanism can inject or no probe can verify, so that the error does not occur in the middle of a run.
func (f *Fault) validateFeasibility(k plan.Kind) (out []spec.Problem) {
	if k.Check == nil {
		return nil
	}
	for _, found := range k.Check(f.asWritten()) {
		out = append(out, f.problemOf(found))
	}
	return out
}

// asWritten returns the fault for its kind's checks, without defaults.
func (f *Fault) asWritten() plan.Fault {
	return plan.Fault{Kind: f.Kind, End: f.For, Profile: f.Profile, Params: f.Params}
}

func (f *Fault) problemOf(found plan.Problem) spec.Problem {
	p := spec.Problem{
		Path: spec.JoinPath(f.Kind, found.Param), Msg: found.Why, Hint: found.Hint,
		Remedies: found.Remedies,
	}
	if found.Param == "" {
		p.Path = f.Kind
		p.DependsOn = []string{f.Kind}
	}
	return p
}

// validateNewAddress checks address: new, with which a crashed node restarts at a new address.
func (f *Fault) validateNewAddress() []spec.Problem {
	reject := func(msg string, edits ...string) []spec.Problem {
		return []spec.Problem{{Path: spec.JoinPath(f.Kind, "address"), Msg: msg, Remedies: spec.NewRemedies(edits...)}}
	}
	switch p := f.Params; {
	case p.NewAddress() && p.StaysDown():
		return reject("a node with restart: never does not return with any address", "no address")
	case p.NewAddress() && p.Has("process"):
		return reject("address: new needs a restart of the whole node", "no address", "no process")
	}
	return nil
}

// resolve converts a fault to its plan form, with times that count from the start of the run and with the default
// parameters of its kind. Node selectors remain text, because the nodes' roles are known only when the fault is
// injected. A selector that names a key is changed to name that key's shard.
func (f Fault) resolve(baselineEnd time.Duration, shards plan.Slots) plan.Fault {
	k, _ := plan.LookupKind(f.Kind) // validation has checked the kind
	withShards := func(words string) string { return keysToShards(words, shards) }
	r := plan.Fault{
		Kind: f.Kind, Name: f.Name, Start: baselineEnd + f.At, End: baselineEnd + f.At + f.length(),
		On: withShards(f.On), From: withShards(f.From), To: withShards(f.To), Split: withShards(f.Split),
		Plane: f.Plane, Follow: f.Follow,
		Provider: f.Provider, Profile: withDefaultDutyCycle(f.Profile), Params: plan.Params{}, Line: f.Line,
	}
	for _, p := range k.Params {
		if isUnusedParam(k, p, f.Params) {
			continue
		}
		if v, ok := f.Params[p.Key()]; ok {
			r.Params[p.Key()] = v
		} else if p.AllowsNever && f.Params.StaysDown() {
			r.Params[p.Name] = plan.RestartNever
		} else if defaultApplies(k, p, f.Params) {
			v, err := parseParam(p, p.Default)
			if err != nil {
				panic(fmt.Sprintf("scenarios: default of %s %s: %v", k.Name, p.Name, err)) // a test parses all defaults
			}
			r.Params[p.Key()] = v
		}
	}
	// A recording over time is that of one path, on which a packet does not overtake an earlier one.
	if r.Params.Has("order") && !f.Params.Has("order") && r.Params.Duration("interval") > 0 {
		r.Params["order"] = "keep"
	}
	if k.ProviderFor != nil {
		r.Provider = cmp.Or(k.ProviderFor(f.Params), r.Provider)
	}
	for _, p := range k.Params {
		if words := r.Params.String(p.Name); p.Type == plan.Selector && words != "" {
			r.Params[p.Name] = withShards(words)
		}
	}
	if cuts := r.Params.Cuts(); cuts != nil {
		r.Params["cut"] = cuts.Replace(withShards).String()
	}
	delete(r.Params, "graph") // [Scenario.withGraphsPlaced] has set the field of that name
	return r
}

// keysToShards replaces each key name in a node selector with the key's shard. For example, "leader of key a" may
// become "leader of shard 2".
func keysToShards(text string, shards plan.Slots) string {
	return selector.ReplaceKeysWithShards(text, func(key string) int { return shards.Shard(slots.Of(key)) })
}
