package judge

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/kvserver/slots"
)

func (r *fakeRun) setExpectations(texts ...string) {
	r.plan.Expect = nil
	for _, text := range texts {
		r.plan.Expect = append(r.plan.Expect, plan.Expectation{Text: text})
	}
}

func TestTimeToFirstReplyExcludesRetriesAfterRefusal(t *testing.T) {
	st := newHealthyRun()
	for i := range st.ops {
		if o := &st.ops[i]; o.Return-o.Call > 10*ms {
			o.Resent = &history.Resent{Sends: 3, FirstAnswer: o.Call + ms, FirstError: "busy"}
		}
	}
	st.setExpectations("first_answer max during f1 < 10ms", "service max during f1 < 10ms")
	res := mustJudge(t, st.files(t))
	if e := res.Expectations; e[0].Verdict != run.Pass || e[1].Verdict != run.Fail {
		t.Errorf("%+v, want only the first to hold", e)
	}
	if all := res.Phases[2].Ops["all"]; all.Resent != 100 || all.ResentSends != 300 {
		t.Errorf("%d repeated requests with %d sends, want 100 with 300", all.Resent, all.ResentSends)
	}
}

func TestDelayedNodeRestartMakesOnlyTimingExpectationsInconclusive(t *testing.T) {
	for expectation, want := range map[string]run.Verdict{
		"linearizable": run.Pass, "p50 in recovery < 1s": run.Inconclusive,
	} {
		st := newHealthyRun()
		st.setExpectations(expectation)
		measured := st.event(run.FaultMeasured)
		measured.Bit = run.EffectAbsent
		measured.Measured[run.OnlyRestartLateKey] = true
		if res := mustJudge(t, st.files(t)); res.Verdict != want {
			t.Errorf("%s: %s: %s; want %s", expectation, res.Verdict, res.Why, want)
		}
	}
}

func TestHealthyShardIsNotBlamedForQueueingBehindFailedShard(t *testing.T) {
	for _, expectation := range []string{"errors of shard 1 during f1 < 1%", "p50 of shard 1 during f1 < 50ms"} {
		st := newHealthyRun()
		st.enableStallRecording()
		st.plan.Target.Config = map[string]string{"shards": "3"}
		st.simulateStore(4, func(o *history.Op) (int64, history.Outcome) {
			if o.Call >= 5*s && o.Call < 8*s && slots.ShardOf(o.Key, 3) != 1 {
				return o.Call + 990*ms, history.Fail
			}
			return o.Call + ms, history.OK
		})
		st.setExpectations(expectation)
		if e := mustJudge(t, st.files(t)).Expectations[0]; e.Verdict != run.Inconclusive ||
			e.Reason != run.LoadNotSent {
			t.Errorf("%s: %s: %s", expectation, e.Verdict, e.Why)
		}
	}
}

func TestStoreIsNotBlamedForQueueingWhileClientPoolIsNotFull(t *testing.T) {
	for fullFor, want := range map[int64]run.Verdict{0: run.Inconclusive, s: run.Fail} {
		st := newHealthyRun()
		st.enableStallRecording()
		st.plan.Load.Clients = 8
		st.event(run.LoadEnded).Data["pool"] = run.Pack(run.PoolData{IntervalNS: 12 * s, AllBusyNSPerInterval: []int64{fullFor}})
		for i := range st.ops {
			if o := &st.ops[i]; o.Due >= 5500*ms && o.Due < 8*s && o.Phase == "" {
				o.Due -= 100 * ms
			}
		}
		st.setExpectations("p50 during f1 < 50ms")
		if e := mustJudge(t, st.files(t)).Expectations[0]; e.Verdict != want {
			t.Errorf("pool full for %d ns: %s (%s), want %s", fullFor, e.Verdict, e.Why, want)
		}
	}
}

func TestWarnsAboutReplicaThatServedNothingAfterItsFault(t *testing.T) {
	for returned, want := range map[bool]bool{true: false, false: true} {
		st := newHealthyRun()
		st.plan.Load.Endpoints = plan.RouteAny
		for i := range st.ops {
			if o := &st.ops[i]; o.Due >= 5*s && !returned {
				o.Node = "n1"
			}
		}
		warnings := mustJudge(t, st.files(t)).Warnings
		got := slices.ContainsFunc(warnings,
			func(w string) bool { return strings.HasPrefix(w, "n2 served no request") })
		if got != want {
			t.Errorf("clients returned %t: warnings %q", returned, warnings)
		}
	}
}
