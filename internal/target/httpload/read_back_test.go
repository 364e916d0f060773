package httpload

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
	"brownout/internal/target/httpclient"
	"brownout/internal/workload"
)

func TestResponseShowsPresenceAbsenceOrNothing(t *testing.T) {
	const unknown = -1
	type verify = plan.HTTPVerify
	for _, tt := range []struct {
		verify verify
		status int
		body   string
		want   int64
	}{
		{verify{}, 200, "<html>", 1},
		{verify{}, 404, "", 0},
		{verify{}, 410, "", 0},
		{verify{}, 302, "", unknown},
		{verify{}, 401, "", unknown},
		{verify{}, 429, "", unknown},
		{verify{}, 503, "", unknown},
		{verify{Status: []string{"200"}}, 202, "", 0},
		{verify{Status: []string{"303"}}, 303, "", 1},
		{verify{Status: []string{"200", "404"}, Count: "."}, 404, "not found", 0},
		{verify{Field: "a.b"}, 200, `{"a":{"b":"x"}}`, 1},
		{verify{Field: "a.b"}, 200, `{"a":{"b":false}}`, 0},
		{verify{Field: "a.b"}, 200, `{"a":null}`, 0},
		{verify{Field: "a"}, 200, `<html>`, unknown},
		{verify{Field: "a"}, 204, ``, 0},
		{verify{Field: "a", Value: "false"}, 200, `{"a":false}`, 1},
		{verify{Field: "a", Value: "9.5"}, 200, `{"a":9.50}`, 1},
		{verify{Field: "a", Value: "1"}, 200, `{"a":10}`, 0},
		{verify{Field: "0", Value: "9007199254740993"}, 200, `[9007199254740993]`, 1},
		{verify{Field: "0", Value: "9007199254740993"}, 200, `[9007199254740992]`, 0},
		{verify{Value: "v1~"}, 200, "v1~\n", 1},
		{verify{Value: "v1~"}, 200, `"v1~"`, 1},
		{verify{Value: "v1~"}, 200, "v2~", 0},
		{verify{Count: "."}, 200, `[{},{}]`, 2},
		{verify{Count: "."}, 200, `null`, 0},
		{verify{Count: "n"}, 200, `{"n":"3"}`, 3},
		{verify{Count: "n"}, 200, `{"n":2.0}`, 2},
		{verify{Count: "n"}, 200, `{}`, 0},
		{verify{Count: "n"}, 200, `{"n":-1}`, unknown},
		{verify{Count: "n"}, 200, `{"n":{}}`, unknown},
		{verify{Count: "n", Field: "s", Value: "paid"}, 200, `{"n":2,"s":"paid"}`, 2},
		{verify{Count: "n", Field: "s", Value: "paid"}, 200, `{"n":2,"s":"new"}`, 0},
	} {
		if tt.verify.Status == nil {
			tt.verify.Status = []string{"2xx"}
		}
		resp := httpclient.Response{Status: tt.status, Header: http.Header{}, Body: []byte(tt.body)}
		effect, err := effectOf(tt.verify, tt.verify.Value, resp)
		if (err != nil) != (tt.want == unknown) || effect.Count != max(tt.want, 0) {
			t.Errorf("%+v: %+v, error %v", tt, effect, err)
		}
		resp.Header.Set(plan.InjectedHeader, "f1")
		if _, err := effectOf(tt.verify, tt.verify.Value, resp); !errors.Is(err, workload.ErrInjected) {
			t.Errorf("%+v, injected: error %v", tt, err)
		}
	}
}

func TestReadBackUsesTheReplyAndTheLoginOfItsRequest(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			fmt.Fprint(w, `{"order":{"id":"a/b c&{id}"},"n":9007199254740993,"value":"v1","token":"t","empty":""}`)
			return
		}
		got := fmt.Sprintln(r.RequestURI, r.Header.Get("X-Tenant"), r.Header.Get("If-None-Match"))
		if want := "/orders/a%2Fb%20c&%7Bid%7D?id=a%2Fb+c%26%7Bid%7D&key=k7 shop \n"; got != want {
			t.Errorf("got  %swant %s", got, want)
		}
		w.Header().Set("Content-Encoding", "gzip")
		z := gzip.NewWriter(w)
		defer z.Close()
		fmt.Fprint(z, `{"receipt":"17-9007199254740993"}`)
	}))
	defer server.Close()
	order := plan.HTTPRequest{
		Method: "POST", Path: "/orders/{id}", Headers: map[string]string{"X-Tenant": "shop", "If-None-Match": "*"},
		Verify: []plan.HTTPVerify{{
			Path: "/orders/{reply.order.id}?id={reply.order.id}&key={key}", Status: []string{"200"},
			Field: "receipt", Value: "{id}-{reply.n}",
		}},
	}
	to := newTestCluster(server, order)
	to.Options[OptionAllFields] = "true"
	c, err := NewDialer().Dial(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	req := history.Request{Kind: "op", Key: "k7", Value: "v17"}
	rep := c.Do(ctx, req)
	op := history.Op{Kind: "op", Key: "k7", Value: &req.Value, Outcome: rep.Outcome}
	op.Data = history.Payload(op.Kind, "", rep.Data)
	order.Name = "op"
	line, _ := AcknowledgedRequestOf(plan.Load{HTTP: &plan.HTTPLoad{Requests: []plan.HTTPRequest{order}}}, &op)
	const want = "{17 op POST /orders/17 k7 200 map[n:9007199254740993 order.id:a/b c&{id} value:v1]}"
	if got := fmt.Sprint(line); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	req.Data = payload.Encode(payload.ReadBack{Of: 17, Fields: line.Reply})
	if rep := c.Do(ctx, req); !strings.Contains(string(rep.Data), `"count":1`) {
		t.Errorf("read-back: %+v", rep)
	}
}

func TestIDComesFromTheBodyOrElseFromLocation(t *testing.T) {
	for _, tt := range []struct{ body, location, want string }{
		{`{"id":5}`, "/orders/17", `{"id":"5"}`},
		{``, "/orders/17", `{"id":"17"}`},
		{`{"state":"new"}`, "https://shop.example/orders/a%2Fb/?created=1", `{"id":"a/b"}`},
		{``, "/orders/17;jsessionid=A1", `{"id":"17"}`},
		{`<html>`, "17", `{"id":"17"}`},
		{``, "/", `null`},
		{``, "", `null`},
		{``, "/orders/%zz", `null`},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", tt.location)
			fmt.Fprint(w, tt.body)
		}))
		order := plan.HTTPRequest{Method: "POST", Path: "/orders", Verify: []plan.HTTPVerify{{Path: "/{reply.id}"}}}
		rep := newRequestSender(t, newTestCluster(server, order))("k1")
		server.Close()
		reply, _ := payload.Acknowledgement(&history.Op{Outcome: rep.Outcome, Data: history.Payload("", "", rep.Data)})
		if got := string(payload.Encode(reply.Fields)); got != tt.want || reply.Status != http.StatusOK {
			t.Errorf("%+v: fields %s, error %v", tt, got, rep.Err)
		}
	}
}

func TestInjectedResponseIsNeverTheApplicationsAnswer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, _ := strconv.Atoi(r.URL.Path[1:])
		w.Header().Set(plan.InjectedHeader, "f1")
		w.WriteHeader(status)
	}))
	defer server.Close()
	for method, want := range map[string]history.Outcome{"POST": history.Unknown, "GET": history.Fail} {
		for _, status := range []string{"200", "401", "404", "503"} {
			to := newTestCluster(server, plan.HTTPRequest{Method: method, Path: "/{key}", Status: []string{"404"}})
			to.Options[OptionProbe] = "true"
			rep := newRequestSender(t, to)(status)
			if rep.Outcome != want || !errors.Is(rep.Err, workload.ErrInjected) {
				t.Errorf("%s with the status %s: %s, %v", method, status, rep.Outcome, rep.Err)
			}
			c, _ := newCaller(to)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			if err := c.(*caller).Admit(ctx, to.Endpoints[0].Addr, status); err != nil {
				t.Errorf("%s with the status %s: %v", method, status, err)
			}
			cancel()
			c.Close()
		}
	}
}

// FuzzReplyFieldInPath checks that a field of any reply reaches the server as one segment and as one query value.
func FuzzReplyFieldInPath(f *testing.F) {
	f.Add([]byte(`{"id":"a/b?c=d&e#{id} %"}`))
	f.Add([]byte(`{"id":1e400}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		fields := replyFields(bytes.Clone(body), []string{"id"}, true)
		path := expandReplyInPath("/x/{reply.id}?id={reply.id}", fields)
		req, err := newRequest(plan.HTTPRequest{Method: "GET", Path: path}, "web", history.Request{Value: "v1"})
		if err != nil {
			t.Fatal(err)
		}
		segment, _ := url.PathUnescape(strings.Split(req.URL.EscapedPath(), "/")[2])
		if id := fields["id"]; segment != id || req.URL.Query().Get("id") != id {
			t.Errorf("%q became %s", id, req.URL)
		}
	})
}
