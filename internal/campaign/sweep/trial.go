package sweep

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// A Trial is one measurement of one setting: a run, or part of a run on a long-running cluster.
type Trial struct {
	Setting
	// index, from 0, of the block: the round of the sweep in which each setting runs once
	Block   int    `json:"block"`
	Attempt int    `json:"try"`            // attempt at this setting in this block, from 1
	Run     string `json:"run,omitempty"`  // name of the run's directory
	Host    string `json:"host,omitempty"` // identifier of the host that ran the trial
	// FaultID is the ID of the trial's fault in the run's result. Only [Job.EndOnRecovery] sets it.
	FaultID string `json:"fault_id,omitempty"`

	Excluded string `json:"unfit,omitempty"` // why the trial is invalid; empty if it is valid
	// FaultUnverified is set if the trial is invalid because one of its faults was not verified.
	FaultUnverified bool        `json:"fault_unverified,omitempty"`
	Verdict         run.Verdict `json:"verdict"`
	Phases          []run.Phase `json:"phases"`
	// ForeignCPU is the highest share of the host's CPU time that other processes used in the baseline or fault phase,
	// from 0 to 1.
	ForeignCPU    float64 `json:"foreign_cpu"`
	LeaderChanges int     `json:"leader_changes"`
	Duration      int64   `json:"took_ns"` // duration in nanoseconds, including setup and judging

	// LimitUnreached is set if a fault was a quota or another limit that the node stayed below.
	LimitUnreached bool `json:"limit_unreached,omitempty"`

	// SpoiledCluster is set if a trial on a long-running cluster changed the leader or overloaded the store.
	SpoiledCluster bool `json:"spoiled_cluster,omitempty"`

	Recovery run.RecoveryClass `json:"recovery,omitempty"`
	// StoreVerdict and StoreFailure are the [run.Result.StoreVerdict] of the trial's run, and its reason. They count
	// even if the trial is invalid. Older trials lack the verdict.
	StoreVerdict run.Verdict `json:"store_verdict,omitempty"`
	StoreFailure string      `json:"store_failure,omitempty"`

	// OfferedRates holds the planned operations per second, by operation kind; see [offeredRates].
	OfferedRates map[string]float64 `json:"offered_per_s,omitempty"`

	// Values holds the measurements by query, such as "p95(put) in baseline".
	Values map[string]metric.Measurement `json:"values,omitempty"`

	// Details holds the measurements of a command that is built on sweep; see [Job.Evaluate].
	Details json.RawMessage `json:"details,omitempty"`

	// FailuresAsTimeouts and Latencies are set only in trials that older versions stored. FailuresAsTimeouts holds
	// statistics that count failed operations as timeouts, by phase and operation kind. Latencies holds the latency
	// metrics that Phases lacks.
	FailuresAsTimeouts map[string]map[string]run.Ops `json:"failures_as_timeouts,omitempty"`
	Latencies          map[string]float64            `json:"latencies_ns,omitempty"`

	dir string // directory of the trial's run; set when the trial is read from disk
}

// Dir returns the run's directory, if the trial was read from disk.
func (t Trial) Dir() string { return t.dir }

// Phase returns the trial's phase with the given name, and whether the trial has it.
func (t Trial) Phase(name string) (run.Phase, bool) {
	i := slices.IndexFunc(t.Phases, func(p run.Phase) bool { return p.Name == name })
	if i < 0 {
		return run.Phase{}, false
	}
	return t.Phases[i], true
}

// Span returns the period of one of the trial's phases, or the zero value if it has no such phase.
func (t Trial) Span(phase string) run.Span {
	p, _ := t.Phase(phase)
	return run.Span{Start: p.Start, End: p.End}
}

// ownSuspects filters the suspected causes that the diagnosis found in a run with several trials. It returns those that
// belong to this trial, because more than half of their duration lies in its fault phase.
func (t Trial) ownSuspects(all []run.Suspect) (own []run.Suspect) {
	p, _ := t.Phase("fault")
	for _, s := range all {
		if s.End > s.Onset && 2*(min(s.End, p.End)-max(s.Onset, p.Start)) > s.End-s.Onset {
			own = append(own, s)
		}
	}
	return own
}

// runOverhead estimates the time that a run takes outside its phases: starting nodes, final reads and judging. It is
// used until a finished run provides a measured duration.
const runOverhead = 10 * time.Second

// FormatDuration formats an approximate duration.
func FormatDuration(ns float64) string {
	const day, year = 24 * time.Hour, 365 * 24 * time.Hour
	// Use floats, because a Duration overflows at 292 years.
	in := func(unit time.Duration) float64 { return ns / float64(unit) }
	switch {
	case in(time.Minute) < 2:
		return fmt.Sprintf("%.0f s", in(time.Second))
	case in(time.Hour) < 2:
		return fmt.Sprintf("%.0f min", in(time.Minute))
	case in(day) < 2:
		return fmt.Sprintf("%.1f h", in(time.Hour))
	case in(year) < 2:
		return fmt.Sprintf("%.0f days", in(day))
	}
	return formatCount(in(year)) + " years"
}

// formatCount formats a count that may be too large for any integer type.
func formatCount(n float64) string {
	if n >= 1e15 {
		return "more than 10^15"
	}
	return fmt.Sprintf("%.0f", n)
}
