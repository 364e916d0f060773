package hunt

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A codeSearch is the part of a hunt that holds functions. It learns them in a fault-free run, and holds each briefly
// in each role, many on one cluster. If requests fail at the end of a hold, it is repeated for longer on a new cluster.
// Only that long run can report a stall. At last the other holds get a long run too, since a queue may fill slowly.
type codeSearch struct {
	runSeries
	options CodeOptions
	pools   []nodePool
	// failoverTime is how long requests must keep failing for a stall.
	failoverTime time.Duration
	judgeHolds   func(search.Round, []run.Event) (map[string]holdResult, error)

	claimed   map[*Hold]bool // the holds of the runs in progress
	longTries map[*Hold]int  // the number of long runs that this invocation has started
}

// CodeOptions describes the store and the load to [Hunter.UseCode].
type CodeOptions struct {
	FailoverTime time.Duration // how long the store may need to replace its leader; 0 if that is unknown
	Timeout      time.Duration // of a request
	Rate         int           // operations per second during the holds; 0 keeps the scenario's rate
	Supports     func(search.Fault) bool
}

// A nodePool is a set of nodes that run the same program, and the roles in which its functions are held.
type nodePool struct{ nodes, roles []string }

const (
	holdsPerRun     = 10
	shortHoldLength = 4 * time.Second
	// extraCodeJobs is the number of runs that a hunt adds for functions, if the host has capacity. A stalled cluster is
	// nearly idle.
	extraCodeJobs = 5
	// maxHoldTries limits the tries for covering a hold, and an invocation's tries for confirming its stall.
	maxHoldTries = 2
)

var codeCell = Cell{Family: "code", Role: roleOneNode, ClusterState: clusterStates[0].name}

// UseCode makes the hunt hold functions, if the host and the target support that.
func (h *Hunter) UseCode(opt CodeOptions) {
	pools := findNodePools(h.Like.Nodes, func(role string) bool {
		example := Hold{Function: "main", Role: role}
		return opt.Supports(example.fault(shortHoldLength))
	})
	if pools == nil {
		return
	}

	h.Report.Code = cmp.Or(h.Report.Code, &CodeCoverage{Holds: []Hold{}})
	h.code = &codeSearch{
		runSeries: h.newRunSeries("code", &h.Report.Code.Runs), options: opt, pools: pools,
		failoverTime: max(cmp.Or(opt.FailoverTime, minLongGraphLength/2), h.Like.Recover, search.MinRecoveryTimeout),
		claimed:      map[*Hold]bool{}, longTries: map[*Hold]int{},
	}
	h.code.judgeHolds = h.code.judgeRecordedHolds
}

// findNodePools returns the first replica set if it has a leader, and each group of the other nodes. The first node of
// such a group stands for it.
func findNodePools(nodes plan.Layout, supports func(role string) bool) (pools []nodePool) {
	left := nodes.Where(func(n plan.Node) bool { return !n.Job })
	replicas := nodes.InSet(nodes.Sets()[0]).Names()
	if len(replicas) > 1 && supports(roleLeader) && supports(roleFollower) {
		pools = []nodePool{{replicas, []string{roleLeader, roleFollower}}}
		left = left.Where(func(n plan.Node) bool { return !slices.Contains(replicas, n.Name) })
	}

	for _, node := range left {
		group := left.Where(func(n plan.Node) bool { return n.Group == node.Group }).Names()
		if group[0] == node.Name && supports(node.Name) {
			pools = append(pools, nodePool{group, group[:1]})
		}
	}
	return pools
}

func (h *Hold) fault(length time.Duration) search.Fault {
	on := h.Role
	if on == roleFollower {
		on = "one follower"
	}
	params := fmt.Sprintf("on: %s, function: %q, add: 1h", on, h.Function)
	return search.Fault{For: length, Kind: plan.CodeDelay, Params: search.Params(params)}
}

// next returns the next run for functions, or nil. c may be nil.
func (c *codeSearch) next(running int) *search.Job {
	if c == nil {
		return nil
	}
	if len(c.Report.Code.Holds) == 0 {
		if running > 0 || !c.CanStartTrial(0) {
			return nil
		}
		return c.newLearningJob()
	}

	isSuspect := func(h *Hold) bool { return h.Outcome == HoldSuspected && c.longTries[h] < maxHoldTries }
	isUncovered := func(h *Hold) bool { return !h.isCovered() && h.Tries < maxHoldTries }
	lacksLongRun := func(h *Hold) bool { return h.wasReached() && h.Outcome != HoldExited && h.LongTries == 0 }

	job := c.newJob(c.unclaimed(isSuspect, 1), true)
	if job == nil {
		job = c.newJob(c.unclaimed(isUncovered, c.batchSize()), false)
	}
	if job == nil {
		job = c.newJob(c.unclaimed(lacksLongRun, 1), true)
	}
	return job
}

// batchSize returns the number of short holds of the next run. It leaves time to confirm their stalls, if possible.
func (c *codeSearch) batchSize() int {
	spare := c.Left() - 2*c.failoverTime
	return min(max(int(spare/(4*shortHoldLength)), 2), holdsPerRun)
}

// unclaimed returns the first few wanted holds of this shard that no run is injecting. Each shard learns the functions
// by itself, so a function's shard does not depend on the others.
func (c *codeSearch) unclaimed(isWanted func(*Hold) bool, limit int) (holds []*Hold) {
	for i := range c.Report.Code.Holds {
		h := &c.Report.Code.Holds[i]
		isInShard := c.Campaign.Shard.Has(int(crc32.ChecksumIEEE([]byte(h.Function)) >> 1))
		if isInShard && !c.claimed[h] && isWanted(h) {
			holds = append(holds, h)
		}
	}
	return holds[:min(len(holds), limit)]
}

// session returns the run that injects the holds one after another.
func (c *codeSearch) session(holds []*Hold, length time.Duration) Session {
	like := c.Like
	like.Rate = cmp.Or(c.options.Rate, like.Rate)
	like.Recover = max(like.Recover, c.options.FailoverTime) // the heal may start an election

	var plans []Plan
	for _, h := range holds {
		hitsMinority := len(c.pools[0].nodes) > 2 && slices.Contains(c.pools[0].roles, h.Role)
		plans = append(plans, Plan{Cell: codeCell, Faults: []search.Fault{h.fault(length)}, Survivable: hitsMinority})
	}
	return NewSession(like, plans)
}

// newJob returns the job that injects the holds, or nil if there are none or no time is left.
func (c *codeSearch) newJob(holds []*Hold, isLong bool) *search.Job {
	if len(holds) == 0 {
		return nil
	}
	length := shortHoldLength
	if isLong { // A second try is longer, because the stall may have begun late.
		length = 2 * c.failoverTime << min(c.longTries[holds[0]], 1)
	}
	s := c.session(holds, length)
	if !c.hasTimeFor(s) {
		return nil
	}

	for _, h := range holds {
		c.claimed[h] = true
		if isLong {
			c.longTries[h]++
		}
	}
	job := c.newSessionJob(s, func(r search.Round, o search.RunResult) (bool, error) {
		for _, h := range holds {
			delete(c.claimed, h)
		}
		beganHold := search.StartedTrials(o.Events) != nil
		return beganHold && (o.HasVerdict() || o.Excused || o.ExitedUnderTracer), c.recordHolds(s, holds, isLong, r, o)
	})
	job.RunsToEnd = c.ContinueAfterFinding // A store that is not linearizable can still stall.
	job.NeedsReport = isLong
	return job
}

// recordHolds adds the outcome of each hold that a run has begun to the report, and then the run itself.
func (c *codeSearch) recordHolds(s Session, holds []*Hold, isLong bool, r search.Round, o search.RunResult) (err error) {
	var results map[string]holdResult
	if o.HasVerdict() || o.Excused || o.ExitedUnderTracer {
		if results, err = c.judgeHolds(r, o.Events); err != nil {
			return fmt.Errorf("%s: %w", r.Dir, err)
		}
	}

	hasStall := false
	trials := search.StartedTrials(o.Events)
	exit := search.FirstUnexpectedExit(o.Events)
	for i, trial := range trials {
		result, isJudged := results[s.mainFaultIDs[trial.Trial]]
		endsAfterExit := exit != nil && (i == len(trials)-1 || trials[i+1].Start > exit.T)
		if endsAfterExit {
			result = holdResult{outcome: HoldExited, why: exit.Node + " exited in " + filepath.Base(r.Dir)}
		} else if !isJudged {
			result = holdResult{outcome: HoldUnknown, why: "its run had no verdict: " + o.Why}
		}

		h := holds[trial.Trial]
		h.addTry(result, int64(r.Faults[0].For), isLong)
		if result.outcome == HoldUnknown && isJudged {
			c.Logf("%s: %s: %s", r.Label, h, result.why)
		}
		if h.Outcome == HoldStalled {
			hasStall = true
			if err := c.addStall(h, result, r, o); err != nil {
				return err
			}
		}
		if endsAfterExit {
			break
		}
	}
	return c.recordRunWithStall(s, r, o, hasStall)
}

// addStall reports a confirmed stall.
func (c *codeSearch) addStall(h *Hold, result holdResult, r search.Round, o search.RunResult) error {
	stall := Stall{
		Function: h.Function, Role: h.Role, Loop: h.Loop, Node: result.node, Clients: result.clients,
		Operations: result.outage.kinds(), Length: result.outage.Length(), FailoverTime: int64(c.failoverTime),
		Majority: []string{}, Leaders: result.leaders, Why: result.why, Run: r.Dir,
		Timeline: search.NewTimeline(o.Events, search.Outcome{At: result.outage.End}),
	}
	comment := fmt.Sprintf("Found by brownout hunt: clients stall while a function is held. This is not a violation.\n"+
		"Held: %s\nSeen: %s", h, result.why)

	file, err := c.saveStall(stall, r, c.expectationAgainst(result, r.Faults[0].For), comment)
	c.Logf("%s: stall: %s; saved in %s", r.Label, h, file)
	return err
}

// expectationAgainst returns an expectation that a stall misses, and that a timely failover meets.
func (c *codeSearch) expectationAgainst(stall holdResult, length time.Duration) string {
	failures := stall.outage.failures
	kind := slices.MaxFunc(stall.outage.kinds(), func(a, b string) int { return failures[a] - failures[b] })
	switch {
	case stall.clients == leaderClients: // Few requests fail, because the clients avoid the node.
		return "leader_changes during f1 > 0"
	case c.options.Timeout > c.failoverTime:
		return fmt.Sprintf("max(%s) during f1 < %s", kind, quantity.Duration(c.failoverTime))
	}
	return fmt.Sprintf("errors(%s) during f1 < %d%%", kind, int(100*c.failoverTime/length))
}
