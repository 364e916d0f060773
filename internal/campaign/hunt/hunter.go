package hunt

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A Hunter runs a hunt: it injects random fault plans until one makes the store violate a guarantee.
type Hunter struct {
	search.Lab
	Generator *Generator
	Variation Variation
	Report    Report // report of the hunt to resume; zero for a new hunt

	failovers       *failoverSearch // nil unless the target has a leader; see [Hunter.UseFailovers]
	races           *raceSearch     // nil unless the failover plans can include a race
	calls           *callSearch     // nil unless the hunt injects faults into calls; see [Hunter.UseCalls]
	graphSearch     *graphSearch    // nil unless the hunt injects link graphs; see [Hunter.UseGraphs]
	code            *codeSearch     // nil unless the hunt holds functions; see [Hunter.UseCode]
	scheduler       scheduler
	tally           *CoverageTally
	plannedCells    Coverage     // of the random plans that earlier invocations have injected, or this one has started
	runsStarted     int          // number of runs of random plans started, including those of earlier invocations
	firstRun        int          // number of the first run of this invocation
	plansInProgress atomic.Int64 // number of plans that the runs in progress have begun
}

const (
	// plansPerRun is the number of random plans injected into one cluster. The run's recording is judged as a whole.
	plansPerRun = 11
	// plansPerVariedRun is lower, so that a hunt gets through more combinations of features.
	plansPerVariedRun = 5
)

// extraReplicationJobs is the number of runs that a hunt adds for failover plans and link graphs, if the host has
// capacity. Such runs mostly wait.
const extraReplicationJobs = 5

// HasFaults reports whether the hunt can inject any fault.
func (h *Hunter) HasFaults() bool {
	return h.hasRandomPlans() || h.graphSearch != nil || h.code != nil
}

func (h *Hunter) hasRandomPlans() bool { return !h.Generator.Empty() || h.calls != nil }

// FirstCase returns the case of the first run whose plans do not depend on the application's calls. If there is no such
// run, it returns the case of the run that learns the calls or functions, or of the first run for link graphs.
func (h *Hunter) FirstCase() search.Case {
	if h.code != nil && !h.hasRandomPlans() {
		return h.code.faultFreeCase(maxStackSamplingTime)
	}
	if g := h.graphSearch; !h.hasRandomPlans() {
		return g.session(g.graphs[:min(len(g.graphs), graphsPerRun)], false).Case
	}
	if h.Generator.Empty() {
		return h.calls.faultFreeCase(maxLearningTime)
	}
	return h.generateSession(h.Campaign.Shard.GlobalIndex(0), h.TimeLimit, Coverage{}).Case
}

// generateSession generates the plans of the run with the given number, and drops plans from the end until the run fits
// in timeLeft. It keeps the final power loss, without which the run may not test durability at all.
func (h *Hunter) generateSession(number int, timeLeft time.Duration, coverage Coverage) Session {
	if measured := h.Report.Failovers; measured != nil && measured.Completed > 0 {
		h.Generator.OutageLength = min(measured.outageLength(), maxOutageLength)
	}

	like, unreachableStates := h.caseOfRun(number)
	like = h.withSize(like, number)
	generator := h.Generator
	if like.IsSingleNode {
		generator = generator.forSingleNode()
	} else if len(generator.replicas) > 1 && !hasDiskFaults(number) {
		generator = generator.withoutDiskFaults()
	}

	count := plansPerRun
	if h.Variation.Features {
		count = plansPerVariedRun
	}
	plans := generator.Draw(number, count, coverage, unreachableStates...)
	plans = generator.withMaintenancePlans(number, plans)
	if number%runsPerEarlyPowerLoss == 0 {
		plans = generator.withEarlyPowerLoss(plans)
	}
	plans = h.limitStrictModel(steerPlans(&h.Report.Findings, number, like, plans))
	s := NewSession(like, plans)
	for len(plans) > 1 && s.minLength() > timeLeft {
		last := len(plans) - 1
		if plans[last].Cell == allNodesPowerLossCell {
			// Use the default power-loss model. The strict model would drop a file whose directory was not synced, and
			// the run would then not test whether the file's data survive.
			plans[last].Faults = search.WithDefaultPowerLossModel(plans[last].Faults)
			last--
		}
		plans = slices.Delete(plans, last, last+1)
		s = NewSession(like, plans)
	}
	return s
}

// minLength returns the length of the run if the store recovers from each plan immediately.
func (s Session) minLength() time.Duration {
	return s.Length() - time.Duration(len(s.Plans))*(s.QuietPeriod()-time.Second)
}

// Run injects plans until the time limit or a violation. The report is valid even after an error.
func (h *Hunter) Run(ctx context.Context) (Report, error) {
	h.Start(time.Duration(h.Report.SearchTime))
	h.tally = newTallyFromReport(h.Report, h.Generator.Cells())
	h.Report.Campaign = h.Campaign
	h.Report.Seed = h.Generator.Seed
	h.Report.Resume()
	h.Report.UncheckedNote = h.UncheckedNote
	h.Generator.FileOps = h.Report.FileOps
	h.runsStarted = h.Report.Runs - h.Report.runsWithOwnNumbers()
	h.firstRun = h.runsStarted
	h.plannedCells = maps.Clone(h.tally.InjectedPlans)
	h.scheduler = scheduler{shares: h.newShares()}
	h.updateReport()
	limit := h.ParallelRuns()
	if (h.graphSearch != nil || h.failovers != nil) && h.Jobs == 0 {
		limit += extraReplicationJobs
	}
	if h.code != nil && h.Jobs == 0 {
		limit += extraCodeJobs
	}
	err := h.RunSearch(ctx, h, &h.Report.Findings, limit)
	if err != nil {
		h.Report.StopReason = err.Error()
	}
	h.Store()
	return h.Report, err
}

// Next returns the next run to start, or nil if there is none. It implements [search.Search].
func (h *Hunter) Next(int) *search.Job { return h.scheduler.next(h.SearchTime()) }

// nextRandomRun returns the next run of random plans, or nil. It prefers the cells with the fewest planned plans, so that
// it does not depend on which run ends first.
func (h *Hunter) nextRandomRun(running int) *search.Job {
	maxRunning := h.ParallelRuns()
	if h.Variation.Size { // Clusters of one node take less of the host.
		maxRunning *= 2
	}
	if running >= maxRunning || h.Generator.Empty() || h.calls.hasUntriedFaults() {
		return nil
	}

	timeLeft := h.Left()
	if h.calls != nil && h.runsStarted == h.firstRun { // the first plans must not depend on how long the calls took
		timeLeft = h.TimeLimit
	}
	s := h.generateSession(h.Campaign.Shard.GlobalIndex(h.runsStarted), timeLeft, h.plannedCells)
	isRequired := h.runsStarted == h.firstRun && !h.failovers.hasStarted()
	if !isRequired && !h.CanStartTrial(s.Before+s.Plans[0].length()+search.NodeCheckTime) {
		return nil
	}

	for _, p := range s.Plans {
		h.plannedCells[p.Cell]++
	}
	return h.newJob(s)
}

// newJob returns the job that runs a session. The job skips the plans that do not fit in the time limit.
func (h *Hunter) newJob(s Session) *search.Job {
	r := h.Round(s.Case, h.Generator.Seed, h.Campaign.Shard.GlobalIndex(h.runsStarted))
	h.runsStarted++
	runs := h.runsStarted
	r.FileOps = h.Generator.useTriggers && slices.ContainsFunc(s.Faults, needsSlowFS)
	r.Trials = s.Trials(s.planStarts)
	begun := h.limitTrials(s, r.Trials)
	return &search.Job{Round: r, RecordResult: func(o search.RunResult) (bool, error) {
		h.plansInProgress.Add(-int64(*begun))
		h.Report.Runs = max(h.Report.Runs, runs+h.Report.runsWithOwnNumbers())
		h.Report.Time = h.Report.Time.Plus(o.Time)
		return o.HasVerdict() || o.Excused, h.recordRun(s.withStartedPlans(o.Events), r, o)
	}}
}

// limitTrials makes a session's run skip the plans that do not fit in the time limit. It returns the counter of the
// plans that the run has begun.
func (h *Hunter) limitTrials(s Session, trials *plan.Trials) (begun *int) {
	begun = new(int)
	trials.Begin = func(i int) bool {
		p := s.Plans[i]
		required := i == 0 || (i == len(s.Plans)-1 && p.Cell == allNodesPowerLossCell)
		if !required && (*begun < i || !h.CanStartTrial(p.length()+time.Second)) {
			return false
		}
		*begun++
		h.plansInProgress.Add(1)
		return true
	}
	return begun
}

// Progress describes the coverage so far. It implements [search.Search].
func (h *Hunter) Progress() (coverage string, done float64) {
	r := h.Report
	if h.failovers != nil {
		return fmt.Sprintf("%s (+%d running), %s", quantity.Plural(r.Plans, "plan"), h.plansInProgress.Load(),
			quantity.Plural(r.Failovers.Completed, "failover")), 0
	}

	_, coveredOnCalls, faultsOnCalls := r.Calls.count()
	coveredGraphs, graphs := r.Graphs.count()
	triedFunctions, functions := r.Code.count()
	return fmt.Sprintf("%s (+%d running), coverage %d of %d", quantity.Plural(r.Plans, "plan"),
		h.plansInProgress.Load(), r.Cells-len(r.UncoveredCells)+coveredOnCalls+coveredGraphs+triedFunctions,
		r.Cells+faultsOnCalls+graphs+functions), 0
}

// MoveFailure implements [search.Search]. It does nothing, because a hunt has no crash points.
func (*Hunter) MoveFailure(_, _ string) {}

// recordRun adds a finished run to the report.
func (h *Hunter) recordRun(s Session, r search.Round, o search.RunResult) error {
	if o.HasVerdict() {
		if err := h.addCoverage(s, r, o); err != nil {
			return err
		}
	}
	until := o.At
	// One fault starts an outage, but a later fault of the same plan may be why the outage does not end.
	if o.FailedToRecover() || o.Excused {
		until = s.endOfPlanAt(o.At)
	}
	s = s.TruncateAt(o.Events, until)
	f := search.Failure{Finding: o.Finding(r.Dir, h.SearchTime(), h.tally.Plans), Seed: r.Seed}
	f.Cases = s.suspectsOfLoss(o.Events, o.LostUntil)
	return h.recordOutcome(s, r, o, f)
}

// recordOutcome removes the directory of a run that passed, and queues the failure f for a run that failed. s has the
// run's plans up to the failure.
func (h *Hunter) recordOutcome(s Session, r search.Round, o search.RunResult, f search.Failure) error {
	survivable := len(s.Plans) == 0 || s.Plans[len(s.Plans)-1].Survivable
	switch {
	case o.Kept:
		h.updateReport()
		h.Logf("%s: no violation in %s (%d in total); %s",
			r.Label, quantity.Plural(len(s.Plans), "plan"), h.tally.Plans, h.Report.coverageSummary())
		if o.EndedEarly != "" {
			h.Logf("%s: ended early: %s", r.Label, o.EndedEarly)
		}
		return os.RemoveAll(r.Dir)
	case o.Stuck, o.Excused, o.FailedToRecover() && !survivable:
		// All faults have healed, so the store must recover even if they affected a majority.
		f.NotRecovered = true
		f.HostMayBeCause = o.Excused
		f.Cases = []search.Case{s.lastPlans(1), s.lastPlans(len(s.Plans))}
	case !o.HasVerdict():
		h.AddInconclusiveRun(&h.Report.Findings, r, o.Outcome)
		return nil
	}

	for i := range f.Cases {
		f.Cases[i].ToleratesFollowerLoss = o.WasFollowerAway
	}
	return h.QueueFailure(&h.Report.Findings, f)
}

// addCoverage adds the plans and the file operations of a run with a verdict to the coverage.
func (h *Hunter) addCoverage(s Session, r search.Round, o search.RunResult) error {
	s.Plans = s.PlansStartedBy(o.At) // Later plans ran against a store that was already broken, so they do not count.
	if err := h.tally.Add(s, run.FS(r.Dir), o.RareWork); err != nil {
		return err
	}
	h.Report.addLeaderOutages(o.Failovers)
	if ops, err := run.ReadFileOps(run.FS(r.Dir)); err == nil { // A run without triggers records no file operations.
		ops = slices.DeleteFunc(ops, func(op run.FileOp) bool {
			return !slices.Contains(h.Generator.replicas, op.Node) || op.Op == run.MissingFileOp
		})
		h.Report.FileOps = mergeFileOps(h.Report.FileOps, ops, o.Events)
		h.Generator.FileOps = h.Report.FileOps
	}
	return nil
}

// updateReport brings the report's search time and counts up to date.
func (h *Hunter) updateReport() {
	h.Report.SearchTime = int64(h.SearchTime())
	h.tally.writeTo(&h.Report, h.Generator.Cells())
}

// Store saves the report. It implements [search.Search].
func (h *Hunter) Store() {
	h.updateReport()
	h.Save(ReportFile, h.Report, h.Report.Runs > 0 || h.Report.HasRunsOrFailures())
}
