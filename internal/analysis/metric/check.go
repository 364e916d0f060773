package metric

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// A Scope holds the parts of a scenario that determine which queries its runs can measure.
type Scope struct {
	Phases  []string // names of the phases that have a non-zero length
	Entries []Entry
	// Repeats is true if the timeline repeats.
	Repeats bool
	Ops     []string // operation names of the load; see [OpNames]
	Mix     []plan.Share
	MainOp  string // see [MainOp]
	Load    plan.Source
	Cluster selector.Cluster
	Target  plan.Target

	hasUnknownEntries bool
}

// WithUnknownEntries returns the scope of a steered run, whose load tool may request any fault or action.
func (s Scope) WithUnknownEntries() Scope {
	s.hasUnknownEntries = true
	s.Phases = []string{"baseline", "fault", "recovery"}
	return s
}

func (s Scope) mayHaveEntries() bool { return len(s.Entries) > 0 || s.hasUnknownEntries }

// An Entry identifies one entry of a scenario's timeline: a fault, a change of the load or an action.
type Entry struct{ ID, Kind, Name string }

// ScopeOf returns the scope of a plan.
func ScopeOf(p *plan.Plan) Scope {
	s := Scope{
		Repeats: p.Repeat != nil,
		Ops:     OpNames(p.Load),
		Mix:     p.Load.Mix,
		MainOp:  MainOp(p.Load),
		Load:    p.Load.Source(),
		Cluster: p.Cluster(),
		Target:  p.Target,
	}
	for _, phase := range p.Phases {
		s.Phases = append(s.Phases, phase.Name)
	}
	add := func(id, kind, name string) {
		if e := (Entry{plan.EntryID(id), kind, name}); !slices.Contains(s.Entries, e) {
			s.Entries = append(s.Entries, e)
		}
	}
	for _, f := range p.Faults {
		add(f.ID, f.Kind, f.Name)
	}
	for _, e := range p.Load.Entries {
		add(e.ID, plan.LoadKind, e.Name)
	}
	for _, a := range p.Actions {
		add(a.ID, a.Kind, a.Name)
	}
	if p.Load.IsSteered() {
		return s.WithUnknownEntries()
	}
	return s
}

// A Problem is a reason why a query cannot be measured in a scenario.
type Problem struct {
	Word   string // the offending part of the query, in lower case; "" for the whole query
	Msg    string
	Hint   string
	Fields []string // the scenario fields that cause the problem

	Suggestion nearest.Suggestion // the words that Hint proposes, if any
}

func (p Problem) Error() string {
	if p.Hint == "" {
		return p.Msg
	}
	return p.Msg + "; " + p.Hint
}

var (
	// entryScenarioFields are the scenario fields that define timeline entries.
	entryScenarioFields = []string{"timeline.faults", "timeline.load", "timeline.actions"}
	// nodeScenarioFields are the scenario fields that determine which nodes exist.
	nodeScenarioFields = []string{"target.nodes", "target.groups", "target.config.shards", "target.downstream"}
)

// A queryValidator collects the problems of one query.
type queryValidator struct {
	Scope
	problems []Problem
}

func (v *queryValidator) addProblem(word, msg, hint string, fields ...string) {
	v.problems = append(v.problems, Problem{Word: word, Msg: msg, Hint: hint, Fields: fields})
}

// addSelectorError records err as a problem if it is a [*selector.Error].
func (v *queryValidator) addSelectorError(word string, err error) {
	if e, ok := errors.AsType[*selector.Error](err); ok {
		v.problems = append(v.problems, Problem{word, e.Msg, e.Hint, nodeScenarioFields, e.Suggestion})
	}
}

// requirePhase records a problem if the scenario lacks a phase. consequence is appended to the message.
func (v *queryValidator) requirePhase(phase, word, consequence string) {
	if field := "timeline." + phase; !slices.Contains(v.Phases, phase) {
		v.addProblem(word, field+" is 0s"+consequence, "", field)
	}
}

// Check returns the reasons why the query cannot be measured in a scope.
func (q Query) Check(s Scope) []Problem {
	for _, e := range s.Entries {
		q = q.withEntryArgument(e.Kind, e.Name)
	}

	v := queryValidator{Scope: s}
	v.checkPeriod(q)
	v.checkOperations(q.Metric)
	v.checkSeries(q.Series)
	v.checkTargetReportsData(q)
	return v.problems
}

// CheckRatio returns the reasons why the query cannot be divided by its value in a reference phase. It returns nil if
// phase is "".
func (q Query) CheckRatio(phase string, s Scope) []Problem {
	v := queryValidator{Scope: s}
	switch {
	case phase == "baseline" && q.Period == Phase(phase):
		v.addProblem("", "this compares the baseline with itself", "")
	case phase == "baseline":
		v.requirePhase(phase, "", ", but this compares with the baseline")
	case phase == "fault" && q.Period == Phase(phase):
		v.addProblem("", "this compares the fault phase with itself", "")
	case phase == "fault" && !s.mayHaveEntries():
		v.addProblem("", "this compares with the fault phase, but the timeline has no fault", "",
			entryScenarioFields...)
	}
	return v.problems
}

// Check returns the reasons why the condition's query or its limit cannot be evaluated in a scope.
func (c Condition) Check(s Scope) []Problem {
	problems := append(c.Query.Check(s), c.CheckRatio(c.Reference(), s)...)
	if why := c.constantOutcomeReason(); why != "" {
		problems = append(problems, Problem{Msg: why})
	}
	return problems
}

// constantOutcomeReason returns a message if the condition is true, or false, for every possible measurement. Otherwise
// it returns "".
func (c Condition) constantOutcomeReason() string {
	switch v := c.Threshold(); {
	case c.IsSeries(): // A series has no fixed range: it can be negative, or exceed 100 % if it covers several CPUs.
	case v == 0 && c.Cmp == "<":
		return "always false: no value is less than " + c.Limit.String()
	case v == 0 && c.Cmp == ">=":
		return "always true: every value is " + c.Limit.String() + " or more"
	case c.IsShare() && (v > 100 || (v == 100 && c.Cmp == ">")):
		return "a share cannot exceed 100%"
	case c.IsShare() && v == 100 && c.Cmp == "<=":
		return "always true: every share is 100% or less"
	}
	return ""
}

func (v *queryValidator) checkPeriod(q Query) {
	name := q.EntryName()
	named := func(e Entry) bool { return name == e.ID || name == e.Kind || name == e.Name }
	if name != "" && !v.hasUnknownEntries && !slices.ContainsFunc(v.Entries, named) {
		v.addProblem(name, fmt.Sprintf("there is no %s in this timeline", name), v.entriesHint(name),
			entryScenarioFields...)
	}
	switch phase := q.Period.Name; {
	case q.Name == TimeToRecover:
		v.requirePhase("baseline", "", ", but this compares with the baseline")
		v.requirePhase("recovery", "", ", so recovery cannot be measured")
	case q.CountsFromHeal() && name == "" && !v.mayHaveEntries():
		v.addProblem("", TimeToCatchUp+" counts from a heal, but the timeline has no fault", "", entryScenarioFields...)
	case q.CountsFromHeal() && !v.Repeats:
		v.requirePhase("recovery", "", ", so catching up cannot be measured")
	case q.Period.Place != InPhase || phase == "run":
	case phase != "fixed":
		v.requirePhase(phase, phase, "")
	case !slices.Contains(v.Phases, phase):
		v.addProblem(phase, "the timeline has no fixes", "", "timeline.fixes")
	}
}

// entriesHint returns a hint for a word that names no timeline entry: a similar name, or else the list of entries.
func (s Scope) entriesHint(word string) string {
	var listed, names []string
	for _, e := range s.Entries {
		listed = append(listed, e.ID+" "+cmp.Or(e.Name, e.Kind))
		if e.Name != "" {
			names = append(names, e.Name)
		}
	}
	if hint := nearest.Hint(word, append(names, phaseNames...)); hint != "" && !IsReservedWord(word) {
		return hint
	}
	if listed == nil {
		return "the timeline has no faults"
	}
	return "the timeline has " + strings.Join(listed, ", ")
}

func (v *queryValidator) checkOperations(m Metric) {
	lacks := m.Op != "" && m.Op != AllOps && !slices.Contains(v.Ops, m.Op)
	switch {
	case !v.Load.Adjustable && (lacks || (m.Op != "" && m.Shard != "")):
		v.addProblem("", "the requests of workload.command have no kinds or shards", "write "+m.Name+" alone")
	case lacks:
		v.addProblem("("+m.Op, "the workload has no "+m.Op, "name "+quantity.List(v.Ops, "or"),
			"workload", "timeline.load")
	case m.Shard == "":
	case m.Op != "" && !v.Load.Keyed:
		v.addProblem("shard "+m.Shard, "the workload's requests have no shards", "remove of shard "+m.Shard)
	default:
		v.addSelectorError("shard "+m.Shard, v.Cluster.CheckShard(m.Shard))
	}
}

func (v *queryValidator) checkSeries(s Series) {
	if s.Source == run.PrometheusSource && !v.Target.Scrapes() {
		name, _, _ := strings.Cut(strings.ToLower(s.Text), "{")
		p := Problem{Word: name, Msg: fmt.Sprintf("unknown series %q", name), Fields: []string{"target"}}
		p.Hint = opHint(s.Stat, name, v.Ops)
		if p.Hint == "" {
			p.Suggestion = nearest.Suggest(name, SeriesNames())
			p.Hint = cmp.Or(p.Suggestion.Hint(), "for a Prometheus series, set target.metrics")
		}
		v.problems = append(v.problems, p)
	}
	if s.Nodes == "" || s.Nodes == "host" {
		return
	}
	nodes := selector.Parse(s.Nodes)
	if err := nodes.Check(v.Cluster, selector.Client); err != nil {
		v.addSelectorError(s.Nodes, err)
		return
	}
	for _, w := range nodes.Words {
		if w.Kind == selector.Random || w.Name == selector.OneFollower || w.Nth > 0 || w.Of != "" {
			v.addProblem(w.Text, w.Text+" cannot select telemetry", "write nodes, a group, leader or followers")
		}
	}
}
