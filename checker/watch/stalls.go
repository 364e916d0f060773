package watch

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
	"brownout/internal/history/payload"
	"brownout/internal/quantity"
)

// A Cut is a period in which a fault may have silently broken the connections between clients and a node.
type Cut struct {
	checker.Span
	Node  string // the affected node, or "" for all nodes
	Fault string // the name of the fault, for messages
}

const (
	// deliveryToleranceNs is how far a healthy watch may lag behind the other watches on its node. The watch's longest
	// earlier pause is added to this tolerance.
	deliveryToleranceNs = int64(time.Second)
	// suspiciousSilenceNs applies to histories without a write after the end of the workload (a marker). If a watch was
	// silent for this long before it was replaced, the result is undecided.
	suspiciousSilenceNs = int64(3 * time.Second)
)

// A watcher is a client with one watch at a time.
type watcher struct {
	client      int
	role        payload.Role
	watches     []*openWatch
	lastRequest anomaly.LatestRequest
}

func (c *watchChecker) sortedWatchers() []*watcher {
	return slices.SortedFunc(maps.Values(c.watchers), func(a, b *watcher) int { return a.client - b.client })
}

// checkStalls requires every watcher to reach the target revision from its own position. A new watch does not make up
// for a silent watch, because an application does not replace a watch that looks healthy.
func (c *watchChecker) checkStalls() {
	for _, owner := range c.sortedWatchers() {
		for _, w := range owner.watches {
			c.checkSilence(w)
		}
		if !slices.ContainsFunc(owner.watches, func(w *openWatch) bool { return w.hasAnomaly }) {
			c.checkReachedTarget(owner)
		}
	}
}

// firstUndelivered returns the first change up to the target revision that watch w had not passed when it ended, or
// nil.
func (c *watchChecker) firstUndelivered(w *openWatch) *keyChange {
	for i := firstChangeIndex(c.changeLog, w.nextRevision); i < len(c.changeLog) &&
		c.changeLog[i].Revision <= c.targetRevision; i++ {
		if w.matchesKey(c.changeLog[i].Key) {
			return &c.changeLog[i]
		}
	}
	return nil
}

// checkSilence reports a watch that stayed open but stopped receiving events, unless a fault explains that.
func (c *watchChecker) checkSilence(w *openWatch) {
	since := max(w.openedAt, w.advancedAt)
	proven := c.markerWrite != nil && w.lastIdleRequest.ProvesStallSince(max(since, c.markerWrite.end))
	suspect := c.markerWrite == nil && c.opt.AllCuts && w.lastIdleRequest.Sent-since >= suspiciousSilenceNs &&
		w.wasReplaced &&
		(w.role == payload.RoleLive || w.role == payload.RoleSlow)
	if w.hasAnomaly || (!proven && !suspect) {
		return
	}
	pending := c.firstUndelivered(w)
	if pending == nil {
		return
	}
	text := fmt.Sprintf("stopped at revision %d and was silent for %v from %s on, without an error", w.nextRevision-1,
		w.lastIdleRequest.Length(since), quantity.TimeOffset(since))
	switch cut := c.findExplainingFault(w, pending); {
	case cut != nil:
		c.explainedSilences = append(c.explainedSilences, fmt.Sprintf("%s %s: %s may have cut its connection", w.name(),
			text, cut.Fault))
	case proven && c.opt.AllCuts:
		c.reportAnomaly("stalled watch", w, text, w.lastAdvanceStep(), pending.write.conflictStep(),
			c.markerWrite.conflictStep(),
			w.lastIdleRequest.Step(w.lastIdleRequest.Returned, "client %d still received no event", w.client))
	default:
		c.undecidedReason = cmp.Or(c.undecidedReason, w.name()+" "+text)
	}
}

// findExplainingFault returns a period of broken connections that explains why watch w never received the pending
// change, or nil.
func (c *watchChecker) findExplainingFault(w *openWatch, pending *keyChange) *Cut {
	// The connection is known to have worked when the watch was opened, and after the call of each write whose event
	// the watch received. lastWorkedAt is the latest of those times.
	lastWorkedAt := w.calledAt
	if i := firstChangeIndex(c.changeLog, w.nextRevision) - 1; i >= 0 && c.changeLog[i].Revision >= w.startRevision {
		lastWorkedAt = max(lastWorkedAt, c.changeLog[i].write.start)
	}
	for i, cut := range c.opt.Cuts {
		onLink := cut.Node == "" || w.node == "" || cut.Node == w.node
		if onLink && cut.End >= lastWorkedAt && !c.stalledBefore(w, pending, cut.Start) {
			return &c.opt.Cuts[i]
		}
	}
	return nil
}

// stalledBefore reports whether watch w had stalled well before time t. The proof is that w was silent while its node
// delivered the pending change, or a later one, to another watch. A silent watch alone proves nothing, because the node
// itself may have been behind.
func (c *watchChecker) stalledBefore(w *openWatch, pending *keyChange, t int64) bool {
	t -= deliveryToleranceNs + w.longestPause
	if max(w.openedAt, w.advancedAt) >= t {
		return false
	}
	return slices.ContainsFunc(c.watches, func(other *openWatch) bool {
		if other.node != w.node {
			return false
		}
		r := other.findResponse(0, func(e Entry) bool { return e.Revision >= pending.Revision })
		return r != nil && r.returnedAt < t
	})
}

// checkReachedTarget reports a watcher that did not reach the target revision with any of its watches.
func (c *watchChecker) checkReachedTarget(owner *watcher) {
	failure := anomaly.LastErrorSuffix(owner.lastRequest.Error)
	if len(owner.watches) == 0 {
		c.undecidedReason = cmp.Or(c.undecidedReason,
			fmt.Sprintf("client %d could open no watch%s", owner.client, failure))
		return
	}
	w := owner.watches[len(owner.watches)-1]
	pending := c.firstUndelivered(w)
	if pending == nil {
		return
	}
	since := owner.lastProgressTime()
	text := fmt.Sprintf("stopped at revision %d of %d, and its watcher's requests made no progress for %v%s",
		w.nextRevision-1,
		c.targetRevision, owner.lastRequest.Length(since), failure)
	// A store that refuses the watch may only be short of connections. A store that accepts it must deliver the events.
	switch waited := c.markerWrite != nil && owner.lastRequest.ProvesStallSince(max(since, c.markerWrite.end)); {
	case waited && w.calledAt > c.markerWrite.end:
		c.reportAnomaly("stalled watch", w, text, pending.write.conflictStep(), c.markerWrite.conflictStep(),
			w.stepBefore(0),
			owner.lastRequest.Step(owner.lastRequest.Returned, "client %d gave up", w.client))
	case waited || (owner.role != payload.RolePast && owner.role != payload.RoleFuture):
		c.undecidedReason = cmp.Or(c.undecidedReason, w.name()+" "+text)
	}
}

// lastProgressTime returns the time at which the watcher's position last advanced.
func (wr *watcher) lastProgressTime() (at int64) {
	for i, w := range wr.watches {
		if i == 0 || w.startRevision > wr.watches[i-1].nextRevision {
			at = w.openedAt
		}
		at = max(at, w.advancedAt)
	}
	return at
}

// lastAdvanceStep returns the step that describes the response after which the watch made no progress.
func (w *openWatch) lastAdvanceStep() checker.Step {
	return w.stepBefore(1 + slices.IndexFunc(w.responses,
		func(r pollResponse) bool { return r.returnedAt == w.advancedAt }))
}

// caveats returns the remarks to append to the reason of a passed check.
func (c *watchChecker) caveats() (text string) {
	if len(c.explainedSilences) > 0 {
		text = "; " + checker.Conflict{Text: c.explainedSilences[0], More: len(c.explainedSilences) - 1}.Summary()
	}
	if c.markerWrite == nil {
		text += "; no marker was written after the load, so a stall may be unseen"
	}
	return text
}
