package hunt

import (
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/campaign/search"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A graphSearch is the part of a hunt that injects link graphs. It tries each graph once, in a fixed order, and then
// repeats them now and then. A graph in which a connected majority makes no progress is injected again for longer, on a
// new cluster. Only that long run can report a stall.
//
// Its runs have their own numbers and use no random numbers, so they do not change the plans of the other runs.
type graphSearch struct {
	runSeries
	graphs []Graph // the graphs of this shard
	// failoverTime is the time without a write that a long run must show for a stall.
	failoverTime time.Duration

	claimed    map[string]bool // the names of the graphs in the runs in progress
	longTries  map[string]int  // the number of long runs that this invocation has started, by graph
	isRetrying bool            // whether a graph's second or third long run is in progress
	nextRepeat int             // the value of Hunter.runsStarted from which covered graphs may be repeated
}

const (
	graphsPerRun = 5
	// runsBetweenRepeats is the number of other runs between two runs that repeat covered graphs.
	runsBetweenRepeats = 3
	// maxGraphTries limits the tries for covering a graph, and an invocation's tries for confirming its stall.
	maxGraphTries = 3
	// graphMargin is the time by which a graph outlasts the recovery timeout, so that progress can show.
	graphMargin = 2 * time.Second
	// minLongGraphLength leaves time for several elections, even in a store whose timeouts are unknown.
	minLongGraphLength = 20 * time.Second
)

// UseGraphs makes the hunt inject link graphs. failoverTime is how long the store may need to replace its leader, or 0
// if that is unknown. UseGraphs does nothing if the hunt is resumed and began without graphs.
func (h *Hunter) UseGraphs(graphs []Graph, failoverTime time.Duration) {
	if len(graphs) == 0 || (h.Report.Graphs == nil && h.Report.Runs > 0) {
		return
	}
	if h.Report.Graphs == nil {
		h.Report.Graphs = &GraphCoverage{}
	}
	g := &graphSearch{
		runSeries:    h.newRunSeries("graphs", &h.Report.Graphs.Runs),
		failoverTime: max(failoverTime, h.Like.Recover, search.MinRecoveryTimeout),
		claimed:      map[string]bool{}, longTries: map[string]int{},
	}
	for i, graph := range graphs {
		h.Report.Graphs.find(graph.Name) // A shard lists all graphs, so that a merge shows those of a missing shard.
		if h.Campaign.Shard.Has(i) || len(graphs) < h.Campaign.Shard.Count {
			g.graphs = append(g.graphs, graph)
		}
	}
	h.graphSearch = g
}

// next returns the next run for graphs, or nil. g may be nil.
func (g *graphSearch) next(running int) *search.Job {
	if g == nil || running >= g.ParallelRuns() || g.isRetrying || g.calls.hasUntriedFaults() {
		return nil
	}
	needsLongRun := func(r *GraphResult) bool { return r.Suspected && g.longTries[r.Name] < maxGraphTries }
	for _, graph := range g.unclaimed(needsLongRun) {
		if job := g.newJob([]Graph{graph}, true); job != nil {
			// A long run mostly ends undecided because the host is busy, so no other graph starts during the next.
			g.isRetrying = g.longTries[graph.Name] > 0
			g.longTries[graph.Name]++
			return job
		}
	}
	graphs := g.unclaimed(func(r *GraphResult) bool { return !r.isCovered() && r.Tries < maxGraphTries })
	if len(graphs) == 0 && (!g.hasRandomPlans() || g.runsStarted >= g.nextRepeat) {
		graphs = g.unclaimed(func(*GraphResult) bool { return true })
		if len(graphs) < min(graphsPerRun, len(g.graphs)) { // too few to be worth a cluster
			return nil
		}
	}
	return g.newJob(graphs[:min(len(graphs), graphsPerRun)], false)
}

// unclaimed returns the graphs that no run is injecting and whose result is wanted, with the fewest tries first.
func (g *graphSearch) unclaimed(isWanted func(*GraphResult) bool) []Graph {
	results := g.Report.Graphs
	graphs := slices.DeleteFunc(slices.Clone(g.graphs), func(graph Graph) bool {
		return g.claimed[graph.Name] || !isWanted(results.find(graph.Name))
	})
	slices.SortStableFunc(graphs, func(a, b Graph) int {
		return results.find(a.Name).Tries - results.find(b.Name).Tries
	})
	return graphs
}

// shortLength returns how long a graph with a connected majority lasts, unless it is to confirm a stall.
func (g *graphSearch) shortLength() time.Duration {
	return max(g.Like.Recover, search.MinRecoveryTimeout) + graphMargin
}

// session returns the run that injects the graphs one after another.
func (g *graphSearch) session(graphs []Graph, isLong bool) Session {
	like := g.Like
	recovery := max(like.Recover, search.MinRecoveryTimeout)
	var plans []Plan
	for _, graph := range graphs {
		length := g.shortLength()
		if isLong {
			length = max(2*g.failoverTime, minLongGraphLength)
		} else if !graph.hasMajority {
			length = search.MaxFaultLength
		}
		p := graph.Plan(length)
		plans = append(plans, p)
		// TCP doubles the time between retransmissions, so a connection may stay silent for as long as it was cut.
		like.Recover = max(like.Recover, recovery+p.length())
	}
	return NewSession(like, plans)
}

// newJob returns the job that injects the graphs, or nil if there are none or no time is left.
func (g *graphSearch) newJob(graphs []Graph, isLong bool) *search.Job {
	if len(graphs) == 0 {
		return nil
	}
	s := g.session(graphs, isLong)
	isRequired := !g.hasRandomPlans() && g.started == 0
	if !isRequired && !g.hasTimeFor(s) {
		return nil
	}
	for _, graph := range graphs {
		g.claimed[graph.Name] = true
	}
	g.nextRepeat = g.runsStarted + runsBetweenRepeats

	job := g.newSessionJob(s, func(r search.Round, o search.RunResult) (bool, error) {
		g.isRetrying = g.isRetrying && !isLong
		for _, graph := range graphs {
			delete(g.claimed, graph.Name)
		}
		return o.HasVerdict() || o.Excused, g.recordGraphRun(s, graphs, isLong, r, o)
	})
	job.RunsToEnd = g.ContinueAfterFinding // A store that is not linearizable can still stall.
	return job
}

// recordGraphRun adds the outcome of each graph that a run has begun to the report, and then the run itself.
func (g *graphSearch) recordGraphRun(s Session, graphs []Graph, isLong bool, r search.Round, o search.RunResult) error {
	hasStall := false
	for _, trial := range search.StartedTrials(o.Events) {
		if o.HasVerdict() && o.Broken != search.Safety && trial.Start > o.At {
			break // The store was already down.
		}
		graph := graphs[trial.Trial]
		p := partitionOf(s.mainFaultIDs[trial.Trial], r, o)
		if p.Outcome == run.MajorityStalled && p.FinalGap < int64(g.failoverTime) {
			p.Outcome = run.ProgressUnknown
			p.Why += "; that is less than the recovery timeout"
		}
		g.Report.Graphs.find(graph.Name).addTry(p, isLong)
		if isLong && p.Outcome == run.MajorityStalled {
			hasStall = true
			if err := g.addStall(graph, p, r); err != nil {
				return err
			}
		}
	}
	return g.recordRunWithStall(s, r, o, hasStall)
}

// partitionOf returns the longest period of a run's partition fault. Its outcome is unknown if the run has no verdict,
// or stopped during the fault.
func partitionOf(fault string, r search.Round, o search.RunResult) run.Partition {
	unknown := run.Partition{Outcome: run.ProgressUnknown, Reason: run.FaultUnmeasured, Why: "it was not injected"}
	longest := unknown
	for _, p := range o.Partitions {
		if slices.Contains(p.Faults, fault) && p.Length() > longest.Length() {
			longest = p
		}
	}
	stoppedEarly := slices.ContainsFunc(o.Events, func(e run.Event) bool {
		return e.Type == run.ViolationFound && e.T <= longest.End && !r.RunsToEnd
	})
	if stoppedEarly || !o.HasVerdict() {
		unknown.Why = "its run ended early or had no verdict: " + o.Why
		return unknown
	}
	return longest
}

// addStall reports a confirmed stall, and writes the case of its run as a scenario that expects progress.
func (g *graphSearch) addStall(graph Graph, p run.Partition, r search.Round) error {
	stall := Stall{
		Graph: graph.Name, Cut: p.Cut, Majority: p.Majority, Length: p.FinalGap,
		Leaders: append(run.Reigns{}, p.Leaders...), Why: p.Why, Run: r.Dir,
	}
	stall.restoreTimeline()

	expectation := fmt.Sprintf("%s during f%d", expect.MajorityProgresses, len(r.Faults))
	comment := fmt.Sprintf("Found by brownout hunt: a connected majority stalls. This is not a violation.\nGraph: %s",
		graph.Name)
	file, err := g.saveStall(stall, r, expectation, comment)
	g.Logf("%s: stall: %s: no write for %s; saved in %s", r.Label, graph.Name, quantity.Time(p.FinalGap), file)
	return err
}
