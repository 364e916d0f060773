package judge

import (
	"strings"
	"testing"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestViolationThatRestsOnAnErrorReplyHasARemedy(t *testing.T) {
	write := func(kind history.Kind, value string, call, ret int64) history.Op {
		return history.Op{Kind: kind, Value: &value, Outcome: history.OK, Call: call, Return: ret}
	}
	get := func(value string, call int64) history.Op {
		return history.Op{Kind: history.Get, Result: &value, Outcome: history.OK, Call: call, Return: call + 1}
	}
	resent := func(o history.Op, reply string) history.Op {
		o.Resent = &history.Resent{Sends: 2, FirstAnswer: o.Call + 1, FirstError: reply}
		return o
	}
	failed := func(reply string) history.Op {
		o := write(history.Put, "a", 0, 5)
		o.Outcome, o.Error = history.Fail, reply
		return o
	}
	seenAfter := func(reply string) []history.Op { return []history.Op{failed(reply), get("a", 10)} }
	speaking := func(client string, unknown ...string) *plan.Program {
		return &plan.Program{Client: []string{client}, UnknownErrors: unknown}
	}
	redis := speaking("redis")
	web := &plan.Program{API: &plan.ClientAPI{HTTP: &plan.KeyValueAPI{Put: &plan.APIRequest{Rejected: []string{"5xx"}}}}}

	for _, tt := range []struct {
		name              string
		program           *plan.Program
		ops               []history.Op
		guarantee, remedy string
	}{
		{"a failed write", redis, seenAfter("TRYAGAIN later"), refusalHasNoEffect, `{redis: {unknown: ["TRYAGAIN"]}}`},
		{"a generic error", redis, seenAfter("ERR unknown command 'X'"), refusalHasNoEffect, `["ERR unknown command"]}}`},
		{"an earlier entry", speaking("redis", "MOVED"), seenAfter("OOM"), refusalHasNoEffect, `["MOVED", "OOM"]}}`},
		{
			"two replies", redis,
			[]history.Op{resent(failed("LOADING"), "BUSY now"), get("a", 10)},
			refusalHasNoEffect, `["BUSY", "LOADING"]}}`,
		},
		{
			"etcd", speaking("etcd"), seenAfter("rpc error: code = Unavailable desc = etcdserver: no leader"),
			refusalHasNoEffect, `{etcd: {unknown: ["etcdserver: no leader"]}}`,
		},
		{
			"postgres", speaking("postgres"), seenAfter("transaction aborted: ERROR: restart (SQLSTATE 40001)"),
			refusalHasNoEffect, `["SQLSTATE 40001"]}}`,
		},
		{"mysql", speaking("mysql"), seenAfter("Error 1290 (HY000): read-only"), refusalHasNoEffect, `["Error 1290"]}}`},
		{
			"a rejected status", web, seenAfter("put: HTTP 503 Service Unavailable"),
			refusalHasNoEffect, "remove 5xx from target.client.http.put.rejected",
		},
		{"another status", web, seenAfter("put: HTTP 404 Not Found"), refusalHasNoEffect, ""},
		{"no reply", redis, seenAfter("dial tcp: connection refused"), refusalHasNoEffect, ""},
		{"a built-in store", nil, seenAfter("TRYAGAIN later"), refusalHasNoEffect, ""},
		{"a client program", speaking("./client"), seenAfter("TRYAGAIN later"), refusalHasNoEffect, ""},
		{
			"a resent append", redis,
			[]history.Op{resent(write(history.Append, "a;", 0, 5), "TRYAGAIN"), get("a;a;", 10)},
			refusalHasNoEffect, `["TRYAGAIN"]}}`,
		},
		{"an append that was sent once", redis, []history.Op{write(history.Append, "a;", 0, 5), get("a;a;", 10)}, appliesOnce, ""},
		{
			"a resent put that returns", redis,
			[]history.Op{resent(write(history.Put, "a", 0, 50), "TRYAGAIN"), get("a", 10), write(history.Put, "b", 20, 25), get("a", 60)},
			refusalHasNoEffect, `["TRYAGAIN"]}}`,
		},
		{
			"a missed write after a resent put", redis,
			[]history.Op{resent(write(history.Put, "a", 0, 5), "LOADING"), write(history.Put, "b", 20, 25), get("a", 60)},
			"reads", "",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for i := range tt.ops {
				tt.ops[i].ID, tt.ops[i].Client, tt.ops[i].Key = int64(i), i, "k"
			}
			checked, err := checker.Check(t.Context(), tt.ops, checker.Options{})
			if err != nil {
				t.Fatal(err)
			}

			j := &judgement{rec: &record.Record{}, res: &run.Result{Consistency: checkers.ConvertConsistency(checked)}}
			j.rec.Plan.Target = plan.Target{Nodes: 1, Program: tt.program}
			j.rec.Manifest.Target.Guarantees = guaranteesOf(run.PromisedYes, run.PromisedYes)
			got := j.assessGuarantees()

			if want := brokenBreach(tt.guarantee).Text; got.Text != want {
				t.Errorf("got %q, want %q", got.Text, want)
			}
			if !strings.HasSuffix(got.Remedy, tt.remedy) || (got.Remedy == "") != (tt.remedy == "") {
				t.Errorf("the remedy is %q, want one that ends with %q", got.Remedy, tt.remedy)
			}
		})
	}
}
