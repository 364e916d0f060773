package workload

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"brownout/checker"
	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A singleStore is one node. Its zero value is correct, has no limits, and takes 1 ms for a request.
type singleStore struct {
	linkDelay time.Duration // of a round trip
	syncTime  time.Duration // of a write, during which it serves no other request

	maxKeys      int           // it refuses further keys
	ttl          time.Duration // from the latest write or read
	failsOneIn   int           // it fails every nth write
	cannotDelete bool
	losesAt      time.Duration // it then loses the keys whose latest write was in lostWrites
	lostWrites   period

	clock   clock.Clock
	mu      sync.Mutex
	entries map[string]*storedEntry
	writes  int
	idleAt  time.Duration
}

type storedEntry struct {
	value             string
	writtenAt, usedAt time.Duration
}

func (s *singleStore) Dial(context.Context, Cluster) (Client, error) { return s, nil }
func (s *singleStore) Close() error                                  { return nil }
func (s *singleStore) CanRemove() bool                               { return !s.cannotDelete }

func (s *singleStore) Do(_ context.Context, req history.Request) history.Reply {
	oneWay := (time.Millisecond + s.linkDelay) / 2
	time.Sleep(oneWay)
	time.Sleep(s.queue(req.Kind))
	defer time.Sleep(oneWay)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropKeys()
	return s.apply(req)
}

// queue returns the time until a request that arrives now has been served.
func (s *singleStore) queue(kind history.Kind) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := s.clock.Now()
	if now < 0 {
		return 0
	}
	s.idleAt = max(s.idleAt, now)
	if !kind.IsRead() {
		s.idleAt += s.syncTime
	}
	return s.idleAt - now
}

func (s *singleStore) dropKeys() {
	now := s.clock.Now()
	maps.DeleteFunc(s.entries, func(_ string, e *storedEntry) bool {
		isLost := now >= s.losesAt && s.lostWrites.contains(e.writtenAt)
		return isLost || (s.ttl > 0 && now-e.usedAt > s.ttl)
	})
}

func (s *singleStore) apply(req history.Request) history.Reply {
	now := s.clock.Now()
	entry := s.entries[req.Key]
	reply := history.Reply{Outcome: history.OK, Node: "n1"}
	refusal := history.Reply{Outcome: history.Unknown, Node: "n1", Err: errors.New("refused")}

	if req.Kind == history.Get {
		if entry != nil {
			entry.usedAt = now
			reply.Found = &entry.value
		}
		return reply
	}

	s.writes++
	switch {
	case s.failsOneIn > 0 && s.writes%s.failsOneIn == 0:
		return refusal
	case req.Kind == history.Delete && s.cannotDelete:
		return refusal
	case req.Kind == history.Delete:
		delete(s.entries, req.Key)
	case entry == nil && s.maxKeys > 0 && len(s.entries) >= s.maxKeys:
		return refusal
	default:
		s.entries[req.Key] = &storedEntry{value: req.Value, writtenAt: now, usedAt: now}
	}
	return reply
}

// A singleStoreTest is a load of 10 s on 20 keys, at 200 requests a second, half of which are writes.
type singleStoreTest struct {
	store  singleStore
	spec   Spec
	notice AuditNotice // sent before the load
}

type singleStoreResult struct {
	ops         []history.Op
	extra       run.ExtraRequests
	failing     []FailingRequest
	canaryError string
	keysAtCheck []string // those that a check command would see
	wasStopped  bool     // by the online checker
}

// runOnSingleStore runs the test that change has adjusted, in virtual time.
func runOnSingleStore(t *testing.T, change func(*singleStoreTest)) (result singleStoreResult) {
	synctest.Test(t, func(t *testing.T) {
		var test singleStoreTest
		test.store.entries = map[string]*storedEntry{}

		spec := &test.spec
		spec.ClockZero = clock.MonotonicNow() + int64(time.Second)
		spec.Endpoints = []Endpoint{{Node: "n1"}}
		spec.Rate = 200
		spec.End = 10 * time.Second
		spec.CheckOnline = true
		spec.Load = writeOnlyLoad
		spec.Load.Keys = 20
		spec.Load.Clients = 64
		spec.Load.Timeout = 10 * time.Second
		spec.Load.Mix = []plan.Share{{Kind: "get", P: 0.5}, {Kind: "put", P: 0.5}}

		change(&test)
		result = test.run(t)
	})
	return result
}

// run takes the steps of a session.
func (test *singleStoreTest) run(t *testing.T) (result singleStoreResult) {
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	var spool bytes.Buffer
	test.store.clock = clock.NewWithZero(test.spec.ClockZero)
	p, err := newPool(ctx, test.spec, &test.store, history.NewRecorder(&spool))
	must(err)
	defer p.close()

	first, err := p.sendFirstWrite(ctx, time.Second)
	must(err)
	result.canaryError = first.CanaryError
	if test.spec.Load.Preload {
		must(p.preload(ctx, &test.store, nil))
	}

	time.Sleep(time.Until(p.clock.Time(0)))
	p.handleNotice(test.notice)
	report, err := p.run(ctx, sleepUntil, nil)
	must(err)
	if report.Extra != nil {
		result.extra = *report.Extra
	}
	result.wasStopped = p.watcher.reportedOp() != nil

	_, err = p.finalReads(ctx, &test.store, append(p.writtenKeys(), p.canaries.keys()...), time.Second, nil)
	must(err)
	if test.spec.HasCheckCommands {
		_, err = p.removeCanaries(ctx, nil, time.Second)
		must(err)
	}
	result.keysAtCheck = slices.Sorted(maps.Keys(test.store.entries))
	recorded := history.ReadSpool(bytes.NewReader(spool.Bytes()), int64(spool.Len()))
	result.failing, err = FindFailingRequests(test.spec.Load, recorded)
	must(err)

	for op, err := range recorded {
		must(err)
		result.ops = append(result.ops, op)
	}
	return result
}

// isAccused reports whether the history has a violation. It fails the test if the two checks disagree.
func (r singleStoreResult) isAccused(t *testing.T) bool {
	t.Helper()
	checked, err := checker.Check(t.Context(), r.ops, checker.Options{})
	durability := checker.Durability(r.ops).Verdict
	if err != nil || (checked.Verdict == checker.OK) != (durability == checker.OK) {
		t.Fatalf("history %s, durability %s, error %v", checked.Verdict, durability, err)
	}
	return checked.Verdict != checker.OK
}
