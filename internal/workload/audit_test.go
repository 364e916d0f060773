package workload

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"brownout/checker"
	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
)

// A crashingStore is an in-memory store that can go down, fail over, and serve reads from an old copy. Its clients wait
// while it is down.
type crashingStore struct {
	mu                sync.Mutex
	values, staleCopy map[string]*string
	undoLastWrite     func() // reverts the last write
	down              bool
	isKeyDown         func(key string) bool // nil unless some keys are unavailable
	leader            string
	extraLatency      time.Duration // extra latency of each request
}

const crashingStoreLatency = time.Millisecond

func (s *crashingStore) Dial(context.Context, Cluster) (Client, error) { return s, nil }
func (s *crashingStore) Close() error                                  { return nil }

func (s *crashingStore) Do(ctx context.Context, req history.Request) history.Reply {
	for ctx.Err() == nil {
		time.Sleep(crashingStoreLatency + s.extraLatency)
		if ctx.Err() != nil {
			break
		}
		if rep, ok := s.tryServe(ctx, req); ok {
			return rep
		}
	}
	return history.Reply{Outcome: history.Fail, Err: errors.New("down")}
}

func (s *crashingStore) tryServe(ctx context.Context, req history.Request) (history.Reply, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := BeforeSend(ctx, s.leader); err != nil {
		return history.Reply{Outcome: history.Fail, Err: err}, true
	}
	if s.isKeyDown != nil && s.isKeyDown(req.Key) {
		return history.Reply{}, false
	}
	old := s.values[req.Key]
	switch {
	case s.down:
	case req.Kind != history.Get:
		s.values[req.Key] = &req.Value
		s.undoLastWrite = func() { s.values[req.Key] = old }
	case s.staleCopy != nil:
		old = s.staleCopy[req.Key]
	}
	return history.Reply{Outcome: history.OK, Node: s.leader, Found: old}, !s.down
}

// runAfter calls f with the store's lock held once d has passed.
func (s *crashingStore) runAfter(d time.Duration, f func()) {
	time.AfterFunc(d, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		f()
	})
}

// runAuditedLoad runs the load l for 4 s, with the events that script schedules, and returns the history.
func runAuditedLoad(
	t *testing.T, l plan.Load, a AuditSpec, script func(*crashingStore, *lossAudit),
) (ops []history.Op) {
	t.Helper()
	var spool bytes.Buffer
	s := &crashingStore{values: map[string]*string{}, leader: "n1"}
	spec := Spec{
		ClockZero: clock.MonotonicNow() + int64(time.Hour), Load: l, Seed: 1, Rate: l.Rate,
		End: 4 * time.Second, Audit: a,
		Endpoints: []Endpoint{{Node: "n1"}, {Node: "n2"}, {Node: "n3"}},
	}
	p, err := newPool(t.Context(), spec, s, history.NewRecorder(&spool))
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	time.Sleep(time.Until(p.clock.Time(0)))
	script(s, p.audit)
	if _, err := p.run(t.Context(), sleepUntil, nil); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Millisecond)
	if _, err := p.finalReads(t.Context(), s, p.writtenBitmap.keys(), time.Minute, nil); err != nil {
		t.Fatal(err)
	}
	for op, err := range history.ReadSpool(bytes.NewReader(spool.Bytes()), int64(spool.Len())) {
		if err != nil {
			t.Fatal(err)
		}
		ops = append(ops, op)
	}
	if err := checker.Validate(ops); err != nil {
		t.Fatal(err)
	}
	return ops
}

var writeOnlyLoad = plan.Load{
	Keys: 10, Dist: "sequential", Rate: 100, Clients: 4, Timeout: time.Second,
	Mix: []plan.Share{{Kind: "put", P: 0.5}, {Kind: "delete", P: 0.5}},
}

// The read before a write must reveal that the key's earlier value was lost, although the write then replaces it.
func TestOverwritingAKeyDoesNotHideALostWrite(t *testing.T) {
	const crash = time.Second + time.Microsecond
	restart := func(after time.Duration) func(*crashingStore, *lossAudit) {
		return func(s *crashingStore, a *lossAudit) {
			s.runAfter(crash, func() { s.down = true })
			// The load generator learns of the crash only when writes are already waiting for the store.
			s.runAfter(crash+100*time.Millisecond, func() { a.handleNotice(AuditNotice{Loss: true, Faulty: true}) })
			s.runAfter(crash+after, func() { s.down = false })
		}
	}
	for _, tt := range []struct {
		name   string
		closed bool
		spec   AuditSpec
		script func(*crashingStore, *lossAudit)
	}{
		{name: "restart", script: restart(300 * time.Millisecond)},
		{name: "closed loop", closed: true, script: restart(300 * time.Millisecond)},
		{name: "restart after the timeout", script: restart(2 * time.Second)},
		{
			name: "failover that the supervisor does not report", spec: AuditSpec{Replicated: true},
			script: func(s *crashingStore, a *lossAudit) {
				a.handleNotice(AuditNotice{Faulty: true})
				s.runAfter(crash, func() { s.leader = "n2" })
			},
		},
		{
			name: "failover that neither clients nor supervisor can observe", spec: AuditSpec{ReadBeforeEveryWrite: true},
			script: func(_ *crashingStore, a *lossAudit) {
				a.handleNotice(AuditNotice{Loss: true})
			},
		},
		{
			name: "stale reads", spec: AuditSpec{StaleReads: true, AwaitConvergence: true},
			script: func(s *crashingStore, a *lossAudit) {
				restart(300*time.Millisecond)(s, a)
				// Reads are stale during the restart and during the final reads.
				for _, from := range []time.Duration{crash / 2, 3 * time.Second} {
					s.runAfter(from, func() { s.staleCopy = maps.Clone(s.values) })
					s.runAfter(from+1500*time.Millisecond, func() { s.staleCopy = nil })
				}
			},
		},
	} {
		for lost := range 2 {
			synctest.Test(t, func(t *testing.T) {
				l := writeOnlyLoad
				l.Closed = tt.closed
				d := checker.Durability(runAuditedLoad(t, l, tt.spec, func(s *crashingStore, a *lossAudit) {
					tt.script(s, a)
					if lost > 0 {
						s.runAfter(crash, func() { s.undoLastWrite() })
					}
				}))
				if len(d.Lost) != lost || d.Verdict == checker.Unknown || d.Kept <= l.Keys {
					t.Errorf("%s: %+v, want %d lost, and more kept than the final reads show", tt.name, d, lost)
				}
			})
		}
	}
}

// The reads that follow a possible loss must not keep the load's only client from sending its writes.
func TestDataLossCheckDoesNotBlockClients(t *testing.T) {
	l := writeOnlyLoad
	l.Keys = 200
	l.Clients = 1
	l.Rate = 400
	// waited runs the load. It returns the total time that writes waited for a free client, and the number of audit
	// reads.
	waited := func(loss bool) (sum time.Duration, reads int) {
		synctest.Test(t, func(t *testing.T) {
			for _, op := range runAuditedLoad(t, l, AuditSpec{}, func(s *crashingStore, a *lossAudit) {
				s.runAfter(2*time.Second, func() { a.handleNotice(AuditNotice{Loss: loss}) })
			}) {
				sum += time.Duration(op.Call - op.Due)
				if op.Phase == history.Audit {
					reads++
				}
			}
		})
		return sum, reads
	}
	without, _ := waited(false)
	with, reads := waited(true)
	if reads < l.Keys || with-without > 20*crashingStoreLatency {
		t.Errorf("with %d audit reads the writes waited %v, and %v without", reads, with, without)
	}
}

func TestReadThatChecksForDataLossDoesNotShortenTheNextWritesTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := writeOnlyLoad
		l.Closed = true
		for _, op := range runAuditedLoad(t, l, AuditSpec{ReadBeforeEveryWrite: true},
			func(s *crashingStore, a *lossAudit) {
				s.extraLatency = l.Timeout * 2 / 3
				a.handleNotice(AuditNotice{Loss: true})
			}) {
			if op.Outcome != history.OK {
				t.Errorf("%s %s: %s", op.Kind, op.Key, op.Error)
			}
		}
	})
}

func TestFinalReadsTellAStaleReadFromALoss(t *testing.T) {
	for staleFor, wantLoss := range map[time.Duration]bool{3 * time.Second: false, time.Hour: true} {
		synctest.Test(t, func(t *testing.T) {
			spec := AuditSpec{StaleReads: true, RereadOldValues: true}
			ops := runAuditedLoad(t, writeOnlyLoad, spec, func(s *crashingStore, _ *lossAudit) {
				s.runAfter(3*time.Second, func() { s.staleCopy = maps.Clone(s.values) })
				s.runAfter(3*time.Second+staleFor, func() { s.staleCopy = nil })
			})

			lost := checker.Durability(ops).Lost
			if (len(lost) > 0) != wantLoss || (wantLoss && !strings.Contains(lost[0].Text, "brownout waited 5")) {
				t.Errorf("stale for %v: lost %v", staleFor, lost)
			}
			if res, err := checker.Check(t.Context(), ops, checker.Options{}); err != nil || res.Verdict != checker.Illegal {
				t.Errorf("stale for %v: %s, %v; want the stale read in the history", staleFor, res.Verdict, err)
			}
		})
	}
}
