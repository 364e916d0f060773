package hunt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/campaign/shard"
	"brownout/internal/quantity"
	"brownout/internal/report/plot"
	"brownout/internal/run"
)

// ReportFile is the name of the report in a hunt's directory.
const ReportFile = "hunt.json"

// A Report holds a hunt's coverage and findings.
type Report struct {
	Campaign shard.Identity `json:"campaign,omitzero"`
	Seed     uint64         `json:"seed"`
	// search time in nanoseconds, excluding the time for reproducing and shrinking failures
	SearchTime             int64 `json:"took_ns"`
	Runs                   int   `json:"runs"`
	Plans                  int   `json:"plans"`    // number of plans in runs with a verdict
	PlansWithEqualReplicas int   `json:"compared"` // number of plans after which all replicas were found equal
	Findings
	ClusterStates []StateCoverage `json:"moments"`
	// Cells is the total number of coverage cells; see [Cell].
	Cells          int    `json:"combinations"`
	UncoveredCells []Cell `json:"never"` // coverage cells that were never run or whose cluster state was not reached

	CoveredCells []CellCount            `json:"covered,omitempty"`
	Actions      map[string]ActionCount `json:"actions,omitempty"` // action counts, by kind

	// UnverifiedReasons maps each kind of fault that was injected but never verified to an example of the reason.
	UnverifiedReasons map[string]string `json:"unverified,omitempty"`
	VerifiedFaults    map[string]int    `json:"verified,omitempty"` // number of verified faults, by kind

	Triggers TriggerCount `json:"triggers,omitzero"`
	// number of plans by workload, not counting the scenario's own workload
	Workloads map[string]int `json:"workloads,omitempty"`
	FileOps   []FileOp       `json:"file_ops,omitempty"`
	Time      TimeSplit      `json:"time,omitzero"` // wall time breakdown, summed over all runs
	// FaultSet is extraFaultSet if the hunt also uses the extra fault templates, and otherwise 0; see
	// [Generator.UseExtraFaults].
	FaultSet int `json:"fault_set,omitempty"`
	// Calls is nil unless the hunt injects faults into an application's calls; see [Hunter.UseCalls].
	Calls *CallCoverage `json:"calls,omitempty"`
}

// Findings are the runs of a search that did not pass.
type Findings struct {
	Violations       []Finding         `json:"found"`
	FailedRecoveries []FailedRecovery  `json:"stuck"`
	InconclusiveRuns []InconclusiveRun `json:"unjudged"`
	StopReason       string            `json:"stopped,omitempty"` // why the search ended early, or which shards are missing

	Pending     []Failure `json:"pending,omitempty"`     // failures that await reproduction
	Unconfirmed []Finding `json:"unconfirmed,omitempty"` // failures that no ordinary run reproduced
	// UncheckedNote describes the violations that the search could not have detected with its load.
	UncheckedNote string `json:"not_checked,omitempty"`
	// ReproductionTime is how long the search has paused to reproduce and shrink failures, in nanoseconds.
	ReproductionTime int64 `json:"reproduce_ns,omitempty"`

	Started []StartedRun `json:"started,omitempty"` // the runs in progress, or those of a search that was killed
}

// StartedRun holds the data needed to reproduce a run that has started, but whose result is not in the report yet.
type StartedRun struct {
	Run  string `json:"run"` // name of the run's directory
	Case Case   `json:"case"`
	Seed uint64 `json:"seed"`
}

// HasRunsOrFailures reports whether a search has a run in progress or a failure, even if no run has ended.
func (f Findings) HasRunsOrFailures() bool {
	return len(f.Started)+len(f.Violations)+len(f.UnconfirmedOrPending()) > 0
}

// Resume prepares the findings for a search that starts or continues. It replaces nil lists with empty ones, which JSON
// encodes as [].
func (f *Findings) Resume() {
	*f = Findings{
		Violations: append([]Finding{}, f.Violations...), FailedRecoveries: append([]FailedRecovery{},
			f.FailedRecoveries...),
		InconclusiveRuns: append([]InconclusiveRun{}, f.InconclusiveRuns...), UncheckedNote: f.UncheckedNote,
		Pending: f.Pending, Unconfirmed: f.Unconfirmed, Started: f.Started, ReproductionTime: f.ReproductionTime,
	}
}

// UnconfirmedOrPending returns the failures that no ordinary run has confirmed.
func (f Findings) UnconfirmedOrPending() []Finding {
	all := slices.Clone(f.Unconfirmed)
	for _, p := range f.Pending {
		p.ShrinkSummary = "not repeated until the search resumes"
		all = append(all, p.Finding)
	}
	return all
}

// hasKind reports whether a finding of the same kind as found exists. c is the case of the run that produced found.
func (f *Findings) hasKind(found Finding, c Case) bool {
	// A finding that needs the strict power-loss model differs from a failure of the same kind under the default model.
	strict := slices.ContainsFunc(c.Faults, Fault.UsesStrictModel)
	same := func(o Finding) bool {
		// Different calls can have different bugs of one kind. A finding that needs no fault explains them all.
		sameCall := o.Call == found.Call || len(o.Faults) == 0
		return o.Kind == found.Kind && sameCall && (strict || !o.needsStrictModel())
	}
	return slices.ContainsFunc(f.Violations, same)
}

// A Finding is a violation and the minimal plan that reproduces it.
type Finding struct {
	Property           Property            `json:"promise"`
	Kind               string              `json:"kind"` // short name, such as "stale read" or "hang"
	Why                string              `json:"why"`
	CrashPoint         string              `json:"point,omitempty"` // the crash point, in a crashtest
	Call               string              `json:"call,omitempty"`  // the calls whose faults cause the violation
	After              int64               `json:"after_ns"`        // search time until the violation, in nanoseconds
	Plans              int                 `json:"plans"`           // number of plans run until the violation
	Run                string              `json:"run"`             // the run's directory
	File               string              `json:"file,omitempty"`
	Failed             int                 `json:"failed"` // number of runs of the scenario File that failed, out of [Finding.Tries] runs
	Tries              int                 `json:"tries"`
	ShrinkSummary      string              `json:"shrunk"` // a sentence on the result of reproducing and shrinking the failure
	PrefixFailureRates []PrefixFailureRate `json:"curve,omitempty"`

	Brief  string   `json:"brief,omitempty"`  // a shorter form of Why, for a violation of consistency or durability
	Faults []string `json:"faults,omitempty"` // the faults and actions of the scenario File, each as a YAML mapping

	Guarantee run.Breach `json:"guarantee,omitzero"` // whether the store documents what was violated
	// Model is the result of repeating the case with the default power-loss model. It is nil unless the case uses the
	// strict model.
	Model *ModelCheck `json:"names,omitempty"`
}

func (f *Finding) needsStrictModel() bool { return f.Model != nil && f.Model.RequiredModel == "synced" }

func (f *Finding) failureRate() FailureRate { return FailureRate{Hits: f.Failed, N: f.Tries} }

func (f *Finding) failureRateText() string {
	if f.Tries == 0 {
		return "failure rate not measured"
	}
	return "fails in " + formatRuns(f.failureRate())
}

// formatRuns formats a failure rate in words, as in "2 of 3 runs".
func formatRuns(r FailureRate) string { return fmt.Sprint(r.Hits, " of ", quantity.Plural(r.N, "run")) }

// FailedRecovery is a run in which the store or a node did not recover after a plan.
type FailedRecovery struct {
	Run        string `json:"run"`
	Why        string `json:"why"`
	CrashPoint string `json:"point,omitempty"` // the crash point, in a crashtest
	Call       string `json:"call,omitempty"`  // the calls that had faults in the last plan
	File       string `json:"file,omitempty"`  // path of the scenario file with the plan
	// Survivable is always true in new reports. Older versions set it to false if the faults affected a majority of the
	// nodes.
	Survivable bool `json:"survivable"`
	Reproduced bool `json:"reproduced,omitempty"` // whether an ordinary run of File reproduced the failure
}

// An InconclusiveRun names a run that ended without a verdict, and gives the reason.
type InconclusiveRun struct {
	Run string `json:"run"`
	Why string `json:"why"`
}

// Verdict returns the overall verdict. It is a pass only if some run had no violation and the store recovered from
// every plan.
func (r Report) Verdict() run.Verdict { return r.VerdictOf(r.Runs, r.Plans) }

// VerdictOf returns the verdict of a search with the given numbers of runs and tested plans.
func (f Findings) VerdictOf(runs, plans int) run.Verdict {
	switch {
	case len(f.Violations) > 0:
		return run.Violation
	case len(f.FailedRecoveries) > 0:
		return run.Fail
	case len(f.Started) > 0: // The search still runs or was killed, so these runs may hold a violation.
		return run.Inconclusive
	case f.StopReason != "", len(f.UnconfirmedOrPending()) > 0, plans == 0, runs == len(f.InconclusiveRuns):
		return run.Inconclusive
	}
	return run.Pass
}

// coverageSummary returns a short description of the coverage for progress messages.
func (r Report) coverageSummary() string {
	text := fmt.Sprintf("%d of %d combinations", r.Cells-len(r.UncoveredCells), r.Cells)
	if _, covered, faults := r.Calls.count(); faults > 0 && (covered < faults || r.Cells == 0) {
		return r.withCallCoverage(text)
	}
	var missed []string
	for _, m := range r.ClusterStates {
		if m.Met == 0 {
			missed = append(missed, displayStateName(m.ClusterState))
		}
	}
	if missed != nil {
		text += "; not reached yet: " + strings.Join(missed, ", ")
	}
	return text
}

// clusterStateLabels has the printed name of each cluster state that is stored under another name.
var clusterStateLabels = map[string]string{"calm": "steady state"}

// displayStateName returns the printed name of a cluster state.
func displayStateName(state string) string { return cmp.Or(clusterStateLabels[state], state) }

// FormatSeconds formats a duration in nanoseconds, rounded to whole seconds.
func FormatSeconds(ns int64) string { return quantity.Duration(time.Duration(ns).Round(time.Second)) }

// newFailureRateChart plots the failure rate of each prefix of a finding's faults.
func newFailureRateChart(f *Finding) plot.Chart {
	c := plot.Chart{
		Title: f.Kind + ": failure rate by last injected fault", X: "Last injected fault", Y: "Failed runs (%)",
		Lines: make([]plot.Line, 1),
	}
	for i, s := range f.PrefixFailureRates {
		low, high := s.Ratio().Interval(0.95)
		p := plot.Point{
			X: float64(i + 1), Y: 100 * float64(s.Failed) / float64(s.Tries), Low: 100 * low,
			High: 100 * high,
		}
		c.Categories = append(c.Categories, cmp.Or(s.LastFaultKind, "none"))
		c.Lines[0].Points = append(c.Lines[0].Points, p)
	}
	return c
}
