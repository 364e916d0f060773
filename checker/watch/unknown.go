package watch

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"

	"brownout/checker"
	"brownout/internal/history"
)

// This file checks writes with an unknown outcome. Such a write counts as applied once there is any evidence of it. If
// an event or a read shows the write's revision, the write is added to the change log. Other evidence gives only a
// lower and an upper bound for the revision. In that case no watch has received the write, so its event is missing if
// the watches have passed all revisions between those bounds.

// A keyObservation is the state of a key as a read returned it. Deleted means that the key was absent. Revision is 0 if
// the read returned no revision.
type keyObservation struct {
	Entry
	read *operation
}

func (c *watchChecker) addObservations(read *operation, op *history.Op, a Answer) {
	for _, e := range a.Keys {
		c.observations = appendDoubling(c.observations, keyObservation{e, read})
	}
	if op.Kind != history.Get {
		return
	}
	e := Entry{Key: read.key, Deleted: true}
	if op.Result != nil {
		e = Entry{Key: read.key, Value: strings.Clone(*op.Result), Revision: a.ModRevision}
	} else if read.revision == 0 && (a.Stale || !read.inFinalPhase) {
		return // skip the read: it may reflect any earlier time at which the key was absent
	}
	c.observations = appendDoubling(c.observations, keyObservation{e, read})
}

func (o keyObservation) conflictStep() checker.Step {
	step := o.read.conflictStep()
	step.Text += fmt.Sprintf(", %s = %.40s", o.Key, cmp.Or(o.Value, "absent"))
	return step
}

// hasUnknownRevision reports whether the operation may have taken effect but has no known revision.
func (o *operation) hasUnknownRevision() bool { return o.revision == 0 && o.outcome != history.Fail }

// A revisionRange is the half-open range of revisions [from, to).
type revisionRange struct{ from, to int64 }

// revisionRanges is a sorted list of disjoint ranges.
type revisionRanges []revisionRange

// rangesAbove returns the ranges that contain a revision above the given one.
func (all revisionRanges) rangesAbove(revision int64) revisionRanges {
	return all[sort.Search(len(all), func(i int) bool { return all[i].to > revision+1 }):]
}

// containsAllBetween reports whether a single range contains all revisions strictly between low and high.
func (all revisionRanges) containsAllBetween(low, high int64) bool {
	rest := all.rangesAbove(low)
	return len(rest) > 0 && rest[0].from <= low+1 && rest[0].to >= high
}

// watchedRevisions returns the revisions that the watches of a key have passed. Watches that coalesce events count only
// if coalescing is set.
func (c *watchChecker) watchedRevisions(key string, coalescing bool) (merged revisionRanges) {
	var all []revisionRange
	for _, w := range c.watches {
		if w.nextRevision > w.startRevision && w.matchesKey(key) && (coalescing || !w.coalesces) {
			all = append(all, revisionRange{w.startRevision, w.nextRevision})
		}
	}
	slices.SortFunc(all, func(a, b revisionRange) int { return cmp.Compare(a.from, b.from) })
	for _, r := range all {
		if n := len(merged); n > 0 && r.from <= merged[n-1].to {
			merged[n-1].to = max(merged[n-1].to, r.to)
		} else {
			merged = append(merged, r)
		}
	}
	return merged
}

// indexUnknownRevisionWrites indexes the writes with an unknown revision by key. It also finds the revisions that no
// known change has, which those writes may have taken.
func (c *watchChecker) indexUnknownRevisionWrites() {
	c.unknownRevisionWrites = map[string][]*operation{}
	for _, w := range c.writes {
		for _, e := range w.changes {
			if w.hasUnknownRevision() {
				c.unknownRevisionWrites[e.Key] = append(c.unknownRevisionWrites[e.Key], w)
			}
		}
	}
	for i, ch := range c.changeLog {
		gap := revisionRange{ch.Revision + 1, math.MaxInt64}
		if i+1 < len(c.changeLog) {
			gap.to = c.changeLog[i+1].Revision
		}
		if gap.from < gap.to {
			c.revisionGaps = append(c.revisionGaps, gap)
		}
	}
}

// mayHaveCoalesced reports whether watch w was allowed to skip change ch when it advanced to revision at time at. That
// requires a coalescing watch, and a later write of the key that may have been applied by then.
func (c *watchChecker) mayHaveCoalesced(w *openWatch, ch *keyChange, revision, at int64) bool {
	if !w.coalesces {
		return false
	}
	if ch.supersededAt <= at {
		return true
	}
	if writes := c.unknownRevisionWrites[ch.Key]; len(writes) == 0 || writes[0].start > at {
		return false
	}
	// Only a write with an unknown revision can have overwritten ch, and the watch has not received that write either.
	// So there must be an unused revision for it that the watch has not passed yet. That revision must precede the
	// key's next known change or, if there is none, follow the watch's last event.
	if ch.nextRevision == math.MaxInt64 {
		revision = max(revision, w.lastEventRevision)
	}
	gaps := c.revisionGaps.rangesAbove(revision)
	return len(gaps) > 0 && gaps[0].from < ch.nextRevision &&
		c.changeLog[firstChangeIndex(c.changeLog, gaps[0].from)-1].write.start <= at
}

// checkRevisionGaps reports each revision that a watch passed without an event, although a write with an unknown
// outcome must have taken that revision.
func (c *watchChecker) checkRevisionGaps() {
	if !c.expectConsecutive || len(c.unknownRevisionWrites) == 0 || c.hasExternalEvents {
		return
	}
	// watchesAll records, for each watch prefix, whether it matches the keys of all writes with an unknown revision.
	watchesAll := map[string]bool{}
	for _, w := range c.watches {
		gaps := c.revisionGaps.rangesAbove(w.startRevision - 1)
		if w.coalesces || w.hasAnomaly || len(gaps) == 0 || max(gaps[0].from, w.startRevision) >= w.nextRevision {
			continue
		}
		if _, known := watchesAll[w.prefix]; !known {
			watchesAll[w.prefix] = !slices.ContainsFunc(c.writes, func(o *operation) bool {
				return o.hasUnknownRevision() && !w.matchesKey(o.key)
			})
		}
		revision := max(gaps[0].from, w.startRevision)
		i := slices.IndexFunc(w.responses, func(r pollResponse) bool {
			return r.progressRevision >= revision ||
				(len(r.events) > 0 && r.events[len(r.events)-1].Revision > revision)
		})
		if i >= 0 && watchesAll[w.prefix] {
			text := fmt.Sprintf("never received revision %d; revisions are consecutive, so a write with an unknown "+
				"outcome was applied there", revision)
			c.reportAnomaly("missing event", w, text, w.stepBefore(i), w.responseStep(&w.responses[i]))
		}
	}
}

// checkObservedWrites reports the writes with an unknown revision whose effect a read returned, but that no watch
// received.
func (c *watchChecker) checkObservedWrites() {
	byKey := map[string][]*keyChange{}
	for i := range c.changeLog {
		if key := c.changeLog[i].Key; c.unknownRevisionWrites[key] != nil {
			byKey[key] = append(byKey[key], &c.changeLog[i])
		}
	}
	judged := map[*operation]bool{}
	for _, s := range c.observations {
		changes := byKey[s.Key] // the key's changes, truncated below to those that the read can have observed
		if at := s.read.revision; at > 0 {
			changes = changes[:sort.Search(len(changes), func(i int) bool { return changes[i].Revision > at })]
		}
		w := c.unloggedWriteFor(s, changes)
		if w == nil || (judged[w] && !s.read.inFinalPhase) {
			continue
		}
		judged[w] = true
		low, high := c.revisionBounds(w, s.read)
		// Any delete of the key could explain its absence, so the lower bound is the revision of the put that was
		// deleted.
		if s.Deleted {
			low = changes[len(changes)-1].Revision
		}
		// Even a coalescing watch must deliver a key's last change, so such watches count if w is the last change. A
		// later write with an unknown revision does not matter, because the event of that write is then missing
		// instead. A later change in the change log does matter, because it may have timed out and been applied after
		// the read.
		last := s.read.inFinalPhase &&
			!slices.ContainsFunc(byKey[s.Key], func(ch *keyChange) bool { return ch.Revision > low })
		if c.watchedRevisions(s.Key, last).containsAllBetween(low, high) {
			c.watchAnomalies.Add("missing event", func() (string, []checker.Step) {
				return fmt.Sprintf("no watch received a %s of %s between revisions %d and %d, but a read shows that "+
					"it was applied", w.kind, s.Key, low, high), []checker.Step{w.conflictStep(), s.conflictStep()}
			})
		}
	}
}

// unloggedWriteFor returns the earliest write with an unknown revision that explains observation s, or nil if the key's
// known changes can explain the observation.
func (c *watchChecker) unloggedWriteFor(s keyObservation, changes []*keyChange) *operation {
	if s.Deleted {
		if len(changes) == 0 {
			return nil
		}
		put := changes[len(changes)-1]
		beforeRead := s.read.revision > 0 || (put.write.outcome == history.OK && put.write.end < s.read.start)
		if put.Deleted || !beforeRead {
			return nil
		}
	}
	for _, w := range c.unknownRevisionWrites[s.Key] {
		if w.start > s.read.end || !slices.Contains(w.changes, Entry{Key: s.Key, Value: s.Value, Deleted: s.Deleted}) {
			continue
		}
		if s.Deleted || !slices.ContainsFunc(changes, func(ch *keyChange) bool { return ch.Value == s.Value }) {
			return w
		}
	}
	return nil
}

// revisionBounds returns the two revisions between which write w took effect, given that read observed it.
func (c *watchChecker) revisionBounds(w, read *operation) (low, high int64) {
	high = math.MaxInt64
	if read.revision > 0 {
		high = read.revision + 1
	}
	for i := range c.changeLog {
		switch by := c.changeLog[i].write; {
		case by.outcome == history.OK && by.end < w.start:
			low = by.revision
		case by.start > read.end:
			return low, min(high, by.revision)
		}
	}
	return low, high
}
