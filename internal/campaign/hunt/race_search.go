package hunt

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
	"brownout/internal/seed"
)

// A raceSearch is the part of a hunt that runs races, one on each cluster; see race_plans.go. It begins once the
// failover plans have measured a failover.
type raceSearch struct {
	runSeries
	planner *failoverPlanner

	isLearning   bool
	learningRuns int // of this invocation
	holdsStarted int // including those of earlier invocations
}

// maxLeaderFunctions is about as many as a hunt of a quarter of an hour holds.
const maxLeaderFunctions = 60

// RaceCoverage counts the races in runs with a verdict whose faults were all verified.
type RaceCoverage struct {
	Runs        int `json:"runs"` // which [Report.Runs] includes
	Bursts      int `json:"bursts"`
	Holds       int `json:"holds"`
	Transfers   int `json:"transfers"`
	LateReplies int `json:"late_replies"`

	// Functions run only on the leader, and are held in this order.
	Functions []string `json:"functions,omitempty"`
	// Held lists those of them whose race counts.
	Held []string `json:"held,omitempty"`
	// NextHold counts the holds of all runs that have ended, so that a resumed hunt continues with the next function.
	NextHold int `json:"next_hold"`
}

func (c *RaceCoverage) numRuns() int {
	if c == nil {
		return 0
	}
	return c.Runs
}

// plus returns the coverage of two shards. Either may be nil.
func (c *RaceCoverage) plus(other *RaceCoverage) *RaceCoverage {
	if c == nil || other == nil {
		return cmp.Or(c, other)
	}
	return &RaceCoverage{
		Runs:        c.Runs + other.Runs,
		Bursts:      c.Bursts + other.Bursts,
		Holds:       c.Holds + other.Holds,
		Transfers:   c.Transfers + other.Transfers,
		LateReplies: c.LateReplies + other.LateReplies,
		Functions:   union(c.Functions, other.Functions),
		Held:        union(c.Held, other.Held),
	}
}

// union returns a, followed by the names that only b has.
func union(a, b []string) []string {
	return slices.Concat(a, slices.DeleteFunc(slices.Clone(b), func(name string) bool { return slices.Contains(a, name) }))
}

// newRaceSearch returns nil if the hunt may inject no race.
func (h *Hunter) newRaceSearch(planner failoverPlanner) *raceSearch {
	if !slices.ContainsFunc(raceRotation, planner.supportsRace) {
		return nil
	}

	h.Report.Races = cmp.Or(h.Report.Races, &RaceCoverage{})
	return &raceSearch{
		runSeries:    h.newRunSeries("races", &h.Report.Races.Runs),
		planner:      &planner,
		holdsStarted: h.Report.Races.NextHold,
	}
}

// next returns the next race, or the run that finds the leader's functions. It returns nil if r is nil.
func (r *raceSearch) next(int) *search.Job {
	if r == nil || r.Report.Failovers.Completed == 0 {
		return nil
	}

	functions := r.Report.Races.Functions
	mayLearn := !r.isLearning && r.learningRuns < maxLearningRuns && r.planner.supportsRace(holdRace)
	if len(functions) == 0 && mayLearn {
		return r.newLearningJob()
	}

	kinds := slices.DeleteFunc(slices.Clone(raceRotation), func(kind raceKind) bool {
		return (kind == holdRace && len(functions) == 0) || !r.planner.supportsRace(kind)
	})
	if len(kinds) == 0 {
		return nil
	}
	return r.newRaceJob(kinds[r.started%len(kinds)])
}

// newRaceJob returns the run of one race, or nil if no time is left.
func (r *raceSearch) newRaceJob(kind raceKind) *search.Job {
	number := r.Campaign.Shard.GlobalIndex(r.started)
	planner := r.planner
	planner.sampler = sampler{seed.Stream(planner.Seed, fmt.Sprint("hunt races ", number))}
	planner.outageLength = min(r.Report.Failovers.outageLength(), maxOutageLength)
	like := r.failovers.baseCase(number, planner.outageLength)

	var race Plan
	var function string
	switch kind {
	case burstRace:
		race = planner.burst()
	case holdRace:
		functions := r.Report.Races.Functions
		function = functions[r.Campaign.Shard.GlobalIndex(r.holdsStarted)%len(functions)]
		race = planner.hold(function)
		like.Rate = lightRate(like.Rate)
	case transferRace:
		race = planner.transfers()
	case lateReplyRace:
		race = planner.lateReplies()
	}

	s := NewSession(like, []Plan{race})
	if !r.hasTimeFor(s) {
		return nil
	}
	if kind == holdRace {
		r.holdsStarted++
	}

	return r.newSessionJob(s, func(round search.Round, o search.RunResult) (bool, error) {
		r.Report.Races.add(kind, function, o.HasVerdict() && areAllFaultsVerified(race, o.Events))
		return o.HasVerdict() || o.Excused || o.ExitedUnderTracer, r.recordRun(s.withStartedPlans(o.Events), round, o)
	})
}

// areAllFaultsVerified reports whether a race took place. Any one of its faults alone is an ordinary plan.
func areAllFaultsVerified(race Plan, events []run.Event) bool {
	verified := map[string]bool{}
	for _, e := range events {
		if search.IsFaultVerified(e) {
			verified[e.Fault] = true
		}
	}

	faults, _ := search.SplitFaultsAndActions(race.Faults)
	return len(verified) == len(faults)
}

func (c *RaceCoverage) add(kind raceKind, function string, isVerified bool) {
	if kind == holdRace {
		c.NextHold++
	}
	if !isVerified {
		return
	}

	switch kind {
	case burstRace:
		c.Bursts++
	case holdRace:
		c.Holds++
		c.Held = union(c.Held, []string{function})
	case transferRace:
		c.Transfers++
	case lateReplyRace:
		c.LateReplies++
	}
}

// newLearningJob returns the run whose stacks supply the leader's functions, or nil if no time is left.
func (r *raceSearch) newLearningJob() *search.Job {
	if !r.CanStartTrial(2 * leaderSamplingTime) {
		return nil
	}
	r.isLearning = true
	r.learningRuns++

	var programs nodePrograms
	s := NewSession(r.Like, []Plan{r.planner.sampling()})
	job := r.newSessionJob(s, func(round search.Round, o search.RunResult) (bool, error) {
		r.isLearning = false
		samples, _ := readStackSamples(round.Dir) // Without stacks, the summary says that no function was held.
		r.Report.Races.Functions = leaderFunctions(samples, o.Events, r.planner.replicas, programs.holdableName)
		return o.HasVerdict(), r.recordRun(s, round, o)
	})
	job.RecordStacks = true
	job.InspectProcesses = programs.add
	return job
}

// leaderFunctions returns the functions that only the leader was seen to call, the most promising first.
func leaderFunctions(
	samples []run.StackSample, events []run.Event, replicas []string, holdableName func(node, function string) string,
) []string {
	pool := nodePool{replicas, []string{roleLeader, roleFollower}}
	ofLeader := findCandidates(samples, pool.nodesIn(roleLeader, events))
	for name := range findCandidates(samples, pool.nodesIn(roleFollower, events)) {
		delete(ofLeader, name)
	}

	var names []string
	for f := range ofLeader.ranked() {
		if isPromising := f.weight() == 1; !isPromising || len(names) == maxLeaderFunctions {
			continue
		}
		if name := holdableName(f.node, f.name); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
