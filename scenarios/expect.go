package scenarios

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/selector"
	"brownout/internal/target"
	"brownout/internal/workload/catalog"
	"brownout/scenarios/internal/spec"
)

// An Expectation is one assertion about the run, with its position in the scenario file. Package expect defines the
// syntax of Text.
type Expectation struct {
	Text string
	Line int
	Col  int
}

// MetricScope returns the operations, phases, timeline entries and nodes that a metric expression can refer to in the
// scenario s. Unlike [Resolve], it does not require a valid scenario.
func MetricScope(s *Scenario) metric.Scope {
	t := s.Timeline
	load := s.planLoad()
	load.Entries = s.resolveLoadEntries(0)
	scope := metric.Scope{
		Repeats: t.Repeat != nil,
		Ops:     metric.OpNames(load),
		Mix:     load.Mix,
		MainOp:  metric.MainOp(load),
		Load:    load.Source(),
		Cluster: s.selectorCluster(),
		Target:  s.Target.toPlan(),
	}
	if t.Steered {
		return scope.WithUnknownEntries()
	}

	for _, e := range t.entries() {
		scope.Entries = append(scope.Entries, metric.Entry{ID: e.id, Kind: e.kind, Name: e.name})
	}
	phase := func(name string, exists bool) {
		if exists {
			scope.Phases = append(scope.Phases, name)
		}
	}
	phase("warmup", t.Warmup != 0)
	phase("baseline", t.Baseline != 0)
	phase("fault", scope.Entries != nil)
	phase("fixed", len(t.Fixes) > 0)
	phase("recovery", t.Recovery != 0)
	return scope
}

// validateExpectation checks that the expectation text, which is at path in the scenario, parses and refers only to
// things that the scenario has.
func (s *Scenario) validateExpectation(path, text string) []spec.Problem {
	scope := MetricScope(s)
	expectation, err := expect.Parse(text, scope.Ops...)
	if e, ok := err.(*metric.Error); ok {
		p := spec.Problem{
			Path: path, Msg: e.Msg, Hint: e.Hint, Suggestion: spec.NewSpellingSuggestion(e.Suggestion),
			Start: e.Start, Width: e.Width,
		}
		lastFault := faultID(max(0, len(s.Timeline.Faults)-1))
		if texts := expect.Translate(text, lastFault, scope.Ops...); texts != nil {
			p.Corrections = []spec.Correction{spec.ReplaceExpectation(path, texts)}
			p.Corrections[0].Hint = "write " + strings.Join(texts, " and, as another expectation, ")
			caveats := guessedUnitCaveats(text, texts[len(texts)-1])
			if len(s.Timeline.Faults) > 1 && strings.Contains(strings.Join(texts, " "), "("+lastFault+")") {
				caveats = append(caveats, "this assumes that you mean the last fault")
			}
			p.Corrections[0].Caveat = strings.Join(caveats, "; ")
			runes := []rune(e.Text)
			if slices.Contains(runes[min(e.Start, len(runes)):min(e.Start+e.Width, len(runes))], ' ') {
				p.ShortMsg = "these words are not a limit" // The parser has taken all of them for one quantity.
			}
		}
		return []spec.Problem{p}
	}
	var out []spec.Problem
	report := func(word, msg, hint string, needs ...string) {
		at := strings.Index(strings.Map(asciiLower, text), word)
		width := len(word)
		if word == "" || at < 0 {
			at = 0
			width = 0
		}
		at = utf8.RuneCountInString(text[:at])
		out = append(out, spec.Problem{Path: path, Msg: msg, Hint: hint, Start: at, Width: width, DependsOn: needs})
	}
	isAboutFaultPhase := expectation.NeedsFault() && expectation.Period.Name == "" && !expectation.IsSeries()
	if isAboutFaultPhase && !expectation.CountsFromHeal() && !slices.Contains(scope.Phases, "fault") {
		report("", "this expectation applies to the fault phase, but the timeline has no fault",
			s.Timeline.periodsHint(), timelineEntryPaths...)
	}
	s.validateCheckName(expectation, report)
	for _, p := range expectation.Condition.Check(scope) {
		report(p.Word, p.Msg, p.Hint, p.Fields...)
		out[len(out)-1].Suggestion = spec.NewSpellingSuggestion(p.Suggestion)
	}
	mayHavePartition := s.Timeline.Steered || s.hasFixedPartition(expectation.Period.Name)
	if expectation.IsAboutMajority() && out == nil && !mayHavePartition {
		report(expectation.Period.Name, "this expectation needs a net.partition without profile, follow, port or "+
			"protocol", s.faultListHint(), timelineEntryPaths...)
	}
	if expectation.Kind == expect.Recovery && !slices.Contains(scope.Phases, "recovery") {
		report("", "timeline.recovery is 0s, so recovery cannot be measured", "", "timeline.recovery")
	}
	if err := checkDiagnosisLocation(expectation.At, scope.Cluster); err != nil {
		p := spec.ProblemAt(path, err)
		report(expectation.At, p.Msg, p.Hint, clusterFieldPaths...)
		out[len(out)-1].Suggestion = p.Suggestion
	}
	return out
}

// bareLimitRegexp matches a final number without a unit.
var bareLimitRegexp = regexp.MustCompile(`[<>=:\s]([0-9]*\.?[0-9]+)$`)

// guessedUnitCaveats returns the caveats of a corrected expectation whose limit has a unit that the user did not write.
func guessedUnitCaveats(written, corrected string) []string {
	m := bareLimitRegexp.FindStringSubmatch(written)
	if m == nil || bareLimitRegexp.MatchString(corrected) {
		return nil
	}

	caveats := []string{"the unit of " + m[1] + " is a guess"}
	if percent := m[1] + "%"; strings.HasSuffix(corrected, "%") && !strings.HasSuffix(corrected, " "+percent) {
		caveats = append(caveats, "if you mean "+percent+", add the percent sign")
	}
	return caveats
}

// checkDiagnosisLocation returns an error unless at is empty, or is a location that a diagnosis can report: a node's
// name, leader or follower.
func checkDiagnosisLocation(at string, cluster selector.Cluster) error {
	known := append(cluster.Nodes.Names(), selector.Leader, selector.Follower)
	if at == "" || slices.ContainsFunc(known, func(name string) bool { return strings.EqualFold(name, at) }) {
		return nil
	}
	if err := cluster.CheckNode(at); err != nil {
		return err
	}
	if group := cluster.Nodes.InGroup(at); group != nil {
		return &spec.HintedError{
			Msg:  at + " is a group, and a diagnosis names one node",
			Hint: "write " + quantity.List(group.Names(), "or"),
		}
	}
	return spec.NewUnknownWordProblem(fmt.Sprintf("unknown location %q", at), at, known,
		"write "+quantity.List(known, "or"))
}

// validateCheckName calls report if the expectation names a check that this scenario does not have.
func (s *Scenario) validateCheckName(
	expectation expect.Expression, report func(word, msg, hint string, needs ...string),
) {
	workload := cmp.Or(s.Workload.Kind, catalog.Default)
	names, known := expect.ChecksOf[workload]
	if !s.Workload.Source().Keyed {
		if !s.Workload.planHTTPLoad().ReadsBack() {
			names = nil
		}
		// This load records no keys, so validate only the names of the user's own checks here.
		// validateKeylessExpectations reports the other expectations about data.
		known = expectation.Kind == expect.NamedCheck &&
			(expectation.Name != expect.AtMostOnce || workload != plan.HTTPKind)
	}
	for _, c := range s.checksWithDefaults() {
		names = append(slices.Clip(names), strings.ToLower(c.Name))
	}
	if name := expectation.CheckName(workload); known && name != "" && !slices.Contains(names, name) {
		hint := "remove this expectation"
		if names != nil {
			hint += ", or name one of: " + strings.Join(names, ", ")
		}
		if name == expect.AtMostOnce {
			hint = "it needs an HTTP load with verify; " + hint
		}
		report(name, fmt.Sprintf("this scenario has no check %q", name), hint, "workload.kind", "checks")
	}
}

// asciiLower converts only ASCII letters to lower case, which preserves byte offsets.
func asciiLower(r rune) rune {
	if r < utf8.RuneSelf {
		return unicode.ToLower(r)
	}
	return r
}

// periodsHint returns a hint that lists the phases that an expectation can refer to in a timeline without faults.
func (t Timeline) periodsHint() string {
	var periods []string
	if t.Baseline > 0 {
		periods = append(periods, "in baseline")
	}
	if t.Recovery > 0 {
		periods = append(periods, "in recovery")
	}
	return "write " + strings.TrimPrefix(strings.Join(periods, ", ")+" or in run", " or ")
}

// faultListHint returns a hint that lists the ID and the name or kind of each fault.
func (s *Scenario) faultListHint() string {
	var words []string
	for i, f := range s.Timeline.Faults {
		words = append(words, faultID(i)+" "+cmp.Or(f.Name, f.Kind))
	}
	if words == nil {
		return "the timeline has no faults"
	}
	return "the timeline has " + strings.Join(words, ", ")
}

// faultID returns the ID of the fault at index i, such as f1.
func faultID(i int) string { return "f" + strconv.Itoa(i+1) }

func expectationKind(text string) expect.Kind {
	parsed, _ := expect.Parse(text) // Validation reports an error.
	return parsed.Kind
}

func (s *Scenario) isWithinGuarantees() bool {
	return slices.ContainsFunc(s.Expect, func(e Expectation) bool {
		return expectationKind(e.Text) == expect.WithinGuarantees
	})
}

// withSurvivableCrashes turns the power losses of a timeline of failovers into kills, if the store need not keep its
// writes in a power loss. Each later loss would otherwise be permitted, whatever its cause.
func (s Scenario) withSurvivableCrashes() Scenario {
	if !s.Timeline.NeedsFailover || !s.isWithinGuarantees() {
		return s
	}

	store := s.Target.toPlan()
	s.Timeline.Faults = slices.Clone(s.Timeline.Faults)
	for i := range s.Timeline.Faults {
		f := &s.Timeline.Faults[i]
		if kind := target.SurvivableCrash(store, f.Kind); kind != f.Kind {
			f.Kind = kind
			f.Provider = ""
			f.Params = paramsOfKind(kind, f.Params)
		}
	}
	return s
}

// paramsOfKind returns those of the parameters that a kind of fault has.
func paramsOfKind(name string, all plan.Params) plan.Params {
	kind, _ := plan.LookupKind(name)
	own := all.Clone()
	maps.DeleteFunc(own, func(key string, _ any) bool {
		// A duration is stored with its unit, and a word in its place, such as "never", without.
		return !slices.ContainsFunc(kind.Params, func(p plan.Param) bool { return key == p.Key() || key == p.Name })
	})
	return own
}

// dropPermittedExpectations removes the expectations that the store need not meet under the plan's faults.
func dropPermittedExpectations(p *plan.Plan) {
	permitted := target.PermittedIn(p)
	p.Expect = slices.DeleteFunc(p.Expect, func(e plan.Expectation) bool {
		switch expectationKind(e.Text) {
		case expect.Linearizable:
			return permitted.StaleReads || permitted.LostWrites
		case expect.Durable:
			return permitted.LostWrites
		case expect.WithinGuarantees:
			return true
		}
		return false
	})
}
