package kvapi

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

const allKinds = "get put cas delete"

// etagAPIWith returns etagAPI with other replies to get and cas.
func etagAPIWith(get, cas plan.APIRequest) plan.ClientAPI {
	api := *etagAPI.HTTP
	get.Path = api.Get.Path
	cas.Path = api.CAS.Path
	if cas.Headers == nil {
		cas.Headers = ifMatch
	}
	api.Get = &get
	api.CAS = &cas
	return plan.ClientAPI{HTTP: &api}
}

var (
	emptyAPI  = etagAPIWith(plan.APIRequest{AbsentReply: &plan.ReplyMatch{Empty: true}}, plan.APIRequest{})
	politeAPI = etagAPIWith(plan.APIRequest{}, plan.APIRequest{Success: &plan.ReplyMatch{Field: "result", Value: "saved"}})
	jsonAPI   = etagAPIWith(plan.APIRequest{
		Field: "{key}", AbsentReply: &plan.ReplyMatch{Field: "{key}", Empty: true}, VersionFields: []string{"hash", "n"},
	}, plan.APIRequest{Headers: map[string]string{"If-Match": "{version.hash}-{version.n}"}})
)

func TestPreflightNamesTheFieldToCorrect(t *testing.T) {
	for _, c := range []struct {
		quirks string
		api    plan.ClientAPI
		kinds  string
		want   string // a part of the error, or "" for none
	}{
		{"", etagAPI, allKinds, ""},
		{"", s3API, allKinds, ""},
		{"cache", etagAPI, allKinds, ""},
		{"line", etagAPI, allKinds, ""},
		{"lag", etagAPI, allKinds, ""},
		{"cache lag follower", etagAPI, allKinds, ""},
		{"empty", etagAPI, "get", "get.absent: if this reply means absent, write absent: {empty: true}"},
		{"empty", emptyAPI, allKinds, ""},
		{"json", etagAPI, allKinds, "http.get.field:"},
		{"json", jsonAPI, allKinds, ""},
		{"polite", etagAPI, allKinds, "with success"},
		{"polite", politeAPI, allKinds, ""},
		{"keeps", etagAPI, allKinds, "http.delete:"},
		{"weak", etagAPI, allKinds, "get.version: If-Match never matches a weak ETag"},
		{"refuses", etagAPI, allKinds, "http.cas:"},
		{"ignores", etagAPI, allKinds, "outdated version was accepted"},
		{"ignores", s3API, allKinds, "remove cas"},
		{"recreates", etagAPI, allKinds, "http.create:"},
		{"recreates", s3API, allKinds, "remove cas"},
		{"counter", etagAPI, allKinds, "get.version: choose a version that does not start again"},
		{"counter", etagAPI, "get put cas", ""},
		{"keeps ignores recreates", etagAPI, "get put", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, err := newFakeStore(c.quirks).prepare(t, c.api, c.kinds)
			if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%q with %s: %v; want %q", c.quirks, c.kinds, err, c.want)
			}
		})
	}
}

func TestPreflightWaitsForTheStoreToStart(t *testing.T) {
	for status, delay := range map[int]time.Duration{200: 5 * time.Second, 404: 5 * time.Second, 503: time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			store := newFakeStore("")
			began := time.Now()
			store.override = func(*http.Request) (r reply) {
				if time.Since(began) < delay {
					r.status = status
				}
				return r
			}

			_, err := store.prepare(t, etagAPI, allKinds)
			_, isUnavailable := errors.AsType[*UnavailableError](err)
			if isUnavailable != (delay == time.Hour) || (err != nil) != isUnavailable {
				t.Errorf("status %d for %v: %v", status, delay, err)
			}
		})
	}
}

func TestOnlyAFamiliarReplyOfAServingNodeCounts(t *testing.T) {
	const always = 1 << 30
	replies := func(n, status int, body string) func(*fakeStore) {
		return func(s *fakeStore) {
			s.override = func(*http.Request) reply {
				if n--; n < 0 {
					return reply{}
				}
				return reply{status: status, body: body}
			}
		}
	}
	stores := func(value string) func(*fakeStore) {
		return func(s *fakeStore) { s.objects["k1"] = object{value: value} }
	}
	startsAfterOneReply := func(s *fakeStore) {
		time.Sleep(2 * maxServingGap)
		replies(1, 404, "")(s)
	}
	cutsOneValue := func(s *fakeStore) {
		s.quirks = "no-length"
		replies(1, 200, "v")(s)
	}
	lagsReadOnly := func(s *fakeStore) {
		delete(s.objects, "k1")
		s.override = func(req *http.Request) reply { return map[string]reply{"PUT": {status: 503}}[req.Method] }
	}
	garbage := strings.Repeat("<", 32)
	huge := strings.Repeat("z", 1<<20)
	putV3 := history.Request{Kind: history.Put, Key: "k1", Value: "v3"}

	for _, c := range []struct {
		name    string
		change  func(*fakeStore)
		op      history.Request
		isFinal bool
		want    string
	}{
		{"starting, with the usual 404", replies(always, 404, ""), get, false, "fail may be absent"},
		{"starting, and a delete", replies(always, 404, ""), remove, false, "unknown may be absent"},
		{"starting, with a page", replies(always, 404, "<html>"), get, false, "unknown unfamiliar"},
		{"starting, with a page and 200", replies(always, 200, "<html>"), get, false, "unknown unfamiliar"},
		{"starting, with a text", replies(always, 200, "starting"), get, false, "fail may be corrupt"},
		{"starting, with no body", replies(always, 200, ""), get, false, "fail may be corrupt"},
		{"a success without content", replies(1, 204, ""), get, false, "unknown unfamiliar"},
		{"has just started", startsAfterOneReply, get, false, "fail may be absent"},
		{"hides a key once", replies(1, 404, ""), get, false, "ok"},
		{"cuts a value once, as a crash would", cutsOneValue, get, false, "fail may be corrupt"},
		{"lost everything", func(s *fakeStore) { clear(s.objects) }, get, true, "ok"},
		{"stale follower", lagsReadOnly, get, false, "ok"},
		{"has just started, at the end", startsAfterOneReply, get, true, "fail may be absent"},
		{"stale follower at the end", lagsReadOnly, get, true, "fail may be absent"},
		{"corrupt value", stores(garbage), get, false, "ok " + garbage},
		{"huge value", stores(huge), get, false, "ok " + huge[:256<<10+4*32]},
		{"error with 200", replies(1, 200, `{"error": "no leader"}`), putV3, false, "unknown unfamiliar"},
		{"other words for a refusal", replies(1, 200, `{"result": "failed"}`), putV3, false, "unknown unfamiliar"},
		{"other words for success", func(s *fakeStore) { s.quirks = "standby" }, putV3, false, "ok"},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := newFakeStore("")
			do := store.start(t, etagAPI, c.isFinal)
			do(put)

			c.change(store)
			if got := summarize(do(c.op)); got != c.want {
				t.Errorf("%s: %.50s; want %.50s", c.name, got, c.want)
			}
		})
	}
}

func TestEveryMismatchSendsAnOutdatedVersion(t *testing.T) {
	putV1 := history.Request{Kind: history.Put, Key: "k1", Value: "v1"}
	for _, c := range []struct {
		quirks    string // from the end of the preflight
		before    []history.Request
		want      string
		condition payload.Condition
	}{
		{"", []history.Request{putV1, get, put}, "ok v2", payload.ConditionRefused},
		{"ignores", []history.Request{putV1, get, put}, "ok swapped v2", payload.ConditionAccepted},
		{"ignores", []history.Request{putV1, get, remove}, "ok swapped", payload.ConditionAccepted},
		{"", nil, "ok", payload.ConditionRefused},
		{"ignores", nil, "ok", payload.ConditionIgnored},
		{"refuses", []history.Request{putV1}, "fail aborted", payload.ConditionRefusedMatch},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := newFakeStore("")
			do := store.start(t, etagAPI, false)
			store.quirks = c.quirks
			for _, op := range c.before {
				do(op)
			}

			if rep := do(swap); summarize(rep) != c.want || rep.Data != c.condition.Data() {
				t.Errorf("%+v: %s, %s", c, summarize(rep), rep.Data)
			}
		})
	}
}

func TestPreflightReportsTheLeadersLimitOnValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newFakeStore("large leader")
		store.override = func(r *http.Request) reply {
			switch {
			case r.Host != "n1:80":
				return reply{status: http.StatusBadRequest, body: "not the leader"}
			case r.ContentLength > 100:
				return reply{status: http.StatusInternalServerError, body: "too long"}
			}
			return reply{}
		}

		_, err := store.prepare(t, etagAPI, "get put")
		if got := fmt.Sprint(err); !strings.Contains(got, "too long") || !strings.Contains(got, "{value: 32B}") {
			t.Errorf("got %v; want the leader's reply, and a smaller value", err)
		}
	})
}
