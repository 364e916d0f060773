package workload

import (
	"bytes"
	"context"
	"errors"
	"maps"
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
type crasher struct {
	mu           sync.Mutex
	values, copy map[string]*string
	undo         func() // reverts the last write
	down         bool
	leader       string
	slowBy       time.Duration // extra latency of each request
}

const crasherTakes = time.Millisecond

func (s *crasher) Dial(context.Context, Cluster) (Client, error) { return s, nil }
func (s *crasher) Close() error                                  { return nil }

func (s *crasher) Do(ctx context.Context, req history.Request) history.Reply {
	for ctx.Err() == nil {
		time.Sleep(crasherTakes + s.slowBy)
		if ctx.Err() != nil {
			break
		}
		if rep, ok := s.try(ctx, req); ok {
			return rep
		}
	}
	return history.Reply{Outcome: history.Fail, Err: errors.New("down")}
}

func (s *crasher) try(ctx context.Context, req history.Request) (history.Reply, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := BeforeSend(ctx, s.leader); err != nil {
		return history.Reply{Outcome: history.Fail, Err: err}, true
	}
	old := s.values[req.Key]
	switch {
	case s.down:
	case req.Kind != history.Get:
		s.values[req.Key] = &req.Value
		s.undo = func() { s.values[req.Key] = old }
	case s.copy != nil:
		old = s.copy[req.Key]
	}
	return history.Reply{Outcome: history.OK, Node: s.leader, Found: old}, !s.down
}

// runAfter calls f with the store's lock held once d has passed.
func (s *crasher) at(d time.Duration, f func()) {
	time.AfterFunc(d, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		f()
	})
}

// runAuditedLoad runs the load l for 4 s, with the events that script schedules, and returns the history.
func audited(t *testing.T, l plan.Load, a AuditSpec, script func(*crasher, *audit)) (ops []history.Op) {
	t.Helper()
	var spool bytes.Buffer
	s := &crasher{values: map[string]*string{}, leader: "n1"}
	spec := Spec{
		Zero: clock.Raw() + int64(time.Hour), Load: l, Seed: 1, Rate: l.Rate, End: 4 * time.Second, Audit: a,
		Endpoints: []Endpoint{{Node: "n1"}, {Node: "n2"}},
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
	if _, err := p.finalReads(t.Context(), s, p.written.keys(), time.Minute, nil); err != nil {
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

var writesOnly = plan.Load{
	Keys: 10, Dist: "sequential", Rate: 100, Clients: 4, Timeout: time.Second,
	Mix: []plan.Share{{Kind: "put", P: 0.5}, {Kind: "delete", P: 0.5}},
}

func TestOneLostWriteIsFoundAlthoughItsKeyIsWrittenAgain(t *testing.T) {
	const crash = time.Second + time.Microsecond
	restart := func(after time.Duration) func(*crasher, *audit) {
		return func(s *crasher, a *audit) {
			s.at(crash, func() { s.down = true })
			// writes are already waiting by then
			s.at(crash+100*time.Millisecond, func() { a.notice(Notice{Loss: true, Faulty: true}) })
			s.at(crash+after, func() { s.down = false })
		}
	}
	for _, tt := range []struct {
		name   string
		closed bool
		spec   AuditSpec
		script func(*crasher, *audit)
	}{
		{name: "restart", script: restart(300 * time.Millisecond)},
		{name: "closed loop", closed: true, script: restart(300 * time.Millisecond)},
		{name: "restart after the timeout", script: restart(2 * time.Second)},
		{name: "failover that only clients see", spec: AuditSpec{Replicated: true}, script: func(s *crasher, a *audit) {
			a.notice(Notice{Faulty: true})
			s.at(crash, func() { s.leader = "n2" })
		}},
		{name: "silent failover", spec: AuditSpec{EveryWrite: true}, script: func(_ *crasher, a *audit) {
			a.notice(Notice{Loss: true})
		}},
		{name: "stale reads", spec: AuditSpec{Lagging: true, Converge: true}, script: func(s *crasher, a *audit) {
			restart(300*time.Millisecond)(s, a)
			// reads are stale during the restart and during the final reads
			for _, from := range []time.Duration{crash / 2, 3 * time.Second} {
				s.at(from, func() { s.copy = maps.Clone(s.values) })
				s.at(from+1500*time.Millisecond, func() { s.copy = nil })
			}
		}},
	} {
		for lost := range 2 {
			synctest.Test(t, func(t *testing.T) {
				l := writesOnly
				l.Closed = tt.closed
				d := checker.Durability(audited(t, l, tt.spec, func(s *crasher, a *audit) {
					tt.script(s, a)
					if lost > 0 {
						s.at(crash, func() { s.undo() })
					}
				}))
				if len(d.Lost) != lost || d.Verdict == checker.Unknown || d.Kept <= l.Keys {
					t.Errorf("%s: %+v, want %d lost, and more kept than the final reads show", tt.name, d, lost)
				}
			})
		}
	}
}

func TestAuditReadsHardlyShowInLatency(t *testing.T) {
	for _, closed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l := writesOnly
			l.Keys = 200
			l.Clients = 8
			l.Closed = closed
			var reads, delayed int
			for _, op := range audited(t, l, AuditSpec{}, func(s *crasher, a *audit) {
				s.at(2*time.Second, func() { a.notice(Notice{Loss: true}) })
			}) {
				if op.Phase == history.Audit {
					reads++
				} else if responseTime(op) > int64(crasherTakes) {
					delayed++
				}
			}
			if reads < 150 || delayed > l.Clients {
				t.Errorf("closed loop %t: %d audit reads delayed %d writes", closed, reads, delayed)
			}
		})
	}
}

func TestAuditReadsOccupyNoClientOfTheLoad(t *testing.T) {
	l := writesOnly
	l.Keys = 200
	l.Clients = 1
	l.Rate = 400
	// waited returns the total time that the writes waited for the only client, and the number of audit reads.
	waited := func(loss bool) (sum time.Duration, reads int) {
		synctest.Test(t, func(t *testing.T) {
			for _, op := range audited(t, l, AuditSpec{}, func(s *crasher, a *audit) {
				s.at(2*time.Second, func() { a.notice(Notice{Loss: loss}) })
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
	if reads < l.Keys || with-without > 20*crasherTakes {
		t.Errorf("with %d audit reads the writes waited %v, and %v without", reads, with, without)
	}
}

func TestAnAuditReadDoesNotUseUpTheTimeoutOfItsWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := writesOnly
		l.Closed = true
		for _, op := range audited(t, l, AuditSpec{EveryWrite: true}, func(s *crasher, a *audit) {
			s.slowBy = l.Timeout * 2 / 3
			a.notice(Notice{Loss: true})
		}) {
			if op.Outcome != history.OK {
				t.Errorf("%s %s: %s", op.Kind, op.Key, op.Error)
			}
		}
	})
}
