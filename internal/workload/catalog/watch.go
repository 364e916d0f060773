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
var watchWorkload = Workload{
	Name:        "watch",
	Ops:         []string{"get", "put", "delete", string(Range), string(Txn), string(Compact)},
	OptionalOps: []string{string(Range), string(Txn), string(Compact)},
	Background:  []string{string(Revision), string(Watch), string(Poll), string(Delivery)},
	Mix: []plan.Share{
		{Kind: "put", P: 0.55},
		{Kind: "get", P: 0.1},
		{Kind: "delete", P: 0.25},
		{Kind: string(Txn), P: 0.097},
		{Kind: string(Compact), P: 0.003},
	},
	Rate: 200,
	Settings: []Setting{
		watcherCountSetting(payload.RoleLive, "3",
			"the number of clients that watch for changes from the latest revision on, and reconnect only when "+
				"their watch breaks"),
		watcherCountSetting(payload.RoleResuming, "1", "the number of watchers that regularly move to the next "+
			"node, and resume their watch where they left off. `reopen` sets how often"),
		watcherCountSetting(payload.RolePast, "1",
			"the number of watchers that start each new watch at a past revision, which the store may already "+
				"have compacted"),
		watcherCountSetting(payload.RoleFuture, "1", "the number of watchers that start their watch at a "+
			"revision that does not exist yet"),
		watcherCountSetting(payload.RoleSlow, "1", "the number of watchers that read very slowly for the time "+
			"in `stall`, and then catch up"),
		{
			Name: "reopen", Type: Duration, Min: int64(10 * time.Millisecond), Max: int64(time.Hour),
			Default: "500ms",
			Doc: "how often the clients in `resuming_watchers`, `past_watchers` and `future_watchers` close " +
				"their watch and open a new one",
		},
		{
			Name: "distance", Min: 2, Max: 1 << 30, Default: "200",
			Doc: "the maximum number of revisions by which `past_watchers` start before the current revision, " +
				"and `future_watchers` after it",
		},
		{
			Name: "stall", Type: Duration, Min: int64(10 * time.Millisecond), Max: int64(time.Hour),
			Default: "3s",
			Doc:     "the length of the period in which each of the `slow_watchers` reads only 10 responses",
		},
		{
			Name: "progress", Type: Duration, Max: int64(time.Hour), Default: "200ms",
			Doc: "how often each watcher asks the store for a progress notification. With 0s, it never asks",
		},
		{
			Name: txnReadBackSetting, Min: 1, Max: 1 << 30,
			Doc: "makes each `txn` also read its key at a past revision, this many revisions before the latest " +
				"that its client has seen. If that revision is compacted, the store must abort the whole `txn`",
		},
	},
	Actors:        newWatchActors,
	BuildRequest:  watchRequest,
	FinalRead:     kvWorkload.FinalRead,
	TryOperations: putAndWatch,
	MarkerWrite:   watchMarker,
}

// watcherSettingName returns the name of the setting that holds the number of watchers with a role.
func watcherSettingName(r payload.Role) string {
	if r == payload.RoleLive {
		return "watchers"
	}
	return string(r) + "_watchers"
}

func watcherCountSetting(r payload.Role, count, doc string) Setting {
	return Setting{Name: watcherSettingName(r), Max: 1000, Default: count, Doc: doc}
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

const txnReadBackSetting = "txn_read_back"

// watchRequestsWithReadBack returns a function like [watchRequest], whose txns also read at a past revision.
func watchRequestsWithReadBack(revisions int) func(int64, history.Kind, string) history.Request {
	return func(id int64, kind history.Kind, key string) history.Request {
		req := watchRequest(id, kind, key)
		if kind == Txn {
			q := QueryOf(req)
			q.ReadBack = int64(revisions)
			req.Data = q.Data()
		}
		return req
	}
}

// markerPrefix is the prefix of the marker's value, and is followed by three digits. The marker is the last write,
// which the watchers wait for. No other write of the load has such a value.
const markerPrefix = "v400000000"

// watchMarker returns the marker: the last write, which the watchers wait for. It writes a key that the load does not
// use, so that it cannot replace one of the load's events.
func watchMarker(l plan.Load, try int) history.Request {
	value := fmt.Sprintf("%s%03d", markerPrefix, try)
	return history.Request{Kind: history.Put, Key: watchPrefix + strconv.Itoa(l.Keys), Value: value}
}

func isMarker(value string) bool {
	return len(value) == len(markerPrefix)+3 && strings.HasPrefix(value, markerPrefix)
}

func newWatchActors(l plan.Load, runSeed uint64) (all []Actor) {
	for _, r := range []payload.Role{
		payload.RoleLive, payload.RoleResuming, payload.RolePast, payload.RoleFuture,
		payload.RoleSlow,
	} {
		for range Settings(l.Settings).Count(watcherSettingName(r)) {
			w := &watcher{
				role: r, settings: l.Settings, timeout: l.Timeout, nodeIndex: len(all),
				random: seed.Stream(runSeed, "watcher "+strconv.Itoa(len(all))),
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

// readsPerStall is the number of responses that a deliberately slow watcher reads during one slow period. The "stall"
// setting is the length of that period.
const readsPerStall = 10

// A watcher is a background client ([Actor]) that follows changes of the load's keys, with one open watch at a time.
type watcher struct {
	role     payload.Role
	settings Settings
	timeout  time.Duration
	random   *rand.Rand
	session  Session

	nodeIndex int // selects the pinned node, modulo the number of nodes
	// the first revision of the load, and the next revision that the watcher needs
	firstRevision, nextRevision int64
	lastProgressRequest         time.Duration // when the watcher last requested a progress notification

	// The fields below are used in the [Draining] stage, in which the watcher reads up to the marker write.
	done        bool          // the watcher has received the marker, or has given up
	stalled     bool          // the watcher has replaced a watch that made no progress
	lastAdvance time.Duration // when nextRevision last increased, or when the Draining stage began; 0 before that stage
}

func (w *watcher) run(ctx context.Context, s Session) {
	w.session = s
	w.switchNode(0)
	current, ok := w.currentRevision(ctx)
	if !ok || s.Stage() == Draining {
		return // without a start revision, the watcher cannot follow the events up to the marker
	}
	w.firstRevision = current + 1
	w.nextRevision = w.firstRevision
	for compacted := false; ctx.Err() == nil && !w.done; {
		if !w.isDraining(ctx) && !compacted {
			w.chooseStartRevision(ctx)
		}
		req := history.Request{
			Kind: Watch, Key: watchPrefix,
			Data: Query{From: w.nextRevision, Watcher: string(w.role)}.Data(),
		}
		op, _ := s.Do(ctx, req, w.timeout)
		compacted = op.Outcome == history.OK && w.followWatch(ctx)
		if !compacted {
			w.switchNode(1)
		}
		if w.drainTimedOut(time.Duration(op.Call), 0) {
			return
		}
		if time.Duration(op.Call)+retryPause > s.Now() {
			s.Sleep(ctx, retryPause)
		}
	}
}

// chooseStartRevision chooses the start revision of the next watch, for a watcher whose role is to start at a past or a
// future revision.
func (w *watcher) chooseStartRevision(ctx context.Context) {
	if w.role != payload.RolePast && w.role != payload.RoleFuture {
		return
	}
	distance := int64(w.settings.Count("distance"))
	switch current, ok := w.currentRevision(ctx); {
	case !ok:
	case w.role == payload.RolePast:
		w.nextRevision = max(w.firstRevision, current-w.random.Int64N(distance))
	default:
		w.nextRevision = current + distance - w.random.Int64N(distance/2)
	}
}

// switchNode pins the watcher to the node that is the given number of positions after its current one.
func (w *watcher) switchNode(by int) {
	w.nodeIndex += by
	if nodes := w.session.Nodes(); len(nodes) > 0 {
		w.session.Pin(nodes[w.nodeIndex%len(nodes)])
	}
}

// currentRevision returns the store's current revision, from the first node that replies. In the [Draining] stage it
// asks only one node.
func (w *watcher) currentRevision(ctx context.Context) (current int64, ok bool) {
	for {
		if op, rep := w.session.Do(ctx, history.Request{Kind: Revision}, w.timeout); op.Outcome == history.OK {
			return decodeResponse(rep).Revision, true
		}
		if w.session.Stage() == Draining || !w.session.Sleep(ctx, retryPause) {
			return 0, false
		}
		w.switchNode(1)
	}
}

// decodeResponse decodes a reply's payload. It ignores errors, because the checker reports a malformed payload.
func decodeResponse(rep history.Reply) (a Answer) {
	_ = json.Unmarshal([]byte(rep.Data), &a)
	return a
}

// isDraining reports whether the run has reached the [Draining] stage. From then on the watcher only reads up to the
// marker write: it neither reopens its watch on a schedule nor moves to another revision.
func (w *watcher) isDraining(ctx context.Context) bool {
	if w.lastAdvance == 0 && w.session.Stage() == Draining {
		if w.role == payload.RoleFuture {
			current, _ := w.currentRevision(ctx)
			// A watch that starts after the marker's revision will never receive it.
			w.done = w.done || w.nextRevision > current
		}
		w.lastAdvance = w.session.Now()
	}
	return w.lastAdvance > 0
}

// drainTimedOut reports whether the watcher has made no progress for too long in the [Draining] stage. The wait is
// measured up to the time at, from the last progress or from since, whichever is later. After one stalled watch, the
// timeout is halved, because the next watch only has to fetch a marker that was written long ago.
func (w *watcher) drainTimedOut(at, since time.Duration) bool {
	timeout := payload.StallTimeout
	if w.stalled {
		timeout /= 2
	}
	return w.lastAdvance > 0 && at >= max(w.lastAdvance, since)+timeout
}

// advancePosition updates the watcher's position from a response, and detects the marker.
func (w *watcher) advancePosition(response Answer) {
	next := max(w.nextRevision, response.Progress+1, response.Compacted)
	for _, e := range response.Events {
		next = max(next, e.Revision+1)
		w.done = w.done || isMarker(e.Value)
	}
	if next > w.nextRevision && w.lastAdvance > 0 {
		w.lastAdvance = w.session.Now()
	}
	w.nextRevision = next
}

// followWatch reads the watch until it ends or is due to be replaced, and reports whether a compaction ended it.
func (w *watcher) followWatch(ctx context.Context) (compacted bool) {
	s := w.session
	stall := w.settings.Duration("stall")
	opened := s.Now()
	stallStart := opened
	// A watch that starts at a future revision is not reopened before its first event.
	awaitingFirstEvent := w.role == payload.RoleFuture
	for ctx.Err() == nil && !w.done {
		draining := w.isDraining(ctx)
		if w.role == payload.RoleSlow && s.Stage() == Loading && s.Now() < stallStart+stall {
			s.Sleep(ctx, stall/readsPerStall)
		} else if s.Now() > stallStart+2*stall {
			stallStart = s.Now()
		}
		began := s.Now()
		a, ok := w.poll(ctx, w.drainTimedOut(began, opened))
		w.advancePosition(a)
		awaitingFirstEvent = awaitingFirstEvent && len(a.Events) == 0
		switch {
		case !ok || a.Closed != "" || a.Compacted > 0:
			return a.Compacted > 0
		case w.drainTimedOut(began, opened):
			// The history now records the stall. Open one more watch: if a fault caused the stall, that watch must
			// deliver the remaining events.
			w.done = w.done || w.stalled
			w.stalled = true
			w.lastAdvance = s.Now()
			return false
		case draining:
		case awaitingFirstEvent:
			opened = s.Now()
		case w.role != payload.RoleLive && w.role != payload.RoleSlow && s.Now() > opened+w.settings.Duration("reopen"):
			return false
		}
	}
	return false
}

// poll reads the watch's next response and records it in the history. It records an empty response only if recordEmpty
// is set, to show that the watch has stalled.
func (w *watcher) poll(ctx context.Context, recordEmpty bool) (a Answer, ok bool) {
	q := Query{WaitMS: pollWait.Milliseconds()}
	began := w.session.Now()
	if interval := w.settings.Duration("progress"); interval > 0 && began >= w.lastProgressRequest+interval {
		q.Progress = true
		w.lastProgressRequest = began
	}
	op, rep := w.session.Send(ctx, history.Request{Kind: Poll, Key: watchPrefix, Data: q.Data()}, pollWait+w.timeout)
	a = decodeResponse(rep)
	ok = op.Outcome == history.OK
	if ok && !recordEmpty && len(a.Events) == 0 && a.Progress == 0 && a.Compacted == 0 && a.Closed == "" {
		w.session.Sleep(ctx, began+pollWait/10-w.session.Now()) // the client may return without waiting
		return a, true
	}
	op.Data = history.Payload(Poll, "", rep.Data)
	w.session.Record(&op)
	return a, ok
}
