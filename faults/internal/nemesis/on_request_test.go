package nemesis

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A requester sends requests to a nemesis with a fake environment and fake time.
type requester struct {
	*Nemesis
	t        *testing.T
	fake     *fakeEnv
	recorder eventRecorder
}

func withRequester(t *testing.T, test func(*testing.T, *requester)) {
	synctest.Test(t, func(t *testing.T) {
		r := &requester{t: t, fake: newFakeEnv()}
		r.Nemesis = New(t.Context(), r.fake, clock.StartNow(), 1, r.recorder.emit)
		test(t, r)
		r.must(r.Close(t.Context()))
	})
}

func (r *requester) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *requester) addDelay(name string, length time.Duration) string {
	r.t.Helper()
	id, err := r.Add(r.t.Context(), plan.Fault{Name: name, Kind: "disk.delay", On: "n1", End: length})
	r.must(err)
	return id
}

func (r *requester) awaitWithin(id string, limit time.Duration) State {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), limit)
	defer cancel()
	s, err := r.Await(ctx, id)
	r.must(errors.Join(err, ctx.Err()))
	return s
}

// measureWith makes each meter report the findings that judge records for its nth measurement.
func (r *requester) measureWith(judge func(f *fault.Findings, nth int)) {
	r.fake.newMeter = func(string) fault.Meter { return &findingsMeter{fakeMeter: fakeMeter{env: r.fake}, judge: judge} }
}

type findingsMeter struct {
	fakeMeter
	judge func(*fault.Findings, int)
	calls int
}

func (m *findingsMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	<-ctx.Done()
	m.calls++
	var f fault.Findings
	m.judge(&f, m.calls)
	return f.Answer(map[string]any{}, "")
}

func TestAwaitReturnsOnceTheOutcomeIsKnown(t *testing.T) {
	idle := func(f *fault.Findings) { f.NoEffect(run.CauseNoAffectedCall, "idle") }
	for _, tt := range []struct {
		name       string
		judge      func(*fault.Findings, int)
		within     time.Duration
		awaitsLoad bool
		final      run.Bit
	}{
		{"verified", func(*fault.Findings, int) {}, second / 2, false, run.EffectVerified},
		{"wrong", func(f *fault.Findings, _ int) { f.Mismatch("wrong") }, 2 * second, false, run.EffectAbsent},
		{"always idle", func(f *fault.Findings, _ int) { idle(f) }, second / 2, true, run.EffectAbsent},
		{"idle and wrong", func(f *fault.Findings, _ int) {
			idle(f)
			f.Mismatch("wrong")
		}, 2 * second, false, run.EffectAbsent},
		{"idle around one request", func(f *fault.Findings, nth int) {
			if nth != 2 {
				idle(f)
			}
		}, second / 2, true, run.EffectVerified},
		{"wrong later", func(f *fault.Findings, nth int) {
			if nth > 1 {
				f.Mismatch("wrong")
			}
		}, second / 2, false, run.EffectAbsent},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withRequester(t, func(t *testing.T, r *requester) {
				r.measureWith(tt.judge)
				id := r.addDelay("slow", 0)
				if s := r.awaitWithin("SLOW", tt.within); s.AwaitsLoad != tt.awaitsLoad {
					t.Errorf("while active: %+v", s)
				}

				clock.Sleep(t.Context(), 10*second)
				r.must(r.Remove(t.Context(), id))
				if s := r.awaitWithin(id, time.Millisecond); s.Bit != tt.final || s.AwaitsLoad {
					t.Errorf("after its end: %+v", s)
				}
			})
		})
	}
}

func TestEarlyRemovalIsNoMismatch(t *testing.T) {
	withRequester(t, func(t *testing.T, r *requester) {
		r.measureWith(func(f *fault.Findings, _ int) { f.Mismatch("wrong") })
		id := r.addDelay("", time.Minute)
		clock.Sleep(t.Context(), second/10)
		r.must(r.Remove(t.Context(), id))
		if s := r.awaitWithin(id, second); s.Bit != run.EffectUnmeasured || !strings.Contains(s.Why, `"wait"`) {
			t.Errorf("state = %+v", s)
		}
	})
}

func TestRequestedDurationExcludesTheBaseline(t *testing.T) {
	withRequester(t, func(t *testing.T, r *requester) {
		id := r.addDelay("", second/10)
		if _, err := r.Await(t.Context(), ""); err == nil {
			t.Error("an empty id matched a fault without a name")
		}
		if s := r.awaitWithin(id, second); s.Bit != run.EffectVerified {
			t.Errorf("state = %+v", s)
		}
	})
}

func TestOverlappingFaultsAreRemovedInAnyOrder(t *testing.T) {
	for _, order := range [][]string{{"a", "b"}, {"b", "a"}} {
		withRequester(t, func(t *testing.T, r *requester) {
			ids := []string{r.addDelay("a", 0), r.addDelay("b", 0)}
			ctx, cancel := context.WithTimeout(t.Context(), second/10)
			defer cancel()
			r.must(r.Remove(ctx, order[0]))
			if list := r.List(); len(list) != 1 || list[0].Name != order[1] {
				t.Errorf("list = %+v", list)
			}

			ids = append(ids, r.addDelay(order[0], 0))
			clock.Sleep(t.Context(), time.Minute)
			r.must(r.RemoveAll())
			for _, id := range ids {
				if events := r.recorder.summaries(id); !strings.HasSuffix(events[len(events)-1], "verified yes") {
					t.Errorf("order %v: %s has the events %q", order, id, events)
				}
			}
			if slices.ContainsFunc(r.recorder.events, func(e run.Event) bool { return e.Data["overran"] == true }) {
				t.Error("a fault without a planned end overran")
			}
		})
	}
}

func TestConcurrentAddsCannotShareAName(t *testing.T) {
	withRequester(t, func(t *testing.T, r *requester) {
		var adding sync.WaitGroup
		for range 20 {
			adding.Go(func() { _, _ = r.Add(t.Context(), plan.Fault{Name: "a", Kind: "disk.delay", On: "n1"}) })
		}
		adding.Wait()
		if list := r.List(); len(list) != 1 {
			t.Errorf("list = %+v", list)
		}
	})
}

func TestAddFailsIfCancelledBeforeTheInjection(t *testing.T) {
	withRequester(t, func(t *testing.T, r *requester) {
		time.AfterFunc(second/10, func() { _ = r.RemoveAll() })
		id, err := r.Add(t.Context(), plan.Fault{Kind: "disk.delay", On: "n1"})
		if events := r.recorder.summaries(""); id != "" || err == nil || events != nil {
			t.Errorf("Add = %q, %v; events %q", id, err, events)
		}
	})
}
