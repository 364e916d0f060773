package judge

import (
	"strings"
	"testing"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// newHTTPRun returns a healthy run with two HTTP requests, browse and checkout. Checkout fails in [from, to).
func newHTTPRun(from, to int64) *fakeRun {
	st := newHealthyRun()
	st.plan.Expect = nil
	st.plan.Load.Kind = plan.HTTPKind
	st.plan.Load.Mix = []plan.Share{{Kind: "browse", P: 0.5}, {Kind: "checkout", P: 0.5}}
	st.plan.Load.HTTP = &plan.HTTPLoad{Requests: []plan.HTTPRequest{{Name: "browse"}, {Name: "checkout"}}}
	st.ops = newLoadToolRun(run.Tool{}).ops
	for i := range st.ops {
		o := &st.ops[i]
		o.Kind = history.Kind(st.plan.Load.Mix[i%2].Kind)
		if o.Kind == "checkout" && o.Due >= from && o.Due < to {
			o.Outcome = history.Fail
			o.Error = "checkout: HTTP 404 Not Found"
		}
	}
	return st
}

func TestHTTPRunDoesNotPassIfOneRequestKindKeepsFailing(t *testing.T) {
	down := newHTTPRun(6*s, 12*s)
	down.addEvent(run.Event{T: 28 * s, Type: run.StoreFailed, Data: run.Pack(run.FailureData{
		Stage: run.StageWrites, Span: run.Span{Start: 12 * s, End: 28 * s},
		Nodes: []run.FailedNode{{Node: "n1", State: "serves no checkout"}},
	})})
	for _, tt := range []struct {
		name   string
		input  *fakeRun
		reason run.Reason
		why    string
	}{
		{"errors during the fault", newHTTPRun(5*s, 8*s), run.AllChecksPassed, "consistency not checked"},
		{"a wrong path", newHTTPRun(0, 12*s), run.RequestFailing, "checkout never succeeded"},
		{"no success after the fault", newHTTPRun(6*s, 12*s), run.RequestFailing, "no fault active (HTTP 404"},
		{"the probe after the run fails too", down, run.NotRecovered, "serves no checkout"},
	} {
		res := mustJudge(t, tt.input.files(t))
		if res.Reason != tt.reason || !strings.Contains(res.Why, tt.why) || res.Consistency.Verdict != run.NotChecked {
			t.Errorf("%s: %s: %s; consistency %s", tt.name, res.Reason, res.Why, res.Consistency.Verdict)
		}
	}
}

func TestClosedLoopLoadChangeIsVerifiedOnlyIfOperationMixMatches(t *testing.T) {
	for share, want := range map[float64]run.Reason{0.5: run.AllChecksPassed, 1: run.LoadNotSent} {
		st := newHTTPRun(0, 0)
		st.plan.Load.Closed = true
		st.plan.Load.Rate = 0
		mix := []plan.Share{{Kind: "browse", P: share}, {Kind: "checkout", P: 1 - share}}
		st.plan.Load.Entries = []plan.LoadEntry{{ID: "l1", Start: 5e9, End: 8e9, LoadChange: plan.LoadChange{Mix: mix}}}
		if res := mustJudge(t, st.files(t)); res.Reason != want {
			t.Errorf("browse %v: %s: %s", share, res.Reason, res.Why)
		}
	}
}
