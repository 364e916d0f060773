package workload

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"brownout/checker"
	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
)

func TestCheckerDetectsLossOfPreloadedKey(t *testing.T) {
	for _, tt := range []struct {
		name   string
		tamper func(s *store, timedOut history.Request)
		want   checker.Verdict
	}{
		{"a correct store", func(*store, history.Request) {}, checker.OK},
		{"a timed-out write applies late", func(s *store, r history.Request) { s.values[r.Key] = r.Value }, checker.OK},
		{"a key is lost", func(s *store, _ history.Request) { delete(s.values, "k499") }, checker.Illegal},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := testLoad
			l.Keys, l.Dist, l.Rate = 500, "sequential", 100
			l.Mix = []plan.Share{{Kind: "get", P: 0.5}, {Kind: "cas", P: 0.5}}
			var timedOut history.Request
			s := &store{intercept: func(n int, req history.Request) (history.Reply, bool) {
				time.Sleep(time.Millisecond)
				if n == 300 {
					timedOut = req
					return history.Reply{Outcome: history.Unknown}, true
				}
				return history.Reply{Outcome: history.Fail}, n < 10
			}}
			var spool bytes.Buffer
			spec := Spec{Load: l, Seed: 1, End: time.Second, Endpoints: []Endpoint{{}}}
			p, err := newPool(t.Context(), spec, s, history.NewRecorder(&spool))
			if err != nil {
				t.Fatal(err)
			}
			if err := p.preload(t.Context(), s, nil); err != nil || len(s.values) != l.Keys {
				t.Fatalf("%d keys preloaded, %v", len(s.values), err)
			}
			spec.ClockZero = clock.MonotonicNow()
			p.updateSpec(spec)
			if _, err := p.run(t.Context(), sleepUntil, nil); err != nil {
				t.Fatal(err)
			}
			tt.tamper(s, timedOut)
			if _, err := p.finalReads(t.Context(), s, p.writtenBitmap.keys(), time.Second, nil); err != nil {
				t.Fatal(err)
			}
			checks := checker.NewKeyValue()
			defer checks.Close()
			for op, err := range history.ReadSpool(bytes.NewReader(spool.Bytes()), int64(spool.Len())) {
				if err != nil || (op.Kind == history.CAS && !op.Swapped && op.ID%mismatchInterval != 0) {
					t.Fatalf("%s: %+v, %v", tt.name, op, err)
				}
				checks.Add(&op)
			}
			rep, err := checks.Findings(t.Context(), checker.Options{})
			if err != nil || len(rep) != 2 {
				t.Fatal(rep, err)
			}
			for _, c := range rep {
				if c.Verdict != tt.want {
					t.Errorf("%s: %s: %s", tt.name, c.Verdict, c.Why)
				}
			}
		})
	}
}

func TestPreloadFailsWhenStoreStopsAcceptingWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := testLoad
		l.Keys = 12
		s := &store{intercept: func(n int, _ history.Request) (history.Reply, bool) {
			return history.Reply{Outcome: history.Fail, Err: errors.New("out of memory")}, n > 10
		}}
		p, err := newPool(t.Context(), Spec{Load: l}, s, history.NewRecorder(new(bytes.Buffer)))
		if err != nil {
			t.Fatal(err)
		}
		var last KeyProgress
		err = p.preload(t.Context(), s, func(n LoadUpdate) { last = *n.Keys })
		if !errors.Is(err, ErrNoneSucceeded) || !strings.Contains(err.Error(), "10 of 12 keys: out of memory") {
			t.Errorf("error = %v", err)
		}
		if last.Done != 10 || last.Keys != 12 {
			t.Errorf("progress = %+v", last)
		}
	})
}
