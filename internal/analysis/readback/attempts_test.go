package readback

import (
	"fmt"
	"strings"
	"testing"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// foundOn returns a read-back from one of two nodes.
func foundOn(node string, id, count int64) history.Op {
	return readBack(payload.ReadBack{Of: id, Node: node, Nodes: 2}, "/orders", count)
}

func TestEveryAttemptIsProvedRefutedOrUnobserved(t *testing.T) {
	neverSent := history.Op{ID: 1, Kind: "order", Outcome: history.Fail, Error: "not sent"}
	twice := func(reads ...history.Op) ops { return append(ops{sent(1, 0), retried(1, 201)}, reads...) }
	onlyCopy := readBack(payload.ReadBack{Of: 1, Copy: true, Node: "n2"}, "/orders", 1)
	reused := ops{sent(1, 201), sent(7, 201), foundAt(1, "/a", 1), foundAt(7, "/a", 1)}

	for _, tt := range []struct {
		name   string
		verify plan.HTTPVerify
		ops    ops
		want   string // sent, proved, refuted and unobserved
	}{
		{"never sent", byID, ops{neverSent}, "{0 0 0 0}"},
		{"no connection", byID, ops{unreached(1)}, "{1 0 1 0}"},
		{"a failure in an old history", byID, ops{unreached(1), sent(2, 201), found(2, 1)}, "{2 1 0 1}"},
		{"an error with an effect", byID, ops{sent(1, 0), found(1, 1)}, "{1 1 0 0}"},
		{"an error without", byID, ops{sent(1, 0), found(1, 0)}, "{1 0 1 0}"},
		{"one node is silent", byID, ops{sent(1, 0), foundOn("n1", 1, 0)}, "{1 0 0 1}"},
		{"unread", byID, ops{sent(1, 0), failed(1)}, "{1 0 0 1}"},
		{"lost", byID, twice(missing(1, 0), onlyCopy), "{2 0 2 0}"},
		{"not waited for", byID, twice(found(1, 0)), "{2 0 0 2}"},
		{"a node fails at the end", byID, twice(missing(1, 0), failed(1)), "{2 0 0 2}"},
		{"retried, without a count", byID, twice(found(1, 1)), "{2 1 0 1}"},
		{"retried, and counted", byCount, twice(found(1, 1)), "{2 1 1 0}"},
		{"more effects than attempts", byCount, twice(found(1, 3)), "{2 2 0 0}"},
		{"only one reply has an id", byReply, twice(found(1, 1)), "{2 1 0 1}"},
		{"its id was reused", byReply, reused, "{2 1 1 0}"},
		{"id in use", byID, twice(inPhase(found(1, 1), history.Preload), found(1, 1)), "{2 0 0 2}"},
	} {
		c, _ := runChecker(t, verifiedBy(tt.verify), Options{Disruptions: []checker.Span{{End: 5 * second}}}, tt.ops)
		if got := fmt.Sprint(c.Attempts()); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}

	c, _ := runChecker(t, verifiedBy(byID, byID), Options{},
		ops{sent(1, 201), missing(1, 0), readBack(payload.ReadBack{Of: 1, Verify: 1}, "/", 1)})
	if got := c.Attempts().Describe(); got != "1 attempt: 0 proved, 1 refuted, 0 unobserved" {
		t.Errorf("one of two effects: %s", got)
	}
}

func TestDuplicatesAreCountedOnEveryNodeAndForEveryAttempt(t *testing.T) {
	retry := ops{sent(2, 0), retried(2, 201), foundOn("n1", 2, 1), foundOn("n2", 2, 1)}
	once := func(n1, n2 int64) ops { return ops{sent(1, 201), foundOn("n1", 1, n1), foundOn("n2", 1, n2)} }
	replicated := readBack(payload.ReadBack{Of: 2, Node: "n2", Replicated: true}, "/orders", 1)
	copies := func(count int64) history.Op {
		return readBack(payload.ReadBack{Of: 1, Node: "n3", Copy: true}, "/orders", count)
	}
	untested := func(id, count int64) ops {
		return ops{sent(id, 201), readBack(payload.ReadBack{Of: id, Untested: true}, "/orders", count)}
	}

	for _, tt := range []struct {
		name    string
		verify  plan.HTTPVerify
		ops     ops
		verdict checker.Verdict
		why     string
	}{
		{"replicas agree", byCount, append(once(1, 1), retry...), checker.OK, "2 requests took effect once"},
		{"only test writes show that", byCount, append(retry, replicated), checker.OK, "once"},
		{"one has two", byCount, once(1, 2), checker.Illegal, "a count of 2 on n2"},
		{"a copy gets a second", byCount, append(once(1, 1), copies(1), copies(2)), checker.Illegal, "2 on n3"},
		{"the leader has two", byCount, append(once(1, 1), found(1, 2)), checker.Illegal, "a count of 2"},
		{"then one again", byCount, append(once(1, 2), foundOn("n2", 1, 1)), checker.Illegal, "2 on n2"},
		{"the leader is asked twice", byCount, append(once(1, 0), found(1, 1)), checker.OK, "once"},
		{"a retry on another shard", byCount, append(once(1, 0), retry...), checker.Illegal, "2 on n1 and n2 together"},
		{
			"a gateway's retry on another shard", byCount,
			ops{sent(50, 201), foundOn("n1", 50, 1), foundOn("n2", 50, 1)},
			checker.Illegal, "together",
		},
		{"one is silent", byCount, append(once(1, 1)[:2], failedOn(1)), checker.Unknown, "2 nodes answered (HTTP 503)"},
		{"the other has two", byCount, once(2, 1)[:2], checker.Illegal, "a count of 2"},
		{"an error is not read", byCount, append(once(1, 1), sent(2, 0)), checker.Unknown, "it was not read back"},
		{"an error has no id", byReply, append(once(1, 1), sent(2, 0)), checker.Unknown, "by {id} instead"},
		{"a retry has another id", byReply, retry[:2:2], checker.Unknown, "it was not read back"},
		{"and is found", byReply, append(retry[:2:2], found(2, 1)), checker.Unknown, "by {id} instead"},
		{"no connection, no id", byReply, ops{unreached(2), retried(2, 201), found(2, 1)}, checker.OK, "once"},
		{"initial data", byCount, append(untested(1, 2), untested(2, 1)...), checker.OK, "1 request took effect once"},
		{"past the initial data", byCount, append(untested(1, 1), untested(2, 2)...), checker.Illegal, "of 2"},
	} {
		order := verifiedBy(tt.verify)
		order.Headers = map[string]string{"Idempotency-Key": "{id}"}
		findings, _ := check(t, order, Options{Disruptions: []checker.Span{{Start: 50 * second, End: 60 * second}}}, tt.ops)
		assertFinding(t, tt.name, findings[1], tt.verdict, tt.why)
	}
}

// failedOn returns a read-back that failed on one of two nodes.
func failedOn(id int64) history.Op {
	op := foundOn("n2", id, 0)
	op.Outcome, op.Error = history.Fail, "HTTP 503"
	return op
}

func TestMissingCopiesAreReportedIfTheTestWritesReachedAllReplicas(t *testing.T) {
	for _, tt := range []struct {
		status               int
		n1, n2               int64
		replicated, reported bool
	}{
		{201, 1, 0, true, true},
		{201, 1, 0, false, false},
		{201, 1, 1, true, false},
		{201, 0, 0, true, false},
		{0, 1, 0, true, false},
	} {
		read := func(node string, count int64) history.Op {
			return readBack(payload.ReadBack{Of: 1, Node: node, Replicated: tt.replicated}, "/", count)
		}
		c, _ := runChecker(t, verifiedBy(byID), Options{}, ops{sent(1, tt.status), read("n1", tt.n1), read("n2", tt.n2)})
		_, got := c.MissingCopies()
		if (got != "") != tt.reported || strings.Contains(got, "order 1 is missing on n2") != tt.reported {
			t.Errorf("%+v: %q", tt, got)
		}
	}
}

func TestReplyWithOtherWordsIsLostOnlyIfThoseWordsAcknowledge(t *testing.T) {
	worded := func(id int64, wording uint32) history.Op {
		op := sent(id, 200)
		op.Data = history.Payload("", "", payload.Encode(payload.HTTPReply{Status: 200, Wording: wording, Quote: "later"}))
		return op
	}
	const doubt = "may be a refusal (later); set the request's success"
	foundBefore := func(id, laterRequests int64) ops {
		all := ops{worded(id, 1), found(id, 1)}
		for i := range laterRequests {
			all = append(all, sent(20+i, 0))
		}
		return all
	}

	for _, tt := range []struct {
		name    string
		ops     ops // follows request 1, which is missing
		verdict checker.Verdict
		why     string
	}{
		{"never found", ops{worded(9, 1), missing(9, 0)}, checker.Unknown, doubt},
		{"found during the fault", foundBefore(4, 0), checker.Unknown, doubt},
		{"found with yet other words", ops{worded(9, 2), found(9, 1)}, checker.Unknown, doubt},
		{"found before the fault", foundBefore(2, 10), checker.Illegal, "longer)"},
		{"found soon after it", foundBefore(9, 10), checker.Unknown, doubt},
		{"found at the end", foundBefore(9, 9), checker.Illegal, "longer)"},
	} {
		opt := Options{Disruptions: []checker.Span{{}, {Start: 4 * second, End: 5 * second}}}
		findings, _ := check(t, verifiedBy(byID), opt, append(ops{worded(1, 1), missing(1, 0)}, tt.ops...))
		assertFinding(t, tt.name, findings[0], tt.verdict, tt.why)
	}
}

func TestWritesToThePathOfAQueryDoNotHideALoss(t *testing.T) {
	order := verifiedBy(plan.HTTPVerify{Path: "/graphql", Body: "{reply.id}"})
	order.Method, order.Path = "POST", "/graphql"
	query := func(id, count int64) history.Op {
		fields := map[string]string{"id": fmt.Sprint(id)}
		return readBack(payload.ReadBack{Of: id, Fields: fields, Waited: second}, "/graphql", count)
	}

	_, d := check(t, order, Options{}, ops{sent(1, 200), sent(2, 200), query(1, 1), query(2, 0)})
	if d.Kept != 1 || len(d.Lost) != 1 || !strings.Contains(d.Lost[0].Text, "POST /graphql") {
		t.Errorf("%+v", d)
	}
}

func TestOnlyANodeThatShowsAnEffectWasReadFrom(t *testing.T) {
	empty, full := found(1, 0), found(1, 1)
	empty.Node, full.Node = "n1", "n2"

	c, _ := runChecker(t, verifiedBy(byID), Options{}, ops{sent(1, 201), empty, full})
	if c.WasReadFrom("n1") || !c.WasReadFrom("n2") {
		t.Errorf("read from %v", c.readers)
	}
}
