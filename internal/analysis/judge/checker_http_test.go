package judge

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// newReadBackRun returns a run whose checkouts are read back. The first took effect firstCount times, and the others
// once. If firstCount is negative, the first is not read.
func newReadBackRun(firstCount int64) *fakeRun {
	st := newHTTPRun(0, 0)
	st.plan.Load.HTTP.Requests[1].Verify = []plan.HTTPVerify{{Path: "/orders/{id}", Count: "."}}
	count := firstCount
	for i, o := range st.ops {
		if o.Kind != "checkout" {
			continue
		}
		st.ops[i].Data = history.Payload(o.Kind, "", payload.Encode(payload.HTTPReply{Status: 201}))
		read := history.Op{
			ID: 1e6 + o.ID, Kind: o.Kind, Key: o.Key, Phase: history.Final, Outcome: history.OK, Node: o.Node,
			Due: 13 * s, Call: 13 * s, Return: 13 * s,
			Data: history.Payload(o.Kind, payload.Encode(payload.ReadBack{Of: o.ID, Waited: s}),
				payload.Encode(payload.Effect{Path: fmt.Sprint("/orders/", o.ID), Count: count})),
		}
		if count >= 0 {
			st.ops = append(st.ops, read)
		}
		count = 1
	}
	return st
}

func TestReadBacksDecideTheVerdictOfAnHTTPLoad(t *testing.T) {
	for _, tt := range []struct {
		count      int64
		verdict    run.Verdict
		reason     run.Reason
		durability string
		expected   string // the verdicts of the two expectations
	}{
		{1, run.Pass, run.AllChecksPassed, "ok", "pass pass"},
		{0, run.Violation, run.WriteLost, "lost", "fail pass"},
		{2, run.Violation, run.CheckFailed, "ok", "pass fail"},
		{-1, run.Inconclusive, run.Undecided, "unknown", "inconclusive inconclusive"},
	} {
		st := newReadBackRun(tt.count)
		res := mustJudge(t, st.files(t))
		if res.Verdict != tt.verdict || res.Reason != tt.reason || res.Durability.Verdict != tt.durability ||
			len(res.Checks) != 1 || !res.Load.ReadsBack || strings.Contains(res.Why, "not checked") {
			t.Errorf("count %d: %s, %s: %s; durability %s", tt.count, res.Verdict, res.Reason, res.Why,
				res.Durability.Verdict)
		}
		if lost := len(res.Durability.Losses) == 1; lost != (tt.count == 0) {
			t.Errorf("count %d: losses %+v", tt.count, res.Durability.Losses)
		}
		st.plan.Expect = []plan.Expectation{{Text: string(expect.Durable)}, {Text: expect.NoDuplicates}}
		e := mustJudge(t, st.files(t)).Expectations
		judgetest.AssertEqual(t, "expectations", fmt.Sprintf("%s %s", e[0].Verdict, e[1].Verdict), tt.expected)
	}
}

func TestStoreGuaranteeAppliesToAnHTTPLoadOnlyIfTheStoreServesIt(t *testing.T) {
	for _, tt := range []struct {
		target  plan.Target
		applies bool
	}{
		{plan.Target{Nodes: 1, Program: &plan.Program{}}, true},
		{plan.Target{Nodes: 1, Kind: "etcd"}, false},
		{plan.Target{Program: &plan.Program{}, Groups: []plan.Group{{Name: "db"}, {Name: "web"}}}, false},
	} {
		rec := &record.Record{Plan: plan.Plan{Target: tt.target, Load: plan.Load{HTTP: &plan.HTTPLoad{}}}}
		rec.Manifest.Target.Guarantees = &run.Guarantees{}
		res := &run.Result{Durability: run.Durability{Lost: []run.LostWrite{{}}}}
		judgetest.AssertEqual(t, "has a guarantee", (&judgement{rec: rec, res: res}).assessGuarantees() != nil,
			tt.applies)
	}
}
