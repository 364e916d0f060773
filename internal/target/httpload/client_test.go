package httpload

import (
	"bufio"
	"bytes"
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/workload"
)

func newTestCluster(s *httptest.Server, r plan.HTTPRequest) workload.Cluster {
	r.Name = "op"
	r.Status = append(r.Status, "2xx")
	return workload.Cluster{
		Endpoints: []workload.Endpoint{{Node: "web", Addr: s.Listener.Addr().String()}},
		Options:   Options(plan.HTTPLoad{Requests: []plan.HTTPRequest{r}}),
	}
}

func newRequestSender(t *testing.T, to workload.Cluster) func(key string) history.Reply {
	c, err := NewDialer().Dial(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return func(key string) history.Reply {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		return c.Do(ctx, history.Request{Kind: "op", Key: key, Value: "v1000000000017~x9"})
	}
}

// Each tested request follows a successful one, so it uses an idle connection. On such a connection, http.Transport
// would resend a failed GET.
func TestEachOperationSendsExactlyOneHTTPRequest(t *testing.T) {
	seen := make(chan string, 100)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		seen <- r.URL.Path
		switch r.URL.Path {
		case "/drop":
			panic(http.ErrAbortHandler)
		case "/short":
			w.Header().Set("Content-Length", "10")
		case "/close":
			w.Header().Set("Connection", "close")
		case "/large":
			w.Write(make([]byte, 2<<20))
		default:
			status, _ := strconv.Atoi(r.URL.Path[1:])
			w.Header().Set("Location", "/200")
			w.WriteHeader(status)
		}
	}))
	defer server.Close()
	for _, tt := range []struct {
		method, key, accepted string
		probe                 bool
		want                  history.Outcome
	}{
		{method: "GET", key: "large", want: history.OK},
		{method: "GET", key: "close", want: history.OK},
		{method: "GET", key: "103", want: history.OK},
		{method: "HEAD", key: "short", want: history.OK},
		{method: "GET", key: "404", accepted: "404", want: history.OK},
		{method: "POST", key: "409", probe: true, want: history.OK},
		{method: "GET", key: "302", want: history.Fail},
		{method: "GET", key: "503", probe: true, want: history.Fail},
		{method: "POST", key: "429", want: history.Fail},
		{method: "POST", key: "504", want: history.Unknown},
		{method: "GET", key: "drop", want: history.Unknown},
		{method: "GET", key: "short", want: history.Unknown},
	} {
		to := newTestCluster(server, plan.HTTPRequest{Method: tt.method, Path: "/{key}", Status: []string{tt.accepted}})
		if tt.probe {
			to.Options[OptionProbe] = "true"
		}
		do := newRequestSender(t, to)
		got := []history.Outcome{do("200").Outcome, do(tt.key).Outcome, do("200").Outcome}
		if got[0] != history.OK || got[1] != tt.want || got[2] != history.OK || len(seen) != 3 {
			t.Errorf("%+v: outcomes %v of %d requests", tt, got, len(seen))
		}
		for len(seen) > 0 {
			<-seen
		}
	}
}

func TestPlaceholdersAndHeadersReachTheServer(t *testing.T) {
	seen := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		seen <- fmt.Sprintln(r.Method, r.Host, r.RequestURI, r.Header.Get("X-Id"), r.Header.Get("Content-Type"),
			string(body))
	}))
	defer server.Close()
	rep := newRequestSender(t, newTestCluster(server, plan.HTTPRequest{
		Method: "PUT", Path: "//a%2Fb/{key}?n={key.number}", Headers: map[string]string{"host": "shop", "x-id": "{id}"},
		Body: `{"q":"{user{{id}}}","v":"{value}","id":{id}}`,
	}))("k7")
	if rep.Outcome != history.OK {
		t.Fatal(rep.Err)
	}
	want := `PUT shop //a%2Fb/k7?n=7 17 application/json {"q":"{user{id}}","v":"v1000000000017~x9","id":17}` + "\n"
	if got := <-seen; got != want {
		t.Errorf("got  %swant %s", got, want)
	}
}

func TestAccessCheckErrorNamesMisconfiguredField(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer right" {
			w.WriteHeader(http.StatusUnauthorized)
		} else if r.Method != http.MethodHead {
			t.Errorf("Admit sent a %s that took effect", r.Method)
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for _, tt := range []struct {
		token, serverName string
		headers           map[string]string
		want              string
	}{
		{token: "right", want: "<nil>"},
		{token: "wrong", want: "target.auth.token"},
		{want: "add target.auth"},
		{token: "right", serverName: "other", want: "target.tls.server_name"},
		{token: "right", headers: map[string]string{"Authorization": "wrong"}, want: "the header Authorization"},
	} {
		to := newTestCluster(server, plan.HTTPRequest{Method: "POST", Path: "/", Headers: tt.headers})
		to.Access = &access.Access{Auth: access.Login{Token: tt.token}, TLS: &access.TLS{CA: ca, ServerName: tt.serverName}}
		c, _ := newCaller(to)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		if err := c.(*caller).Admit(ctx, to.Endpoints[0].Addr, "k0"); !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%+v: %v", tt, err)
		}
		cancel()
		c.Close()
	}
}

// FuzzRequest checks that every valid request is serialized as exactly one HTTP request with the expected body.
func FuzzRequest(f *testing.F) {
	f.Add("POST", "/a/{key}?b={id}", "X-A", "{value}", `{"a":{id}}`)
	f.Add("GET", "/a b", "Content-Length", "1\r\n", "")
	f.Fuzz(func(t *testing.T, method, path, name, value, body string) {
		r := plan.HTTPRequest{Method: method, Path: path, Headers: map[string]string{name: value}, Body: body}
		op := history.Request{Key: "k0", Value: "v1"}
		if Check(r) != nil {
			return
		}
		req, err := newRequest(r, "web:80", op)
		if err != nil {
			t.Fatal(err)
		}
		var serialized bytes.Buffer
		if err := req.Write(&serialized); err != nil {
			t.Fatal(err)
		}
		in := bufio.NewReader(&serialized)
		got, err := http.ReadRequest(in)
		if err != nil {
			t.Fatal(err)
		}
		if b, _ := io.ReadAll(got.Body); string(b) != Expand(body, op) || in.Buffered()+serialized.Len() > 0 {
			t.Errorf("body %q, and %d more bytes", b, in.Buffered()+serialized.Len())
		}
	})
}
