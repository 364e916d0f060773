package main

import (
	"slices"
	"strings"
	"time"
)

type watch struct {
	prefix string
	next   int // the revision to deliver next
	opened time.Time
}

func (s *store) openWatch(c *session, req request) reply {
	c.watch = &watch{prefix: req.Key, next: max(1, req.Data.From), opened: time.Now()}
	if req.Data.From > 1 && req.Data.From <= len(s.changes) && s.on("resume-skips") {
		c.watch.next++
	}
	return success(nil)
}

func (s *store) poll(c *session, req request) reply {
	if s.everyNth(100, "closes-watches") {
		c.watch = nil
	}
	w := c.watch
	switch {
	case w == nil:
		return success(fields{"closed": "no watch on this connection"})
	case time.Since(w.opened) > onsetDelay && s.on("watch-stalls"), s.pastOnset() && s.on("delivery-wedges"):
		s.sleep(milliseconds(req.Data.WaitMS))
		return success(nil)
	case req.Data.Progress && w.next <= len(s.changes) && s.on("early-progress"):
		return success(fields{"progress": len(s.changes)})
	}
	events := s.await(req, func() []fields { return s.nextEvents(w) })
	if len(events) == 0 {
		return success(nil)
	}
	return success(fields{"events": s.garble(events)})
}

// nextEvents returns the events that a watch has not yet delivered, and advances the watch past them.
func (s *store) nextEvents(w *watch) []fields {
	var events []fields
	for ; w.next <= len(s.changes) && !s.withheld(s.changes[w.next-1]); w.next++ {
		r := s.changes[w.next-1]
		switch {
		case !strings.HasPrefix(r.Key, w.prefix):
		case r.timedOut && s.on("drops-timed-out"):
		case r.Op == "delete" && s.on("drops-deletes"):
		case r.Op == "delete":
			events = append(events, fields{"key": r.Key, "revision": r.revision, "deleted": true})
		default:
			events = append(events, fields{"key": r.Key, "revision": r.revision, "value": r.Value})
		}
	}
	return events
}

// applyDeliveryDefects skips, duplicates or reorders items in a batch of events or messages, if a switch asks for it.
func (s *store) garble(batch []fields) []fields {
	switch {
	case len(batch) < 2:
	case s.everyNth(50, "skips-one"):
		return batch[1:]
	case s.everyNth(50, "delivers-twice"):
		return slices.Insert(batch, 0, batch[0])
	case s.everyNth(50, "reorders"):
		slices.Reverse(batch)
	}
	return batch
}
