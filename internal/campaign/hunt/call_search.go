package hunt

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/seed"
	"brownout/internal/selector"
)

// A callSearch is the part of a hunt that injects faults into an application's calls. It learns the calls in a
// fault-free run, and tries each of callTemplates on each call. The hunt's other searches wait for
// that. It then combines the faults at random.
//
// Its runs have their own numbers and random stream, so they do not change the plans of the other runs.
type callSearch struct {
	runSeries
	load     plan.Load
	supports func(search.Fault) bool

	learningRuns int // number of fault-free runs of this invocation
	isLearning   bool
	claimed      map[callTrial]bool // the trials of the runs in progress
}

// A callTrial is one of callTemplates on one call.
type callTrial struct {
	call     Call
	template callTemplate
}

const (
	// The fault-free run lasts a quarter of the time limit, within these limits.
	minLearningTime = 2 * time.Second
	maxLearningTime = 10 * time.Second
	// maxLearningRuns is the number of fault-free runs without a result after which a hunt continues without calls.
	maxLearningRuns = 2
	// callPlansPerRun is lower than plansPerRun, since the read-backs at a run's end are what shows most bugs.
	callPlansPerRun = 8
)

// UseCalls makes the hunt inject those faults into the application's calls for which supports returns true. load is
// the scenario's load. UseCalls does nothing if the hunt is resumed and began without these faults.
func (h *Hunter) UseCalls(load plan.Load, supports func(search.Fault) bool) {
	if h.Report.Calls == nil && h.Report.Runs == 0 {
		h.Report.Calls = &CallCoverage{Calls: []LearnedCall{}}
	}
	if h.Report.Calls != nil {
		h.calls = &callSearch{
			runSeries: h.newRunSeries("calls", &h.Report.Calls.Runs), load: load, supports: supports,
			claimed: map[callTrial]bool{},
		}
	}
}

// next returns the next run for calls, or nil. c may be nil.
func (c *callSearch) next(running int) *search.Job {
	if c == nil || c.isLearning || running >= c.ParallelRuns() {
		return nil
	}
	if !c.Report.Calls.Learned && c.learningRuns < maxLearningRuns {
		return c.newLearningJob()
	}

	if trials := c.nextTrials(); len(trials) > 0 {
		return c.newTrialsJob(trials)
	}
	return c.newRandomJob()
}

// hasUntriedFaults reports whether the calls are still to be learned, or have faults that no run has begun. c may be
// nil.
func (c *callSearch) hasUntriedFaults() bool {
	if c == nil {
		return false
	}
	return c.isLearning || (!c.Report.Calls.Learned && c.learningRuns < maxLearningRuns) || len(c.nextTrials()) > 0
}

func (c *callSearch) newLearningJob() *search.Job {
	c.isLearning = true
	c.learningRuns++
	job := c.newFaultFreeJob(c.faultFreeCase(maxLearningTime), func(r search.Round, o search.RunResult) (bool, error) {
		c.isLearning = false
		c.countUnclearStorm(o)
		if o.HasVerdict() || len(o.Calls) > 0 {
			c.learn(o.Calls, r.Before)
			c.Logf("%s: %s", r.Label, c.Report.Calls.describeLearned())
		}
		return o.HasVerdict(), c.recordRun(Session{Case: c.Like}, r, o)
	})
	job.RecordCalls = true
	return job
}

// learn stores the calls that a fault-free run of the given length has recorded, and chooses their faults.
func (c *callSearch) learn(recorded []run.Call, length time.Duration) {
	coverage := c.Report.Calls
	coverage.Learned = true
	for _, call := range groupCalls(recorded, c.Like.Nodes, length) {
		switch {
		case call.Protocol == run.CallTLS:
			call.Skipped = skippedTLS
		case call.From == selector.Client && c.load.Retries == 0 && c.load.Tool == nil:
			call.Skipped = skippedClient
		default:
			call.Faults = c.faultsFor(call)
			if len(call.Faults) == 0 {
				call.Skipped = skippedUnsupported
			}
		}
		coverage.Calls = append(coverage.Calls, call)
	}
}

// faultsFor returns the names of the templates that apply to a call.
func (c *callSearch) faultsFor(call LearnedCall) (names []string) {
	for _, t := range callTemplates {
		// The load's own retries are bounded, and a rate that cannot be lowered would only repeat another template.
		isUseless := t.lightLoad && (call.From == selector.Client || t.loadRateFor(call, c.Like.Rate) == c.Like.Rate)
		if !isUseless && c.supports(t.faultOn(call, c.load.Timeout)) {
			names = append(names, t.name)
		}
	}
	return names
}

// nextTrials returns the trials of the next run, which all need the same load.
func (c *callSearch) nextTrials() []callTrial {
	var trials []callTrial
	for _, t := range callTemplates {
		for _, call := range c.Report.Calls.Calls {
			if trial := (callTrial{call.Call, t}); call.needs(t.name) && !c.claimed[trial] && c.isInShard(trial) {
				trials = append(trials, trial)
			}
		}
	}
	if len(trials) == 0 {
		return nil
	}
	ranks := map[callTrial]int{}
	for _, t := range trials {
		ranks[t] = c.rankOf(t)
	}
	slices.SortStableFunc(trials, func(a, b callTrial) int { return ranks[a] - ranks[b] })
	rate := c.loadRateOf(trials[0])
	trials = slices.DeleteFunc(trials, func(t callTrial) bool { return c.loadRateOf(t) != rate })
	return trials[:min(len(trials), callPlansPerRun)]
}

// rankOf returns a trial's place in the breadth-first order, which tries each template on all calls before the next.
// The load's own calls lag behind, because faults on them test no retry loop of the application. Second attempts come
// last.
func (c *callSearch) rankOf(t callTrial) int {
	rank := slices.Index(callTemplates, t.template)
	if t.call.From == selector.Client {
		rank += len(callTemplates) / 2
	}
	return rank + 2*len(callTemplates)*c.Report.Calls.find(t.call).Attempts[t.template.name]
}

// isInShard reports whether this shard runs a trial. Each shard learns the calls by itself, and one may miss a rare
// call, so the assignment does not depend on the other calls.
func (c *callSearch) isInShard(t callTrial) bool {
	index := slices.Index(callTemplates, t.template)
	return c.Campaign.Shard.Has(int(crc32.ChecksumIEEE([]byte(t.call.String()))>>1) + index)
}

func (c *callSearch) loadRateOf(t callTrial) int {
	return t.template.loadRateFor(*c.Report.Calls.find(t.call), c.Like.Rate)
}

// newTrialsJob returns the job that runs the trials, or nil if no time is left.
func (c *callSearch) newTrialsJob(trials []callTrial) *search.Job {
	var plans []Plan
	for _, t := range trials {
		f := t.template.faultOn(*c.Report.Calls.find(t.call), c.load.Timeout)
		plans = append(plans, Plan{Cell: callCell, Faults: []search.Fault{f}, Survivable: true})
	}
	job := c.newJob(plans, c.loadRateOf(trials[0]), func(covered []bool) {
		for i, t := range trials {
			delete(c.claimed, t)
			if i < len(covered) {
				c.Report.Calls.find(t.call).addAttempt(t.template.name, covered[i])
			}
		}
	})
	for _, t := range trials {
		c.claimed[t] = job != nil
	}
	return job
}

// newRandomJob returns a job with random plans, or nil if no call can be hit or no time is left.
func (c *callSearch) newRandomJob() *search.Job {
	coverage := c.Report.Calls
	calls := slices.DeleteFunc(slices.Clone(coverage.Calls),
		func(call LearnedCall) bool { return call.Skipped != "" || call.isUnreachable() })
	stream := fmt.Sprintf("hunt %d calls", c.Campaign.Shard.GlobalIndex(coverage.RandomRuns))
	r := sampler{seed.Stream(c.Generator.Seed, stream)}
	var plans []Plan
	for i := 0; i < callPlansPerRun && len(calls) > 0; i++ {
		if p := r.randomCallPlan(calls, c.load.Timeout, c.supports); len(p.Faults) > 0 {
			plans = append(plans, p)
		}
	}
	job := c.newJob(plans, c.Like.Rate, func([]bool) {})
	if job != nil {
		coverage.RandomRuns++
	}
	return job
}

// newJob returns the job that runs the plans under a load of the given rate, or nil if no time is left. When the run
// has ended, record learns for each plan that counts as tried whether it has covered its call.
func (c *callSearch) newJob(plans []Plan, rate int, record func(covered []bool)) *search.Job {
	warmup := warmupTime
	if rate < c.Like.Rate {
		warmup = lightLoadWarmup
	}
	if len(plans) == 0 || !c.CanStartTrial(warmup+plans[0].length()+search.NodeCheckTime) {
		return nil
	}

	like := c.Like
	like.Rate = rate
	like.Expect = slices.Concat(like.Expect, slices.Sorted(maps.Values(like.CallExpectations())))
	s := newSessionAfter(warmup, like, plans)
	return c.newSessionJob(s, func(r search.Round, o search.RunResult) (bool, error) {
		c.countUnclearStorm(o)
		return o.HasVerdict() || o.Excused, c.recordCallRun(s.withStartedPlans(o.Events), r, o, record)
	})
}

func (c *callSearch) countUnclearStorm(o search.RunResult) {
	if o.MayHideStorm {
		c.Report.Calls.UnclearStormRuns++
	}
}

// recordCallRun adds a finished run to the report. The plans after a failure do not count as tried.
func (c *callSearch) recordCallRun(s Session, r search.Round, o search.RunResult, record func(covered []bool)) error {
	at := o.At
	if o.LostFrom > 0 { // the read-backs find a loss only at the run's end
		at = min(at, o.LostFrom)
	}
	s.Expect = c.Like.ExpectationsToReproduce(o.Kind)
	tried := s
	if hasFailed := o.Excused || (o.HasVerdict() && !o.Kept); hasFailed && len(s.Plans) > 0 {
		tried.Plans = s.Plans[:s.planNearest(at)+1]
	}
	covered := make([]bool, len(tried.Plans))
	for i := range covered {
		covered[i] = o.HasVerdict() && hasHitRequests(o.Events, s.mainFaultIDs[i])
	}
	record(covered)
	if o.HasVerdict() {
		if err := c.tally.Add(tried, run.FS(r.Dir), o.RareWork); err != nil {
			return err
		}
	}
	f := search.Failure{Finding: o.Finding(r.Dir, c.SearchTime(), c.tally.Plans), Seed: r.Seed}
	f.Cases = s.callSuspects(at)
	f.Call = search.CallsOf(tried.lastPlans(1).Faults)
	return c.recordOutcome(tried, r, o, f)
}

// hasHitRequests reports whether a request fault was verified, which requires that it hit a request of the application.
func hasHitRequests(events []run.Event, fault string) bool {
	for _, e := range slices.Backward(events) {
		if e.Type == run.FaultMeasured && e.Fault == fault {
			return search.IsFaultVerified(e)
		}
	}
	return false
}
