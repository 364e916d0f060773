package search

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/run"
)

// A Cause groups the failures that one bug explains. A search cannot see the bug, so it goes by the symptoms: the class
// of anomaly, or the error with which a node ended.
type Cause struct {
	// Symptoms holds the main symptom of the failed run first. The others occurred in its reproductions, once
	// those had no settings left that may have caused another bug.
	Symptoms []string `json:"symptoms,omitempty"`
	// Needs lists the kinds of fault and action in the smallest failing case, or else in the first suspect.
	Needs []string `json:"needs,omitempty"`
	// Settings lists the settings without which that case no longer failed.
	Settings []Setting `json:"settings,omitempty"`
	// OtherSettings lists the rest of its settings, which it may or may not need.
	OtherSettings []Setting `json:"other_settings,omitempty"`
	// IsSingleNode is [Case.IsSingleNode] of that case.
	IsSingleNode bool `json:"single_node,omitempty"`
	// Repeats lists the directories of the other runs that failed in the same way.
	Repeats []string `json:"repeats,omitempty"`
}

// symptomsByKind joins the kinds of anomaly that differ only in which request happened to meet the damage.
var symptomsByKind = map[string]string{
	"non-monotonic read":   "stale read",
	"missing append":       "stale read",
	"lost append":          lostWrite,
	"write lost":           lostWrite,
	"resurrected value":    lostWrite,
	"lost update":          lostWrite,
	"diverging appends":    lostWrite,
	"append in two places": lostWrite,
	"split brain":          lostWrite,
	"diverged replica":     lostWrite,
	"progress went back":   "early progress", // A notification and an event have changed places.
}

const lostWrite = "lost acknowledged write"

func symptomOfKind(kind string) string { return cmp.Or(symptomsByKind[kind], kind) }

// variablePart matches a word with a digit, such as a time, an index, an address or the name of a node.
var variablePart = regexp.MustCompile(`[\w.:+-]*\d[\w.:+-]*`)

// SymptomsOf returns the symptoms of a failed run, beginning with that of its outcome.
func SymptomsOf(o Outcome, res run.Result) []string {
	main := symptomOfKind(o.Kind)
	if o.Stuck {
		main = noRecovery
	}

	hasError := func(n run.FailedNode) bool { return n.Exited > 0 && n.FirstError != "" }
	if i := slices.IndexFunc(res.FailedNodes, hasError); i >= 0 && o.Broken != Safety {
		words := strings.Fields(variablePart.ReplaceAllString(res.FailedNodes[i].FirstError, "N"))
		main = "exit: " + strings.Join(words, " ")
	}

	var others []string
	if o.FailedToRecover() {
		others = append(others, noRecovery)
	}
	for _, c := range res.Consistency.Violations {
		others = append(others, symptomOfKind(c.Label))
	}
	for _, check := range res.Checks {
		for _, violation := range check.Violations {
			others = append(others, symptomOfKind(violation.Label))
		}
	}
	return appendNew([]string{main}, others...)
}

func appendNew(list []string, more ...string) []string {
	for _, element := range more {
		if !slices.Contains(list, element) {
			list = append(list, element)
		}
	}
	return list
}

func (c Case) hasOnlyNeededSettings() bool { return len(c.neededSettings) == len(c.Settings) }

// setNeeds records what the smallest failing case has.
func (c *Cause) setNeeds(smallest Case) {
	c.Settings = smallest.neededSettings
	isNeeded := func(s Setting) bool { return slices.ContainsFunc(c.Settings, s.Equal) }
	c.OtherSettings = slices.DeleteFunc(slices.Clone(smallest.Settings), isNeeded)
	c.IsSingleNode = smallest.IsSingleNode
	c.Needs = nil
	for _, f := range smallest.Faults {
		c.Needs = appendNew(c.Needs, f.Kind)
	}
}

// outline returns a case with the size, the settings and the kinds of fault that setNeeds has recorded.
func (c Cause) outline() Case {
	outline := Case{IsSingleNode: c.IsSingleNode, Settings: slices.Concat(c.Settings, c.OtherSettings)}
	for _, kind := range c.Needs {
		outline.Faults = append(outline.Faults, Fault{Kind: kind})
	}
	return outline
}

// DistinctiveSettings returns the needed settings that tell the cause from others. For a cause with faults, those are
// only the workload's features, because a longer fault can often replace a setting of the store.
func (c Cause) DistinctiveSettings() []Setting {
	if c.Needs == nil {
		return c.Settings
	}
	return c.features()
}

// IsSuspectedIn reports whether a case has at least half of the cause's distinctive settings. It need not have all,
// because another setting or a fault can often stand in for one, as an operator's compaction does for the load's.
func (c Cause) IsSuspectedIn(other Case) bool {
	needed := c.DistinctiveSettings()
	return 2*other.CountSettings(needed) >= len(needed)
}

// symptoms returns the symptoms of a finding. An older report has only the kind.
func (f *Finding) symptoms() []string {
	if f.Cause.Symptoms == nil {
		return []string{symptomOfKind(f.Kind)}
	}
	return f.Cause.Symptoms
}

// explains reports whether a failure repeats the finding. c is the failure's first suspect.
func (f *Finding) explains(failure Finding, c Case) bool {
	return (f.hasSymptomOf(failure) || f.sharesCrashWith(failure, c)) && f.isPossibleIn(c, failure.Call)
}

func (f *Finding) hasSymptomOf(failure Finding) bool {
	return slices.Contains(f.symptoms(), failure.symptoms()[0])
}

// isPossibleIn reports whether a case has what the finding needs. call is the call that the case disturbs.
func (f *Finding) isPossibleIn(c Case, call string) bool {
	if len(f.Faults) == 0 {
		return f.Cause.IsSuspectedIn(c)
	}

	if f.Property == Safety && f.Cause.NeedsCrashOfSingleNode() && !c.IsSingleNode { // Peers may repair that damage.
		return false
	}

	// Different calls can have different bugs of one kind. So can the two models of a power loss.
	return len(c.Faults) > 0 && f.Call == call && (!f.needsStrictModel() || c.usesStrictModel())
}

func (c Case) usesStrictModel() bool { return slices.ContainsFunc(c.Faults, Fault.UsesStrictModel) }

// causeOf returns the cause of the finding, note or reproduced failure to recover that explains a failure, or nil.
func (f *Findings) causeOf(failure Finding, c Case) *Cause {
	for i := range f.Violations {
		if f.Violations[i].explains(failure, c) {
			return &f.Violations[i].Cause
		}
	}
	for i, r := range f.FailedRecoveries {
		if r.Reproduced && new(r.asFinding()).explains(failure, c) {
			return &f.FailedRecoveries[i].Cause
		}
	}
	for i := range f.Notes {
		// The repeats of a note let a search pass, so a shared crash is not enough.
		if f.Notes[i].hasSymptomOf(failure) && f.Notes[i].explains(failure, c) {
			return &f.Notes[i].Cause
		}
	}
	return nil
}

// asFinding returns the fields that a failure to recover shares with a finding.
func (r FailedRecovery) asFinding() Finding {
	return Finding{
		Property: Liveness, Kind: noRecovery, Why: r.Why, CrashPoint: r.CrashPoint, Call: r.Call, Run: r.Run,
		File: r.File, StuckReplica: r.StuckReplica, Cause: r.Cause,
	}
}

// addRepeat counts a failure under the finding that explains it, and reports whether there is one.
func (f *Findings) addRepeat(failure Finding, c Case) bool {
	cause := f.causeOf(failure, c)
	if cause != nil {
		cause.Repeats = append(cause.Repeats, failure.Run)
	}
	return cause != nil
}

// moveUnconfirmedTo counts the unconfirmed failures with a new finding's symptom or crash as its repeats.
func (f *Findings) moveUnconfirmedTo(confirmed *Finding) {
	var others []Finding
	for _, u := range f.Unconfirmed {
		isAlike := u.symptoms()[0] == confirmed.symptoms()[0] || confirmed.sharesCrashWith(u, u.Cause.outline())
		if isAlike && u.Call == confirmed.Call {
			confirmed.Cause.Repeats = slices.Concat(confirmed.Cause.Repeats, []string{u.Run}, u.Cause.Repeats)
		} else {
			others = append(others, u)
		}
	}
	f.Unconfirmed = others
}

// Causes returns the causes that the search knows, so that it can steer away from them.
func (f *Findings) Causes() (causes []Cause) {
	for _, v := range f.Violations {
		causes = append(causes, v.Cause)
	}
	for _, r := range f.FailedRecoveries {
		causes = append(causes, r.Cause)
	}
	for _, n := range f.Notes {
		if !n.needsStrictModel() { // The default model avoids it.
			causes = append(causes, n.Cause)
		}
	}
	return causes
}
