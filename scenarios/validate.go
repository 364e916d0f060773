package scenarios

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/selector"
)

// A problem is a validation error at a path of a scenario. It has no position in a file yet.
type problem struct {
	path        string
	msg, hint   string
	code        string       // see [Error.Code]
	suggestion  *suggestion  // the replacement values that msg or hint proposes; nil if there are none
	corrections []correction // edits of the file that might remove the problem
	shortMsg    string       // see [Error.shortMsg]
	remedies    []remedy     // candidate corrections of a fault; the corrections that work replace hint
	start       int          // offset of the invalid part of the value, in characters
	width       int          // width of the invalid part in characters; 0 if the whole value is invalid
	// dependsOn lists the paths of the fields that the problem depends on. The problem is not reported if one of these
	// fields could not be decoded.
	dependsOn []string
}

func (p problem) Error() string { return p.msg }

// toError converts the problem to an [Error] without a position.
func (p problem) toError() *Error {
	return &Error{
		Path: p.path, Msg: p.msg, Hint: p.hint, Code: p.code,
		suggestion: p.suggestion, corrections: pointerToCorrections(p.corrections), fallbackHint: p.hint,
		shortMsg: p.shortMsg,
	}
}

// newUnknownWordProblem returns the problem for a word that is not in the list known. Its hint suggests similar words,
// or is fallback if no known word is similar.
func newUnknownWordProblem(msg, word string, known []string, fallback string) problem {
	similar := nearest.Suggest(word, known)
	return problem{msg: msg, hint: cmp.Or(similar.Hint(), fallback), suggestion: newSpellingSuggestion(similar)}
}

// problemAt converts err to a problem at the given path, and keeps the error's hint and suggested replacements.
func problemAt(path string, err error, dependsOn ...string) problem {
	p := problem{msg: err.Error()}
	switch e := err.(type) {
	case problem:
		p = e
	case *hintedError:
		p.hint = e.hint
	case *selector.Error:
		p.hint = e.Hint
		p.suggestion = newSpellingSuggestion(e.Suggestion)
	case *quantity.UnitError:
		p.suggestion = &suggestion{e.Number, e.Choices, e.Problem()}
	case *quantity.AmbiguousError:
		p.suggestion = &suggestion{e.Value, e.Choices, e.Problem()}
	}
	p.path = path
	p.dependsOn = dependsOn
	return p
}

var scenarioNameRegexp = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,63}$`) })

// validate returns all problems of a scenario whose defaults are filled in. Unlike [Scenario.validateWithRemedies], it
// does not test the corrections that the problems suggest.
func (s *Scenario) validate() (out []problem) {
	if !scenarioNameRegexp().MatchString(s.Name) {
		out = append(out, problem{
			path: "name",
			msg: fmt.Sprintf("invalid name %q; use at most 64 of a-z, 0-9, ., _ and -",
				s.Name), hint: "it is used in directory and file names",
		})
	}
	if slices.Contains(s.Tags, "") {
		out = append(out, problem{path: "tags", msg: "a tag is empty"})
	}
	out = append(out, s.Target.validate()...)
	out = append(out, s.validateTargetSupport()...)
	out = append(out, s.validateNeverRestartFaults()...)
	out = append(out, s.validatePlainDisk()...)
	out = append(out, s.validateCompose()...)
	out = append(out, validateNetwork(s.Network)...)
	out = append(out, s.validateCallees()...)
	out = append(out, s.validateResources()...)
	out = append(out, s.Workload.validate()...)
	out = append(out, s.validateWorkloadKind()...)
	out = append(out, s.validateClientAPI()...)
	out = append(out, s.validateEndpoints()...)
	out = append(out, s.Timeline.validate(s.selectorCluster())...)
	out = append(out, s.validateFaultsAgainstSetup()...)
	out = append(out, s.validateEntryNames()...)
	out = append(out, s.validateTriggers()...)
	out = append(out, s.validateLoadEntries()...)
	out = append(out, s.validateActions()...)
	out = append(out, s.validateFixes()...)
	out = append(out, s.validateLoadTool()...)
	out = append(out, s.Workload.validateUnusedFields()...)
	out = append(out, s.validateSteering()...)
	out = append(out, s.validateChecks()...)
	for i, e := range s.Expect {
		out = append(out, s.validateExpectation(fmt.Sprintf("expect[%d]", i), e.Text)...)
	}
	return out
}

// checkTimeRange returns a problem if d is negative or above limit.
func checkTimeRange(path string, d, limit time.Duration) []problem {
	switch {
	case d < 0:
		return []problem{{path: path, msg: fmt.Sprintf("%v is negative", d)}}
	case d > limit:
		return []problem{{path: path, msg: fmt.Sprintf("%s is more than %s", quantity.Duration(d), quantity.Duration(limit))}}
	}
	return nil
}

func (w *Workload) validate() (out []problem) {
	add := func(path, format string, a ...any) {
		out = append(out, problem{path: "workload." + path, msg: fmt.Sprintf(format, a...)})
	}
	if w.Keys.Count < 1 || w.Keys.Count > maxKeys {
		add("keys.count", "%d keys is out of range (1 to %s)", w.Keys.Count, quantity.Count(maxKeys))
	}
	out = append(out, w.Keys.validateDistribution("workload.keys.dist")...)
	if w.Value < 1 || w.Value > maxValueBytes {
		add("value", "value size %dB is out of range (1B to %s)", w.Value, quantity.Size(maxValueBytes))
	}
	// Stop at invalid HTTP requests. The operation mix is derived from the requests, so errors about the mix would be
	// redundant.
	if bad := w.validateHTTP(); bad != nil {
		return append(out, bad...)
	}
	kind, err := w.catalogEntry()
	if w.Kind == plan.ToolKind {
		return out // validateLoadTool reports an explicitly set tool kind
	}
	if err != nil {
		return append(out, problemAt("workload.kind", err))
	}
	out = append(out, validateOperationMix("workload.mix", w.Mix, kind.Ops)...)
	l := w.Load
	set := 0
	for _, given := range []bool{l.Rate != 0, l.OfMax != 0, l.Closed} {
		if given {
			set++
		}
	}
	switch {
	case set > 1:
		add("load", "a closed load has no rate: each client sends its next request as soon as it has a response")
	case !(l.Rate >= 0 && l.Rate <= maxRate):
		add("load.rate", "%s is out of range (0/s to %s)", quantity.PerSecond(l.Rate), quantity.PerSecond(maxRate))
	case !(l.OfMax >= 0 && l.OfMax <= 100):
		add("load.rate", "%s of max exceeds 100%%", quantity.Percent(l.OfMax))
	}
	if l.Clients < 1 || l.Clients > maxClients {
		add("load.clients", "%d clients is out of range (1 to %d)", l.Clients, maxClients)
	}
	if w.Timeout < time.Millisecond || w.Timeout > 10*time.Minute {
		add("timeout", "%v is out of range (1ms to 10m)", w.Timeout)
	}
	if w.Retries < 0 || w.Retries > maxRetries {
		add("retries", "%d retries is out of range (0 to %d)", w.Retries, maxRetries)
	}
	if !(l.Jitter >= 0 && l.Jitter <= 100) {
		add("load.jitter", "%s is out of range (0%% to 100%%)", quantity.Percent(l.Jitter))
	}
	if !(l.RetryBudget >= 0 && l.RetryBudget <= 100*maxRetries) {
		add("load.retry_budget", "%s is out of range (up to %d%%)", quantity.Percent(l.RetryBudget), 100*maxRetries)
	}
	if w.Backoff < NoBackoff || w.Backoff > time.Minute {
		add("backoff", "%v is out of range (0s to 1m)", w.Backoff)
	}
	return out
}

// validateDistribution checks the key distribution and its parameters. The problems have the given path.
func (k Keys) validateDistribution(path string) []problem {
	if k.Hot != 0 && k.Dist != plan.HotDist {
		return []problem{{path: path, msg: "the keys beside a hot key are uniform", hint: "remove dist or hot"}}
	}
	zipf, hot := k.distributionParams()
	if slices.Contains([]string{"uniform", "sequential"}, k.Dist) || (zipf > 0 && zipf <= 10) || (hot > 0 && hot <= 1) {
		return nil
	}
	return []problem{{path: path, msg: fmt.Sprintf(
		"invalid dist %s with exponent %v; use uniform, sequential, hot up to 100%%, or zipf above 0 and up to 10",
		k.Dist, k.Zipf)}}
}

// validateOperationMix checks that mix names only operations in ops, each at most once, and that its shares sum to 1.
func validateOperationMix(path string, mix []plan.Share, ops []string) (out []problem) {
	var sum float64
	for i, m := range mix {
		if !slices.Contains(ops, m.Kind) || !(m.P >= 0 && m.P <= 1) {
			out = append(out, problem{path: path, msg: fmt.Sprintf(
				"invalid share %v of %q; expected shares from 0 to 1 of %s", m.P, m.Kind, strings.Join(ops, ", "))})
		} else if slices.ContainsFunc(mix[:i], func(o plan.Share) bool { return o.Kind == m.Kind }) {
			out = append(out, problem{path: path, msg: m.Kind + " is listed twice"})
		}
		sum += m.P
	}
	if !(math.Abs(sum-1) <= 1e-9) {
		out = append(out, problem{
			path: path, dependsOn: []string{path},
			msg: fmt.Sprintf("the shares sum to %s, not 100%%", quantity.Percent(math.Round(sum*1e11)/1e9)),
		})
	}
	return out
}

// validate checks the timeline's phases, its repetition and its faults. Node selectors are checked against cluster.
func (t *Timeline) validate(cluster selector.Cluster) (out []problem) {
	for _, p := range []struct {
		name string
		d    time.Duration
	}{{"warmup", t.Warmup}, {"baseline", t.Baseline}, {"recovery", t.Recovery}} {
		out = append(out, checkTimeRange("timeline."+p.name, p.d, maxRunDuration)...)
	}
	isEmpty := t.Warmup+t.Baseline+t.Recovery <= 0 && len(t.entries()) == 0
	if isEmpty && !t.Steered {
		out = append(out, problem{
			path: "timeline",
			msg:  "the timeline is empty, so nothing would be measured: set timeline.baseline or add faults",
			hint: "add baseline: 6s", dependsOn: []string{"timeline"},
		})
	}
	if len(t.Faults) > maxFaults {
		out = append(out, problem{
			path: "timeline.faults",
			msg:  fmt.Sprintf("%d faults; at most %d", len(t.Faults), maxFaults),
		})
	}
	out = append(out, t.validateRepeat()...)
	out = append(out, t.validateDiskCompatibility()...)
	for i := range t.Faults {
		path := "timeline.faults[" + strconv.Itoa(i) + "]"
		for _, p := range t.Faults[i].validate(cluster, true) {
			p.path = joinPath(path, p.path)
			for j, n := range p.dependsOn {
				if !slices.Contains(clusterFieldPaths, n) {
					p.dependsOn[j] = joinPath(path, n)
				}
			}
			p.path = strings.TrimSuffix(p.path, ".")
			out = append(out, p)
		}
	}
	return out
}
