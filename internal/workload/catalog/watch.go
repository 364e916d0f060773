package catalog

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
	"brownout/internal/seed"
)

// watchWorkload writes keys while watchers follow their changes.
var watch = Workload{
	Name:       "watch",
	Ops:        []string{"get", "put", "delete", string(Range), string(Txn), string(Compact)},
	Optional:   []string{string(Range), string(Txn), string(Compact)},
	Background: []string{string(Revision), string(Watch), string(Poll), string(Delivery)},
	Mix: []plan.Share{
		{Kind: "put", P: 0.55},
		{Kind: "get", P: 0.1},
		{Kind: "delete", P: 0.25},
		{Kind: string(Txn), P: 0.097},
		{Kind: string(Compact), P: 0.003},
	},
	Rate: 200,
	Settings: []Setting{
		watchers(payload.Live, "3",
			"watchers that follow the latest revision, and reconnect only when their watch breaks"),
		watchers(payload.Resuming, "1", "watchers that resume on the next node after each reopen"),
		watchers(payload.Past, "1",
			"watchers that start at a past revision, which may be compacted, after each reopen"),
		watchers(payload.Future, "1", "watchers that start at a future revision"),
		watchers(payload.Slow, "1", "watchers that read little for each stall, and then catch up"),
		{
			Name: "reopen", Form: Duration, Least: int64(10 * time.Millisecond), Most: int64(time.Hour),
			Default: "500ms", Doc: "lifetime of the watches of resuming, past and future watchers",
		},
		{
			Name: "distance", Least: 2, Most: 1 << 30, Default: "200",
			Doc: "revisions by which past and future watches start away from the current one, at most",
		},
		{
			Name: "stall", Form: Duration, Least: int64(10 * time.Millisecond), Most: int64(time.Hour),
			Default: "3s", Doc: "period in which a slow watcher reads only 10 responses",
		},
		{
			Name: "progress", Form: Duration, Most: int64(time.Hour), Default: "200ms",
			Doc: "interval of each watcher's progress requests; 0s for none",
		},
	},
	Actors:   watchActors,
	Stream:   watchRequest,
	Final:    keyValue.Final,
	Exchange: putAndWatch,
	Marker:   watchMarker,
}

// watcherSettingName returns the name of the setting that holds the number of watchers with a role.
func setting(r payload.Role) string {
	if r == payload.Live {
		return "watchers"
	}
	return string(r) + "_watchers"
}

func watchers(r payload.Role, count, doc string) Setting {
	return Setting{Name: setting(r), Most: 1000, Default: count, Doc: doc}
}

// watchPrefix is the common prefix of all keys of a load.
const watchPrefix = "k"

// watchRequest is like [keyValueRequest], but a delete removes the key instead of writing a tombstone. A txn also puts
// one of the two companion keys key/a and key/b, and deletes the other.
func watchRequest(id int64, kind history.Kind, key string) history.Request {
	req := history.Request{Kind: kind, Key: key}
	switch kind {
	case history.Delete:
	case Txn:
		companions := []string{key + "/a", key + "/b"}
		req.Value = "v" + strconv.FormatInt(id, 10)
		req.Data = Query{Put: []string{companions[id%2]}, Delete: companions[1-id%2]}.Data()
	default:
		return keyValueRequest(id, kind, key)
	}
	return req
}

// markerPrefix is the start of each marker's value, and is followed by three digits. No operation has an id that gives
// such a value.
const markerPrefix = "v400000000"

// watchMarker returns the marker write. It puts a key that the load does not use, so that it replaces no event.
func watchMarker(l plan.Load, try int) history.Request {
	value := fmt.Sprintf("%s%03d", markerPrefix, try)
	return history.Request{Kind: history.Put, Key: watchPrefix + strconv.Itoa(l.Keys), Value: value}
}

func isMarker(value string) bool {
	return len(value) == len(markerPrefix)+3 && strings.HasPrefix(value, markerPrefix)
}

func watchActors(l plan.Load, seedOf uint64) (all []Actor) {
	for _, r := range []payload.Role{payload.Live, payload.Resuming, payload.Past, payload.Future, payload.Slow} {
		for range Settings(l.Settings).Count(setting(r)) {
			w := &watcher{
				role: r, set: l.Settings, timeout: l.Timeout, node: len(all),
				random: seed.Stream(seedOf, "watcher "+strconv.Itoa(len(all))),
			}
			all = append(all, w.run)
		}
	}
	return all
}

// Timing of a watcher.
const (
	pollWait   = 100 * time.Millisecond
	retryPause = 50 * time.Millisecond
)

// readsPerStall is the number of responses that a slow watcher reads during one stall period.
const stallReads = 10

// A watcher is an [Actor] with one watch at a time.
type watcher struct {
	role    payload.Role
	set     Settings
	timeout time.Duration
	random  *rand.Rand
	s       Session

	node        int           // selects the pinned node, modulo the number of nodes
	first, next int64         // the first revision of the load, and the next revision that the watcher needs
	asked       time.Duration // when the watcher last requested a progress notification

	// The fields below are used during the drain.
	done     bool          // the watcher has received the marker, or has given up
	stalled  bool          // the watcher has replaced a watch that made no progress
	advanced time.Duration // when next last increased or the drain began; 0 before the drain
}

func (w *watcher) run(ctx context.Context, s Session) {
	w.s = s
	w.move(0)
	current, ok := w.revision(ctx)
	if !ok || s.Stage() == Draining {
		return // without a start revision, the watcher cannot follow the events up to the marker
	}
	w.first = current + 1
	w.next = w.first
	for compacted := false; ctx.Err() == nil && !w.done; {
		if !w.draining(ctx) && !compacted {
			w.jump(ctx)
		}
		req := history.Request{Kind: Watch, Key: watchPrefix, Data: Query{From: w.next, Watcher: string(w.role)}.Data()}
		op, _ := s.Do(ctx, req, w.timeout)
		compacted = op.Outcome == history.OK && w.follow(ctx)
		if !compacted {
			w.move(1)
		}
		if w.overdue(time.Duration(op.Call), 0) {
			return
		}
		if time.Duration(op.Call)+retryPause > s.Now() {
			s.Sleep(ctx, retryPause)
		}
	}
}

// chooseStartRevision chooses the revision at which the next watch of a past or future watcher starts.
func (w *watcher) jump(ctx context.Context) {
	if w.role != payload.Past && w.role != payload.Future {
		return
	}
	distance := int64(w.set.Count("distance"))
	switch current, ok := w.revision(ctx); {
	case !ok:
	case w.role == payload.Past:
		w.next = max(w.first, current-w.random.Int64N(distance))
	default:
		w.next = current + distance - w.random.Int64N(distance/2)
	}
}

// switchNode pins the watcher to the node that is the given number of positions after its current one.
func (w *watcher) move(by int) {
	w.node += by
	if nodes := w.s.Nodes(); len(nodes) > 0 {
		w.s.Pin(nodes[w.node%len(nodes)])
	}
}

// currentRevision returns the store's current revision, from the first node that replies. During the drain it asks only
// one node.
func (w *watcher) revision(ctx context.Context) (current int64, ok bool) {
	for {
		if op, rep := w.s.Do(ctx, history.Request{Kind: Revision}, w.timeout); op.Outcome == history.OK {
			return answerOf(rep).Revision, true
		}
		if w.s.Stage() == Draining || !w.s.Sleep(ctx, retryPause) {
			return 0, false
		}
		w.move(1)
	}
}

// answerOf decodes a reply's payload. It ignores errors, because the checker reports a malformed payload.
func answerOf(rep history.Reply) (a Answer) {
	_ = json.Unmarshal([]byte(rep.Data), &a)
	return a
}

// draining reports whether the marker has been written. From then on the watcher keeps its position and its watch.
func (w *watcher) draining(ctx context.Context) bool {
	if w.advanced == 0 && w.s.Stage() == Draining {
		if w.role == payload.Future {
			current, _ := w.revision(ctx)
			w.done = w.done || w.next > current // its watch starts after the marker
		}
		w.advanced = w.s.Now()
	}
	return w.advanced > 0
}

// drainTimedOut reports whether a request sent at the time at comes too long after both the last progress and since, so
// that the drain must end. The watch that replaces a stalled one only has to fetch an old marker, so it gets half the
// time.
func (w *watcher) overdue(at, since time.Duration) bool {
	patience := payload.StallAfter
	if w.stalled {
		patience /= 2
	}
	return w.advanced > 0 && at >= max(w.advanced, since)+patience
}

// advance updates the watcher's position from a response, and detects the marker.
func (w *watcher) advance(a Answer) {
	next := max(w.next, a.Progress+1, a.Compacted)
	for _, e := range a.Events {
		next = max(next, e.Revision+1)
		w.done = w.done || isMarker(e.Value)
	}
	if next > w.next && w.advanced > 0 {
		w.advanced = w.s.Now()
	}
	w.next = next
}

// follow reads the watch until it ends or is due to be replaced, and reports whether a compaction ended it.
func (w *watcher) follow(ctx context.Context) (compacted bool) {
	s := w.s
	stall := w.set.Duration("stall")
	opened := s.Now()
	stalled := opened
	waiting := w.role == payload.Future // a future watch is not reopened before its first event
	for ctx.Err() == nil && !w.done {
		draining := w.draining(ctx)
		if w.role == payload.Slow && s.Stage() == Loading && s.Now() < stalled+stall {
			s.Sleep(ctx, stall/stallReads)
		} else if s.Now() > stalled+2*stall {
			stalled = s.Now()
		}
		began := s.Now()
		a, ok := w.poll(ctx, w.overdue(began, opened))
		w.advance(a)
		waiting = waiting && len(a.Events) == 0
		switch {
		case !ok || a.Closed != "" || a.Compacted > 0:
			return a.Compacted > 0
		case w.overdue(began, opened):
			// The history now has evidence of the stall. If a fault explains the stall, the next watch must deliver the
			// remaining events.
			w.done = w.done || w.stalled
			w.stalled = true
			w.advanced = s.Now()
			return false
		case draining:
		case waiting:
			opened = s.Now()
		case w.role != payload.Live && w.role != payload.Slow && s.Now() > opened+w.set.Duration("reopen"):
			return false
		}
	}
	return false
}

// poll reads the next response and records it. An empty response is recorded only if recordEmpty is set, as evidence of
// a stall.
func (w *watcher) poll(ctx context.Context, proof bool) (a Answer, ok bool) {
	q := Query{WaitMS: pollWait.Milliseconds()}
	began := w.s.Now()
	if every := w.set.Duration("progress"); every > 0 && began >= w.asked+every {
		q.Progress = true
		w.asked = began
	}
	op, rep := w.s.Send(ctx, history.Request{Kind: Poll, Key: watchPrefix, Data: q.Data()}, pollWait+w.timeout)
	a = answerOf(rep)
	ok = op.Outcome == history.OK
	if ok && !proof && len(a.Events) == 0 && a.Progress == 0 && a.Compacted == 0 && a.Closed == "" {
		w.s.Sleep(ctx, began+pollWait/10-w.s.Now()) // avoids a busy loop if the client returns without waiting
		return a, true
	}
	op.Data = history.Payload(Poll, "", rep.Data)
	w.s.Record(&op)
	return a, ok
}
