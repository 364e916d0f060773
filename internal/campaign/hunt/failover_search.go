package hunt

import (
	"cmp"
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// A failoverSearch is the part of a hunt that injects failover plans. It measures how long the store takes to replace
// its leader, and gives the outages of later runs a length to match.
type failoverSearch struct {
	runSeries
	planner *failoverPlanner
}

const (
	// Replicas are compared at the end of a run, so the first runs are short.
	minFailoverPlansPerRun = 2
	maxFailoverPlansPerRun = 8

	// assumedFailoverTime applies until a run has measured one.
	assumedFailoverTime = 2 * time.Second
	// maxOutageLength is the outage after which a store counts as one that does not replace its leader.
	maxOutageLength = 30 * time.Second
	// outageLengthStep rounds the length, so that a seed usually gives the same plans although the measurements vary.
	outageLengthStep = 500 * time.Millisecond
	maxFailoverTimes = 31

	minLightRate = 30 // operations per second
)

// FailoverCoverage holds what the outages of a hunt's failover plans have shown.
type FailoverCoverage struct {
	Runs    int `json:"runs"`    // number of runs of failover plans, which [Report.Runs] includes
	Outages int `json:"outages"` // number of outages of the leader that lasted for their planned time
	// Completed counts the outages that ended in a failover; see [run.Failovers].
	Completed int `json:"completed"`
	// Times has the election times of the latest outages. One without a failover counts with twice its length.
	Times []time.Duration `json:"times_ns"`
	// ChangedTimeouts is the result of [run.ChangedTimeouts] for these runs.
	ChangedTimeouts string `json:"changed_timeouts,omitempty"`
}

func (c *FailoverCoverage) numRuns() int {
	if c == nil {
		return 0
	}
	return c.Runs
}

// plus returns the coverage of two shards. Either may be nil.
func (c *FailoverCoverage) plus(other *FailoverCoverage) *FailoverCoverage {
	if c == nil || other == nil {
		return cmp.Or(c, other)
	}
	return &FailoverCoverage{
		Runs:      c.Runs + other.Runs,
		Outages:   c.Outages + other.Outages,
		Completed: c.Completed + other.Completed,
		Times:     slices.Concat(c.Times, other.Times),

		ChangedTimeouts: cmp.Or(c.ChangedTimeouts, other.ChangedTimeouts),
	}
}

func (c *FailoverCoverage) medianTime() time.Duration {
	if len(c.Times) == 0 {
		return assumedFailoverTime
	}
	return stats.Quantile(c.Times, 0.5)
}

// outageLength leaves time for an election that is slower than most, and for the new leader's first writes.
func (c *FailoverCoverage) outageLength() time.Duration {
	length := c.medianTime() * 3 / 2
	if c.Completed == 0 && c.Outages > 0 {
		length = slices.Max(c.Times)
	}
	return length.Round(outageLengthStep) + outageLengthStep
}

// add records a run's outages that ended in a failover, or lasted for at least minLength.
func (c *FailoverCoverage) add(outages []run.LeaderOutage, minLength time.Duration) {
	for _, outage := range outages {
		took := 2 * time.Duration(outage.Length)
		if outage.IsFailover {
			took = time.Duration(outage.ElectionTime)
			if c.Completed == 0 { // The times so far are guesses, which must not make later outages too short again.
				for i := range c.Times {
					c.Times[i] = max(c.Times[i], took)
				}
			}
			c.Completed++
		} else if time.Duration(outage.Length) < minLength {
			continue
		}

		c.Outages++
		c.Times = append(c.Times[max(0, len(c.Times)-maxFailoverTimes+1):], took)
	}
}

// UseFailovers makes the hunt inject failover plans and races, if the target has a leader. It does nothing in a resumed
// hunt that began without failover plans.
func (h *Hunter) UseFailovers() {
	planner := h.Generator.newFailoverPlanner()
	if planner == nil || (h.Report.Failovers == nil && h.Report.Runs > 0) {
		return
	}

	h.Report.Failovers = cmp.Or(h.Report.Failovers, &FailoverCoverage{Times: []time.Duration{}})
	h.failovers = &failoverSearch{runSeries: h.newRunSeries("failovers", &h.Report.Failovers.Runs), planner: planner}
	h.races = h.newRaceSearch(*planner)
}

// hasStarted reports whether a run of failover plans has started. f may be nil.
func (f *failoverSearch) hasStarted() bool { return f != nil && f.started > 0 }

// isInDoubt reports whether the store may never replace its leader. One run at a time then tries longer outages.
func (f *failoverSearch) isInDoubt() bool {
	return f.Report.Failovers.Runs > 0 && f.Report.Failovers.Completed == 0
}

// next returns the next run of failover plans, or nil. f may be nil.
func (f *failoverSearch) next(running int) *search.Job {
	if f == nil || f.calls.hasUntriedFaults() {
		return nil
	}
	length := f.Report.Failovers.outageLength()
	if f.isInDoubt() && (running > 0 || length > maxOutageLength) {
		return nil
	}

	s := f.session(f.Campaign.Shard.GlobalIndex(f.started), min(length, maxOutageLength))
	if !f.hasTimeFor(s) {
		return nil
	}

	return f.newSessionJob(s, func(r search.Round, o search.RunResult) (bool, error) {
		if o.Failovers != nil {
			f.Report.Failovers.add(o.Failovers.List, length*9/10)
			f.Report.Failovers.ChangedTimeouts = run.ChangedTimeouts(o.Stores)
		}
		return o.HasVerdict() || o.Excused, f.recordRun(s.withStartedPlans(o.Events), r, o)
	})
}

func (f *failoverSearch) session(number int, outageLength time.Duration) Session {
	count := min(minFailoverPlansPerRun+f.started/4, maxFailoverPlansPerRun)
	if f.isInDoubt() {
		count = 1
	}

	like := f.baseCase(number, outageLength)
	plans := steerPlans(&f.Report.Findings, number, like, f.planner.draw(number, count, outageLength))
	if hasLightLoad := number%3 == 1; hasLightLoad {
		like.Rate = lightRate(like.Rate)
	}
	return NewSession(like, plans)
}

// baseCase returns the settings of a run whose outages have the given length.
func (f *failoverSearch) baseCase(number int, outageLength time.Duration) search.Case {
	// TCP and many stores double the time between retries, so a node may stay behind for as long as it was cut off.
	like, _ := f.caseOfRun(number)
	like.Recover = max(like.Recover, search.MinRecoveryTimeout) + max(longLag, 2*outageLength)
	return like
}

// lightRate returns a rate at which a node that returns is repaired from the log. Under the full load, it may always
// need a snapshot.
func lightRate(rate int) int { return min(rate, max(rate/3, minLightRate)) }
