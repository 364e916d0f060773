package httpload

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
	"brownout/internal/target/httpclient"
	"brownout/internal/workload"
)

// A scriptedShop stores the orders that it gets. Each of its replies is a status, and then a body or the target of a
// redirect.
type scriptedShop struct {
	saved, replayed, absent string

	orders   sync.Map
	override atomic.Pointer[string] // replaces every reply
}

func (s *scriptedShop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	reply := cmp.Or(s.absent, "404")
	if r.URL.Path == "/order" {
		reply = cmp.Or(s.saved, "201")
		if _, isKnown := s.orders.Swap(string(body), true); isKnown {
			reply = s.replayed
		}
	} else if _, ok := s.orders.Load(string(body)); ok {
		reply = `200 {"ok":true,"order":1}`
	}

	code, text, _ := strings.Cut(*cmp.Or(s.override.Load(), &reply), " ")
	text = strings.ReplaceAll(text, "ID", string(body))
	status, _ := strconv.Atoi(code)
	if status/100 == 3 {
		w.Header().Set("Location", text)
	}
	w.WriteHeader(status)
	fmt.Fprint(w, text)
}

// sendAfterPreflight runs the preflight for an order, and then sends one request that gets the given reply.
func (s *scriptedShop) sendAfterPreflight(t *testing.T, r plan.HTTPRequest, data history.Data, reply string) string {
	server := httptest.NewServer(s)
	defer server.Close()
	r.Name, r.Method, r.Path, r.Body = "op", "POST", "/order", "{id}"
	r.Status = append(r.Status, "3xx")
	if s.replayed != "" {
		r.Headers = map[string]string{"Idempotency-Key": "{id}"}
	}
	v := &r.Verify[0]
	v.Path, v.Body, v.Status = "/find", "{id}", []string{"2xx"}
	to := newTestCluster(server, r)
	to.Shared = new(workload.SharedState)

	load := plan.Load{
		HTTP: &plan.HTTPLoad{Requests: []plan.HTTPRequest{r}}, Mix: []plan.Share{{Kind: "op", P: 1}},
		Timeout: time.Minute, Retries: 1,
	}
	preflight := workload.Preflight{Load: load, Dialer: NewDialer(), ClusterOf: func(string) workload.Cluster { return to }}
	if err := preflight.Run(t.Context(), time.Minute); err != nil {
		return "preflight: " + err.Error()
	}

	s.override.Store(&reply)
	c, err := NewDialer().Dial(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	rep := c.Do(t.Context(), history.Request{Kind: "op", Value: "v7", Data: data})
	if rep.Err != nil {
		return fmt.Sprint(rep.Outcome, ": ", rep.Err)
	}
	return fmt.Sprint(rep.Outcome, ": ", rep.Data)
}

func TestOnlyAReplyLikeThePreflightsAcknowledges(t *testing.T) {
	const same, otherWords, otherForm = `^ok: {"status":\d+}$`, `^ok: .*"wording"`, "^unknown: reply of another form"
	const graphQL = `200 {"data":{"save":{"id":ID,"ok":true}}}`
	for _, tt := range []struct {
		saved, reply, want string
		listed, replayed   string
		success            *plan.ReplyMatch
	}{
		{saved: graphQL, reply: graphQL, want: same},
		{saved: graphQL, reply: `200 {"data":null,"errors":[{"message":"not saved"}]}`, want: otherForm + ".*not saved"},
		{saved: graphQL, reply: `200 {"data":{"save":null}}`, want: otherForm},
		{saved: graphQL, reply: `200 {"data":{"save":{"id":7,"ok":false}}}`, want: otherForm},
		{saved: graphQL, reply: "200 <html>Log in", want: otherForm},
		{saved: graphQL, reply: "200", want: otherForm},
		{saved: graphQL, reply: `202 {"queued":true}`, want: same},
		{saved: graphQL, reply: "402", want: "^unknown: op: HTTP 402"},
		{saved: `201 {"id":ID}`, reply: `200 {"id":ID}`, want: same},
		{saved: `201 {"id":ID}`, reply: `200 {"id":ID,"replayed":true}`, want: otherWords},
		{saved: `201 {"id":ID}`, reply: "201", want: same},
		{saved: `201 {"id":ID}`, reply: `201 {"message":"failed"}`, want: otherWords},
		{saved: `201 {"ok":true}`, reply: `201 {"ok":false}`, want: otherForm},
		{saved: `200 {"by":"n1","took":3}`, reply: `200 {"by":"n2","took":90}`, want: same},
		{saved: `200 {"state":"saved"}`, reply: `200 {"state":"failed"}`, want: otherWords + ".*failed"},
		{saved: `200 {"code":0}`, reply: `200 {"code":500}`, want: otherWords},
		{saved: "200 <p>Order ID saved", reply: "200 <p>Order ID saved", want: same},
		{saved: "200 <p>Order ID saved", reply: "200 <p>Order ID not saved", want: otherWords},
		{saved: "303 http://n1/orders/ID", reply: "303 http://n2/orders/ID", want: same},
		{saved: "303 /orders/ID", reply: "303 /orders/new", want: otherForm},
		{saved: "303 /cart", reply: "303 /cart?error=1", want: otherForm},
		{saved: "303 /thanks", reply: "303 /login", listed: "303", want: otherForm + ".* to /login"},
		{saved: `200 {"code":"0000"}`, reply: `200 {"code":"9999"}`, want: otherWords},
		{saved: graphQL, replayed: `200 {"known":ID}`, reply: `200 {"known":ID}`, want: same},
		{saved: graphQL, replayed: `200 {"errors":[1]}`, reply: `200 {"errors":[1]}`, want: otherForm},
		{saved: "201", reply: "302 /login", want: otherForm},
		{saved: "201", reply: "302 /thanks", listed: "302", want: same},
		{saved: graphQL, reply: `200 {"data":1}`, success: &plan.ReplyMatch{Field: "data"}, want: same},
		{saved: "200 ID ok", reply: "200 8 ok", success: &plan.ReplyMatch{Value: "{id} *"}, want: "^unknown.*success"},
	} {
		r := plan.HTTPRequest{Status: []string{tt.listed}, Success: tt.success, Verify: []plan.HTTPVerify{{}}}
		got := (&scriptedShop{saved: tt.saved, replayed: tt.replayed}).sendAfterPreflight(t, r, "", tt.reply)
		if !regexp.MustCompile(tt.want).MatchString(got) {
			t.Errorf("%s after %s: %s\nwant %s", tt.reply, tt.saved, got, tt.want)
		}
	}
}

func TestOnlyAResponseLikeThePreflightsShowsAbsence(t *testing.T) {
	const absent, otherForm = `"count":0`, "reply of another form"
	const notFound, unavailable = `200 {"errors":["not found"]}`, `200 {"errors":["unavailable"]}`
	byField := plan.HTTPVerify{Field: "order"}
	byRedirect := plan.HTTPVerify{Absent: &plan.ReplyMatch{Header: "Location", Value: "/list"}}
	for _, tt := range []struct {
		verify              plan.HTTPVerify
		absent, reply, want string
	}{
		{byField, `404 {"error":"no ID"}`, `404 {"error":"deleted"}`, absent},
		{byField, `404 {"error":"no ID"}`, "404 <html>nothing is deployed", otherForm},
		{byField, "404", `200 {"ok":true,"order":null}`, absent},
		{byField, "404", `200 {"ok":false}`, otherForm},
		{byField, "404", `200 {"order":1,"error":"the first attempt failed"}`, `"count":1`},
		{plan.HTTPVerify{Absent: &plan.ReplyMatch{Field: "order", Empty: true}}, "200 {}", unavailable, otherForm},
		{byField, `200 {"order":null}`, "404", otherForm},
		{byField, `200 {"order":null}`, unavailable, otherForm},
		{byField, notFound, notFound, absent},
		{byField, notFound, unavailable, otherForm},
		{plan.HTTPVerify{}, "404", "200 <html>Log in", otherForm},
		{plan.HTTPVerify{}, "302 /list", "", "describe that response in verify.absent"},
		{byRedirect, "302 /list", "302 /list", absent},
		{byRedirect, "302 /list", "404", "does not match absent"},
	} {
		r := plan.HTTPRequest{Verify: []plan.HTTPVerify{tt.verify}}
		got := (&scriptedShop{absent: tt.absent}).sendAfterPreflight(t, r, payload.Encode(payload.ReadBack{}), tt.reply)
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s after %s: %s\nwant %s", tt.reply, tt.absent, got, tt.want)
		}
	}
}

func TestBaselineIsThePatternOfARequestWithoutReadBack(t *testing.T) {
	body := func(text string) httpclient.Response { return httpclient.Response{Status: 200, Body: []byte(text)} }
	toLogin := httpclient.Response{Status: 302, Header: http.Header{"Location": {"/login"}}}
	for _, tt := range []struct {
		method string
		reply  httpclient.Response
		fits   bool
	}{
		{"GET", body("[]"), true},
		{"GET", body(`{"errors":3}`), true},
		{"GET", body(`{"errors":["down"]}`), false},
		{"GET", toLogin, false},
		{"POST", body(`{"ok":true,"data":{"item":null}}`), true},
		{"POST", body(`{"ok":false,"data":{}}`), false},
	} {
		p := patternsOf(new(workload.SharedState))
		r := plan.HTTPRequest{Method: tt.method}
		usual := []string{`{"ok":true,"data":{"item":1},"sale":1}`, `{"ok":true,"data":{"item":2}}`}
		for _, text := range append(slices.Repeat(usual, 10), `{"errors":["starting"]}`) {
			if _, err := p.checkReply(r, history.Request{}, body(text)); err != nil {
				t.Fatal(err)
			}
		}

		p.inBaseline = func() bool { return false }
		if _, err := p.checkReply(r, history.Request{}, tt.reply); (err == nil) != tt.fits {
			t.Errorf("%s got %s: error %v", tt.method, tt.reply.Describe(), err)
		}
	}
}

func TestClientConnectsOnlyToSendARequest(t *testing.T) {
	to := workload.Cluster{
		Endpoints: []workload.Endpoint{{Node: "web", Addr: "web:80"}}, Options: Options(plan.HTTPLoad{}),
		Connect: func(context.Context, string, string) (net.Conn, error) {
			t.Error("the client connects")
			return nil, net.ErrClosed
		},
	}
	c, err := NewDialer().Dial(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	if err := c.(workload.Warmer).Warm(t.Context()); err != nil {
		t.Error(err)
	}
}
