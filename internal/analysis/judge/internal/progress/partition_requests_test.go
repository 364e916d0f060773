package progress

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// The partition isolates n1 from 10 s to 30 s. Searches, which are POSTs, succeed throughout.
func TestMajorityIsJudgedByEachShard(t *testing.T) {
	for outcome, want := range map[history.Outcome]run.PartitionOutcome{
		history.OK:   run.MajorityProgressed,
		history.Fail: run.MajorityStalled,
	} {
		r := judgetest.NewPartitionRun()
		r.Plan.Target.Config = map[string]string{"shards": "2"}
		keys := map[int]string{}
		for _, key := range strings.Fields("k0 k1 k2 k3 k4 k5 k6 k7") {
			keys[record.ShardOf(&r.Plan.Target, key)] = key
		}

		r.Ops = nil
		for shard, outcome := range []history.Outcome{history.OK, outcome} {
			first := len(r.Ops)
			r.AddWrites("n2", history.OK, 0, 10*s)
			r.AddWrites("n2", outcome, 10*s, 30*s)
			r.AddWrites("n3", outcome, 10*s, 30*s)
			for i := first; i < len(r.Ops); i++ {
				r.Ops[i].Key = keys[shard]
			}
		}

		got := assess(r)[0]
		if got.Outcome != want || strings.HasPrefix(got.Why, "shard 1: ") != (want == run.MajorityStalled) {
			t.Errorf("writes to shard 1 end with %s: %s: %s; want %s", outcome, got.Outcome, got.Why, want)
		}
	}
}

func TestMajorityIsJudgedByEachHTTPRequest(t *testing.T) {
	const progress, stall, unknown = run.MajorityProgressed, run.MajorityStalled, run.ProgressUnknown
	orders := func(node string, outcome history.Outcome, latency int64, calls ...int64) (ops []history.Op) {
		for _, at := range calls {
			o := judgetest.OnTimeOp("order", outcome, at, at+latency)
			o.Node = node
			ops = append(ops, o)
		}
		return ops
	}
	cutOff := orders("n1", history.Fail, ms, 11*s, 14*s, 17*s, 20*s, 23*s, 29*s)
	failed := func(calls ...int64) []history.Op { return orders("n2", history.Fail, s, calls...) }
	served := func(latency int64, calls ...int64) []history.Op { return orders("n2", history.OK, latency, calls...) }
	unsent := history.Op{Kind: "order", Outcome: history.Fail, Due: 20 * s, Call: 20 * s, Return: 20 * s, Error: "x"}

	post, get := plan.HTTPRequest{Method: "POST"}, plan.HTTPRequest{Method: "GET"}
	verified := plan.HTTPRequest{Method: "GET", Verify: []plan.HTTPVerify{{}}}
	for _, tt := range []struct {
		name    string
		request plan.HTTPRequest
		ops     []history.Op
		want    run.PartitionOutcome
		why     string
	}{
		{
			"failures for as long as a failover", post, failed(11*s, 12*s, 15*s), stall,
			"request order: the connected majority n2,n3 acknowledged no write for 20s",
		},
		{"failures for less time", post, failed(11*s, 12*s, 15*s-1), unknown, "3 failures in 5s"},
		{"two failures", post, failed(11*s, 25*s), unknown, "2 failures in 15s"},
		{"a failing read", get, failed(11*s, 12*s, 15*s), progress, ""},
		{"a failing GET with an effect", verified, failed(11*s, 12*s, 15*s), stall, ""},
		{"a success after the failures", post, append(failed(11*s, 12*s, 15*s), served(ms, 17*s)...), progress, ""},
		{"a failure at the very end", post, append(served(ms, 29*s), failed(29500*ms)...), progress, ""},
		{"a failure from before the partition", post, failed(9500 * ms), progress, ""},
		{"requests that wait for the heal", post, served(20*s, 11*s, 12*s, 13*s), stall, ""},
		{"a short wait at the end", post, served(2*s, 30*s-5*s/3+1), progress, ""},
		{"a long wait at the end", post, served(2*s, 30*s-5*s/3), unknown, "1 failure in"},
		{"a rare request", verified, served(ms, 15*s), progress, "41 writes"},
		{"a request that was not sent", post, []history.Op{unsent}, progress, ""},
		{"the only known write was not sent", verified, nil, unknown, "no request with verify"},
	} {
		r := judgetest.NewPartitionRun()
		r.Ops = nil
		r.AddWrites("n3", history.OK, 10*s, 30*s)
		for i := range r.Ops {
			r.Ops[i].Kind = "search"
		}
		r.Ops = slices.Concat(r.Ops, served(ms, s), cutOff, tt.ops)
		tt.request.Name = "order"
		r.Plan.Load.HTTP = &plan.HTTPLoad{Requests: []plan.HTTPRequest{tt.request, {Name: "search", Method: "POST"}}}

		got := assess(r)[0]
		if got.Outcome != tt.want || !strings.Contains(got.Why, tt.why) {
			t.Errorf("%s: %s: %s; want %s and %q", tt.name, got.Outcome, got.Why, tt.want, tt.why)
		}
		judgetest.AssertEqual(t, tt.name+": lacks data", got.Reason == run.TooLittleData, tt.want == unknown)
		judgetest.AssertEqual(t, tt.name+": names the request", strings.Contains(got.Why, "request "),
			tt.want != progress)
	}
}
