package server

import (
	"fmt"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
	"brownout/kvserver"
)

const (
	// minExtendedHolds is how many longer holds a verdict needs, if lock.hold extends only a share of them.
	minExtendedHolds = 4

	// minConvoyRoundFraction is the fraction of its rounds that lock.convoy must run. A late round delays the next one.
	minConvoyRoundFraction = 0.75
	// A convoy had an effect if all requests together waited for this fraction of one round.
	minConvoyWaitFraction = 0.25
)

// A lockUsage is how one node used its lock under its own load, according to its metrics.
type lockUsage struct {
	Name          string
	Baseline      kvserver.Locks // how much the metrics grew before the fault
	RaftGroups    int            // each has its own lock and its own convoy
	HasOtherFault bool           // whether another lock fault is active on the node

	Locks         kvserver.Locks   // how much the metrics grew during Elapsed
	Writes, Reads kvserver.Latency // likewise, for the latency of requests inside the node
	Elapsed       time.Duration
	Windows       int // the number of separate intervals that Elapsed adds up

	// the current and the longest time in which no task of a convoy released the lock
	TaskGap, LongestTaskGap time.Duration
}

// add adds the growth of a node's metrics between two readings. It skips a restart, which resets them.
func (u *lockUsage) add(before, now kvserver.Metrics) {
	elapsed := time.Duration(now.UptimeNS - before.UptimeNS)
	if elapsed <= 0 {
		return
	}
	u.Elapsed += elapsed
	u.RaftGroups = max(len(now.Shards), 1)
	u.Locks.Shards = now.Locks.Shards

	addGrowth(&u.Locks.ApplyWait, before.Locks.ApplyWait, now.Locks.ApplyWait)
	addGrowth(&u.Locks.ApplyHold, before.Locks.ApplyHold, now.Locks.ApplyHold)
	addGrowth(&u.Locks.ReadWait, before.Locks.ReadWait, now.Locks.ReadWait)
	addGrowth(&u.Locks.ReadHold, before.Locks.ReadHold, now.Locks.ReadHold)
	addGrowth(&u.Locks.TaskHold, before.Locks.TaskHold, now.Locks.TaskHold)
	addGrowth(&u.Writes, before.Commit, now.Commit)
	addGrowth(&u.Reads, before.ReadWait, now.ReadWait)

	u.TaskGap += elapsed
	if now.Locks.TaskHold.Count > before.Locks.TaskHold.Count {
		u.TaskGap = 0
	}
	u.LongestTaskGap = max(u.LongestTaskGap, u.TaskGap)
}

// addGrowth adds the growth of a count and a sum to total. The maximum is the one since the process started.
func addGrowth(total *kvserver.Latency, before, now kvserver.Latency) {
	total.Count += now.Count - before.Count
	total.SumNS += now.SumNS - before.SumNS
	total.MaxNS = now.MaxNS
}

// requestHolds returns how often requests took the lock.
func requestHolds(l kvserver.Locks) int64 { return l.ApplyHold.Count + l.ReadHold.Count }

// isIdle reports whether the node has served no request, neither now nor at baseline.
func (u lockUsage) isIdle() bool {
	return requestHolds(u.Baseline)+requestHolds(u.Locks)+u.Reads.Count == 0
}

// An addedHold is by how much the mean hold time of one kind of request exceeds its baseline.
type addedHold struct {
	requests string
	mean     time.Duration
	n        int64
}

// addedHolds returns an addedHold for each kind of request that the fault selects and that the node has served.
func (e holdEvaluator) addedHolds(u lockUsage) (holds []addedHold) {
	if now := u.Locks.ApplyHold; now.Count > 0 && e.Request.Which != "read" {
		holds = append(holds, addedHold{"writes", meanLatency(now) - meanLatency(u.Baseline.ApplyHold), now.Count})
	}
	if now := u.Locks.ReadHold; now.Count > 0 && e.Request.Which != "apply" {
		holds = append(holds, addedHold{"reads", meanLatency(now) - meanLatency(u.Baseline.ReadHold), now.Count})
	}
	return holds
}

// judgeUsage checks that the nodes' own requests held the lock longer by the requested time. Not every node needs to
// have such requests: a follower serves no reads.
func (e holdEvaluator) judgeUsage(nodes []lockUsage, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var found fault.Findings
	var summaries []string
	var mostHolds int64
	values := map[string]any{"n": 0}
	for _, u := range nodes {
		for _, h := range e.addedHolds(u) {
			mostHolds = max(mostHolds, h.n)
			if h.n < e.minHolds() {
				continue
			}

			values["p50_ns"] = int64(float64(h.mean) * 100 / e.Request.Share)
			values["hold_ns"] = int64(h.mean)
			values["n"] = int(h.n)
			values["turns"] = h.n
			summaries = append(summaries, fmt.Sprintf("%s: mean lock hold time of %s %s (requested +%s, n=%d)",
				u.Name, h.requests, fault.FormatSigned(h.mean), fault.FormatDuration(e.meanAddedHold()), h.n))
			if bad := e.describeWrongHold(h.mean, e.samplingError(h.n)); bad != "" {
				found.Mismatch("%s: %s: %s", u.Name, h.requests, bad)
			}
		}
	}

	elapsed, minElapsed := nodes[0].Elapsed, minLockCycles*e.cycleTime()
	if mostHolds == 0 && elapsed >= minElapsed {
		found.NoEffect(run.CauseNoAffectedCall, "no request that the fault selects took the lock")
	} else if mostHolds < e.minHolds() {
		needed := fault.EstimateSamplingTime(elapsed, float64(mostHolds), float64(e.minHolds()))
		found.TooFewSamples(max(needed, minElapsed+time.Second), "requests took the lock only %d times in %s",
			mostHolds, fault.FormatDuration(elapsed))
	}
	return found.Answer(values, strings.Join(summaries, "; "))
}

// minHolds returns how often requests must take the lock for a verdict.
func (e holdEvaluator) minHolds() int64 {
	if e.Request.Share == 100 {
		return 1
	}
	return int64(minExtendedHolds * 100 / e.Request.Share)
}

// samplingError returns how much one extended hold more or less changes the mean of n holds.
func (e holdEvaluator) samplingError(n int64) time.Duration {
	if e.Request.Share == 100 {
		return 0
	}
	return time.Duration(e.Request.AddNS / n)
}

func (e holdEvaluator) describeResidue(u lockUsage) string {
	for _, h := range e.addedHolds(u) {
		if h.mean > fault.Tolerance(e.meanAddedHold(), healedRelTolerance, healedHoldAbsTolerance) {
			return fmt.Sprintf("lock hold time is still %s above baseline", fault.FormatDuration(h.mean))
		}
	}
	return ""
}

// judgeUsage checks that the convoy's tasks held each node's lock as long and as often as requested, and that requests
// waited for them, unless the nodes were idle.
func (e convoyEvaluator) judgeUsage(nodes []lockUsage, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var found fault.Findings
	var summaries []string
	values := map[string]any{}
	hasRequests, hasWaited := false, false
	for _, u := range nodes {
		want := e.blockTime(u.Locks)
		got, rounds := e.measuredRounds(u)
		applyWait := addedWait(u.Baseline.ApplyWait, u.Locks.ApplyWait)
		wait := applyWait + addedWait(u.Baseline.ReadWait, u.Locks.ReadWait)
		hasRequests = hasRequests || !u.isIdle()
		hasWaited = hasWaited || float64(wait) >= minConvoyWaitFraction*float64(want)

		values["asked_ns"] = int64(want)
		values["p50_ns"] = int64(got)
		values["max_ns"] = u.Locks.ApplyWait.MaxNS
		values["read_max_ns"] = u.Locks.ReadWait.MaxNS
		values["wait_ns"] = int64(applyWait) / max(rounds, 1)
		values["n"] = int(rounds)
		summaries = append(summaries, fmt.Sprintf("%s: lock held for %s (requested %s) in %d periods, "+
			"total lock wait %s", u.Name, fault.FormatDuration(got), fault.FormatDuration(want), rounds,
			fault.FormatDuration(wait)))
		e.checkRounds(&found, u)
	}

	if found.IsEmpty() && hasRequests && !hasWaited {
		found.NoEffect(run.CauseNoAffectedCall, "no request waited for the lock")
	}
	return found.Answer(values, strings.Join(summaries, "; "))
}

// measuredRounds returns for how long a round of tasks held each lock on average, and the number of rounds.
func (e convoyEvaluator) measuredRounds(u lockUsage) (blockTime time.Duration, rounds int64) {
	tasks := 1 + e.Request.Contenders
	blockTime = meanLatency(u.Locks.TaskHold) * time.Duration(tasks) / time.Duration(max(u.Locks.Shards, 1))
	return blockTime, u.Locks.TaskHold.Count / tasks / int64(max(u.RaftGroups, 1))
}

func (e convoyEvaluator) checkRounds(found *fault.Findings, u lockUsage) {
	want := e.blockTime(u.Locks)
	got, rounds := e.measuredRounds(u)
	lowTol := fault.Tolerance(want, holdLowRelTolerance, 0)
	highTol := fault.Tolerance(want, convoyHighRelTolerance, convoyHighAbsTolerance)
	hasWrongLength := got < want-lowTol || got > want+highTol
	dueRounds := int(u.Elapsed/e.cycleTime()) - u.Windows // each window may cut a round
	minElapsed := minLockCycles * e.cycleTime()

	switch {
	case u.Locks.TaskHold.Count == 0 && u.Elapsed < minElapsed:
		found.TooFewSamples(minElapsed+time.Second, "%s: no round in only %s", u.Name, fault.FormatDuration(u.Elapsed))
	case float64(rounds) < minConvoyRoundFraction*float64(dueRounds):
		found.Mismatch("%s: only %d of %d rounds", u.Name, rounds, dueRounds)
	case u.LongestTaskGap > e.watchWindow():
		found.Mismatch("%s: no round for %s", u.Name, fault.FormatDuration(u.LongestTaskGap))
	case hasWrongLength && u.HasOtherFault:
		found.Unknown(run.CauseOtherFault, "%s: another fault also holds the lock", u.Name)
	case hasWrongLength:
		found.Mismatch("%s: tolerance -%s +%s", u.Name, fault.FormatDuration(lowTol), fault.FormatDuration(highTol))
	}
}

// addedWait returns the total wait for a lock beyond the mean wait at baseline.
func addedWait(baseline, now kvserver.Latency) time.Duration {
	return max(time.Duration(now.SumNS)-meanLatency(baseline)*time.Duration(now.Count), 0)
}

func (e convoyEvaluator) describeResidue(u lockUsage) string {
	if u.Locks.TaskHold.Count == 0 || u.HasOtherFault {
		return ""
	}
	return fmt.Sprintf("background tasks still took the lock %d times", u.Locks.TaskHold.Count)
}

// A lockUsageEvaluator judges the nodes' own use of their locks, during a lock fault and after its heal.
type lockUsageEvaluator interface {
	judgeUsage([]lockUsage, fault.Dose) (fault.Reading, fault.Answer, error)
	// describeResidue describes what is left of a healed fault, or returns "".
	describeResidue(lockUsage) string
}

type lockUsageHealSamples struct {
	Evaluator lockUsageEvaluator
	Nodes     []lockUsage
}

// judgeLockUsageHeal checks that nothing holds the nodes' locks longer than at baseline.
func judgeLockUsageHeal(s lockUsageHealSamples) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	var holds int64
	for _, u := range s.Nodes {
		values["write_p50_ns"] = int64(meanLatency(u.Writes))
		values["hold_ns"] = int64(meanLatency(u.Locks.ApplyHold))
		values["wait_ns"] = int64(meanLatency(u.Locks.ApplyWait))
		values["n"] = int(u.Locks.ApplyHold.Count)
		if bad := s.Evaluator.describeResidue(u); bad != "" {
			return fault.AnswerNo(values, "%s: %s", u.Name, bad)
		}
		if requestHolds(u.Locks) == 0 {
			return fault.AnswerNo(values, "%s: no request took the lock", u.Name)
		}
		holds += requestHolds(u.Locks)
	}
	return fault.AnswerYes(values, "the lock hold time is back at baseline (n=%d)", holds)
}
