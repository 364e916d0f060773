package workload

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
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

// A period is a part of a run. The zero value is empty.
type period struct{ from, to time.Duration }

func (p period) contains(at time.Duration) bool { return p.from <= at && at < p.to }

// A replicatedStore has the nodes n1 and n2, each with its own copy. By default, n1 leads and all is correct.
type replicatedStore struct {
	n2Drops     period // n2 applies no write
	n2Leads     period
	n1Pauses    bool   // while n2 leads; it then answers from its old state on the connections that were open
	n1Confirms  bool   // it refuses those reads instead
	n1HangsUp   bool   // it closes those connections instead
	n1Freezes   bool   // while n2 leads, it answers every read from its old state
	n2Refuses   bool   // while it follows
	forwards    bool   // a follower answers from the leader's copy
	n2Caches    bool   // n2 repeats its first answer for each key
	n2KeepsOld  bool   // n2 applies only the first write of each key of the load
	n2KeepsKeys bool   // n2 applies no delete
	n2Repairs   bool   // n2KeepsOld applies to the canaries instead
	cutOff      period // no write is answered
	refusesFrom int    // keys from this number on are refused; 0 for none
	ignoresFrom int    // keys from this number on are acknowledged, but not stored

	clock  clock.Clock
	mu     sync.Mutex
	copies map[nodeKey]*string // also of the pseudo-nodes "cache" and "n1 before its pause"
}

type replicatedStoreClient struct {
	*replicatedStore
	node        string // "" for the leader
	isConnected bool
}

func (s *replicatedStore) Dial(_ context.Context, to Cluster) (Client, error) {
	c := &replicatedStoreClient{replicatedStore: s}
	if to.ReadsOneReplica {
		c.node = to.Routing
	}
	return c, nil
}

func (*replicatedStoreClient) Close() error { return nil }

// IsConnected takes some time. In virtual time, a read would otherwise be concurrent with the write that set it off.
func (c *replicatedStoreClient) IsConnected() bool {
	time.Sleep(time.Microsecond)
	return c.isConnected && !c.n1HangsUp
}

func (c *replicatedStoreClient) Do(ctx context.Context, req history.Request) history.Reply {
	time.Sleep(time.Millisecond)
	leader := "n1"
	if c.n2Leads.contains(c.clock.Now()) {
		leader = "n2"
	}
	node := cmp.Or(c.node, leader)
	refusal := history.Reply{Outcome: history.Fail, Node: node, Err: errors.New("refused")}

	source := node
	if c.forwards {
		source = leader
	}
	if c.n1Pauses && node == "n1" && leader == "n2" {
		if sleepUntil(ctx, c.clock.Time(c.n2Leads.to)) != nil || !c.isConnected || c.n1Confirms {
			c.isConnected = false
			return refusal
		}
		source = "n1 before its pause"
	}
	if c.n1Freezes && node == "n1" && leader == "n2" {
		source = "n1 before its pause"
	}
	c.isConnected = true

	switch number := keyNumber(req.Key); {
	case c.refusesFrom > 0 && number >= c.refusesFrom, c.n2Refuses && node == "n2" && leader == "n1":
		return refusal
	case !req.Kind.IsRead() && c.cutOff.contains(c.clock.Now()):
		clock.Sleep(ctx, time.Hour)
		return history.Reply{Outcome: history.Unknown, Node: node, Err: ctx.Err()}
	case req.Kind == history.Delete:
		c.remove(req.Key)
		return history.Reply{Outcome: history.OK, Node: node}
	case req.Kind == history.Put && (c.ignoresFrom == 0 || number < c.ignoresFrom):
		c.write(req)
		return history.Reply{Outcome: history.OK, Node: node}
	}
	return history.Reply{Outcome: history.OK, Node: node, Found: c.read(source, req.Key)}
}

func (s *replicatedStore) remove(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	delete(s.copies, nodeKey{"n1", key})
	if !s.n2Drops.contains(s.clock.Now()) && !s.n2KeepsKeys {
		delete(s.copies, nodeKey{"n2", key})
	}
}

func (s *replicatedStore) write(req history.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.copies[nodeKey{"n1", req.Key}] = &req.Value
	if s.clock.Now() < s.n2Leads.from {
		s.copies[nodeKey{"n1 before its pause", req.Key}] = &req.Value
	}
	keepsOld := s.n2KeepsOld && history.IsCanaryKey(req.Key) == s.n2Repairs && s.copies[nodeKey{"n2", req.Key}] != nil
	if !s.n2Drops.contains(s.clock.Now()) && !keepsOld {
		s.copies[nodeKey{"n2", req.Key}] = &req.Value
	}
}

func (s *replicatedStore) read(node, key string) *string {
	s.mu.Lock()
	defer s.mu.Unlock()

	if node != "n2" || !s.n2Caches {
		return s.copies[nodeKey{node, key}]
	}
	if _, isCached := s.copies[nodeKey{"cache", key}]; !isCached {
		s.copies[nodeKey{"cache", key}] = s.copies[nodeKey{node, key}]
	}
	return s.copies[nodeKey{"cache", key}]
}

// An untimedTest is a load of 8 s that keeps rewriting four keys.
type untimedTest struct {
	store      replicatedStore
	spec       Spec
	notice     AuditNotice // sent after 1 s
	comparison ReplicaComparison
}

type untimedResult struct {
	run.ReplicaReadsData
	ops         []history.Op
	canaries    int
	canaryError string
	verdict     checker.Verdict
}

func (r untimedResult) count(matches func(*history.Op) bool) (n int) {
	for i := range r.ops {
		if matches(&r.ops[i]) {
			n++
		}
	}
	return n
}

// runUntimedTest runs the test that change has adjusted, in virtual time.
func runUntimedTest(t *testing.T, change func(*untimedTest)) (result untimedResult) {
	synctest.Test(t, func(t *testing.T) {
		var test untimedTest
		test.store.copies = map[nodeKey]*string{}
		test.comparison = ReplicaComparison{Logs: map[string]string{"n1": "", "n2": ""}, Patience: time.Second}

		spec := &test.spec
		*spec = Spec{ClockZero: clock.MonotonicNow() + int64(time.Hour), Load: writeOnlyLoad, Rate: 100, End: 8 * time.Second}
		spec.Load.Keys = 4
		spec.Load.Clients = 16
		spec.Load.Endpoints = "leader"
		spec.Load.Mix = []plan.Share{{Kind: "put", P: 1}}
		spec.Endpoints = []Endpoint{{Node: "n1"}, {Node: "n2"}}
		spec.ReplicaReads = &ReplicaReadSpec{Route: Route{Endpoints: spec.Endpoints}, LeaderMayChange: true, HasFaults: true}

		change(&test)
		result = test.run(t)
	})

	isUnchecked := func(op history.Op) bool { return op.Phase == history.Unchecked }
	claimed := slices.DeleteFunc(slices.Clone(result.ops), isUnchecked)
	checked, err := checker.Check(t.Context(), claimed, checker.Options{})
	if err != nil {
		t.Fatal(err)
	}
	result.verdict = checked.Verdict
	return result
}

func (test *untimedTest) run(t *testing.T) (result untimedResult) {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}

	var spool bytes.Buffer
	p, err := newPool(t.Context(), test.spec, &test.store, history.NewRecorder(&spool))
	must(err)
	defer p.close()
	test.store.clock = p.clock

	first, err := p.sendFirstWrite(t.Context(), time.Second)
	must(err)
	result.canaryError = first.CanaryError
	test.comparison.MustServe = p.openReplicaReaders(t.Context())

	time.Sleep(time.Until(p.clock.Time(0)))
	time.AfterFunc(time.Second, func() { p.handleNotice(test.notice) })
	_, err = p.run(t.Context(), sleepUntil, nil)
	must(err)
	result.ReplicaReadsData, err = p.compareReplicas(t.Context(), test.comparison)
	must(err)

	for op, err := range history.ReadSpool(bytes.NewReader(spool.Bytes()), int64(spool.Len())) {
		must(err)
		result.ops = append(result.ops, op)
		if history.IsCanaryWrite(op.ID) {
			result.canaries++
		}
	}
	return result
}

func TestCanariesRevealHalfASecondOfDroppedWritesAtAnyMoment(t *testing.T) {
	for from := time.Duration(0); from < 7*time.Second; from += 330 * time.Millisecond {
		got := runUntimedTest(t, func(test *untimedTest) { test.store.n2Drops = period{from, from + time.Second/2} })
		if got.DifferingCanaries == 0 || got.DifferingKeys != got.DifferingCanaries {
			t.Errorf("dropped from %v: %+v, want only canaries to differ", from, got.ReplicaReadsData)
		}
	}
}

func TestComparisonTellsDamageFromLagAndCaches(t *testing.T) {
	dropsWithoutPosition := func(until time.Duration) func(*untimedTest) {
		return func(test *untimedTest) {
			test.store.n2Drops = period{time.Second, until}
			test.comparison.WithoutPosition = []string{"n1", "n2"}
		}
	}

	for _, tt := range []struct {
		name                string
		change              func(*untimedTest)
		isCompared, differs bool
	}{
		{"correct", func(*untimedTest) {}, true, false},
		{"caches reads", func(test *untimedTest) { test.store.n2Caches = true }, true, false},
		{"ignores overwrites", func(test *untimedTest) { test.store.n2KeepsOld = true }, true, true},
		{"keeps deleted keys", func(test *untimedTest) { test.store.n2KeepsKeys = true }, true, true},
		{"keeps old values until the load repairs them", func(test *untimedTest) {
			test.store.n2KeepsOld = true
			test.store.n2Repairs = true
		}, true, true},
		{"has a gap and no position", dropsWithoutPosition(2 * time.Second), true, true},
		{"lags and has no position", dropsWithoutPosition(time.Hour), false, false},
	} {
		got := runUntimedTest(t, tt.change)
		n2 := got.Replicas[1]
		isComparedOrNamed := (n2.ComparedKeys > 0) == tt.isCompared && n2.LacksWrites != tt.isCompared
		if !isComparedOrNamed || (got.DifferingKeys > 0) != tt.differs {
			t.Errorf("%s: %+v", tt.name, got.ReplicaReadsData)
		}
	}
}

func TestDifferenceMayBeACacheOnlyIfTheLoadReadsFollowers(t *testing.T) {
	for _, tt := range []struct {
		routing string
		drops   period
		want    bool
	}{
		{plan.RouteAny, period{}, true},
		{plan.RouteAny, period{time.Second, 2 * time.Second}, false},
		{"leader", period{}, false},
	} {
		got := runUntimedTest(t, func(test *untimedTest) {
			test.store.n2KeepsOld = true
			test.store.n2Drops = tt.drops
			test.spec.ReplicaReads.HasLeader = true
			test.spec.Load.Endpoints = tt.routing
			test.spec.Load.Mix = []plan.Share{{Kind: "get", P: 0.5}, {Kind: "put", P: 0.5}}
		})
		if got.DifferingKeys == 0 || got.MayBeCached != tt.want {
			t.Errorf("%+v: %+v", tt, got.ReplicaReadsData)
		}
	}
}

func TestCanariesAreWrittenOnlyWhereTheyBelong(t *testing.T) {
	for _, tt := range []struct {
		name      string
		change    func(*untimedTest)
		want      int
		wantError string
	}{
		{"default", func(*untimedTest) {}, 44, ""},
		{"large values", func(test *untimedTest) { test.spec.Load.ValueSize = 4096 }, 44, ""},
		{"turned off", func(test *untimedTest) { test.spec.Load.NoCanaries = true }, 0, ""},
		{"only reads", func(test *untimedTest) { test.spec.Load.Mix[0].Kind = "get" }, 0, ""},
		{"fault on requests", func(test *untimedTest) { test.notice.RequestFault = true }, 8, ""},
		{"refused keys", func(test *untimedTest) { test.store.refusesFrom = 20 }, 0, "refused"},
		{"only the scenario's keys", func(test *untimedTest) { test.store.refusesFrom = 4 }, 0, "refused"},
		{"ignored keys", func(test *untimedTest) { test.store.ignoresFrom = 4 }, 0, errNotApplied.Error()},
	} {
		got := runUntimedTest(t, func(test *untimedTest) {
			test.spec.ReplicaReads.IsLinearizable = true
			tt.change(test)
		})
		gotError := strings.TrimPrefix(got.canaryError, "get "+canaryKey(testCanary)+": ")
		if got.canaries != tt.want || gotError != tt.wantError || got.verdict != checker.OK {
			t.Errorf("%s: %d canaries, error %q, history %s", tt.name, got.canaries, got.canaryError, got.verdict)
		}
	}
}

func TestCanaryIsSentToALeaderThatIsCutOff(t *testing.T) {
	for node, want := range map[string]bool{"n1": true, "n2": false} {
		cutOff := period{990 * time.Millisecond, 3 * time.Second}
		got := runUntimedTest(t, func(test *untimedTest) {
			test.notice.Hit = []string{node}
			test.store.cutOff = cutOff
		})

		isInOutage := func(op history.Op) bool {
			return history.IsCanaryWrite(op.ID) && cutOff.contains(time.Duration(op.Call))
		}
		if slices.ContainsFunc(got.ops, isInOutage) != want {
			t.Errorf("a fault on %s: want a canary without a write of the load: %t", node, want)
		}
	}
}

func TestFollowerIsNotReadWhileThatCouldVerifyAFault(t *testing.T) {
	for node, want := range map[string]int{"n1": 8, "n2": 1} {
		got := runUntimedTest(t, func(test *untimedTest) { test.notice.Unread = []string{node} })

		answered := got.count(func(op *history.Op) bool {
			return op.IsReplicaRead() && op.Node == "n2" && op.Call < int64(7900*time.Millisecond)
		})
		if answered != want {
			t.Errorf("%s is unread after 1 s: n2 answered %d reads, want %d", node, answered, want)
		}
	}
}

func TestNewLeaderIsAskedForTheCanaries(t *testing.T) {
	for drops, want := range map[period]checker.Verdict{{}: checker.OK, {time.Second, 2 * time.Second}: checker.Illegal} {
		got := runUntimedTest(t, func(test *untimedTest) {
			test.store.forwards = true
			test.store.n2Drops = drops
			test.store.n2Leads = period{4 * time.Second, 5 * time.Second}
		})
		if got.verdict != want || got.DifferingKeys > 0 {
			t.Errorf("n2 dropped %v: history %s, want %s; %+v", drops, got.verdict, want, got.ReplicaReadsData)
		}
	}
}

func TestWriteWhileTheLeaderIsIsolatedIsReportedAsATakeover(t *testing.T) {
	for isolated, want := range map[string][]Takeover{"n1": {{Leader: "n1", Successor: "n2"}}, "n3": nil} {
		var got []Takeover
		runUntimedTest(t, func(test *untimedTest) {
			test.store.n2Leads = period{2 * time.Second, 6 * time.Second}
			test.notice.Isolated = []string{isolated}
			test.spec.onTakeover = func(takeover Takeover) { got = append(got, takeover) }
		})
		if !slices.Equal(got, want) {
			t.Errorf("%s is isolated: got %v, want %v", isolated, got, want)
		}
	}
}

func TestOldLeaderIsCheckedForLongerIfFollowersRefuseReads(t *testing.T) {
	for refuses, want := range map[bool]checker.Verdict{true: checker.Illegal, false: checker.OK} {
		got := runUntimedTest(t, func(test *untimedTest) {
			test.store.n2Leads = period{time.Second, time.Hour}
			test.store.n1Freezes = true
			test.store.n2Refuses = refuses
			test.spec.Audit.ClaimsLeaderReads = true
			test.spec.Load.Mix = []plan.Share{{Kind: "get", P: 0.5}, {Kind: "put", P: 0.5}}
		})
		if got.verdict != want {
			t.Errorf("followers refuse: %t, history %s", refuses, got.verdict)
		}
	}
}

func TestOldLeaderIsAskedForItsSuccessorsWrite(t *testing.T) {
	for _, tt := range []struct {
		name           string
		change         func(*untimedTest)
		sent, answered int
		verdict        checker.Verdict
	}{
		{"stale", func(*untimedTest) {}, 4, 4, checker.Illegal},
		{"without canaries", func(test *untimedTest) { test.spec.Load.NoCanaries = true }, 4, 4, checker.Illegal},
		{"load on all nodes", func(test *untimedTest) { test.spec.Load.Endpoints = plan.RouteAny }, 4, 4, checker.Illegal},
		{"healed after the load", func(test *untimedTest) { test.spec.End = 5500 * time.Millisecond }, 4, 4, checker.Illegal},
		{"few clients", func(test *untimedTest) { test.spec.Load.Clients = 2 }, 1, 1, checker.Illegal},
		{"not claimed", func(test *untimedTest) { test.spec.Audit.ClaimsLeaderReads = false }, 4, 4, checker.OK},
		{"refuses", func(test *untimedTest) { test.store.n1Confirms = true }, 4, 0, checker.OK},
		{"hangs up", func(test *untimedTest) { test.store.n1HangsUp = true }, 0, 0, checker.OK},
		{"up to date", func(test *untimedTest) { test.store.n1Pauses = false }, 4, 4, checker.OK},
		{"has no fault", func(test *untimedTest) { test.notice.Impaired = nil }, 0, 0, checker.OK},
		{"handed over on a slow link", func(test *untimedTest) { test.notice.Handover = true }, 0, 0, checker.OK},
		{"replaced on request while cut off", func(test *untimedTest) {
			test.notice.Handover = true
			test.notice.Severed = []string{"n1"}
		}, 4, 4, checker.Illegal},
		{"without extra reads", func(test *untimedTest) { test.spec.Load.NoExtraReads = true }, 0, 0, checker.OK},
		{"has exited", func(test *untimedTest) { test.notice.Exited = "n1" }, 0, 0, checker.OK},
	} {
		got := runUntimedTest(t, func(test *untimedTest) {
			test.store.n2Leads = period{time.Second, 6 * time.Second}
			test.store.n1Pauses = true
			test.notice.Impaired = []string{"n1"}
			test.spec.Audit.ClaimsLeaderReads = true
			tt.change(test)
		})

		sent := got.count((*history.Op).IsOldLeaderRead)
		answered := got.count(func(op *history.Op) bool { return op.IsOldLeaderRead() && op.Outcome == history.OK })
		if sent != tt.sent || answered != tt.answered || got.verdict != tt.verdict {
			t.Errorf("%s: %d of %d answered, history %s", tt.name, answered, sent, got.verdict)
		}

		keys := map[string]bool{}
		for _, op := range got.ops {
			if op.IsOldLeaderRead() {
				keys[op.Key] = true
			}
		}
		if sent > 1 && len(keys) == 1 {
			t.Errorf("%s: all reads ask for one key, %v", tt.name, keys)
		}
	}
}
