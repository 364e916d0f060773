package judge

import (
	"strings"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestResultQuotesTheFirstReplyOfAnotherFormAndCountsAllAttempts(t *testing.T) {
	st := newReadBackRun(1)
	for i, target := range []string{"/login", "/other"} {
		st.ops[i].Outcome = history.Unknown
		st.ops[i].Error = history.ErrUnfamiliarReply.Error() + ": HTTP 302 to " + target
	}

	res := mustJudge(t, st.files(t))
	if got := strings.Join(res.Warnings, "\n"); !strings.Contains(got, "to /login (2 requests") {
		t.Errorf("warnings: %s", got)
	}
	if a := res.Durability.Attempts; a.Sent == 0 || a.Proved != a.Sent {
		t.Errorf("attempts: %+v", a)
	}
	judgetest.AssertEqual(t, "further warnings",
		len(res.Warnings)-len(mustJudge(t, newReadBackRun(1).files(t)).Warnings),
		1)
}

func TestReadBacksThroughAnotherNodeGetAWarning(t *testing.T) {
	exit := func(node string, at int64) run.Event { return run.Event{T: at, Type: run.NodeExited, Node: node} }
	for _, tt := range []struct {
		name, readers, count string
		replicas             int
		events               []run.Event
		want                 string
	}{
		{"the database crashes", "n1", "", 1, []run.Event{exit("n2", 1)}, "n1, which outlived the crash of n2"},
		{"both crash", "n1", "", 1, []run.Event{exit("n1", s), exit("n2", s)}, ""},
		{"outside the load", "n1", "", 1, []run.Event{exit("n2", 0), exit("n2", 99*s)}, ""},
		{"another event", "n1", ".", 1, []run.Event{{T: s, Type: run.NodeReady, Node: "n2"}}, ""},
		{"a replica is read", "n1 n3", ".", 2, []run.Event{exit("n2", s)}, ""},
		{"replicas without a count", "n1", "", 2, nil, ""},
		{"replicas with a count", "n1", ".", 2, nil, "counted through n1, not on each replica of db"},
	} {
		rec := judgetest.NewBareRecord(t)
		rec.Events = append(tt.events, run.Event{T: 9 * s, Type: run.LoadEnded})
		groups := []plan.Group{{Name: "web", Count: 1}, {Name: "db", Count: tt.replicas, Serves: true}}
		rec.Nodes = plan.Target{Groups: groups}.Layout()
		rec.Plan.Load.HTTP = &plan.HTTPLoad{Requests: []plan.HTTPRequest{{Verify: []plan.HTTPVerify{{Count: tt.count}}}}}

		got := indirectReadWarning(rec, func(node string) bool { return strings.Contains(tt.readers, node) })
		if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}
