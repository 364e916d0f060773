package watch

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"brownout/checker"
	"brownout/internal/history"
)

// A keyChange is a modification of a key that is known to have happened. Either its write was acknowledged, or an event
// or a read showed the revision of a write with an unknown outcome.
type keyChange struct {
	Entry
	write        *operation
	proofStep    *checker.Step // the event or read that proves the change; nil if the write returned its revision
	supersededAt int64         // the earliest call time of the key's later changes, or MaxInt64
	nextRevision int64         // the revision of the key's next change, or MaxInt64
}

// buildChangeLog returns all changes in the order of their revisions, and reports the events that no write explains.
func (c *watchChecker) buildChangeLog() []keyChange {
	l := changeLogBuilder{
		log: make([]keyChange, 0, len(c.writes)*3/2), unmatchedDeletes: map[string][]*operation{},
		byRevision: make(map[int64]*operation, len(c.writes)), writes: c.writes,
	}
	for _, w := range c.writes {
		l.addWrite(w)
	}
	// Process put events before delete events. A put's unique value identifies its transaction even if the outcome is
	// unknown, and that transaction can then explain a delete event.
	phantoms := map[Entry]bool{}
	for _, deleted := range []bool{false, true} {
		if deleted {
			c.logPutsSeenByReads(&l)
		}
		for _, s := range c.distinctEvents {
			if s.Deleted != deleted || c.isExternalKey(s.Key) {
				continue
			}
			witness := func() checker.Step {
				r := &s.watch.responses[s.responseIndex]
				return checker.Step{Op: r.opID, At: r.returnedAt, Text: "another watch received " + describeEvent(*s.Entry)}
			}
			if other, why := l.addEvent(*s.Entry, witness); why != "" {
				phantoms[*s.Entry] = true
				c.reportPhantomEvent(s, other, why)
			}
		}
	}
	for _, w := range c.watches {
		w.hasAnomaly = len(phantoms) > 0 && w.findResponse(0, func(e Entry) bool { return phantoms[e] }) != nil
	}
	slices.SortStableFunc(l.log, func(a, b keyChange) int { return cmp.Compare(a.Revision, b.Revision) })
	later := map[string]*keyChange{} // for each key, the change that follows the current change
	for i := range slices.Backward(l.log) {
		ch := &l.log[i]
		ch.supersededAt = math.MaxInt64
		ch.nextRevision = math.MaxInt64
		if next := later[ch.Key]; next != nil {
			ch.supersededAt = min(next.supersededAt, next.write.start)
			ch.nextRevision = next.Revision
		}
		later[ch.Key] = ch
	}
	return l.log
}

// logPutsSeenByReads adds to the change log each put whose revision is known only from a read. If no write explains a
// read, the [revisionChecker] reports it.
func (c *watchChecker) logPutsSeenByReads(l *changeLogBuilder) {
	for _, s := range c.observations {
		if s.Revision <= 0 || l.byRevision[s.Revision] != nil {
			continue
		}
		if _, why := l.addEvent(s.Entry, s.conflictStep); why == "" {
			c.targetRevision = max(c.targetRevision, s.Revision)
		}
	}
}

// reportPhantomEvent reports an event that no write explains. other is the write that contradicts the event, or nil.
func (c *watchChecker) reportPhantomEvent(s receivedEvent, other *operation, why string) {
	c.watchAnomalies.Add("phantom event", func() (string, []checker.Step) {
		steps := []checker.Step{s.watch.responseStep(&s.watch.responses[s.responseIndex])}
		if other != nil {
			steps = append(steps, other.conflictStep())
		}
		return fmt.Sprintf("%s received %s, but %s", s.watch.name(), describeEvent(*s.Entry), why), steps
	})
}

// A changeLogBuilder matches events with writes.
type changeLogBuilder struct {
	log        []keyChange
	byRevision map[int64]*operation
	writes     []*operation
	// the writes by value; built on first use, since most events are found by their revision
	byValue map[string]*operation
	// unmatchedDeletes holds, for each key, the plain deletes whose revision is unknown, in the order of their calls.
	unmatchedDeletes map[string][]*operation
	// possibleDeletes maps a transaction with an unknown outcome, which an event showed to have committed, to its
	// delete step. That delete may have changed nothing, because its key may have been absent.
	possibleDeletes map[*operation][]Entry
}

func (l *changeLogBuilder) addWrite(w *operation) {
	if w.value == "" && w.revision == 0 && w.outcome != history.Fail {
		l.unmatchedDeletes[w.key] = append(l.unmatchedDeletes[w.key], w)
	}
	// Skip a second write with the same revision, which the revision check reports.
	if w.revision > 0 && l.byRevision[w.revision] == nil {
		l.addChanges(w, w.changes, nil)
	}
}

// writeOf returns the write of a value, or nil if there is none.
func (l *changeLogBuilder) writeOf(value string) *operation {
	if l.byValue == nil {
		l.byValue = make(map[string]*operation, len(l.writes))
		for _, w := range l.writes {
			l.byValue[w.value] = w
		}
		delete(l.byValue, "") // deletes and appends have no value
	}
	return l.byValue[value]
}

// addChanges appends the changes of write w to the change log, at w's revision.
func (l *changeLogBuilder) addChanges(w *operation, changes []Entry, proofStep *checker.Step) {
	l.byRevision[w.revision] = w
	for _, e := range changes {
		e.Revision = w.revision
		l.log = append(l.log, keyChange{Entry: e, write: w, proofStep: proofStep})
	}
}

// addEvent matches an event with its write, and adds the write to the log if necessary. If no write matches, it returns
// the reason, and the write that contradicts the event if there is one.
func (l *changeLogBuilder) addEvent(e Entry, witness func() checker.Step) (other *operation, why string) {
	same := func(o Entry) bool { return o.Key == e.Key && o.Value == e.Value && o.Deleted == e.Deleted }
	if w := l.byRevision[e.Revision]; w != nil {
		if !slices.ContainsFunc(w.changes, same) {
			return w, "that revision belongs to another write"
		}
		if e.Deleted && slices.ContainsFunc(l.possibleDeletes[w], same) {
			l.addChanges(w, l.possibleDeletes[w], new(witness()))
			delete(l.possibleDeletes, w)
		}
		return nil, ""
	}
	w := l.writeOf(e.Value)
	if waiting := l.unmatchedDeletes[e.Key]; e.Deleted && len(waiting) > 0 {
		w = waiting[0]
		l.unmatchedDeletes[e.Key] = waiting[1:]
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
		if l.possibleDeletes == nil {
			l.possibleDeletes = map[*operation][]Entry{}
		}
		certain, l.possibleDeletes[w] = certain[:n], certain[n:]
	}
	l.addChanges(w, certain, new(witness()))
	return nil, ""
}

func describeEvent(e Entry) string {
	if e.Deleted {
		return fmt.Sprintf("delete %s at revision %d", e.Key, e.Revision)
	}
	return fmt.Sprintf("put %s %.40s at revision %d", e.Key, e.Value, e.Revision)
}
