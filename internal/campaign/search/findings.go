package search

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/report/plot"
	"brownout/internal/run"
)

// Findings are the runs of a search that did not pass.
type Findings struct {
	Violations       []Finding         `json:"found"`
	FailedRecoveries []FailedRecovery  `json:"stuck"`
	InconclusiveRuns []InconclusiveRun `json:"unjudged"`
	StopReason       string            `json:"stopped,omitempty"` // why the search ended early, or which shards are missing

	Pending     []Failure `json:"pending,omitempty"`     // failures that await reproduction
	Unconfirmed []Finding `json:"unconfirmed,omitempty"` // failures that no ordinary run reproduced
	Notes       []Note    `json:"notes,omitempty"`
	// UncheckedNote describes the violations that the search could not have detected with its load.
	UncheckedNote string `json:"not_checked,omitempty"`
	// Permitted describes the first anomaly that the store's guarantees permit, and PermittedRuns counts the runs with
	// one.
	Permitted     string `json:"permitted,omitempty"`
	PermittedRuns int    `json:"permitted_runs,omitempty"`
	// ReproductionTime is how long the search has paused to reproduce and shrink failures, in nanoseconds.
	ReproductionTime int64 `json:"reproduce_ns,omitempty"`

	Started []StartedRun `json:"started,omitempty"` // the runs in progress, or those of a search that was killed
	// Running is set until the search ends, so that a search that was killed between two runs does not look complete.
	Running bool `json:"running,omitempty"`

	Earlier []EarlierSearch `json:"earlier,omitempty"` // oldest first
}

// isUnfinished reports whether the search still runs or was killed. Older reports have only Started.
func (f Findings) isUnfinished() bool { return f.Running || len(f.Started) > 0 }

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
		Notes: f.Notes, Earlier: f.Earlier, Permitted: f.Permitted, PermittedRuns: f.PermittedRuns,
	}
}

// Confirmed returns the violations, and then the failures to recover that an ordinary run has reproduced.
func (f Findings) Confirmed() []Finding {
	all := slices.Clone(f.Violations)
	for _, r := range f.FailedRecoveries {
		if r.Reproduced {
			all = append(all, r.asFinding())
		}
	}
	return all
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

	// StuckReplica is the first replica that stopped following its leader, if that is why the run failed.
	StuckReplica string `json:"stuck_replica,omitempty"`

	// IsProof is set if the history of Run is not linearizable, or violates its isolation level. That is a violation
	// even if no other run repeats it.
	IsProof bool `json:"proof,omitempty"`

	IsLabelled bool  `json:"labelled,omitempty"` // see [Outcome.IsLabelled]
	Cause      Cause `json:"cause,omitzero"`

	Guarantee run.Breach `json:"guarantee,omitzero"` // whether the store documents what was violated
	// Model is the result of repeating the case with the default power-loss model. It is nil unless the case uses the
	// strict model.
	Model *ModelCheck `json:"names,omitempty"`

	// Timeline and Story are those of Run. Older reports lack them.
	Timeline *Timeline  `json:"timeline,omitempty"`
	Story    *run.Story `json:"story,omitempty"`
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
	CrashPoint string `json:"point,omitempty"`      // the crash point, in a crashtest
	Call       string `json:"call,omitempty"`       // the calls that had faults in the last plan
	File       string `json:"file,omitempty"`       // path of the scenario file with the plan
	Reproduced bool   `json:"reproduced,omitempty"` // whether an ordinary run of File reproduced the failure

	StuckReplica string `json:"stuck_replica,omitempty"` // see [Finding.StuckReplica]
	Cause        Cause  `json:"cause,omitzero"`

	// Timeline and Story are those of Run. Older reports lack them.
	Timeline *Timeline  `json:"timeline,omitempty"`
	Story    *run.Story `json:"story,omitempty"`
}

// An InconclusiveRun names a run that ended without a verdict, and gives the reason.
type InconclusiveRun struct {
	Run string `json:"run"`
	Why string `json:"why"`
	// NeverReady is set if the store failed to start, and no doubt explains that. The search then cannot pass.
	NeverReady bool `json:"never_ready,omitempty"`
}

// VerdictOf returns the verdict of a search with the given numbers of runs and tested plans.
func (f Findings) VerdictOf(runs, plans int) run.Verdict {
	unconfirmed := f.UnconfirmedOrPending()
	failedToStart := slices.ContainsFunc(f.InconclusiveRuns, func(r InconclusiveRun) bool { return r.NeverReady })

	switch {
	case len(f.Violations) > 0, slices.ContainsFunc(unconfirmed, func(u Finding) bool { return u.IsProof }):
		return run.Violation
	case len(f.FailedRecoveries) > 0:
		return run.Fail
	case f.isUnfinished(), failedToStart:
		return run.Inconclusive
	case f.StopReason != "", len(unconfirmed) > 0, plans == 0, runs == len(f.InconclusiveRuns):
		return run.Inconclusive
	}
	return run.Pass
}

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
