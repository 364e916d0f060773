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

// This file checks writes with an unknown outcome. Such a write counts as applied once there is any evidence of it. An
// event, or a read that returns the write's revision, puts it into the log. Other evidence only bounds its revision. No
// watch has received a write whose revision is unknown, so its event is missing if the watches have passed all
// revisions within the bounds.

// A keyObservation is the state of a key as a read returned it. Deleted means that the key was absent. Revision is 0 if
// the read returned no revision.
type sighting struct {
	Entry
	read *operation
}

func (c *watchChecker) addSightings(read *operation, op *history.Op, a Answer) {
	for _, e := range a.Keys {
		c.sightings = appendDoubling(c.sightings, sighting{e, read})
	}
	if op.Kind != history.Get {
		return
	}
	e := Entry{Key: read.key, Deleted: true}
	if op.Result != nil {
		e = Entry{Key: read.key, Value: strings.Clone(*op.Result), Revision: a.ModRevision}
	} else if read.revision == 0 && (a.Stale || !read.final) {
		return // the key may have been absent at any earlier time
	}
	c.sightings = appendDoubling(c.sightings, sighting{e, read})
}

func (s sighting) step() checker.Step {
	step := s.read.step()
	step.Text += fmt.Sprintf(", %s = %.40s", s.Key, cmp.Or(s.Value, "absent"))
	return step
}

// hasUnknownRevision reports whether the operation may have taken effect but has no known revision.
func (c *operation) unplaced() bool { return c.revision == 0 && c.outcome != history.Fail }

// A revisionRange is the half-open range of revisions [from, to).
type revisionRange struct{ from, to int64 }

// revisionRanges is a sorted list of disjoint ranges.
type revisionRanges []revisionRange

// after returns the ranges that contain a revision above the given one.
func (all revisionRanges) after(revision int64) revisionRanges {
	return all[sort.Search(len(all), func(i int) bool { return all[i].to > revision+1 }):]
}

// cover reports whether a single range contains all revisions strictly between low and high.
func (all revisionRanges) cover(low, high int64) bool {
	rest := all.after(low)
	return len(rest) > 0 && rest[0].from <= low+1 && rest[0].to >= high
}

// watchedRevisions returns the revisions that the watches of a key have passed. Watches that coalesce events count only
// if coalescing is set.
func (c *watchChecker) coverage(key string, coalescing bool) (merged revisionRanges) {
	var all []revisionRange
	for _, w := range c.watches {
		if w.next > w.from && w.matchesKey(key) && (coalescing || !w.coalesces) {
			all = append(all, revisionRange{w.from, w.next})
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

// indexUnknownRevisionWrites indexes the writes with an unknown revision by key, and finds the gaps in the log's
// revisions that they could fill.
func (c *watchChecker) indexUnplaced() {
	c.unplaced = map[string][]*operation{}
	for _, w := range c.writes {
		for _, e := range w.changes {
			if w.unplaced() {
				c.unplaced[e.Key] = append(c.unplaced[e.Key], w)
			}
		}
	}
	for i, ch := range c.log {
		gap := revisionRange{ch.Revision + 1, math.MaxInt64}
		if i+1 < len(c.log) {
			gap.to = c.log[i+1].Revision
		}
		if gap.from < gap.to {
			c.revisionGaps = append(c.revisionGaps, gap)
		}
	}
}

// mayHaveCoalesced reports whether watch w was allowed to skip change ch when it advanced to revision at time at. That
// requires a coalescing watch, and a later write of the key that may have been applied by then.
func (c *watchChecker) mayHaveCoalesced(w *openWatch, ch *change, revision, at int64) bool {
	if !w.coalesces {
		return false
	}
	if ch.supersededAt <= at {
		return true
	}
	if writes := c.unplaced[ch.Key]; len(writes) == 0 || writes[0].start > at {
		return false
	}
	// The later write would have an unknown revision, so the watch has not received it either. That write needs an
	// unused revision ahead of the watch: below the key's next change or, if there is none, beyond the watch's last
	// event.
	if ch.nextRevision == math.MaxInt64 {
		revision = max(revision, w.lastEvent)
	}
	gaps := c.revisionGaps.after(revision)
	return len(gaps) > 0 && gaps[0].from < ch.nextRevision && c.log[firstAt(c.log, gaps[0].from)-1].write.start <= at
}

// checkRevisionGaps reports the revisions that only a write with an unknown outcome explains, and that a watch passed
// without an event.
func (c *watchChecker) checkRevisionGaps() {
	if !c.consecutive || len(c.unplaced) == 0 || c.hasExternalEvents {
		return
	}
	// watchesAll records, for each watch prefix, whether it matches the keys of all writes with an unknown revision.
	watchesAll := map[string]bool{}
	for _, w := range c.watches {
		gaps := c.revisionGaps.after(w.from - 1)
		if w.coalesces || w.hasAnomaly || len(gaps) == 0 || max(gaps[0].from, w.from) >= w.next {
			continue
		}
		if _, known := watchesAll[w.prefix]; !known {
			watchesAll[w.prefix] = !slices.ContainsFunc(c.writes, func(o *operation) bool {
				return o.unplaced() && !w.matchesKey(o.key)
			})
		}
		revision := max(gaps[0].from, w.from)
		i := slices.IndexFunc(w.responses, func(r response) bool {
			return r.progress >= revision || (len(r.events) > 0 && r.events[len(r.events)-1].Revision > revision)
		})
		if i >= 0 && watchesAll[w.prefix] {
			text := fmt.Sprintf("never received revision %d; revisions are consecutive, so a write with an unknown "+
				"outcome was applied there", revision)
			c.report("missing event", w, text, w.stepBefore(i), w.step(&w.responses[i]))
		}
	}
}

// checkObservedWrites reports the writes with an unknown revision whose effect a read returned, but that no watch
// received.
func (c *watchChecker) checkSightings() {
	byKey := map[string][]*change{}
	for i := range c.log {
		if key := c.log[i].Key; c.unplaced[key] != nil {
			byKey[key] = append(byKey[key], &c.log[i])
		}
	}
	judged := map[*operation]bool{}
	for _, s := range c.sightings {
		changes := byKey[s.Key] // the key's changes, truncated below to those that the read can have observed
		if at := s.read.revision; at > 0 {
			changes = changes[:sort.Search(len(changes), func(i int) bool { return changes[i].Revision > at })]
		}
		w := c.unplacedWriteFor(s, changes)
		if w == nil || (judged[w] && !s.read.final) {
			continue
		}
		judged[w] = true
		low, high := c.revisionBounds(w, s.read)
		if s.Deleted { // Any delete of the key could explain its absence, so only the deleted put gives a lower bound.
			low = changes[len(changes)-1].Revision
		}
		// A coalescing watch must still deliver a key's last change. If a later write with an unknown revision exists,
		// its event is missing instead. But a write in the log that timed out may have been applied after the read, so
		// such a write disables this rule.
		last := s.read.final && !slices.ContainsFunc(byKey[s.Key], func(ch *change) bool { return ch.Revision > low })
		if c.coverage(s.Key, last).cover(low, high) {
			c.found.Add("missing event", func() (string, []checker.Step) {
				return fmt.Sprintf("no watch received a %s of %s between revisions %d and %d, but a read shows that "+
					"it was applied", w.kind, s.Key, low, high), []checker.Step{w.step(), s.step()}
			})
		}
	}
}

// unloggedWriteFor returns the earliest write with an unknown revision that explains observation s, or nil if the key's
// known changes can explain the observation.
func (c *watchChecker) unplacedWriteFor(s sighting, changes []*change) *operation {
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
	for _, w := range c.unplaced[s.Key] {
		if w.start > s.read.end || !slices.Contains(w.changes, Entry{Key: s.Key, Value: s.Value, Deleted: s.Deleted}) {
			continue
		}
		if s.Deleted || !slices.ContainsFunc(changes, func(ch *change) bool { return ch.Value == s.Value }) {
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
	for i := range c.log {
		switch by := c.log[i].write; {
		case by.outcome == history.OK && by.end < w.start:
			low = by.revision
		case by.start > read.end:
			return low, min(high, by.revision)
		}
	}
	return low, high
}
