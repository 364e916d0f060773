package watch

import (
	"slices"

	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// Derived yields the delivery latency of each event at the watchers that follow the newest revisions, measured from the
// time when the event's write was due. For an event that a watcher should have received but did not, it yields the
// event's age at the watcher's last request, with an unknown outcome.
func (c *watchChecker) Derived(yield func(*history.Op) bool) {
	for _, owner := range c.sortedWatchers() {
		for _, w := range owner.watches {
			if w.role == payload.RoleLive && !c.yieldDeliveryLatencies(owner, w, yield) {
				return
			}
		}
	}
}

func (c *watchChecker) yieldDeliveryLatencies(owner *watcher, w *openWatch, yield func(*history.Op) bool) bool {
	var op history.Op
	emit := func(ch *keyChange, outcome history.Outcome, at int64) bool {
		op = history.Op{
			ID: ch.write.id, Client: w.client, Key: ch.Key, Kind: history.Delivery, Node: w.node, Outcome: outcome,
			Due: ch.write.dueTime, Call: ch.write.start, Return: max(at, ch.write.start),
		}
		return ch.write.inFinalPhase || !w.matchesKey(ch.Key) || yield(&op)
	}
	rest := c.changeLog[firstChangeIndex(c.changeLog, w.startRevision):]
	for _, r := range w.responses {
		for i, e := range r.events {
			for ; len(rest) > 0 && rest[0].Revision <= e.Revision; rest = rest[1:] {
				ch := &rest[0]
				more := true
				if ch.Revision == e.Revision && slices.Contains(r.events[i:], ch.Entry) {
					more = emit(ch, history.OK, r.returnedAt)
				} else if !w.coalesces {
					more = emit(ch, history.Unknown, owner.lastRequest.Returned)
				}
				if !more {
					return false
				}
			}
		}
	}
	if w != owner.watches[len(owner.watches)-1] {
		return true // the watcher's next watch resumes from here
	}
	for i := firstChangeIndex(rest, w.nextRevision); i < len(rest) && rest[i].Revision <= c.targetRevision; i++ {
		if !emit(&rest[i], history.Unknown, owner.lastRequest.Returned) {
			return false
		}
	}
	return true
}
