package catalog

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"brownout/internal/history"
)

// A change is an event that took place: a write was acknowledged, or a watcher received the event of a write with an
// unknown outcome.
type change struct {
	Entry
	by         *call
	witness    *response // if the write did not return this change
	superseded int64     // the earliest call of a write that may have replaced it
}

// changeLog returns all changes in the order of their revisions, and reports the events that no write explains.
func (c *watchChecker) changeLog() []change {
	l := logBuilder{
		log: make([]change, 0, len(c.writes)*3/2), deletes: map[string][]*call{},
		byRevision: make(map[int64]*call, len(c.writes)), byValue: make(map[string]*call, len(c.writes)),
	}
	for _, w := range c.writes {
		l.addWrite(w)
	}
	// Puts come first: they identify a txn with an unknown outcome, which then explains its delete.
	for _, deleted := range []bool{false, true} {
		for _, w := range c.watches {
			for i := range w.responses {
				r := &w.responses[i]
				for _, e := range r.events {
					if e.Deleted != deleted {
						continue
					}
					if other, why := l.addEvent(e, r); why != "" {
						c.unexplained(w, r, e, other, why)
					}
				}
			}
		}
	}
	slices.SortStableFunc(l.log, func(a, b change) int { return cmp.Compare(a.Revision, b.Revision) })
	earliest := map[string]int64{} // of the later writes of each key
	for _, w := range c.writes {
		for _, e := range w.changes {
			if _, seen := earliest[e.Key]; !seen && w.revision == 0 && w.outcome != history.Fail {
				earliest[e.Key] = w.start
			}
		}
	}
	for i := range slices.Backward(l.log) {
		ch := &l.log[i]
		at, found := earliest[ch.Key]
		if !found {
			at = math.MaxInt64
		}
		ch.superseded, earliest[ch.Key] = at, min(at, ch.by.start)
	}
	return l.log
}

func (c *watchChecker) unexplained(w *openWatch, r *response, e Entry, other *call, why string) {
	w.broken = true
	c.found.Add("phantom event", func() (string, []Step) {
		steps := []Step{w.step(r)}
		if other != nil {
			steps = append(steps, other.step())
		}
		return fmt.Sprintf("%s received %s, but %s", w.name(), describe(e), why), steps
	})
}

// A logBuilder matches events with writes.
type logBuilder struct {
	log        []change
	byRevision map[int64]*call
	byValue    map[string]*call
	deletes    map[string][]*call // by key: the plain deletes whose revision is unknown, in the order of their calls
	maybe      map[*call][]Entry  // the deletes of a txn that a watcher revealed; the key may have been absent
}

func (l *logBuilder) addWrite(w *call) {
	switch {
	case w.value != "":
		l.byValue[w.value] = w
	case w.revision == 0 && w.outcome != history.Fail:
		l.deletes[w.key] = append(l.deletes[w.key], w)
	}
	if w.revision > 0 && l.byRevision[w.revision] == nil { // a second one is the revision check's finding
		l.place(w, w.changes, nil)
	}
}

func (l *logBuilder) place(w *call, changes []Entry, witness *response) {
	l.byRevision[w.revision] = w
	for _, e := range changes {
		e.Revision = w.revision
		l.log = append(l.log, change{Entry: e, by: w, witness: witness})
	}
}

// addEvent finds the write of an event. If there is none, it returns why, and the write that contradicts the event.
func (l *logBuilder) addEvent(e Entry, r *response) (other *call, why string) {
	same := func(o Entry) bool { return o.Key == e.Key && o.Value == e.Value && o.Deleted == e.Deleted }
	if w := l.byRevision[e.Revision]; w != nil {
		if !slices.ContainsFunc(w.changes, same) {
			return w, "that revision belongs to another write"
		}
		if e.Deleted && slices.ContainsFunc(l.maybe[w], same) {
			l.place(w, l.maybe[w], r)
			delete(l.maybe, w)
		}
		return nil, ""
	}
	w := l.byValue[e.Value]
	if waiting := l.deletes[e.Key]; e.Deleted && len(waiting) > 0 {
		w, l.deletes[e.Key] = waiting[0], waiting[1:]
	}
	switch {
	case w == nil || !slices.ContainsFunc(w.changes, same):
		return nil, "no client sent such a write"
	case w.outcome == history.Fail:
		return w, "that write failed"
	case w.revision > 0:
		return w, fmt.Sprintf("that write has revision %d", w.revision)
	}
	w.revision = e.Revision
	certain := w.changes
	if n := len(certain) - 1; w.kind == Txn && certain[n].Deleted {
		if l.maybe == nil {
			l.maybe = map[*call][]Entry{}
		}
		certain, l.maybe[w] = certain[:n], certain[n:]
	}
	l.place(w, certain, r)
	return nil, ""
}

func describe(e Entry) string {
	if e.Deleted {
		return fmt.Sprintf("delete %s at revision %d", e.Key, e.Revision)
	}
	return fmt.Sprintf("put %s %.40s at revision %d", e.Key, e.Value, e.Revision)
}
