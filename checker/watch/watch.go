// Package watch checks the history of a store that numbers its writes: its revisions, its range reads and its watches.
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
	"brownout/internal/payload"
)

// A watchChecker compares each watch with the log of all changes. A write with an unknown outcome is in that log only
// if some watcher received it. The checker keeps the writes and the events in memory.
type watchChecker struct {
	*revisions
	opt     Options
	log     []change // set by Findings
	found   anomaly.Set
	recent  [1 << 12]Entry // by revision: watches that receive the same event share its texts
	firsts  []receipt      // the events that were not in recent; the log needs only these
	writes  []*call
	watches []*openWatch
	current map[int]*openWatch // by client
	events  int

	lastWrite int64 // the highest revision of an acknowledged write

	compactions    map[int64]int64 // the earliest call of those that were acknowledged, by revision
	maybeCompacted []int64         // the calls of those with an unknown outcome
}

// An openWatch is one watch of one watcher.
type openWatch struct {
	op        int64
	opened    int64
	client    int
	node      string
	role      payload.Role
	from      int64
	coalesces bool
	responses []response
	broken    bool  // it has an anomaly; what follows is not checked
	next      int64 // the first revision that it had not covered at its end
	silent    int64 // since when it had no events when its watcher replaced it; 0 if it ended in another way
}

// A receipt is an event in response i of a watch.
type receipt struct {
	*Entry
	w *openWatch
	i int
}

// A response is the result of a poll.
type response struct {
	op, at              int64
	events              []Entry
	progress, compacted int64
}

// Options hold what a history does not record. The zero value assumes nothing.
type Options struct {
	Consecutive         bool // each write raises the revision by one, and the history has all writes
	SoleCompactor       bool // the history has all compactions
	ReliableConnections bool // no fault can have left a watch's connection dead without an error
	Unwatched           bool // the load has no watchers, so only its revisions are checked
}

// New returns a checker without operations. It is a [checker.Deriver] of delivery latencies.
func New(opt Options) checker.Checker {
	return &watchChecker{
		revisions: newRevisions(opt), opt: opt, current: map[int]*openWatch{}, compactions: map[int64]int64{},
	}
}

// Close implements [checker.Checker].
func (*watchChecker) Close() {}

// Add implements [checker.Checker].
func (c *watchChecker) Add(op *history.Op) {
	q, a := c.decode(op)
	w, ok := c.current[op.Client], op.Outcome == history.OK
	switch op.Kind {
	case Watch:
		if delete(c.current, op.Client); w != nil {
			w.silent = op.Call - w.heard()
		}
		if ok {
			w = &openWatch{
				op: op.ID, opened: op.Return, client: op.Client, node: strings.Clone(op.Node), role: payload.Role(q.Watcher),
				from: q.From, coalesces: a.Coalesces,
			}
			c.watches, c.current[op.Client] = append(c.watches, w), w
		}
	case Poll:
		if w != nil && ok {
			c.respond(w, op, a)
		}
		if !ok || a.Closed != "" || a.Compacted > 0 {
			delete(c.current, op.Client)
		}
	case Compact:
		if _, known := c.compactions[a.Compacted]; ok && !known {
			c.compactions[a.Compacted] = op.Call
		} else if op.Outcome == history.Unknown {
			c.maybeCompacted = append(c.maybeCompacted, op.Call)
		}
	default:
		if kept := c.add(op, q, a); kept.changes != nil {
			c.writes, c.lastWrite = append(c.writes, kept), max(c.lastWrite, kept.revision)
		}
	}
}

func (c *watchChecker) respond(w *openWatch, op *history.Op, a Answer) {
	events := a.Events[:0]
	for _, e := range a.Events {
		if name, _, _ := strings.Cut(e.Key, "/"); !isLoadKey(name) {
			continue // another program's
		}
		if e.Deleted {
			e.Value = ""
		}
		nth := 0 // of its revision
		for nth < min(len(events), 3) && events[len(events)-1-nth].Revision == e.Revision {
			nth++
		}
		kept := &c.recent[uint64(4*e.Revision+int64(nth))%uint64(len(c.recent))]
		if *kept != e {
			e.Key, e.Value = strings.Clone(e.Key), strings.Clone(e.Value)
			*kept = e
			c.firsts = push(c.firsts, receipt{&a.Events[len(events)], w, len(w.responses)})
		}
		events = append(events, *kept)
	}
	c.events += len(events)
	w.responses = push(w.responses, response{op.ID, op.Return, events, a.Progress, a.Compacted})
}

// push appends to a long slice. It doubles the capacity, where append would copy each element five times.
func push[T any](all []T, v T) []T {
	if len(all) == cap(all) {
		all = slices.Grow(all, len(all))
	}
	return append(all, v)
}

func isLoadKey(key string) bool {
	_, ok := keyNumber(key)
	return ok
}

// Findings implements [checker.Checker].
func (c *watchChecker) Findings(ctx context.Context, _ checker.Options) ([]checker.Finding, error) {
	revisions := c.check() // first: changeLog gives revisions to writes with an unknown outcome
	if c.opt.Unwatched {
		return []checker.Finding{revisions}, nil
	}
	c.log = c.changeLog()
	for _, w := range c.watches {
		if !w.broken && ctx.Err() == nil {
			c.follow(w, c.log)
		}
	}
	if c.malformed != nil {
		return []checker.Finding{revisions, anomaly.Malformed("watch", revisions.Why)}, ctx.Err()
	}
	watch := c.found.Finding(anomaly.Check{
		Name: "watch", Main: true, N: c.events, Unit: "events", Undecided: c.unfinished(),
		Passed:  fmt.Sprintf("%d events in order and complete (%d watches)", c.events, len(c.watches)),
		Missing: fmt.Sprintf("%d watches received no event", len(c.watches)),
	})
	return []checker.Finding{revisions, watch}, ctx.Err()
}

// firstAt returns the index of the first change from a revision on.
func firstAt(log []change, revision int64) int {
	return sort.Search(len(log), func(i int) bool { return log[i].Revision >= revision })
}

// follow checks a watch up to its first anomaly.
func (c *watchChecker) follow(w *openWatch, log []change) {
	w.next = w.from
	needed := w.from // by its events alone: a store need not remember its progress notifications
	log = log[firstAt(log, w.from):]
	// cover advances the watch past a revision. got are the events of that revision in the response.
	cover := func(i int, revision int64, got []Entry) bool {
		for ; len(log) > 0 && log[0].Revision <= revision; log = log[1:] {
			ch := &log[0]
			if !slices.Contains(got, ch.Entry) && !(w.coalesces && ch.superseded <= w.responses[i].at) {
				c.skipped(w, i, ch, got)
				return false
			}
		}
		w.next = max(w.next, revision+1)
		return true
	}
	for i := range w.responses {
		r := &w.responses[i]
		for rest := r.events; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n].Revision == rest[0].Revision && !slices.Contains(rest[:n], rest[n]) {
				n++
			}
			if rest[0].Revision < w.next {
				c.repeated(w, i, len(r.events)-len(rest))
				return
			}
			if !cover(i, rest[0].Revision, rest[:n]) {
				return
			}
			needed, rest = w.next, rest[n:]
		}
		if r.progress > 0 && r.progress < w.next-1 {
			c.report("progress went back", w, fmt.Sprintf("was notified of progress %d when it needed revision %d next",
				r.progress, w.next), w.before(i), w.step(r))
			return
		}
		if r.progress > 0 && !cover(i, r.progress, nil) {
			return
		}
		if why := c.notCompacted(r, needed); why != "" {
			c.report("false compaction", w, fmt.Sprintf("was cancelled by a compaction at revision %d, but %s",
				r.compacted, why), w.before(i), w.step(r))
		}
	}
}

func (c *watchChecker) report(label string, w *openWatch, text string, steps ...checker.Step) {
	c.found.Add(label, func() (string, []checker.Step) { return w.name() + " " + text, slices.Compact(steps) })
}

// skipped reports a change that response i passed over, with the events got or with a progress notification.
func (c *watchChecker) skipped(w *openWatch, i int, ch *change, got []Entry) {
	r := &w.responses[i]
	steps := []checker.Step{ch.by.step(), w.before(i), w.step(r)}
	if o := ch.witness; o != nil {
		steps = append(steps, checker.Step{Op: o.op, At: o.at, Text: "another watch received " + describe(ch.Entry)})
	}
	late := w.find(i, func(e Entry) bool { return e == ch.Entry })
	if late != nil {
		steps = append(steps, w.step(late))
	}
	label, text := "missing event", "never received "+describe(ch.Entry)
	switch {
	case got == nil && (late != nil || w.find(i+1, func(Entry) bool { return true }) == nil):
		label, text = "early progress", fmt.Sprintf("was notified of progress %d before it had received %s",
			r.progress, describe(ch.Entry))
	case late == nil:
	case got[0].Revision == ch.Revision && late != r:
		label, text = "split revision", fmt.Sprintf("received revision %d in two responses", ch.Revision)
	default:
		label, text = "event out of order", fmt.Sprintf("received %s after revision %d", describe(ch.Entry),
			got[0].Revision)
	}
	c.report(label, w, text, steps...)
}

// repeated reports event n of response i, whose revision the watch had covered.
func (c *watchChecker) repeated(w *openWatch, i, n int) {
	r := &w.responses[i]
	e := r.events[n]
	switch first := w.find(0, func(o Entry) bool { return o == e }); {
	case e.Revision < w.from:
		c.report("event before the start", w, "received "+describe(e), w.before(0), w.step(r))
	case first != r || slices.Contains(r.events[:n], e):
		c.report("duplicate event", w, "received "+describe(e)+" twice", w.step(first), w.before(i), w.step(r))
	default:
		c.report("event out of order", w, fmt.Sprintf("received %s after revision %d", describe(e), w.next-1),
			w.before(i), w.step(r))
	}
}

// notCompacted returns why a response that reports a compaction is wrong, or "".
func (c *watchChecker) notCompacted(r *response, needed int64) string {
	at, acknowledged := c.compactions[r.compacted]
	switch {
	case r.compacted == 0:
	case r.compacted <= needed:
		return fmt.Sprintf("it needed only revisions from %d on", needed)
	case !c.opt.SoleCompactor, acknowledged && at <= r.at, len(c.maybeCompacted) > 0 && c.maybeCompacted[0] <= r.at:
	default:
		return "no client had requested that compaction"
	}
	return ""
}

// unfinished returns why watches without an anomaly prove too little, or "".
func (c *watchChecker) unfinished() string {
	if c.events == 0 {
		return ""
	}
	last := map[int]*openWatch{}
	for _, w := range c.watches {
		last[w.client] = w
	}
	for _, w := range c.watches {
		if w.role == payload.Past || w.role == payload.Future || w.next > c.lastWrite {
			continue
		}
		// Only a watcher that gives up a watch replaces a live one that has not ended.
		if last[w.client] == w || w.role == payload.Live && w.silent >= int64(payload.DrainQuiet) && c.opt.ReliableConnections {
			return fmt.Sprintf("%s stopped at revision %d for %v or more after the run; the last write has revision %d",
				w.name(), w.next-1, payload.DrainQuiet, c.lastWrite)
		}
	}
	return ""
}

// Derived yields the lag of each event of the live watchers, from when its write was due.
func (c *watchChecker) Derived(yield func(*history.Op) bool) {
	op := history.Op{Kind: history.Delivery, Outcome: history.OK}
	for _, w := range c.watches {
		if w.role != payload.Live {
			continue
		}
		rest := c.log[firstAt(c.log, w.from):]
		for _, r := range w.responses {
			for _, e := range r.events {
				for len(rest) > 0 && rest[0].Revision < e.Revision {
					rest = rest[1:]
				}
				if len(rest) == 0 || rest[0].Revision != e.Revision {
					continue
				}
				by := rest[0].by
				op.ID, op.Client, op.Key, op.Node = by.id, w.client, e.Key, w.node
				if op.Due, op.Call, op.Return = by.due, by.start, max(r.at, by.start); !yield(&op) {
					return
				}
			}
		}
	}
}

func (w *openWatch) name() string {
	return fmt.Sprintf("a %s watch on %s from revision %d", cmp.Or(w.role, payload.Live), w.node, w.from)
}

// heard returns when the watch last had an event, or was opened.
func (w *openWatch) heard() int64 {
	for _, r := range slices.Backward(w.responses) {
		if len(r.events) > 0 {
			return r.at
		}
	}
	return w.opened
}

// find returns the first response from index i on that has a matching event, or nil.
func (w *openWatch) find(i int, match func(Entry) bool) *response {
	for ; i < len(w.responses); i++ {
		if slices.ContainsFunc(w.responses[i].events, match) {
			return &w.responses[i]
		}
	}
	return nil
}

// before returns the step that precedes response i.
func (w *openWatch) before(i int) checker.Step {
	if i == 0 {
		text := fmt.Sprintf("client %d opened a watch on %s from revision %d", w.client, w.node, w.from)
		return checker.Step{Op: w.op, At: w.opened, Text: text}
	}
	return w.step(&w.responses[i-1])
}

func (w *openWatch) step(r *response) checker.Step {
	var what string
	switch n := len(r.events); {
	case n == 1:
		what = describe(r.events[0])
	case n > 1:
		what = fmt.Sprintf("%d events of revisions %d to %d", n, r.events[0].Revision, r.events[n-1].Revision)
	case r.compacted > 0:
		what = fmt.Sprintf("compacted at revision %d", r.compacted)
	default:
		what = fmt.Sprintf("progress %d", r.progress)
	}
	return checker.Step{Op: r.op, At: r.at, Text: fmt.Sprintf("client %d received %s", w.client, what)}
}
