package diagnose

import (
	"cmp"
	"slices"

	"brownout/internal/analysis/causes"
	"brownout/internal/run"
)

// A table divides the time that a slowdown added to the mean request. Without a baseline, it divides all of a
// request's time. Time that no row has is unattributed.
type table struct {
	rows  []*row
	total float64 // in ns
}

// A row is the time that requests spend in one state, such as waiting for the disk, at one node or link. All times are
// in ns.
type row struct {
	delaySite
	ns      float64    // the time added to the mean request, including the queue behind it
	byClass [2]float64 // the meters' estimate of the time added to a read and to a write
	ownNS   float64    // the added wait as measured at the node, whether or not requests depend on that node
	tailNS  float64    // the part of ownNS that falls on a minority of much slower requests
	active  run.Span   // when the row stood out; empty if that is unknown

	standsOut    bool // the wait rose by more than it varies or, without a baseline, exceeds its limit
	isCause      bool // the row alone would be a slowdown
	isExact      bool // a busy host cannot produce the measurement
	isIndirect   bool // the state is a guess, or is a wait that also grows when another state delays the node
	isShared     bool // the wait is for a resource that other programs on the host took
	isAtCallee   bool // the tracer measured the time at a node that only other nodes call
	stallsQuorum bool // every follower has this stall, so requests wait whenever the stalls overlap
	onAllNodes   bool
	loadsHost    bool    // the state, such as memory reclaim, also takes the host's CPUs and disk
	utilization  float64 // of the resource, 0..1

	followers []string // all followers with a similar wait at the same time, if there are several and node is one

	signals []run.Signal    // the meters' evidence
	notes   []string        // further evidence
	traced  *siteDelay      // the tracer's evidence; may be nil
	trigger *causes.Trigger // the load or work that accounts for the row; may be nil
}

// Shares of a table's total.
const (
	minCauseShare = 0.02 // no smaller row is a cause
	minShare      = 0.15 // a smaller part of some time is not worth mentioning
	minMainShare  = 0.25 // the largest row explains a slowdown if it has this share, even if it does not stand out
)

// culprits maps each state to the name under which it is reported as a cause.
var culprits = map[run.State]string{
	run.OnCPU: run.CulpritCPU, run.Runnable: run.CulpritCPU, run.Throttled: run.CulpritThrottling,
	run.InDisk: run.CulpritDisk, run.InGC: run.CulpritGC, run.InCodec: run.CulpritSerialization,
	run.OnLocks: run.CulpritLocks, run.OnMemory: run.CulpritMemory, run.NotRunning: run.CulpritPause,
	run.Exited: run.CulpritDown, run.OnLink: run.CulpritNetwork, run.OnDownstream: run.CulpritDownstream,
	run.AsleepInProgram: run.CulpritBlocked, run.Queued: run.CulpritOverload, inExtraCalls: run.CulpritDownstream,
}

func (r *row) culprit() string {
	if r.trigger != nil {
		return r.trigger.Culprit
	}
	return culprits[r.state]
}

func (r *row) isInTail() bool { return 2*r.tailNS > r.ownNS }

// hasSameCause reports whether two rows are reported as one cause. A link can be measured at either end.
func (r *row) hasSameCause(other *row) bool {
	if r.trigger != nil || other.trigger != nil {
		return r.trigger == other.trigger
	}
	sharesFollowers := slices.Contains(r.followers, other.node) || slices.Contains(other.followers, r.node)
	if r.state == other.state && sharesFollowers {
		return true
	}
	if r.state == run.OnLink && other.state == run.OnLink {
		return r.node == other.node || r.peer == other.node || r.node == other.peer
	}
	samePeer := r.peer == other.peer || r.peer == "" || other.peer == ""
	return r.culprit() == other.culprit() && r.node == other.node && samePeer
}

func totalTime(rows []*row) (ns float64) {
	for _, r := range rows {
		ns += r.ns
	}
	return ns
}

// rowsWhere returns the rows that match, in a new slice.
func rowsWhere(rows []*row, match func(*row) bool) []*row {
	return slices.DeleteFunc(slices.Clone(rows), func(r *row) bool { return !match(r) })
}

func sortByTime(rows []*row) {
	slices.SortStableFunc(rows, func(a, b *row) int {
		return cmp.Or(cmp.Compare(b.ns, a.ns), cmp.Compare(b.ownNS, a.ownNS))
	})
}

// grant adds to each row the time that it wants, or a proportional part of the available time. It returns the rest.
func grant(rows []*row, available float64, wants func(*row) float64) float64 {
	wanted := 0.0
	for _, r := range rows {
		wanted += wants(r)
	}
	for _, r := range rows {
		r.ns += wants(r) * min(safeDiv(available, wanted), 1)
	}
	return max(available-wanted, 0)
}

func (t *table) unattributed() float64 { return max(t.total-totalTime(t.rows), 0) }

func (t *table) share(rows ...*row) float64 { return min(safeDiv(totalTime(rows), t.total), 1) }

// groups returns the rows by cause. The cause with the most time comes first, and so does the largest row of each.
func (t *table) groups() (groups [][]*row) {
	sortByTime(t.rows)
	for _, r := range t.rows {
		i := slices.IndexFunc(groups, func(g []*row) bool { return g[0].hasSameCause(r) })
		if i < 0 {
			groups = append(groups, []*row{r})
		} else {
			groups[i] = append(groups[i], r)
		}
	}
	slices.SortStableFunc(groups, func(a, b []*row) int { return cmp.Compare(totalTime(b), totalTime(a)) })
	return groups
}

// causes returns the answer of the diagnosis: the groups that have a row which alone would be a slowdown.
func (t *table) causes() [][]*row {
	return slices.DeleteFunc(t.groups(), func(g []*row) bool {
		return !slices.ContainsFunc(g, func(r *row) bool { return r.isCause })
	})
}

// markLargestCause makes the largest group a cause if it has more time than another cause, or if it explains much of
// a slowdown and is more than drift in the usual latency.
func (t *table) markLargestCause(usual float64) {
	if len(t.rows) == 0 {
		return
	}
	largest := t.groups()[0]
	isStall := largest[0].isInTail() && 2*t.share(largest...) > 1
	isDistinct := isStall || largest[0].standsOut || largest[0].isExact || isNoticeable(totalTime(largest), usual)
	if (t.share(largest...) >= minMainShare && isDistinct) || len(t.causes()) > 0 {
		largest[0].isCause = true
	}
}

// unmarkSmallCauses keeps a wait that is tiny beside the others from being named with them.
func (t *table) unmarkSmallCauses() {
	for _, rows := range t.causes() {
		for _, r := range rows {
			r.isCause = r.isCause && totalTime(rows) >= minCauseShare*t.total
		}
	}
}
