package workload

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/plan"
)

// slowStoreExtraLatency makes each request to a [crashingStore] take 10 ms.
const slowStoreExtraLatency = 10*time.Millisecond - crashingStoreLatency

// lossTime is when the loads below may lose writes. No request ends at that instant.
const lossTime = time.Second + time.Microsecond

// putLoad returns a closed loop, or an open one with about the same throughput.
func putLoad(keys, clients int, isClosed bool) plan.Load {
	l := plan.Load{
		Keys:    keys,
		Dist:    "uniform",
		Clients: clients,
		Closed:  isClosed,
		Timeout: time.Second,
		Mix:     []plan.Share{{Kind: "put", P: 1}},
	}
	if !isClosed {
		l.Rate = 100 * float64(clients)
		l.Clients = 4 * clients
	}
	return l
}

// runWithLoss runs a load on a slow store, and reports a possible loss after it has called damage.
func runWithLoss(t *testing.T, l plan.Load, spec AuditSpec, damage func(*crashingStore)) (ops []history.Op) {
	synctest.Test(t, func(t *testing.T) {
		ops = runAuditedLoad(t, l, spec, func(s *crashingStore, a *lossAudit) {
			s.extraLatency = slowStoreExtraLatency
			s.runAfter(lossTime, func() {
				damage(s)
				a.handleNotice(AuditNotice{Loss: true, Faulty: true})
			})
		})
	})
	return ops
}

func noDamage(*crashingStore) {}

// opsAfterLoss returns the operations of a phase that were due after lossTime.
func opsAfterLoss(ops []history.Op, phase string) []history.Op {
	isOther := func(op history.Op) bool { return op.Phase != phase || op.Due < int64(lossTime) }
	return slices.DeleteFunc(slices.Clone(ops), isOther)
}

func latencyDecile(ops []history.Op, decile int) int64 {
	var latencies []int64
	for _, op := range ops {
		latencies = append(latencies, responseTime(op))
	}
	slices.Sort(latencies)
	return latencies[len(latencies)*decile/10]
}

func TestAuditReadsChangeNoTiming(t *testing.T) {
	var loads []plan.Load
	for _, keys := range []int{5, 500, 50_000} {
		for _, clients := range []int{1, 4} {
			loads = append(loads, putLoad(keys, clients, true), putLoad(keys, clients, false))
		}
	}

	for _, l := range loads {
		ops := runWithLoss(t, l, AuditSpec{}, noDamage)
		with, reads := opsAfterLoss(ops, ""), len(opsAfterLoss(ops, history.Audit))
		if d := checker.Durability(ops); d.Verdict != checker.OK {
			t.Errorf("%+v: a correct store is accused: %+v", l, d)
		}

		l.NoExtraReads = true
		without := opsAfterLoss(runWithLoss(t, l, AuditSpec{}, noDamage), "")

		if 100*len(with) < 98*len(without) {
			t.Errorf("%+v: %d writes with audit reads, and %d without", l, len(with), len(without))
		}
		for _, decile := range []int{5, 9} {
			if got, want := latencyDecile(with, decile), latencyDecile(without, decile); got != want {
				t.Errorf("%+v: p%d0 is %d ns with audit reads, and %d ns without", l, decile, got, want)
			}
		}
		// A store that is short of CPU time would also feel the reads that no client waits for.
		if l.Closed && 100*reads > 2*len(with) {
			t.Errorf("%+v: %d audit reads beside %d writes", l, reads, len(with))
		}
	}
}

func TestSubstitutesKeepTheEvidenceOfALoss(t *testing.T) {
	loseKey := func(key string) func(*crashingStore) {
		return func(s *crashingStore) { delete(s.values, key) }
	}

	for _, tt := range []struct {
		name   string
		keys   int
		damage func(*crashingStore)
	}{
		{"one of few keys", 100, loseKey("k37")},
		{"an old key of the sample", 2 * sampleSize, loseKey("k38")},
	} {
		for _, isClosed := range []bool{true, false} {
			l := putLoad(tt.keys, 8, isClosed)
			l.Dist = "sequential" // Each key is due to be overwritten.
			if d := checker.Durability(runWithLoss(t, l, AuditSpec{}, tt.damage)); d.Verdict != checker.Lost {
				t.Errorf("%s, closed loop %t: %+v, want a lost write", tt.name, isClosed, d)
			}
		}
	}
}

func TestManyKeysKeepTheLatestWritesAndMostOfTheWorkingSet(t *testing.T) {
	l := putLoad(4*sampleSize, 32, true)
	l.Dist = "sequential"

	lostKeys := 0
	ops := runWithLoss(t, l, AuditSpec{}, func(s *crashingStore) {
		// These keys are among the latest 1000 that were written, but not among the evenly spaced ones.
		for n := 3001; n < 3100; n += 2 {
			delete(s.values, keyName(n))
			lostKeys++
		}
	})

	seenLost := map[string]bool{}
	for _, write := range checker.Durability(ops).Lost {
		seenLost[write.Key] = true
	}
	written := map[string]bool{}
	for _, op := range opsAfterLoss(ops, "") {
		written[op.Key] = true
	}
	if len(seenLost) != lostKeys || len(written) < l.Keys/2 {
		t.Errorf("found %d of %d lost keys, and went on to write %d of %d keys", len(seenLost), lostKeys, len(written),
			l.Keys)
	}
}

func TestSubstitutesDoNotHideAShardThatIsDown(t *testing.T) {
	l := putLoad(100, 1, true)
	l.Timeout = 20 * time.Millisecond
	isDown := func(key string) bool { return keyNumber(key)%3 == 0 }
	ops := runWithLoss(t, l, AuditSpec{Leaderless: true}, func(s *crashingStore) {
		s.isKeyDown = isDown
		s.runAfter(3*time.Second, func() { s.isKeyDown = nil })
	})

	writes := opsAfterLoss(ops, "")
	failed := slices.DeleteFunc(slices.Clone(writes), func(op history.Op) bool { return op.Outcome == history.OK })
	if 4*len(failed) < len(writes) {
		t.Errorf("%d of %d writes failed while a third of the keys was down", len(failed), len(writes))
	}
}

func TestOnlyANodeThatMayHaveHeldWritesStartsAnEpoch(t *testing.T) {
	for _, tt := range []struct {
		name       string
		notice     AuditNotice
		isN3Down   bool
		routing    string
		leaderless bool
		wantReads  bool
	}{
		{name: "a follower exits", notice: AuditNotice{Exited: "n2"}},
		{name: "a follower returns", notice: AuditNotice{Returned: "n2"}},
		{name: "the majority exits", notice: AuditNotice{Exited: "n2"}, isN3Down: true, wantReads: true},
		{name: "the leader exits", notice: AuditNotice{Exited: "n1"}, wantReads: true},
		{name: "a node of another group exits", notice: AuditNotice{Exited: "db1"}, wantReads: true},
		{name: "any node takes writes", notice: AuditNotice{Exited: "n2"}, routing: "any", wantReads: true},
		{name: "the leader is unknown", notice: AuditNotice{Exited: "n2"}, leaderless: true, wantReads: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := putLoad(10, 1, true)
			l.Endpoints = tt.routing
			tt.notice.Loss = true
			spec := AuditSpec{Replicated: true, Leaderless: tt.leaderless}
			ops := runAuditedLoad(t, l, spec, func(s *crashingStore, a *lossAudit) {
				s.extraLatency = slowStoreExtraLatency
				if tt.isN3Down {
					s.runAfter(lossTime/2, func() { a.handleNotice(AuditNotice{Loss: true, Exited: "n3"}) })
				}
				s.runAfter(lossTime, func() { a.handleNotice(tt.notice) })
			})

			if reads := len(opsAfterLoss(ops, history.Audit)); (reads > 0) != tt.wantReads {
				t.Errorf("%s: %d audit reads", tt.name, reads)
			}
		})
	}
}
