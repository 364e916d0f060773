package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"brownout/internal/campaign/inputs"
	"brownout/internal/campaign/shard"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/run/owner"
)

// A Testbed executes the runs of a search.
type Testbed interface {
	// Source returns the scenario text of a case, with the additional overrides in more applied.
	Source(c Case, more ...string) ([]byte, error)
	// Run executes one run. It is safe for concurrent use. A result without a verdict has only Why set. An error ends
	// the search.
	Run(ctx context.Context, r Round) (run.Result, error)
	// Judge returns the result of a recorded run, which may have been killed.
	Judge(ctx context.Context, dir string) (run.Result, error)
}

// A Round holds the parameters for one run of a hunt or a crashtest.
type Round struct {
	Case
	Seed    uint64
	Dir     string
	Label   string       // name of the run in progress messages
	Again   bool         // whether the run is an attempt to reproduce an earlier failure
	Trials  *plan.Trials // how the run is divided into plans or crash points; nil for an ordinary scenario run
	FileOps bool         // whether to record the kinds of file operation

	// File is the case as a scenario file, if Again is set. The run uses it, so that a failure rate is that of the file
	// that the user gets.
	File string

	RecordCalls bool // whether to record the HTTP and gRPC calls to the nodes
	RunsToEnd   bool // whether the run continues after a violation

	RecordStacks bool // whether to record the stacks, and all other telemetry
	NeedsReport  bool // whether the search may keep the run even if it passes
	// InspectProcesses, if not nil, receives the processes of each node when the load has ended.
	InspectProcesses func(node string, pids []int)
}

// Options holds a search's limits and output directory.
type Options struct {
	Dir                  string        // output directory
	TimeLimit            time.Duration // search time of this invocation; see also [Options.Overtime]
	ContinueAfterFinding bool          // whether to continue after a violation
	CountsStrictNames    bool          // whether a failure that needs the strict power-loss model is a finding
	ConfirmTimeout       time.Duration // time limit for reproducing each failure
	ShrinkTimeout        time.Duration // time limit for shrinking each finding; 0 disables shrinking
	Tries                int           // number of runs with which a finding's failure rate is measured
	Jobs                 int           // number of parallel runs; 0 adapts it to the host
}

// A Lab runs the cases of a search (a hunt or a crashtest), and reproduces, shrinks and saves those that fail.
type Lab struct {
	Options
	Command  string // the search's command, "hunt" or "crashtest", as named in the scenario files that it writes
	Campaign shard.Identity
	Inputs   *inputs.Set // the programs and files behind Campaign.Inputs; may be nil
	Testbed  Testbed
	Like     Case   // base case from which all runs take their nodes, load, rate and recovery timeout
	From     string // the scenario's directory, against which its relative paths are resolved
	// SkipDetailedShrinking shortens the analysis of a finding. It skips shrinking if the reproduction has only a few
	// faults and actions, and it skips measuring the failure rate for each prefix of the faults.
	SkipDetailedShrinking bool
	// Log prints a progress message. elapsed is the wall time since this invocation of the search began.
	Log func(elapsed time.Duration, line string)
	// Status redraws the status line, or erases it if line is empty. It may be nil.
	Status func(elapsed time.Duration, line string)
	Usage  func() HostUsage // returns the host's usage since the previous call; may be nil

	// MaxClusters is the number of clusters that the host can hold at a time; 0 for no limit. It does not change the
	// plans of a search.
	MaxClusters int

	UncheckedNote string // the violations that the search cannot detect with its load; see [Findings.UncheckedNote]

	startedAt       time.Time
	pausedAt        time.Time     // when the search paused to reproduce a failure; zero while it is not paused
	priorSearchTime time.Duration // search time of earlier invocations

	progress            *progress
	search              Search
	earlyRepro          *earlyReproduction // the reproduction that was started during the search since its last pause, or nil
	dismissalsBySymptom map[string]int     // number of failures that did not reproduce, by symptom
	draining            *atomic.Bool       // when set, no run may begin another plan or crash point
	sawOtherFailure     *atomic.Bool       // set if an ordinary run failed, but not as the one that it repeated
}

// MaxInconclusiveRuns is the number of consecutive inconclusive runs that ends a search, since the next run would
// probably be inconclusive too.
const MaxInconclusiveRuns = 3

var errInconclusiveRuns = fmt.Errorf("%d consecutive runs were inconclusive", MaxInconclusiveRuns)

// NewInconclusiveRunsError returns the error that ends a search after [MaxInconclusiveRuns] inconclusive runs.
func NewInconclusiveRunsError(why string) error {
	return fmt.Errorf("%w; the last: %s", errInconclusiveRuns, why)
}

// Start starts the search's clock. priorSearchTime is the search time of earlier invocations.
func (l *Lab) Start(priorSearchTime time.Duration) {
	l.startedAt = time.Now()
	l.progress = newProgress()
	l.priorSearchTime = priorSearchTime
	l.dismissalsBySymptom = map[string]int{}
	l.draining = new(atomic.Bool)
	l.sawOtherFailure = new(atomic.Bool)
}

// SearchTime returns the total search time of this invocation and all earlier ones.
func (l *Lab) SearchTime() time.Duration {
	return l.priorSearchTime + cmp.Or(l.pausedAt, time.Now()).Sub(l.startedAt)
}

// Round returns the request for the search's run with the given number, counted from 0.
func (l *Lab) Round(c Case, seed uint64, number int) Round {
	return Round{
		Case: c, Seed: seed + uint64(number),
		Dir: filepath.Join(l.Dir, fmt.Sprint("run-", number+1)), Label: fmt.Sprint("run ", number+1),
	}
}

// RunResult is the result of a search run that has ended.
type RunResult struct {
	Outcome
	Events []run.Event
	Time   TimeSplit  // breakdown of the run's wall time; zero if the run has no verdict
	Calls  []run.Call // set only with [Round.RecordCalls]
	// Requests is the number of requests that succeeded, and Writes the number of writes whose durability was checked.
	Requests, Writes int

	Symptoms     []string // see [Cause.Symptoms]; nil if the run did not fail
	Failovers    *run.Failovers
	RareWork     run.RareWork
	Stores       []run.StoreSettings
	Partitions   []run.Partition
	MayHideStorm bool // see [run.Expectation.MayHideStorm]
}

// Finding is like [Outcome.Finding], and adds the timeline and the main symptom of the run.
func (r RunResult) Finding(dir string, searchTime time.Duration, plans int) Finding {
	f := r.Outcome.Finding(dir, searchTime, plans)
	f.Timeline = NewTimeline(r.Events, r.Outcome)
	f.Cause.Symptoms = r.Symptoms[:min(1, len(r.Symptoms))]
	return f
}

// RunRound executes one run. It first removes the run's directory, which a killed search may have left behind.
func (l *Lab) RunRound(ctx context.Context, r Round) (RunResult, error) {
	if err := os.RemoveAll(r.Dir); err != nil {
		return RunResult{}, err
	}
	began := clock.MonotonicNow()
	res, err := l.Testbed.Run(ctx, r)
	if changed := l.Inputs.CheckUnchanged(l.Campaign.Inputs, l.Command); changed != nil {
		return RunResult{}, changed
	}
	if err != nil || res.Verdict == "" {
		return RunResult{Outcome: Outcome{Why: res.Why}}, err
	}
	if all := res.Consistency.Disagreements; len(all) > 0 {
		return RunResult{}, l.stopAtDisagreement(r, all[0])
	}
	events, err := run.ReadEvents(run.FS(r.Dir))
	outcome := r.OutcomeOf(res, events)
	if res.Verdict == run.Violation && outcome.Why == res.Why {
		outcome.Brief = text.Outcome{Result: res}.Reason()
	}
	out := RunResult{
		Outcome: outcome, Events: events, Time: splitTime(events, began, clock.MonotonicNow()), Calls: res.Calls,
		Writes: res.Durability.Acknowledged, Partitions: res.Partitions,
		MayHideStorm: slices.ContainsFunc(res.Expectations, func(e run.Expectation) bool { return e.MayHideStorm }),
	}
	if outcome.HasVerdict() && !outcome.Kept {
		out.Symptoms = SymptomsOf(outcome, res)
	}
	out.Failovers = res.Failovers
	out.RareWork = res.RareWork
	out.Stores = res.Target.Stores
	for _, phase := range res.Phases {
		out.Requests += int(phase.Ops["all"].OK)
	}
	return out, err
}

// stopAtDisagreement returns the error that ends a search whose checkers disagree, since none of its further verdicts
// could be trusted. It moves the key's history out of the run's directory, which the search may remove.
func (l *Lab) stopAtDisagreement(r Round, d run.Disagreement) error {
	name := run.DisagreementFile(1)
	kept := filepath.Join(l.Dir, filepath.Base(r.Dir)+"-"+name)
	if err := os.Rename(filepath.Join(r.Dir, run.ViolationsDir, name), kept); err != nil {
		return fmt.Errorf("%s; keep its history: %w", d.Text, err)
	}
	return fmt.Errorf("%s; its history is in %s", d.Text, kept)
}

// StartedTrials returns the trials (plans or crash points) that a run has started, according to its events.
func StartedTrials(events []run.Event) (trials []run.TrialData) {
	for _, e := range events {
		if e.Type == run.TrialStarted {
			// This cannot fail, because run.ReadEvents has validated all event data.
			d, _ := run.Unpack[run.TrialData](e)
			trials = append(trials, d)
		}
	}
	return trials
}

// AddInconclusiveRun records an inconclusive run.
func (l *Lab) AddInconclusiveRun(all *Findings, r Round, o Outcome) {
	unjudged := InconclusiveRun{Run: r.Dir, Why: o.Why, NeverReady: o.NeverReady}
	all.InconclusiveRuns = append(all.InconclusiveRuns, unjudged)
	l.Logf("%s: inconclusive: %s; saved in %s", r.Label, o.Why, r.Dir)
}

// Save writes a report into the output directory, so that a search that is killed can resume. If the search has not
// begun, Save removes the report instead, so that another scenario can still use the directory.
func (l *Lab) Save(file string, report any, begun bool) {
	path := filepath.Join(l.Dir, file)
	if !begun {
		_ = os.Remove(path) // Ignore the error: a report exists only if the first runs could not start.
		return
	}
	if err := errors.Join(owner.MkdirAll(l.Dir, 0o755), run.WriteDocument(path, report)); err != nil {
		l.Logf("%v", err) // The error is not fatal, because the report is still printed.
	}
}
