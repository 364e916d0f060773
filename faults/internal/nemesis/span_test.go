package nemesis

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A slowInjectEnv is a fakeEnv whose provider takes a while to return from Inject.
type slowInjectEnv struct {
	*fakeEnv
	injectTime    time.Duration
	err           error
	faultDuration time.Duration // if positive, the injection ends by itself this long after Inject
}

func (s slowInjectEnv) Candidates(string) []fault.Candidate {
	return []fault.Candidate{{Name: "fake", Provider: s}}
}

func (s slowInjectEnv) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	time.Sleep(s.injectTime)
	if s.err != nil {
		return nil, s.err
	}
	inj, err := s.fakeEnv.Inject(ctx, site, d)
	if s.faultDuration > 0 {
		inj = endedInjection{fakeFiniteInjection{inj.(*fakeInjection), s.faultDuration}, time.Now().Add(s.faultDuration)}
	}
	return inj, err
}

type endedInjection struct {
	fakeFiniteInjection
	endTime time.Time
}

func (e endedInjection) EndedAt() time.Time { return e.endTime }

func TestRecordedStartAndEndOfFaultCoverItsWholeEffect(t *testing.T) {
	const ms = time.Millisecond
	restart := plan.Params{"restart_ns": int64(500 * ms)}
	for _, tt := range []struct {
		name    string
		fault   plan.Fault
		env     slowInjectEnv
		want    []string
		overran bool
	}{
		{
			"a slow shutdown",
			plan.Fault{Kind: "process.term", End: 2500 * ms, Params: restart},
			slowInjectEnv{injectTime: 1200 * ms, faultDuration: 500 * ms},
			[]string{"2s fired n2", "3.69s measured yes", "3.7s healed"},
			true,
		},
		{
			"a shutdown within the planned duration",
			plan.Fault{Kind: "process.term", End: 4 * second},
			slowInjectEnv{injectTime: 1500 * ms},
			[]string{"2s fired n2", "3.99s measured yes", "4s healed"},
			false,
		},
		{
			"a shutdown that outlasts the planned duration",
			plan.Fault{Kind: "process.term", End: 2500 * ms},
			slowInjectEnv{injectTime: 1200 * ms},
			[]string{"2s fired n2", "3.25s measured yes", "3.26s healed"},
			true,
		},
		{
			"a restart long before the planned end",
			plan.Fault{Kind: "process.kill", End: 3 * second, Params: restart},
			slowInjectEnv{faultDuration: 500 * ms},
			[]string{"2s fired n2", "2.99s measured yes", "2.5s healed"},
			false,
		},
		{
			"an injection that restarts the node",
			plan.Fault{Kind: "clock.offset", End: 3 * second},
			slowInjectEnv{injectTime: 700 * ms},
			[]string{"2s fired n2", "2.99s measured yes", "3s healed"},
			false,
		},
		{
			"an injection that fails late",
			plan.Fault{Kind: "memory.oom", End: 2500 * ms, Params: restart},
			slowInjectEnv{injectTime: second, err: errors.New("still alive")},
			[]string{"2s fired n2", "3s healed", "3s failed"},
			true,
		},
		{
			"an injection that fails at once",
			plan.Fault{Kind: "memory.oom", End: 2500 * ms, Params: restart},
			slowInjectEnv{err: errors.New("refused")},
			[]string{"2s failed"},
			false,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tt.env.fakeEnv = newFakeEnv()
				tt.fault.ID, tt.fault.On, tt.fault.Start = "f1", "n2", 2*second
				c, recorder := clock.StartNow(), &eventRecorder{}
				n := New(t.Context(), tt.env, c, 1, func(e run.Event) {
					if e.T == 0 {
						e.T = int64(c.Now())
					}
					if late := c.Now() - time.Duration(e.T); e.Type == run.FaultFired && late > firedEventDelay {
						t.Errorf("the start was announced %v late", late)
					}
					if e.Type != run.FaultHealVerified {
						recorder.emit(e)
					}
				})
				if err := n.Play(t.Context(), []plan.Fault{tt.fault}); err != nil {
					t.Error(err)
				}
				assertEqual(t, "events", recorder.summaries(""), tt.want)
				overran := slices.ContainsFunc(recorder.events,
					func(e run.Event) bool { return e.Data["overran"] == true })
				if overran != tt.overran {
					t.Errorf("overran = %t, want %t", overran, tt.overran)
				}
			})
		})
	}
}
