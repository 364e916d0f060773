package main

import (
	"slices"
	"strings"
	"time"
)

type watch struct {
	prefix       string
	nextRevision int // the revision to deliver next
	openedAt     time.Time
}

func (s *store) openWatch(c *session, req request) reply {
	c.watch = &watch{prefix: req.Key, nextRevision: max(1, req.Data.From), openedAt: time.Now()}
	if req.Data.From > 1 && req.Data.From <= len(s.changes) && s.isOn("resume-skips") {
		c.watch.nextRevision++
	}
	return successReply(nil)
}

func (s *store) poll(c *session, req request) reply {
	if s.isOnEveryNth(100, "closes-watches") {
		c.watch = nil
	}
	w := c.watch
	switch {
	case w == nil:
		return successReply(jsonObject{"closed": "no watch on this connection"})
	case time.Since(w.openedAt) > defectOnsetDelay && s.isOn("watch-stalls"), s.isPastDefectOnset() && s.isOn("delivery-wedges"):
		s.sleepUnlocked(milliseconds(req.Data.WaitMS))
		return successReply(nil)
	case req.Data.Progress && w.nextRevision <= len(s.changes) && s.isOn("early-progress"):
		return successReply(jsonObject{"progress": len(s.changes)})
	}
	events := s.awaitBatch(req, func() []jsonObject { return s.nextEvents(w) })
	if len(events) == 0 {
		return successReply(nil)
	}
	return successReply(jsonObject{"events": s.applyDeliveryDefects(events)})
}

// nextEvents returns the events that a watch has not yet delivered, and advances the watch past them.
func (s *store) nextEvents(w *watch) []jsonObject {
	var events []jsonObject
	for ; w.nextRevision <= len(s.changes) && !s.isWithheld(s.changes[w.nextRevision-1]); w.nextRevision++ {
		r := s.changes[w.nextRevision-1]
		switch {
		case !strings.HasPrefix(r.Key, w.prefix):
		case r.timedOut && s.isOn("drops-timed-out"):
		case r.Op == "delete" && s.isOn("drops-deletes"):
		case r.Op == "delete":
			events = append(events, jsonObject{"key": r.Key, "revision": r.revision, "deleted": true})
		default:
			events = append(events, jsonObject{"key": r.Key, "revision": r.revision, "value": r.Value})
		}
	}
	return events
}

// applyDeliveryDefects skips, duplicates or reorders items in a batch of events or messages, if a switch asks for it.
func (s *store) applyDeliveryDefects(batch []jsonObject) []jsonObject {
	switch {
	case len(batch) < 2:
	case s.isOnEveryNth(50, "skips-one"):
		return batch[1:]
	case s.isOnEveryNth(50, "delivers-twice"):
		return slices.Insert(batch, 0, batch[0])
	case s.isOnEveryNth(50, "reorders"):
		slices.Reverse(batch)
	}
	return batch
}
