package workload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// A store is a fake in-memory target. If intercept is set, it runs first for each request and may delay the request or
// supply its reply.
type store struct {
	mu        sync.Mutex
	values    map[string]string
	calls     int
	intercept func(n int, req history.Request) (history.Reply, bool)
}

func (s *store) Dial(context.Context, Cluster) (Client, error) {
	return &fakeStoreClient{s: s}, nil
}

type fakeStoreClient struct {
	s    *store
	busy bool
}

func (c *fakeStoreClient) Close() error { return nil }

func (c *fakeStoreClient) Do(ctx context.Context, req history.Request) history.Reply {
	if c.busy {
		panic("two operations of one client at a time")
	}
	c.busy = true
	defer func() { c.busy = false }()
	s := c.s
	s.mu.Lock()
	s.calls++
	n := s.calls
	s.mu.Unlock()
	if s.intercept != nil {
		if rep, decided := s.intercept(n, req); decided {
			return rep
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	rep := history.Reply{Outcome: history.OK, Node: "n1"}
	if s.values == nil {
		s.values = map[string]string{}
	}
	old, there := s.values[req.Key]
	found := &old
	if !there {
		found = nil
	}
	switch req.Kind {
	case history.Get:
		rep.Found = found
	case history.Put, history.Delete:
		s.values[req.Key] = req.Value
	case history.Append:
		s.values[req.Key] = old + req.Value
	case history.CAS:
		rep.Found, rep.Swapped = found, there && old == req.Expect
		if rep.Swapped {
			s.values[req.Key] = req.Value
		}
	}
	return rep
}

// runLoad runs a load and the final reads against a store, and returns the report and the history.
func runLoad(t *testing.T, s *store, l plan.Load, length time.Duration) (Report, []history.Op) {
	t.Helper()
	var spool bytes.Buffer
	spec := Spec{
		ClockZero: clock.MonotonicNow() + int64(10*time.Millisecond), Load: l, Seed: 42, Rate: l.Rate, End: length,
		Endpoints: []Endpoint{{Node: "n1"}},
	}
	p, err := newPool(t.Context(), spec, s, history.NewRecorder(&spool))
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	rep, err := p.run(t.Context(), sleepUntil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.finalReads(t.Context(), s, []string{"k0", "k1"}, time.Second, nil); err != nil {
		t.Fatal(err)
	}
	var ops []history.Op
	for op, err := range history.ReadSpool(bytes.NewReader(spool.Bytes()), int64(spool.Len())) {
		if err != nil {
			t.Fatal(err)
		}
		ops = append(ops, op)
	}
	return rep, ops
}

func latencyQuantile(ops []history.Op, q float64, f func(history.Op) int64) time.Duration {
	var h stats.Hist
	for _, op := range ops {
		if op.Phase == "" {
			h.Record(f(op))
		}
	}
	return time.Duration(h.Quantile(q))
}

func responseTime(op history.Op) int64 { return op.Return - op.Due }
func serviceTime(op history.Op) int64  { return op.Return - op.Call }

// A stall of 300 ms in 3 s affects a tenth of all arrivals. The p99 of the response times must show it, whereas the
// service times hide it, as a closed loop would.
func TestLatencyAvoidsCoordinatedOmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := testLoad
		l.Clients = 4
		var stalled time.Time
		s := &store{}
		s.intercept = func(n int, _ history.Request) (history.Reply, bool) {
			s.mu.Lock()
			if n == 2000 {
				stalled = time.Now().Add(300 * time.Millisecond)
			}
			d := time.Until(stalled)
			s.mu.Unlock()
			time.Sleep(max(d, 500*time.Microsecond))
			return history.Reply{}, false
		}
		rep, ops := runLoad(t, s, l, 3*time.Second)
		if rep.Dropped+rep.Unsent+rep.Fail+rep.Unknown != 0 || rep.OK != rep.Offered || rep.Offered < 5500 {
			t.Errorf("report = %+v, want some 6000 operations, all ok", rep)
		}
		if got := latencyQuantile(ops, 0.99, responseTime); got < 200*time.Millisecond || got > 310*time.Millisecond {
			t.Errorf("p99 of response = %v, want nearly 300ms", got)
		}
		if got := latencyQuantile(ops, 0.99, serviceTime); got > time.Millisecond {
			t.Errorf("p99 of service = %v, want 500µs: only %d of %d operations were in flight", got,
				l.Clients, len(ops))
		}
		if rep.Lateness.P99 > int64(time.Millisecond) {
			t.Errorf("p99 of the pacer's lateness = %v: waiting for the target must not count",
				time.Duration(rep.Lateness.P99))
		}
		if rep.MaxInFlight != int64(l.Clients) || rep.MaxQueued < 400 {
			t.Errorf("at most %d in flight and %d queued, want %d and some 600", rep.MaxInFlight,
				rep.MaxQueued, l.Clients)
		}
	})
}

func TestSameSeedProducesSameOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		describe := func(ops []history.Op) (rows []string) {
			for _, op := range ops {
				if op.Phase != "" {
					continue
				}
				value := ""
				if op.Value != nil {
					value = *op.Value
				}
				rows = append(rows, fmt.Sprint(op.ID, op.Key, op.Kind, value, op.Due))
			}
			slices.Sort(rows)
			return rows
		}
		_, a := runLoad(t, &store{}, testLoad, time.Second)
		_, b := runLoad(t, &store{}, testLoad, time.Second)
		if diff := cmp.Diff(describe(a), describe(b)); diff != "" || len(a) < 1800 {
			t.Errorf("%d operations (-first +second):\n%s", len(a), diff)
		}
	})
}

func TestClientGetsNewIDAfterOperationWithUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := testLoad
		l.Clients = 3
		s := &store{intercept: func(n int, _ history.Request) (history.Reply, bool) {
			if n%100 == 0 {
				return history.Reply{Outcome: history.Unknown, Node: "n2", Err: errors.New("no answer")}, true
			}
			if n%150 == 1 {
				return history.Reply{Outcome: history.Fail, Node: "n2", Err: errors.New("refused")}, true
			}
			return history.Reply{}, false
		}}
		rep, ops := runLoad(t, s, l, time.Second)
		if rep.Unknown < 10 || rep.Fail < 5 {
			t.Errorf("report = %+v, want some unknown and failed", rep)
		}
		lastReturnTime := map[int]int64{} // return time of each client's last operation
		dead := map[int]bool{}
		for _, op := range ops {
			if dead[op.Client] {
				t.Fatalf("client %d goes on after an unknown operation", op.Client)
			}
			if op.Call < lastReturnTime[op.Client] {
				t.Fatalf("client %d: operation %d called before the last one returned", op.Client, op.ID)
			}
			lastReturnTime[op.Client] = op.Return
			dead[op.Client] = op.Outcome == history.Unknown
			if (op.Outcome == history.OK) != (op.Error == "") {
				t.Fatalf("operation %d is %s because of %q", op.ID, op.Outcome, op.Error)
			}
		}
	})
}

func TestFullQueueDropsOperationsAndCountsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := testLoad
		l.Clients, l.Rate, l.Timeout = 2, 100_000, 100*time.Millisecond
		s := &store{intercept: func(int, history.Request) (history.Reply, bool) {
			time.Sleep(2 * time.Second)
			return history.Reply{}, false
		}}
		rep, ops := runLoad(t, s, l, time.Second)
		if rep.Dropped == 0 || rep.Sent+rep.Dropped+rep.Unsent != rep.Offered {
			t.Errorf("report = %+v: want drops, and nothing unaccounted for", rep)
		}
		unsent := int64(0)
		for _, op := range ops {
			if op.Outcome == history.Fail && strings.HasPrefix(op.Error, "not sent") {
				unsent++
			}
		}
		if unsent != rep.Unsent || unsent == 0 {
			t.Errorf("%d unsent operations in the history, %d reported", unsent, rep.Unsent)
		}
	})
}

func TestClosedLoopSendsNextOperationAfterEachReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := testLoad
		l.Closed, l.Rate, l.Clients = true, 0, 5
		s := &store{intercept: func(int, history.Request) (history.Reply, bool) {
			time.Sleep(10 * time.Millisecond)
			return history.Reply{}, false
		}}
		rep, ops := runLoad(t, s, l, time.Second)
		if rep.OK < 490 || rep.OK > 510 || rep.Offered != rep.OK {
			t.Errorf("report = %+v, want 500 operations", rep)
		}
		for _, op := range ops {
			if op.Due != op.Call {
				t.Fatalf("operation %d due at %d, called at %d", op.ID, op.Due, op.Call)
			}
		}
	})
}

// A load that takes turns with another load must send operations only during its own time slices.
func TestAlternatingLoadsSendOperationsOnlyInTheirOwnTimeSlices(t *testing.T) {
	for _, closed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l := testLoad
			l.Turns = &plan.Turns{Slice: 100 * time.Millisecond, Second: true}
			if l.Closed = closed; closed {
				l.Rate, l.Clients = 0, 5
			}
			s := &store{intercept: func(int, history.Request) (history.Reply, bool) {
				time.Sleep(time.Millisecond)
				return history.Reply{}, false
			}}
			rep, ops := runLoad(t, s, l, time.Second)
			each := map[int64]int{}
			for _, op := range ops {
				if op.Phase == "" {
					each[op.Due/int64(l.Turns.Slice)]++
				}
			}
			for n := range int64(10) {
				if own := n%4 == 1 || n%4 == 2; own != (each[n] > 0) {
					t.Errorf("closed %v: %d operations in slice %d", closed, each[n], n)
				}
			}
			if want := float64(rep.Offered) / 0.5; math.Abs(rep.OfferedPerS-want) > 1 {
				t.Errorf("closed %v: %v/s offered, want %v", closed, rep.OfferedPerS, want)
			}
		})
	}
}

func TestCancelledLoadEndsPromptlyAndCountsUnsentOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		l := testLoad
		l.Clients = 2
		s := &store{intercept: func(int, history.Request) (history.Reply, bool) {
			time.Sleep(100 * time.Millisecond)
			return history.Reply{}, false
		}}
		spec := Spec{ClockZero: clock.MonotonicNow(), Load: l, Seed: 1, End: time.Hour, Endpoints: []Endpoint{{}}}
		p, err := newPool(ctx, spec, s, history.NewRecorder(io.Discard))
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		rep, err := p.run(ctx, sleepUntil, nil)
		if took := time.Since(began); took > 700*time.Millisecond || err != nil {
			t.Errorf("ended after %v, %v", took, err)
		}
		if rep.Unsent == 0 || rep.Sent+rep.Unsent != rep.Offered {
			t.Errorf("report = %+v: want the rest unsent", rep)
		}
	})
}

func TestLoadStopsWithErrorWhenHistoryDiskIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spec := Spec{ClockZero: clock.MonotonicNow(), Load: testLoad, Seed: 1, End: time.Hour, Endpoints: []Endpoint{{}}}
		r, w := io.Pipe()
		r.CloseWithError(errors.New("no space left on device"))
		p, err := newPool(t.Context(), spec, &store{}, history.NewRecorder(w))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.run(t.Context(), sleepUntil, nil); err == nil || !strings.Contains(err.Error(), "no space") {
			t.Errorf("error = %v, want the full disk", err)
		}
	})
}

// The test replays the history. Each read and cas must have returned the key's current value, without its padding.
func TestHistoryRecordsValuesWithoutPadding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := testLoad
		l.Keys, l.Clients = 3, 1
		_, ops := runLoad(t, &store{}, l, time.Second)
		state := map[string]*string{}
		swapped := 0
		for _, op := range ops {
			old := state[op.Key]
			switch op.Kind {
			case history.Put, history.Delete:
				state[op.Key] = op.Value
			case history.Append:
				v := *op.Value
				if old != nil {
					v = *old + v
				}
				state[op.Key] = &v
			case history.CAS:
				if op.Swapped {
					state[op.Key] = op.Value
					swapped++
				}
				if op.Swapped != (old != nil && *old == *op.Expect) {
					t.Fatalf("operation %d: swapped %v though expected %q and found %v", op.ID, op.Swapped,
						*op.Expect, old)
				}
				fallthrough
			case history.Get:
				if diff := cmp.Diff(old, op.Result); diff != "" {
					t.Fatalf("operation %d of %s (-written +read):\n%s", op.ID, op.Key, diff)
				}
			}
		}
		if n := len(ops); n < 1500 || ops[n-1].Phase != "final" || ops[n-3].Phase != "" {
			t.Errorf("%d operations, the last in phase %q", n, ops[n-1].Phase)
		}
		if swapped == 0 {
			t.Error("no cas ever swapped")
		}
	})
}

// The final reads must retry failed reads, and return the keys that they could never read.
func TestFinalReadsReportUnreadableKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &store{}
		s.intercept = func(n int, req history.Request) (history.Reply, bool) {
			if req.Key == "k1" || n < 5 {
				return history.Reply{Outcome: history.Fail, Err: errors.New("no leader")}, true
			}
			return history.Reply{}, false
		}
		var spool bytes.Buffer
		spec := Spec{ClockZero: clock.MonotonicNow(), Load: testLoad, Seed: 1, End: time.Second, Endpoints: []Endpoint{{}}}
		p, err := newPool(t.Context(), spec, s, history.NewRecorder(&spool))
		if err != nil {
			t.Fatal(err)
		}
		missing, err := p.finalReads(t.Context(), s, []string{"k0", "k1", "k2"}, time.Second, nil)
		if diff := cmp.Diff([]string{"k1"}, missing); diff != "" || err != nil {
			t.Errorf("missing: %v\n%s", err, diff)
		}
		outcomes := map[string]history.Outcome{}
		for op, err := range history.ReadSpool(bytes.NewReader(spool.Bytes()), int64(spool.Len())) {
			if err != nil || op.Phase != "final" {
				t.Fatalf("%+v, %v", op, err)
			}
			outcomes[op.Key] = op.Outcome
		}
		want := map[string]history.Outcome{"k0": "ok", "k1": "fail", "k2": "ok"}
		if diff := cmp.Diff(want, outcomes); diff != "" {
			t.Error(diff)
		}
	})
}

// A load that has a million keys but wrote only a few must read back only those.
func TestFinalReadsCoverOnlyKeysThatWereWritten(t *testing.T) {
	l := testLoad
	l.Keys, l.Dist, l.Clients = 1_000_000, "uniform", 4
	s := &store{}
	spec := Spec{ClockZero: clock.MonotonicNow(), Load: l, Seed: 42, Rate: l.Rate, End: 100 * time.Millisecond, Endpoints: []Endpoint{{Node: "n1"}}}
	p, err := newPool(t.Context(), spec, s, history.NewRecorder(io.Discard))
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	if _, err := p.run(t.Context(), sleepUntil, nil); err != nil {
		t.Fatal(err)
	}
	got := p.writtenBitmap.keys()
	for key := range s.values {
		if !slices.Contains(got, key) {
			t.Errorf("%s was written and is not read back", key)
		}
	}
	if len(got) == 0 || len(got) > s.calls {
		t.Errorf("%d keys are read back after %d operations", len(got), s.calls)
	}
	calls := s.calls
	missing, err := p.finalReads(t.Context(), s, got, time.Minute, nil)
	if len(missing) > 0 || err != nil || s.calls != calls+len(got) {
		t.Errorf("finalReads of %d keys: %d calls, missing %v, %v", len(got), s.calls-calls, missing, err)
	}
}

func TestCalibrateMeasuresSustainedThroughput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := testLoad
		l.Clients = 10
		s := &store{intercept: func(int, history.Request) (history.Reply, bool) {
			time.Sleep(10 * time.Millisecond)
			return history.Reply{}, false
		}}
		var spool bytes.Buffer
		p, err := newPool(t.Context(), Spec{Load: l, Endpoints: []Endpoint{{}}}, s, history.NewRecorder(&spool))
		if err != nil {
			t.Fatal(err)
		}
		got, err := p.calibrate(t.Context())
		if err != nil || got != (run.Capacity{PerS: 1000, Clients: 10, Bound: run.LimitFixedPool}) {
			t.Errorf("calibrated %+v, %v; want at least 1000/s", got, err)
		}
		for key := range s.values {
			if !strings.HasPrefix(key, "cal") {
				t.Fatalf("calibration wrote key %q of the load", key)
			}
		}
		s.intercept = func(int, history.Request) (history.Reply, bool) {
			time.Sleep(10 * time.Millisecond)
			return history.Reply{Outcome: history.Fail, Err: errors.New("no leader")}, true
		}
		if _, err := p.calibrate(t.Context()); err == nil || !strings.Contains(err.Error(), "no leader") {
			t.Errorf("error = %v, want the reason", err)
		}
	})
}

// A killed generator leaves some operations unrecorded, and Recover adds them from the plan. The history must contain
// every write that may have been sent, and the recorded operations must be unchanged.
func TestHistoryOfKilledLoadGeneratorIncludesEveryWriteItMayHaveSent(t *testing.T) {
	for _, closed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			l := testLoad
			l.Retries, l.Backoff = 2, time.Millisecond
			if l.Closed = closed; closed {
				l.Rate = 0
			}
			var spool bytes.Buffer
			spec := Spec{
				ClockZero: clock.MonotonicNow(), Load: l, Seed: 5, End: time.Second, Endpoints: []Endpoint{{}},
				SpoolPath: filepath.Join(dir, "history.bin"), HistoryPath: filepath.Join(dir, "history.jsonl"),
			}
			s := &store{intercept: func(n int, _ history.Request) (history.Reply, bool) {
				time.Sleep(3 * time.Millisecond)
				return history.Reply{Outcome: history.Unknown}, n%3 == 0
			}}
			p, err := newPool(t.Context(), spec, s, history.NewRecorder(&spool))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := p.run(t.Context(), sleepUntil, nil); err != nil {
				t.Fatal(err)
			}
			truncatedSize := spool.Len() * 2 / 3
			if err := os.WriteFile(spec.SpoolPath, spool.Bytes()[:truncatedSize], 0o600); err != nil {
				t.Fatal(err)
			}
			if err := Recover(spec); err != nil {
				t.Fatal(err)
			}
			f, err := os.Open(spec.HistoryPath)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			got, err := history.ReadAll(f)
			if err != nil {
				t.Fatal(err)
			}
			recorded := map[int64]history.Op{}
			for op := range history.ReadSpool(bytes.NewReader(spool.Bytes()[:truncatedSize]), int64(truncatedSize)) {
				if op.ID != 0 {
					recorded[op.ID] = op
				}
			}
			writes := map[string]bool{}
			lost, last := 0, int64(0)
			for _, op := range got {
				if op.Call < last {
					t.Fatalf("operation %d is out of order", op.ID)
				}
				last = op.Call
				if op.Value != nil {
					writes[*op.Value] = true
				}
				if want, ok := recorded[op.ID]; ok {
					if diff := cmp.Diff(want, op); diff != "" {
						t.Fatal(diff)
					}
					delete(recorded, op.ID)
					continue
				}
				if lost++; op.Outcome != history.Unknown || op.Kind == history.Get {
					t.Fatalf("added %+v", op)
				}
			}
			if again := slices.ContainsFunc(got,
				func(op history.Op) bool { return op.ID > history.RetryIDStep && op.Error == lostOpError }); !again {
				t.Error("no lost retry was added")
			}
			if lost == 0 || len(recorded) != 0 {
				t.Errorf("%d lost operations added, %d recorded ones missing", lost, len(recorded))
			}
			for _, op := range got {
				if op.Result == nil {
					continue
				}
				for _, token := range strings.FieldsFunc(strings.ReplaceAll(*op.Result, "+", " +"),
					func(r rune) bool { return r == ' ' }) {
					if !writes[token] {
						t.Fatalf("operation %d read %q, which nobody is known to have written", op.ID, token)
					}
				}
			}
		})
	}
}

func TestErrorTextIsOneLineOfBoundedLength(t *testing.T) {
	for _, tt := range []struct{ name, in, want string }{
		{"an empty error", "", "no reason given"},
		{"several lines", "a\n\tb\r\nc", "a b c"},
		{"text that is not UTF-8", "a\xff", "a?"},
		{"a long error truncated inside a multi-byte character", strings.Repeat("x", 199) + "éé", strings.Repeat("x", 199) + "…"},
	} {
		if got := errorText(errors.New(tt.in)); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

// The test makes the generator sleep too long once, and expects that stall in the report.
func TestLoadReportsStallWhenGeneratorOversleeps(t *testing.T) {
	const at, long = 300 * time.Millisecond, 400 * time.Millisecond
	light, s := testLoad, &store{}
	light.Rate, light.Clients = 200, 4
	spec := Spec{
		ClockZero: clock.MonotonicNow() + int64(10*time.Millisecond), Load: light,
		Seed: 42, Rate: 200, End: time.Second, Endpoints: []Endpoint{{Node: "n1"}},
	}
	p, err := newPool(t.Context(), spec, s, history.NewRecorder(io.Discard))
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	var from time.Duration // later than at, if the host has stalled the generator too
	rep, err := p.run(t.Context(), func(ctx context.Context, until time.Time) error {
		if from == 0 && !until.Before(p.clock.Time(at)) {
			from = max(until.Sub(p.clock.Time(0)), time.Since(p.clock.Time(0)))
			until = p.clock.Time(from + long)
		}
		return sleepUntil(ctx, until)
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(rep.Stalls,
		func(s run.Span) bool { return s.Start <= int64(from+long/2) && s.End >= int64(from+long) })
	if i < 0 {
		t.Errorf("still = %+v, want one from %v to %v", rep.Stalls, from, from+long)
	}
	got, _ := run.Pack(rep)["still"].([]any)
	if len(got) != len(rep.Stalls) {
		t.Errorf("event data has still = %v", got)
	}
}

// A failed attempt is retried as a separate operation that has the due time of the first attempt.
func TestClientsRetryFailedOperationsWithBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := testLoad
		l.Rate, l.Clients, l.Retries, l.Backoff = 200, 100, 2, 10*time.Millisecond
		s := &store{intercept: func(n int, req history.Request) (history.Reply, bool) {
			return history.Reply{Outcome: history.Unknown, Err: errors.New("no answer")}, req.Key == "k1" || n%2 == 1
		}}
		_, ops := runLoad(t, s, l, 500*time.Millisecond)
		tries := map[int64][]history.Op{}
		values := map[string]bool{}
		for _, op := range ops {
			if op.Phase != "" {
				continue
			}
			if op.Value != nil && values[*op.Value] {
				t.Errorf("%s was written twice", *op.Value)
			} else if op.Value != nil {
				values[*op.Value] = true
			}
			tries[op.ID%history.RetryIDStep] = append(tries[op.ID%history.RetryIDStep], op)
		}
		for id, all := range tries {
			slices.SortFunc(all, func(a, b history.Op) int { return int(a.ID - b.ID) })
			done := slices.IndexFunc(all, func(op history.Op) bool { return op.Outcome == history.OK })
			if done != len(all)-1 && !(done < 0 && len(all) == 3) {
				t.Errorf("operation %d was tried %d times, and try %d succeeded: %+v", id, len(all), done, all)
			}
			for i, op := range all[1:] {
				if pause := time.Duration(op.Call - all[i].Return); op.Due != all[0].Due || pause < l.Backoff<<i ||
					pause > l.Backoff<<i+time.Millisecond {
					t.Errorf("retry %d of operation %d: %v after the one before, due at %d, want %d", i+1, id, pause,
						op.Due, all[0].Due)
				}
			}
		}
		if len(tries) == 0 {
			t.Error("no operation")
		}
	})
}

func TestRunningLoadCanBeExtended(t *testing.T) {
	for _, closed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l := testLoad
			l.Closed = closed
			if closed {
				l.Rate = 0
			}
			slow := &store{intercept: func(int, history.Request) (history.Reply, bool) {
				<-time.After(time.Millisecond)
				return history.Reply{}, false
			}}
			spec := Spec{ClockZero: clock.MonotonicNow(), Load: l, Seed: 42, Rate: l.Rate, End: 200 * time.Millisecond, Endpoints: []Endpoint{{Node: "n1"}}}
			p, err := newPool(t.Context(), spec, slow, history.NewRecorder(io.Discard))
			if err != nil {
				t.Fatal(err)
			}
			defer p.close()
			if err := p.setEndTime(time.Second); err == nil {
				t.Error("a load that is not offered was told when to end")
			}
			time.AfterFunc(100*time.Millisecond, func() {
				if err := p.setEndTime(time.Second); err != nil {
					t.Error(err)
				}
			})
			began := time.Now()
			if _, err := p.run(t.Context(), sleepUntil, nil); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(began); took < 900*time.Millisecond || took > 1100*time.Millisecond {
				t.Errorf("closed %v: it went on for %v, want 1s", closed, took)
			}
		})
	}
}

// Even with a single client, some compare-and-swaps must expect a wrong value, to test that the store compares.
func TestSomeCompareAndSwapsDeliberatelyExpectAWrongValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := plan.Load{
			Keys: 1, Dist: "uniform", ValueSize: 16, Rate: 200, Clients: 1, Timeout: time.Second,
			Mix: []plan.Share{{Kind: "put", P: 0.5}, {Kind: "cas", P: 0.5}},
		}
		_, ops := runLoad(t, &store{}, l, time.Second)
		mismatch := func(op history.Op) bool { return op.Kind == history.CAS && op.Result != nil && !op.Swapped }
		if !slices.ContainsFunc(ops, mismatch) {
			t.Error("every cas of an existing key swapped")
		}
	})
}
