package replication

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

const (
	// gainingTimeoutFactor is how many timeouts a replica gets while it keeps advancing.
	gainingTimeoutFactor = 4
	// maxAwaitedDelay is the longest configured delay for which a replica is awaited.
	maxAwaitedDelay = time.Minute
	// minIgnoredWrites is for how long a leader must have advanced alone before a replica that is ahead of it counts as
	// no longer following.
	minIgnoredWrites = 2 * time.Second
)

// A CatchUp is one wait for the replicas. Each has to reach the position that its leader had when the wait began.
// Positions need not become equal, because some stores keep writing to their log without any client.
type CatchUp struct {
	tracker  *Tracker
	began    time.Time
	timeout  time.Duration
	progress map[replicaID]*progress
}

// progress is what one replica has achieved during a wait.
type progress struct {
	target    uint64
	reachedAt time.Time

	hasReading  bool
	highest     uint64
	advancedAt  time.Time // when highest last rose
	startedOver bool      // the position has dropped once

	pauseReason string // from the latest reading
	pauses      int    // how many explained pauses have begun
}

// A Result is the state of one node in a wait.
type Result struct {
	Node    string
	Outcome run.ReplicaOutcome // what holds if the wait ends now
	Why     string             // continues a sentence that begins with Node
	// Pending is set while the node still has time for a better outcome.
	Pending    bool
	ReachedAt  time.Time
	NeverMoved bool // see [run.ReplicaCatchUp.NeverMoved]
	Details    cluster.Replication
}

// StartCatchUp begins a wait in which a replica that makes no progress for timeout is stuck.
func (t *Tracker) StartCatchUp(now time.Time, timeout time.Duration) *CatchUp {
	return &CatchUp{tracker: t, began: now, timeout: timeout, progress: map[replicaID]*progress{}}
}

// MaxExtraTime returns the longest time that any replica gets in addition to a timeout.
func (t *Tracker) MaxExtraTime() (longest time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.replicas {
		if r.details.Delay <= maxAwaitedDelay {
			longest = max(longest, r.extraTime())
		}
	}
	return longest
}

func (r *replica) extraTime() time.Duration { return r.details.Delay + r.details.MaxPause }

// outcomesBySeverity orders the outcomes of a node's shards. The last one that occurs is the node's.
var outcomesBySeverity = []run.ReplicaOutcome{
	run.ReplicaExempt, run.ReplicaNotChecked, run.ReplicaCaughtUp,
	run.ReplicaUnknown, run.ReplicaCatchingUp, run.ReplicaStuck,
}

// Update records the statuses of all replicas, and returns a result for each.
func (c *CatchUp) Update(statuses []cluster.Status, now time.Time) []Result {
	c.tracker.mu.Lock()
	defer c.tracker.mu.Unlock()

	byNode := map[string][]Result{}
	for _, shard := range cluster.ReplicaGroups(statuses) {
		g := c.tracker.observe(shard, now)
		for _, r := range g.replicas {
			result := c.assess(g, r, now)
			result.Details = r.details
			byNode[r.node] = append(byNode[r.node], result)
		}
	}

	var results []Result
	for _, status := range statuses {
		worst := slices.MaxFunc(append(byNode[status.Node], Result{Outcome: run.ReplicaExempt}), compareSeverity)
		if byNode[status.Node] == nil && c.tracker.isNodeListed(status.Node) {
			worst = Result{Outcome: run.ReplicaUnknown, Why: "no longer holds a copy of the data"}
			worst.Pending = now.Sub(c.began) < c.timeout
		}
		worst.Node = status.Node
		results = append(results, worst)
	}
	return results
}

func compareSeverity(a, b Result) int {
	severity := func(r Result) int { return slices.Index(outcomesBySeverity, r.Outcome) }
	return cmp.Or(cmp.Compare(severity(a), severity(b)), a.ReachedAt.Compare(b.ReachedAt))
}

// assess returns the state of a node's copy of one shard.
func (c *CatchUp) assess(g group, r *replica, now time.Time) Result {
	p := cmp.Or(c.progress[r.replicaID], &progress{target: math.MaxUint64, advancedAt: c.began})
	c.progress[r.replicaID] = p
	if c.isFresh(r) && !r.hasLeft {
		p.record(r.position, now)
		p.recordPause(r.details.PauseReason)
	}

	result := c.compare(g, r, p, now)
	if !result.Pending {
		return result
	}

	hasStalled := now.Sub(p.advancedAt) >= c.timeout+r.extraTime()
	isOverdue := now.Sub(c.began) >= gainingTimeoutFactor*c.timeout+r.extraTime()
	result.Pending = !hasStalled && !isOverdue
	if !hasStalled || result.Outcome != run.ReplicaCatchingUp {
		return result
	}

	// A replica that pauses again and again is in a loop.
	mayStillWork := r.isKnown && p.pauseReason != "" && p.pauses == 1
	result.Outcome = run.ReplicaStuck
	if mayStillWork {
		result.Outcome = run.ReplicaUnknown
		result.Why += "; " + p.pauseReason
	}
	return result
}

// compare compares a replica with its leader. The result is pending if more time could improve it.
func (c *CatchUp) compare(g group, r *replica, p *progress, now time.Time) Result {
	pending := func(outcome run.ReplicaOutcome, format string, a ...any) Result {
		return Result{Outcome: outcome, Why: fmt.Sprintf(format, a...), Pending: true}
	}

	if err := r.status.Err; err != nil && p.reachedAt.IsZero() {
		return pending(run.ReplicaCatchingUp, "is not ready: %s", run.FirstLine(run.ErrorSummary(err)))
	}
	if len(g.replicas) == 1 {
		return Result{Outcome: run.ReplicaExempt}
	}
	if peer := g.abandonedPeerOf(r); peer != nil {
		result := pending(run.ReplicaCatchingUp, "no longer follows the same log as %s%s", peer.node, g.In())
		if r.mayHaveLeftOnCommand {
			result.Outcome = run.ReplicaUnknown
			result.Why += " after an exec action; if that is intended, set position: none in its group"
		}
		return result
	}
	if r.isListed() && !r.hadPosition() {
		return pending(run.ReplicaUnknown, "never reported a position%s", r.problemSuffix())
	}
	if why := g.whyNotComparable(r); why != "" {
		return Result{Outcome: run.ReplicaNotChecked, Why: why}
	}

	if p.reachedAt.IsZero() {
		head := g.headOf(r)
		if !c.isFresh(r) {
			return pending(run.ReplicaUnknown, "reports no current position%s", r.problemSuffix())
		}
		if missing := c.missingReference(g, r); missing != nil {
			return pending(run.ReplicaUnknown, "cannot be compared, because %s reports no current position%s",
				missing.node, missing.problemSuffix())
		}

		p.target = min(p.target, head.position) // A new leader may have less than the old one had.
		positions := fmt.Sprintf("%s: position %d, %s has %d", g.In(), r.position, head.node, head.position)
		if r.position < p.target {
			return pending(run.ReplicaCatchingUp, "has not caught up%s", positions)
		}
		if r.hasStoppedAheadOf(head) {
			return pending(run.ReplicaCatchingUp, "does not follow its leader%s", positions)
		}
		p.reachedAt = now
	}

	if !slices.ContainsFunc(g.peersOf(r), func(peer *replica) bool { return !peer.movedAt.IsZero() }) {
		return Result{Outcome: run.ReplicaNotChecked, Why: "had the same position in every reading", NeverMoved: true}
	}
	if p.target == 0 { // Any replica has reached that, whatever it holds.
		return Result{Outcome: run.ReplicaNotChecked, Why: "cannot be compared, because the positions went back to 0"}
	}
	return Result{Outcome: run.ReplicaCaughtUp, ReachedAt: p.reachedAt}
}

// isFresh reports whether a replica's position is known, and was read during the wait.
func (c *CatchUp) isFresh(r *replica) bool { return r.isKnown && !r.readAt.Before(c.began) }

// missingReference returns a replica without whose current position r cannot be judged, or nil. That is a leader, or
// any peer if there is no leader.
func (c *CatchUp) missingReference(g group, r *replica) *replica {
	peers := g.peersOf(r)
	hasLeader := slices.ContainsFunc(peers, (*replica).isLeader)
	for _, peer := range peers {
		if (peer.isLeader() || !hasLeader) && !c.isFresh(peer) {
			return peer
		}
	}
	return nil
}

// whyNotComparable returns why no wait can show whether a replica keeps up, or "".
func (g group) whyNotComparable(r *replica) string {
	switch {
	case !r.hadPosition():
		return "reports no position" + r.problemSuffix()
	case len(g.peersOf(r)) == 1:
		return "has no peer with a position in the same log"
	case r.details.Delay > maxAwaitedDelay:
		return "is delayed by " + quantity.Duration(r.details.Delay)
	}
	return ""
}

func (r *replica) problemSuffix() string {
	if problem := r.status.Replication.Problem; problem != "" {
		return ": " + problem
	}
	return ""
}

// hasStoppedAheadOf reports whether a replica is ahead of its leader and ignores the leader's writes. That happens if
// the leader has lost a part of its log.
func (r *replica) hasStoppedAheadOf(head *replica) bool {
	bothMoved := !r.movedAt.IsZero() && !head.movedAt.IsZero()
	return r.position > head.position && bothMoved && head.movedAt.Sub(r.movedAt) > minIgnoredWrites
}

// record notes a replica's position. Only a new highest position is progress, so that a replica that installs the same
// snapshot again and again makes none. It may start over once, as a full resynchronization does.
func (p *progress) record(position uint64, now time.Time) {
	switch {
	case !p.hasReading:
		p.hasReading = true
		p.highest = position
	case position > p.highest:
		p.highest = position
		p.advancedAt = now
	case position < p.highest && !p.startedOver:
		p.startedOver = true
		p.highest = position
	}
}

func (p *progress) recordPause(reason string) {
	if reason != "" && p.pauseReason == "" {
		p.pauses++
	}
	p.pauseReason = reason
}
