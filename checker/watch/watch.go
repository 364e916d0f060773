// Package watch checks the history of a store that numbers its writes: its revisions, its range reads and its watches.
//
// The checker builds one log of changes, ordered by revision, and compares each watch with it. It applies these rules:
//
//   - A change enters the log only with proof: an acknowledgement, an event, or a read that shows its revision.
//   - A write with an unknown outcome and no other evidence may or may not have been applied.
//   - A watch misses a change only if it has advanced beyond it. A watch that is merely behind must reach the marker, a
//     write after the load.
//   - Each watch is checked only up to its first anomaly, since its position is unknown after that.
package watch

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort"
	"strings"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// A watchChecker compares each watch with the log of all changes. It keeps the writes, the reads and the events in
// memory.
type watchChecker struct {
	*revisionChecker
	opt               Options
	changeLog         []keyChange // all known changes in the order of their revisions; set by Findings
	watchAnomalies    anomaly.Set
	eventCache        [1 << 12]Entry  // a cache by revision, so that equal events share their strings
	distinctEvents    []receivedEvent // the events that were not in eventCache; building the log needs only these
	writes            []*operation
	watches           []*openWatch
	openWatchByClient map[int]*openWatch // each client's open watch
	watchers          map[int]*watcher   // the watchers by their client number

	nonstandardKeys   map[string]bool // the written keys that are not named like the keys of brownout's workload
	hasExternalEvents bool            // set if a watch received a write of another program

	observations []keyObservation
	// unknownRevisionWrites holds, for each key and in call order, the writes that may have taken effect at an unknown
	// revision.
	unknownRevisionWrites map[string][]*operation
	revisionGaps          revisionRanges // the unused revisions above the first revision in changeLog

	markerWrite *operation // the first acknowledged write after the end of the workload, or nil
	// targetRevision is the revision that watchers must reach: that of the first write after the end of the workload,
	// or else that of the last write.
	targetRevision    int64
	undecidedReason   string   // the reason why the check is undecided even without an anomaly, or ""
	explainedSilences []string // descriptions of the silent watches that a fault explains

	// compactionCalls maps a revision to the call time of its earliest acknowledged compaction.
	compactionCalls        map[int64]int64
	unknownCompactionCalls []int64 // the call times of the compactions with an unknown outcome
}

// An openWatch is a watch that a watcher opened successfully, with its responses.
type openWatch struct {
	opID               int64
	calledAt, openedAt int64
	prefix             string
	client             int
	node               string
	role               payload.Role
	startRevision      int64
	coalesces          bool
	responses          []pollResponse
	hasAnomaly         bool  // set once the watch has an anomaly; later responses are not checked
	nextRevision       int64 // the first revision that the watch had not passed when it ended

	lastEventRevision int64                 // the highest revision among the watch's events
	advancedAt        int64                 // the time at which nextRevision last increased, or 0 if it never did
	longestPause      int64                 // the longest wait for an increase of nextRevision, in ns
	lastIdleRequest   anomaly.LatestRequest // the latest request during which the watch was open and had no event
	wasReplaced       bool                  // set if lastIdleRequest opened the watcher's next watch
}

// A receivedEvent is an event with its origin: response number responseIndex of a watch.
type receivedEvent struct {
	*Entry
	watch         *openWatch
	responseIndex int
}

// A pollResponse is the result of one poll of a watch.
type pollResponse struct {
	opID, returnedAt                    int64
	events                              []Entry
	progressRevision, compactedRevision int64
}

// Options supply facts about the store and the run that a history does not record. The zero value makes no assumptions.
type Options struct {
	Consecutive   bool // set if each write raises the revision by one, and the history has all writes
	SoleCompactor bool // set if the history has all compactions
	AllCuts       bool // set if Cuts lists every fault that can have silently broken a connection
	Unwatched     bool // set if the workload has no watchers, so that only its revisions are checked
	Cuts          []Cut
}

// New returns an empty checker for watch histories. It is also a [checker.Deriver] of delivery latencies.
func New(opt Options) checker.Checker {
	return &watchChecker{
		revisionChecker: newRevisionChecker(opt), opt: opt, openWatchByClient: map[int]*openWatch{},
		compactionCalls: map[int64]int64{},
		watchers:        map[int]*watcher{}, nonstandardKeys: map[string]bool{},
	}
}

// Close implements [checker.Checker].
func (*watchChecker) Close() {}

// Add implements [checker.Checker].
func (c *watchChecker) Add(op *history.Op) {
	q, a := c.decode(op)
	ok := op.Outcome == history.OK
	switch op.Kind {
	case Watch:
		c.addWatch(op, q, a)
	case Poll:
		c.addPoll(op, a)
	case Compact:
		if _, known := c.compactionCalls[a.Compacted]; ok && !known {
			c.compactionCalls[a.Compacted] = op.Call
		} else if op.Outcome == history.Unknown {
			c.unknownCompactionCalls = append(c.unknownCompactionCalls, op.Call)
		}
	default:
		if kept := c.add(op, q, a); kept.changes != nil {
			c.addWrite(kept)
		} else if ok && !c.opt.Unwatched {
			c.addObservations(kept, op, a)
		}
	}
}

func (c *watchChecker) addWrite(w *operation) {
	c.writes = append(c.writes, w)
	if !w.inFinalPhase {
		c.targetRevision = max(c.targetRevision, w.revision)
	} else if c.markerWrite == nil && w.outcome == history.OK && w.revision > 0 {
		c.markerWrite = w
	}
	for _, e := range w.changes {
		if c.isExternalKey(e.Key) {
			c.nonstandardKeys[e.Key] = true
		}
	}
}

func (c *watchChecker) addWatch(op *history.Op, q Query, a Answer) {
	owner := c.watchers[op.Client]
	if owner == nil {
		owner = &watcher{client: op.Client, role: payload.Role(q.Watcher)}
		c.watchers[op.Client] = owner
	}
	owner.lastRequest = anomaly.NewLatestRequest(op)
	if old := c.openWatchByClient[op.Client]; old != nil && c.markerWrite == nil {
		old.lastIdleRequest = owner.lastRequest
		old.wasReplaced = true
	}
	delete(c.openWatchByClient, op.Client)
	if op.Outcome != history.OK {
		return
	}
	w := &openWatch{
		opID: op.ID, calledAt: op.Call, openedAt: op.Return, client: op.Client, node: strings.Clone(op.Node),
		role: payload.Role(q.Watcher), prefix: strings.Clone(op.Key), startRevision: q.From, coalesces: a.Coalesces,
	}
	c.openWatchByClient[op.Client] = w
	c.watches = append(c.watches, w)
	owner.watches = append(owner.watches, w)
}

func (c *watchChecker) addPoll(op *history.Op, a Answer) {
	w := c.openWatchByClient[op.Client]
	if w == nil {
		return
	}
	owner := c.watchers[op.Client]
	owner.lastRequest = anomaly.NewLatestRequest(op)
	owner.lastRequest.Error = cmp.Or(owner.lastRequest.Error, a.Closed)
	if op.Outcome == history.OK {
		c.addResponse(w, op, a)
	}
	if op.Outcome != history.OK || a.Closed != "" || a.Compacted > 0 {
		delete(c.openWatchByClient, op.Client)
	} else if len(a.Events) == 0 {
		w.lastIdleRequest = owner.lastRequest
	}
}

func (c *watchChecker) addResponse(w *openWatch, op *history.Op, a Answer) {
	events := a.Events[:0]
	for _, e := range a.Events {
		w.lastEventRevision = max(w.lastEventRevision, e.Revision)
		if e.Deleted {
			e.Value = ""
		}
		position := 0 // the number of earlier events with the same revision, capped at 3
		for position < min(len(events), 3) && events[len(events)-1-position].Revision == e.Revision {
			position++
		}
		kept := &c.eventCache[uint64(4*e.Revision+int64(position))%uint64(len(c.eventCache))]
		if *kept != e {
			e.Key = strings.Clone(e.Key)
			e.Value = strings.Clone(e.Value)
			*kept = e
			c.distinctEvents = appendDoubling(c.distinctEvents,
				receivedEvent{&a.Events[len(events)], w, len(w.responses)})
		}
		events = append(events, *kept)
	}
	w.responses = appendDoubling(w.responses, pollResponse{op.ID, op.Return, events, a.Progress, a.Compacted})
}

// appendDoubling is like append, but doubles the capacity. For long slices, append would copy each element five times.
func appendDoubling[T any](all []T, v T) []T {
	if len(all) == cap(all) {
		all = slices.Grow(all, len(all))
	}
	return append(all, v)
}

// isExternalKey reports whether a key belongs to another program, whose writes are not in the history.
func (c *watchChecker) isExternalKey(key string) bool {
	name, _, _ := strings.Cut(key, "/")
	_, ofLoad := keyNumber(name)
	return !ofLoad && !c.nonstandardKeys[key]
}

// countEvents returns the number of events that could be compared with the history's writes.
func (c *watchChecker) countEvents() (n int) {
	for _, w := range c.watches {
		for _, r := range w.responses {
			for _, e := range r.events {
				if !c.hasExternalEvents || !c.isExternalKey(e.Key) {
					n++
				}
			}
		}
	}
	return n
}

// Findings implements [checker.Checker].
func (c *watchChecker) Findings(ctx context.Context, _ checker.Options) ([]checker.Finding, error) {
	// Run this check before buildChangeLog, which assigns revisions to writes with an unknown outcome.
	revisions := c.finding()
	if c.opt.Unwatched {
		return []checker.Finding{revisions}, nil
	}
	c.changeLog = c.buildChangeLog()
	c.indexUnknownRevisionWrites()
	c.hasExternalEvents = slices.ContainsFunc(c.distinctEvents,
		func(r receivedEvent) bool { return c.isExternalKey(r.Key) })
	if i := slices.IndexFunc(c.changeLog, func(ch keyChange) bool { return ch.write.inFinalPhase }); i >= 0 {
		c.targetRevision = max(c.targetRevision, c.changeLog[i].Revision)
	}
	for _, w := range c.watches {
		if !w.hasAnomaly && ctx.Err() == nil {
			c.checkWatch(w, c.changeLog)
		}
	}
	if c.malformedErr != nil {
		return []checker.Finding{revisions, anomaly.MalformedFinding("watch", revisions.Why)}, ctx.Err()
	}
	if revisions.Verdict != checker.Illegal { // these two checks rely on the order of revisions
		c.checkRevisionGaps()
		c.checkObservedWrites()
	}
	c.checkStalls()
	events := c.countEvents()
	if events == 0 && len(c.watches) > 0 {
		c.undecidedReason = "" // report the lack of evidence instead, which is more informative
	}
	watch := c.watchAnomalies.Finding(anomaly.Check{
		Name: "watch", Main: true, N: events, Unit: "events", UndecidedReason: c.undecidedReason,
		PassedReason: fmt.Sprintf("%d events in order and complete (%d watches)%s", events, len(c.watches),
			c.caveats()),
		Missing: fmt.Sprintf("%d watches received no event", len(c.watches)),
	})
	return []checker.Finding{revisions, watch}, ctx.Err()
}

// firstChangeIndex returns the index of the first change whose revision is at least the given revision.
func firstChangeIndex(log []keyChange, revision int64) int {
	return sort.Search(len(log), func(i int) bool { return log[i].Revision >= revision })
}

// checkWatch compares a watch's responses with the change log, up to the watch's first anomaly.
func (c *watchChecker) checkWatch(w *openWatch, log []keyChange) {
	w.nextRevision = w.startRevision
	// minNeededRevision is the oldest revision that the watch still needs. Unlike w.nextRevision, it ignores progress
	// notifications, which a store need not remember.
	minNeededRevision := w.startRevision
	log = log[firstChangeIndex(log, w.startRevision):]
	// advancePast advances the watch past a revision. got holds that revision's events in response i.
	advancePast := func(i int, revision int64, got []Entry) bool {
		at := w.responses[i].returnedAt
		for ; len(log) > 0 && log[0].Revision <= revision; log = log[1:] {
			ch := &log[0]
			if !slices.Contains(got, ch.Entry) && w.matchesKey(ch.Key) && !c.mayHaveCoalesced(w, ch, revision, at) {
				c.reportSkipped(w, i, ch, got)
				return false
			}
		}
		if revision >= w.nextRevision {
			w.nextRevision = revision + 1
			w.longestPause = max(w.longestPause, at-max(w.openedAt, w.advancedAt))
			w.advancedAt = at
		}
		return true
	}
	for i := range w.responses {
		r := &w.responses[i]
		for rest := r.events; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n].Revision == rest[0].Revision && !slices.Contains(rest[:n], rest[n]) {
				n++
			}
			if rest[0].Revision < w.nextRevision {
				c.reportOldEvent(w, i, len(r.events)-len(rest))
				return
			}
			if !advancePast(i, rest[0].Revision, rest[:n]) {
				return
			}
			minNeededRevision = w.nextRevision
			rest = rest[n:]
		}
		if r.progressRevision > 0 && r.progressRevision < w.nextRevision-1 {
			c.reportOldProgress(w, i)
			return
		}
		if r.progressRevision > 0 && !advancePast(i, r.progressRevision, nil) {
			return
		}
		if why := c.falseCompactionReason(r, minNeededRevision); why != "" {
			c.reportAnomaly("false compaction", w, fmt.Sprintf("was cancelled by a compaction at revision %d, but %s",
				r.compactedRevision, why), w.stepBefore(i), w.responseStep(r))
		}
	}
}

// reportAnomaly records an anomaly of watch w, and marks the watch so that its later responses are not checked.
func (c *watchChecker) reportAnomaly(label string, w *openWatch, text string, steps ...checker.Step) {
	w.hasAnomaly = true
	c.watchAnomalies.Add(label, func() (string, []checker.Step) { return w.name() + " " + text, slices.Compact(steps) })
}

// reportSkipped reports that response i advanced past change ch without delivering it. got holds the events with which
// the response advanced, and is nil for a progress notification.
func (c *watchChecker) reportSkipped(w *openWatch, i int, ch *keyChange, got []Entry) {
	r := &w.responses[i]
	steps := []checker.Step{ch.write.conflictStep(), w.stepBefore(i), w.responseStep(r)}
	if ch.proofStep != nil {
		steps = append(steps, *ch.proofStep)
	}
	late := w.findResponse(i, func(e Entry) bool { return e == ch.Entry })
	if late != nil {
		steps = append(steps, w.responseStep(late))
	}
	label := "missing event"
	text := "never received " + describeEvent(ch.Entry)
	switch {
	case got == nil && (late != nil || w.findResponse(i+1, func(Entry) bool { return true }) == nil):
		label = "early progress"
		text = fmt.Sprintf("was notified of progress %d before it had received %s",
			r.progressRevision, describeEvent(ch.Entry))
	case late == nil && ch.Revision == w.startRevision:
		label = "missing event at the start"
	case late == nil:
	case got[0].Revision == ch.Revision && late != r:
		label = "split revision"
		text = fmt.Sprintf("received revision %d in two responses", ch.Revision)
	case got[0].Revision == ch.Revision: // the events of this revision were interleaved with those of another revision
		label = "event out of order"
		text = fmt.Sprintf("received %s after another revision", describeEvent(ch.Entry))
	default:
		label = "event out of order"
		text = fmt.Sprintf("received %s after revision %d", describeEvent(ch.Entry), got[0].Revision)
	}
	c.reportAnomaly(label, w, text, steps...)
}

// reportOldEvent reports event n of response i, whose revision the watch had already passed.
func (c *watchChecker) reportOldEvent(w *openWatch, i, n int) {
	r := &w.responses[i]
	e := r.events[n]
	switch first := w.findResponse(0, func(o Entry) bool { return o == e }); {
	case e.Revision < w.startRevision:
		c.reportAnomaly("event before the start", w, "received "+describeEvent(e), w.stepBefore(0), w.responseStep(r))
	case first != r || slices.Contains(r.events[:n], e):
		c.reportAnomaly("duplicate event", w, "received "+describeEvent(e)+" twice", w.responseStep(first),
			w.stepBefore(i), w.responseStep(r))
	default:
		c.reportAnomaly("event out of order", w, fmt.Sprintf("received %s after revision %d", describeEvent(e),
			w.nextRevision-1),
			w.stepBefore(i), w.responseStep(r))
	}
}

// reportOldProgress reports that response i notified of a revision that the watch had already passed.
func (c *watchChecker) reportOldProgress(w *openWatch, i int) {
	r := &w.responses[i]
	label := "progress went back"
	if w.nextRevision == w.startRevision {
		label = "progress before the start"
	}

	text := fmt.Sprintf("was notified of progress %d when it needed revision %d next",
		r.progressRevision, w.nextRevision)
	c.reportAnomaly(label, w, text, w.stepBefore(i), w.responseStep(r))
}

// falseCompactionReason returns the reason why a response that reports a compaction is wrong, or "".
func (c *watchChecker) falseCompactionReason(r *pollResponse, needed int64) string {
	at, acknowledged := c.compactionCalls[r.compactedRevision]
	switch {
	case r.compactedRevision == 0:
	case r.compactedRevision <= needed:
		return fmt.Sprintf("it needed only revisions from %d on", needed)
	case !c.opt.SoleCompactor, acknowledged && at <= r.returnedAt, len(c.unknownCompactionCalls) > 0 &&
		c.unknownCompactionCalls[0] <= r.returnedAt:
	default:
		return "no client had requested that compaction"
	}
	return ""
}

func (w *openWatch) name() string {
	return fmt.Sprintf("a %s watch on %s from revision %d", cmp.Or(w.role, payload.RoleLive), w.node, w.startRevision)
}

func (w *openWatch) matchesKey(key string) bool { return strings.HasPrefix(key, w.prefix) }

// findResponse returns the first response from index i on that has a matching event, or nil.
func (w *openWatch) findResponse(i int, match func(Entry) bool) *pollResponse {
	for ; i < len(w.responses); i++ {
		if slices.ContainsFunc(w.responses[i].events, match) {
			return &w.responses[i]
		}
	}
	return nil
}

// stepBefore returns the step that precedes response i: the previous response, or the opening of the watch.
func (w *openWatch) stepBefore(i int) checker.Step {
	if i == 0 {
		text := fmt.Sprintf("client %d opened a watch on %s from revision %d", w.client, w.node, w.startRevision)
		return checker.Step{Op: w.opID, At: w.openedAt, Text: text}
	}
	return w.responseStep(&w.responses[i-1])
}

func (w *openWatch) responseStep(r *pollResponse) checker.Step {
	var what string
	switch n := len(r.events); {
	case n == 1:
		what = describeEvent(r.events[0])
	case n > 1:
		what = fmt.Sprintf("%d events of revisions %d to %d", n, r.events[0].Revision, r.events[n-1].Revision)
	case r.compactedRevision > 0:
		what = fmt.Sprintf("compacted at revision %d", r.compactedRevision)
	default:
		what = fmt.Sprintf("progress %d", r.progressRevision)
	}
	return checker.Step{Op: r.opID, At: r.returnedAt, Text: fmt.Sprintf("client %d received %s", w.client, what)}
}
