package readback

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

const second = int64(time.Second)

var (
	byID    = plan.HTTPVerify{Path: "/orders/{id}"}
	byCount = plan.HTTPVerify{Path: "/orders/{id}", Count: "."}
	byReply = plan.HTTPVerify{Path: "/orders/{reply.id}", Count: "."}
)

// sent returns an attempt of the request "order" that was sent at second id, and got the status one second later. The
// status 0 means an unknown outcome.
func sent(id int64, status int) history.Op {
	n := id % history.RetryIDStep
	op := history.Op{
		ID: id, Kind: "order", Key: fmt.Sprint("k", n), Node: "web", Call: n * second, Return: (n + 1) * second,
		Outcome: history.Unknown, Data: "{}",
	}
	if status != 0 {
		op.Outcome = history.OK
		op.Data = history.Payload(op.Kind, "", payload.Encode(payload.HTTPReply{Status: status}))
	}
	return op
}

func retried(id int64, status int) history.Op { return sent(id+history.RetryIDStep, status) }

// unreached returns an attempt that got no connection.
func unreached(id int64) history.Op {
	op := sent(id, 0)
	op.Outcome = history.Fail
	return op
}

func withKey(op history.Op, key string) history.Op {
	op.Key = key
	return op
}

// readBack returns a read-back that found count effects at a path.
func readBack(query payload.ReadBack, path string, count int64) history.Op {
	seen := payload.Effect{Path: path, Count: count, Seen: fmt.Sprint("a count of ", count)}
	return history.Op{
		ID: 1000 + query.Of, Kind: "order", Phase: history.Final, Return: 99 * second, Outcome: history.OK,
		Data: history.Payload("order", payload.Encode(query), payload.Encode(seen)),
	}
}

func found(id, count int64) history.Op { return foundAt(id, fmt.Sprint("/orders/", id), count) }

func foundAt(id int64, path string, count int64) history.Op {
	return readBack(payload.ReadBack{Of: id}, path, count)
}

// missing returns the last read-back of an effect that never appeared.
func missing(id int64, verify int) history.Op {
	return readBack(payload.ReadBack{Of: id, Verify: verify, Waited: 2 * second}, fmt.Sprint("/orders/", id), 0)
}

func failed(id int64) history.Op {
	op := missing(id, 0)
	op.Outcome = history.Fail
	op.Error = "HTTP 503"
	return op
}

func control(count int64) history.Op {
	return readBack(payload.ReadBack{Of: 999, Control: true}, "/orders/999", count)
}

func inPhase(op history.Op, phase string) history.Op {
	op.Phase = phase
	return op
}

type ops = []history.Op

// check returns the findings for a history of the request "order".
func check(t *testing.T, order plan.HTTPRequest, opt Options, all ops) ([]checker.Finding, checker.DurabilityResult) {
	t.Helper()
	c, findings := runChecker(t, order, opt, all)
	return findings, c.Durability()
}

func runChecker(t *testing.T, order plan.HTTPRequest, opt Options, all ops) (*Checker, []checker.Finding) {
	t.Helper()
	order.Name = "order"
	if opt.Load == nil {
		opt.Load = &plan.HTTPLoad{}
	}
	opt.Load.Requests = append(opt.Load.Requests, plan.HTTPRequest{Name: "browse"}, order)
	c := New(opt)
	defer c.Close()
	c.Add(&history.Op{ID: 500, Kind: "browse", Outcome: history.OK, Data: sent(1, 200).Data})
	c.Add(&history.Op{ID: 501, Kind: "other"})
	for i := range all {
		c.Add(&all[i])
	}
	findings, err := c.Findings(t.Context(), checker.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return c, findings
}

func verifiedBy(all ...plan.HTTPVerify) plan.HTTPRequest { return plan.HTTPRequest{Verify: all} }

func assertFinding(t *testing.T, name string, f checker.Finding, verdict checker.Verdict, why string) {
	t.Helper()
	if f.Verdict != verdict || !strings.HasSuffix(f.Why, why) {
		t.Errorf("%s: %s: %s\nwant %s: …%s", name, f.Verdict, f.Why, verdict, why)
	}
}

func TestRequestIsLostOnlyIfAcknowledgedAndStillMissingAfterTheWait(t *testing.T) {
	const lost = "1 lost: order 2 got HTTP 201 from web at 3s, but GET /orders/2 still returned a count of 0 at 99s, " +
		"after a wait of 2s (raise verify.within if the effect may take longer)"
	const anything = "order 1: verify also finds a request that was never sent (GET /orders/999: a count of 1)"
	for _, tt := range []struct {
		name    string
		ops     ops // follows the acknowledged request 1 and its successful read-back
		verdict checker.Verdict
		why     string
	}{
		{"present", ops{sent(2, 202), found(2, 1), control(0)}, checker.OK, "2 acknowledged writes kept"},
		{
			"appears late",
			ops{sent(2, 303), found(2, 0), failed(2), found(2, 1)},
			checker.OK,
			"2 acknowledged writes kept",
		},
		{
			"present at one time",
			ops{sent(2, 302), found(2, 1), missing(2, 0)},
			checker.OK,
			"2 acknowledged writes kept",
		},
		{"unknown outcome", ops{sent(2, 0), missing(2, 0)}, checker.OK, "1 acknowledged write kept"},
		{"an accepted refusal", ops{sent(2, 409), missing(2, 0)}, checker.OK, "1 acknowledged write kept"},
		{"a redirect", ops{sent(2, 307), missing(2, 0)}, checker.OK, "1 acknowledged write kept"},
		{"never sent", ops{missing(2, 0), missing(1, 1), missing(1, -1)}, checker.OK, "1 acknowledged write kept"},
		{
			"missing",
			ops{sent(2, 201), found(2, 0), missing(2, 0)},
			checker.Illegal,
			"of 2 acknowledged writes, " + lost,
		},
		{"read once more", ops{sent(2, 201), missing(2, 0), found(2, 0)}, checker.Illegal, lost},
		{"acknowledged retry", ops{sent(2, 0), retried(2, 201), missing(2, 0)}, checker.Illegal, lost},
		{"another is unread", ops{sent(2, 201), sent(3, 201), missing(2, 0)}, checker.Illegal, lost},
		{"not waited for", ops{sent(2, 201), found(2, 0)}, checker.Unknown, "have been catching up"},
		{"another node fails at the end", ops{sent(2, 201), failed(2), missing(2, 0)}, checker.Unknown, "HTTP 503"},
		{"read-back fails", ops{sent(2, 201), failed(2)}, checker.Unknown, "order 2: HTTP 503"},
		{"not read", ops{sent(2, 201)}, checker.Unknown, "1 of 2 acknowledged writes could not be verified, such as " +
			"order 2: it was not read back"},
		{"read too early", ops{sent(2, 201), inPhase(found(2, 0), history.Preload)}, checker.Unknown, "not read back"},
		{"finds anything", ops{control(1)}, checker.Unknown, anything},
		{"finds anything else", ops{control(1), sent(2, 201), missing(2, 0)}, checker.Illegal, lost +
			"; no write was found, although verify found a test write before the load"},
		{
			"id in use",
			ops{inPhase(found(2, 1), history.Preload), sent(2, 201), missing(2, 0)},
			checker.OK,
			"1 acknowledged write kept (1 skipped, whose ids were in use before the load)",
		},
		{"all ids in use", ops{inPhase(found(1, 1), history.Preload)}, checker.NotChecked, "a prefix before {id}"},
	} {
		findings, d := check(t, verifiedBy(byID), Options{}, append(ops{sent(1, 201), found(1, 1)}, tt.ops...))
		assertFinding(t, tt.name, findings[0], tt.verdict, tt.why)
		assertFinding(t, tt.name, findings[1], checker.NotChecked, "no verify has a count")
		want := map[checker.Verdict]checker.Verdict{checker.Illegal: checker.Lost, checker.Unknown: checker.Unknown}
		if verdict, ok := want[tt.verdict]; (ok && d.Verdict != verdict) || (!ok && d.Verdict != checker.OK) {
			t.Errorf("%s: durability %s", tt.name, d.Verdict)
		}
		if !findings[0].Main || findings[1].Main {
			t.Errorf("%s: only durability must be the main check", tt.name)
		}
	}
}

func TestRequestWithSeveralEffectsNeedsAllOfThem(t *testing.T) {
	second := readBack(payload.ReadBack{Of: 1, Verify: 1}, "/payments/1", 1)
	history := ops{sent(1, 201), found(1, 2), second, sent(2, 201), failed(2), missing(2, 1), sent(3, 201), found(3, 1)}
	findings, d := check(t, verifiedBy(byID, byCount), Options{}, history)
	want := checker.DurabilityResult{
		Verdict: checker.Lost, Why: "1 lost", Acknowledged: 3, Kept: 1,
		Lost: []checker.LostWrite{{Op: 2, Text: d.Lost[0].Text}},
	}
	if diff := cmp.Diff(want, d); diff != "" {
		t.Error(diff)
	}
	if c := findings[0].Conflicts; len(c) != 1 || c[0].Ops[0] != 2 || c[0].Text != d.Lost[0].Text {
		t.Errorf("conflicts %+v", c)
	}
	assertFinding(t, "count", findings[1], checker.Unknown, "1 request could not be counted, such as order 3: "+
		"it was not read back")
}

func TestDuplicateOfAnyEffectCounts(t *testing.T) {
	for _, counts := range [][2]int64{{2, 1}, {1, 2}} {
		second := readBack(payload.ReadBack{Of: 1, Verify: 1}, "/payments/1", counts[1])
		findings, _ := check(t, verifiedBy(byCount, byCount), Options{}, ops{sent(1, 201), found(1, counts[0]), second})
		assertFinding(t, fmt.Sprint(counts), findings[1], checker.Illegal, "a count of 2")
	}
}

func TestPassAfterACrashNeedsARequestFromBeforeIt(t *testing.T) {
	for crash, want := range map[int64]checker.Verdict{2 * second: checker.NotChecked, 2*second + 1: checker.OK} {
		opt := Options{Crashes: []checker.Crash{{To: crash}}}
		findings, _ := check(t, verifiedBy(byID), opt, ops{sent(2, 201), found(2, 1)})
		if f := findings[0]; f.Verdict != want || f.Main != (want == checker.OK) {
			t.Errorf("crash at %d: %+v", crash, f)
		}
	}
	findings, _ := check(t, verifiedBy(byCount), Options{}, ops{sent(1, 0), found(1, 0)})
	assertFinding(t, "none acknowledged", findings[0], checker.NotChecked, "no request with verify was acknowledged")
	assertFinding(t, "none acknowledged", findings[1], checker.NotChecked, "no request took effect")
}

func TestDuplicateIsBlamedOnTheApplicationOnlyIfTheLoadDidNotCauseIt(t *testing.T) {
	for _, tt := range []struct {
		name, header string
		ops          ops // follows the acknowledged request 1 and its read-back
		verdict      checker.Verdict
		why          string
	}{
		{
			"once", "",
			ops{sent(2, 0), found(2, 1), sent(3, 0), found(3, 0), unreached(4)},
			checker.OK,
			"2 requests took effect once",
		},
		{"twice", "", ops{sent(2, 201), found(2, 2)}, checker.Illegal, "1 of 2 requests took effect more than once: " +
			"order 2 was sent once, but GET /orders/2 returned a count of 2"},
		{"unknown outcome", "", ops{sent(2, 0), found(2, 2)}, checker.Illegal, "a count of 2"},
		{
			"second read", "Idempotency-Key",
			ops{found(1, 2)},
			checker.Illegal,
			"sent once, but GET /orders/1 returned a count of 2",
		},
		{"all", "", ops{found(1, 2), sent(2, 201), found(2, 2)}, checker.Illegal, "a request that took effect once"},
		{"own retry", "X-Request-Id", ops{sent(2, 0), retried(2, 201), found(2, 2)}, checker.OK, "1 request took " +
			"effect once (the load's own retries repeated 1 more, which have no idempotency key)"},
		{"more than the retries", "", ops{sent(2, 0), retried(2, 201), found(2, 3)}, checker.Illegal, "sent 2 times, " +
			"but GET /orders/2 returned a count of 3"},
		{
			"retry with a key", "X-Idempotency-Key",
			ops{sent(2, 0), retried(2, 201), found(2, 2)},
			checker.Illegal,
			"sent 2 times with one idempotency key, but GET /orders/2 returned a count of 2",
		},
		{"id in use", "", ops{inPhase(found(2, 1), history.Preload), sent(2, 201), found(2, 2)}, checker.OK, "once"},
		{"acknowledged, but never read back", "", ops{sent(2, 201)}, checker.Unknown, "it was not read back"},
		{"read-back fails", "", ops{sent(2, 0), failed(2)}, checker.Unknown, "order 2: HTTP 503"},
		{"counts all requests", "", ops{control(7), sent(2, 201), found(2, 7)}, checker.Unknown, "a count of 7)"},
	} {
		order := verifiedBy(byCount)
		order.Headers = map[string]string{tt.header: "order-{id}"}
		findings, _ := check(t, order, Options{}, append(ops{sent(1, 201), found(1, 1)}, tt.ops...))
		assertFinding(t, tt.name, findings[1], tt.verdict, tt.why)
	}
}

func TestDuplicateNamesTheRequestAndItsReadBack(t *testing.T) {
	findings, _ := check(t, verifiedBy(byCount), Options{}, ops{sent(2, 0), found(2, 2)})
	want := []checker.Conflict{{
		Label: "duplicate effect", Ops: []int64{2, 1002}, At: 3 * second,
		Text: "order 2 was sent once, but GET /orders/2 returned a count of 2",
		Steps: []checker.Step{
			{Op: 2, At: 3 * second, Text: "order 2 ended with an error at 3s"},
			{Op: 1002, At: 99 * second, Text: "GET /orders/2 returned a count of 2"},
		},
	}}
	if diff := cmp.Diff(want, findings[1].Conflicts); diff != "" {
		t.Error(diff)
	}
}

func TestListsOfViolationsAreBounded(t *testing.T) {
	var all ops
	for id := int64(1); id <= maxListedLost+2; id++ {
		all = append(all, sent(2*id, 201), missing(2*id, 0), sent(2*id+1, 201), found(2*id+1, 2))
	}
	findings, d := check(t, verifiedBy(byCount), Options{}, all)
	if len(d.Lost) != maxListedLost || d.Unlisted != 2 || len(findings[1].Conflicts) != maxListedDuplicates {
		t.Errorf("%d lost, %d unlisted, %d duplicates", len(d.Lost), d.Unlisted, len(findings[1].Conflicts))
	}
	if last := d.Lost[len(d.Lost)-1].Op; last != 2*(maxListedLost+2) {
		t.Errorf("the list ends with request %d, not with the last lost one", last)
	}
}

func TestRepeatedIDFromAReplyProvesALossOnlyAcrossADisruption(t *testing.T) {
	const lost = "1 lost: order 1 got HTTP 201 from web at 2s, but its id in /orders/a was given to request 7 at 8s"
	const ambiguous = "use a field of the reply that differs for each request"
	repeat := ops{sent(1, 201), sent(7, 201), foundAt(1, "/orders/a", 1), foundAt(7, "/orders/a", 1)}
	sameKey := append(ops{withKey(repeat[0], "k7")}, repeat[1:]...)
	overtaken := append(ops{repeat[1], repeat[0]}, repeat[2:]...)
	unacknowledged := append(ops{sent(1, 0)}, repeat[1:]...)
	withoutFault := append(ops{sent(20, 201), sent(21, 201), foundAt(20, "/b", 2), foundAt(21, "/b", 2)}, repeat...)
	for _, tt := range []struct {
		name, body string
		start, end int64 // the disruption
		ops        ops
		verdict    checker.Verdict
		why        string
	}{
		{"across a crash", "{key}", 5 * second, 5 * second, repeat, checker.Illegal, lost},
		{"at the first call", "", 0, second, overtaken, checker.Illegal, lost},
		{"at the last reply", "", 8 * second, 9 * second, repeat, checker.Illegal, lost},
		{"the key is not sent", "{id}", 5 * second, 5 * second, sameKey, checker.Illegal, lost},
		{"after a fault", "", 0, second - 1, repeat, checker.Unknown, ambiguous},
		{"before a fault", "", 8*second + 1, 9 * second, repeat, checker.Unknown, ambiguous},
		{"the same key", "{key}", 5 * second, 5 * second, sameKey, checker.Unknown, ambiguous},
		{"the same key's number", "{key.number}", 5 * second, 5 * second, sameKey, checker.Unknown, ambiguous},
		{"also without a fault", "", 5 * second, 5 * second, withoutFault, checker.Unknown, ambiguous},
		{"different ids", "", 0, 0, ops{sent(1, 201), sent(7, 201), found(1, 1), found(7, 1)}, checker.OK, "kept"},
		{"one is not acknowledged", "", 5 * second, 5 * second, unacknowledged, checker.OK, "kept"},
		{"unread", "", 0, 9 * second, ops{sent(1, 201), sent(7, 201)}, checker.Unknown, "not read back"},
	} {
		order := verifiedBy(byReply)
		order.Body = tt.body
		findings, d := check(t, order, Options{Disruptions: []checker.Span{{Start: tt.start, End: tt.end}}}, tt.ops)
		assertFinding(t, tt.name, findings[0], tt.verdict, tt.why)
		if findings[1].Verdict == checker.Illegal || (tt.verdict == checker.Illegal && d.Kept != 1) {
			t.Errorf("%s: %d kept; %s", tt.name, d.Kept, findings[1].Why)
		}
	}
}

func TestEffectThatAnotherRequestMayHaveChangedIsUndecided(t *testing.T) {
	for _, tt := range []struct {
		method, path string
		outcome      history.Outcome
		want         checker.Verdict
	}{
		{"DELETE", "/orders/{key.number}", history.OK, checker.Unknown},
		{"DELETE", "/orders/?all=1", history.Unknown, checker.Unknown},
		{"POST", "/orders/{key.number}/pay", history.OK, checker.Unknown},
		{"PUT", "/orders/{key.number}/", history.OK, checker.Unknown},
		{"DELETE", "/orders/{key.number}", history.Fail, checker.Illegal},
		{"DELETE", "/orders/{key}", history.OK, checker.Illegal},
		{"DELETE", "/orders/{id}", history.OK, checker.Illegal},
		{"POST", "/orders/2/{id}", history.OK, checker.Illegal},
		{"POST", "/orders/2/{value}", history.OK, checker.Illegal},
		{"POST", "/orders", history.OK, checker.Illegal},
		{"GET", "/orders/{key.number}", history.OK, checker.Illegal},
	} {
		for finding, read := range (ops{missing(2, 0), foundAt(2, "/orders/2/", 2), found(2, 1)}) {
			edit := plan.HTTPRequest{Name: "edit", Method: tt.method, Path: tt.path}
			all := ops{sent(2, 201), {ID: 3, Kind: "edit", Key: "k2", Outcome: tt.outcome}, read}
			opt := Options{Load: &plan.HTTPLoad{Requests: []plan.HTTPRequest{edit}}}
			findings, _ := check(t, verifiedBy(byCount), opt, all)
			if finding == len(findings) {
				assertFinding(t, "present once", findings[0], checker.OK, "kept")
			} else if f := findings[finding]; f.Verdict != tt.want {
				t.Errorf("%+v: %s: %s", tt, f.Verdict, f.Why)
			} else if f.Verdict == checker.Unknown {
				assertFinding(t, tt.path, f, tt.want, "as with a prefix before {id}")
			}
		}
	}
}
