package kvapi

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/workload"
)

// A scriptedStore replies to each request with the next of its replies, and then repeats the last one. A reply has the
// form "STATUS|HEADER|BODY". The reply "reset" closes the connection, and one that begins with HTTP/ is sent as it is.
type scriptedStore struct {
	replies    []string
	requests   []string // each as "METHOD URI CONDITION BODY"
	header     http.Header
	staleReads bool
}

func (s *scriptedStore) cluster(api plan.ClientAPI) workload.Cluster {
	return workload.Cluster{
		Endpoints: []workload.Endpoint{{Node: "n1", Addr: "192.0.2.1:80"}}, Options: Options(api, s.staleReads),
		Access: &access.Access{Auth: access.Login{User: "key-id", Password: "hidden"}},
		Connect: func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			go s.serve(server)
			return client, nil
		},
	}
}

func (s *scriptedStore) serve(conn net.Conn) {
	defer conn.Close()
	for in := bufio.NewReader(conn); ; {
		req, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		body, _ := io.ReadAll(req.Body)
		reply := s.replies[min(len(s.requests), len(s.replies)-1)]
		condition := req.Header.Get("If-Match") + req.Header.Get("If-None-Match")
		words := strings.Fields(fmt.Sprintln(req.Method, req.RequestURI, condition, string(body)))
		s.requests = append(s.requests, strings.Join(words, " "))
		s.header = req.Header
		if reply == "reset" {
			return
		}
		if strings.HasPrefix(reply, "HTTP/") {
			fmt.Fprint(conn, reply)
			return
		}
		parts := append(strings.SplitN(reply, "|", 3), "", "")
		header := strings.TrimPrefix(parts[1]+"\r\n", "\r\n")
		fmt.Fprintf(conn, "HTTP/1.1 %s X\r\n%sContent-Length: %d\r\n\r\n%s", parts[0], header, len(parts[2]), parts[2])
	}
}

// do sends operations with one client, and returns a summary of the last reply.
func (s *scriptedStore) do(t *testing.T, api plan.ClientAPI, pause time.Duration, ops ...history.Request) string {
	c, err := NewDialer().Dial(t.Context(), s.cluster(api))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var rep history.Reply
	for _, op := range ops {
		rep = c.Do(t.Context(), op)
		time.Sleep(pause)
	}
	return summarize(rep)
}

func summarize(rep history.Reply) string {
	summary := string(rep.Outcome)
	switch {
	case errors.Is(rep.Err, history.ErrAborted):
		summary += " aborted"
	case errors.Is(rep.Err, history.ErrUnreadable):
		summary += " unreadable"
	case errors.Is(rep.Err, history.ErrUnfamiliarReply):
		summary += " unfamiliar"
	case errors.Is(rep.Err, history.ErrUnconfirmedAbsence):
		summary += " may be absent"
	case errors.Is(rep.Err, history.ErrUnconfirmedValue):
		summary += " may be corrupt"
	case rep.Swapped:
		summary += " swapped"
	}
	if rep.Found != nil {
		summary += " " + *rep.Found
	}
	return summary
}

var (
	get    = history.Request{Kind: history.Get, Key: "k1"}
	put    = history.Request{Kind: history.Put, Key: "k1", Value: "v2"}
	remove = history.Request{Kind: history.Delete, Key: "k1"}
	swap   = history.Request{Kind: history.CAS, Key: "k1", Value: "v2", Expect: "v1"}
	create = history.Request{Kind: history.CAS, Key: "k1", Value: "v2"}
)

var (
	ifMatch = map[string]string{"If-Match": "{version}"}

	s3API   = plan.ClientAPI{S3: &plan.S3API{Bucket: "b"}}
	etagAPI = plan.ClientAPI{HTTP: &plan.KeyValueAPI{
		Get:    &plan.APIRequest{Path: "/b/{key}", RejectedReply: &plan.ReplyMatch{Value: "not the leader*"}},
		Put:    &plan.APIRequest{Path: "/b/{key}", Rejected: []string{"429"}},
		Delete: &plan.APIRequest{Path: "/b/{key}"},
		CAS:    &plan.APIRequest{Path: "/b/{key}", Headers: ifMatch},
		Create: &plan.APIRequest{Path: "/b/{key}", Headers: map[string]string{"If-None-Match": "*"}},
	}}
	// In couchAPI, every write needs the key's version.
	couchAPI = plan.ClientAPI{HTTP: &plan.KeyValueAPI{
		Get:    &plan.APIRequest{Path: "/{key}", Field: "v", VersionField: "_rev"},
		Put:    &plan.APIRequest{Path: "/{key}", Headers: ifMatch, Body: `{"v":"{value}"}`, Conflict: []string{"409"}},
		Delete: &plan.APIRequest{Path: "/{key}?rev={version}"},
	}}
	// In etcdAPI, a cas compares values, and a JSON field that is false is left out.
	etcdAPI = plan.ClientAPI{HTTP: &plan.KeyValueAPI{
		Get: &plan.APIRequest{Path: "/range", Body: "{key.base64}", Found: "kvs", Field: "kvs.0.value", Base64: true},
		Put: &plan.APIRequest{Path: "/{key.number}"},
		CAS: &plan.APIRequest{Path: "/{key}?was={expect.base64}", Applied: "succeeded"},
	}}
)

const (
	foundV1   = `200|ETag: "1"|v1`
	foundV3   = `200|ETag: "3"|v3`
	noSuchKey = "404||<Error><Code>NoSuchKey</Code></Error>"
	noBucket  = "404||<Error><Code>NoSuchBucket</Code></Error>"
	injected  = "|" + plan.InjectedHeader + ": f1|"
)

func TestOperationsReportOnlyWhatTheRepliesProve(t *testing.T) {
	both := []plan.ClientAPI{s3API, etagAPI}
	couch := []plan.ClientAPI{couchAPI}
	etcd := []plan.ClientAPI{etcdAPI}
	for _, c := range []struct {
		apis    []plan.ClientAPI
		op      history.Request
		replies []string // exactly one request is expected for each
		want    string
		request string // one of the requests
	}{
		{both, get, []string{foundV1}, "ok v1", "GET /b/k1"},
		{both, get, []string{noSuchKey}, "ok", ""},
		{both, get, []string{"500"}, "fail", ""},
		{both, get, []string{"404" + injected}, "fail", ""},
		{both, get, []string{"200" + injected}, "fail", ""},
		{both, get, []string{"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nv1"}, "unknown", ""},
		{both, get, []string{"HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.0 200 OK\r\n\r\nv1"}, "ok v1", ""},
		{both, put, []string{"200"}, "ok", "PUT /b/k1 v2"},
		{both, put, []string{"202"}, "unknown", ""},
		{both, put, []string{"307|Location: /other"}, "unknown", ""},
		{both, put, []string{"404"}, "unknown", ""},
		{both, put, []string{"412"}, "unknown", ""},
		{both, put, []string{"503"}, "unknown", ""},
		{both, put, []string{"reset"}, "unknown", ""},
		{both, put, []string{"200" + injected}, "unknown", ""},
		{both, remove, []string{"204"}, "ok", "DELETE /b/k1"},
		{both, remove, []string{noSuchKey}, "ok", ""},
		{both, swap, []string{foundV1, "200"}, "ok swapped v1", `PUT /b/k1 "1" v2`},
		{both, swap, []string{foundV3}, "ok v3", ""},
		{both, swap, []string{noSuchKey}, "ok", ""},
		{both, swap, []string{"reset"}, "fail", ""},
		{both, swap, []string{"200||v1"}, "fail unreadable", ""},
		{both, swap, []string{foundV1, "412", foundV3}, "ok v3", ""},
		{both, swap, []string{foundV1, "HTTP/1.1 412 X\r\nContent-Length: 0\r\n\r\n", foundV3}, "ok v3", ""},
		{both, swap, []string{foundV1, noSuchKey, noSuchKey}, "ok", ""},
		{both, swap, []string{foundV1, "412", foundV1}, "fail aborted", ""},
		{both, swap, []string{foundV1, "412", "500"}, "fail aborted", ""},
		{both, swap, []string{foundV1, "412" + injected}, "unknown", ""},
		{both, swap, []string{foundV1, "409"}, "unknown", ""},
		{both, swap, []string{foundV1, "reset"}, "unknown", ""},
		{both, create, []string{"200"}, "ok swapped", "PUT /b/k1 * v2"},
		{both, create, []string{"412", foundV3}, "ok v3", ""},
		{both, create, []string{"412", noSuchKey}, "fail aborted", ""},
		{both, history.Request{Kind: history.Append, Key: "k1", Value: "+a1"}, nil, "fail", ""},

		{both[:1], get, []string{noBucket}, "fail", ""},
		{both[:1], get, []string{"404||404 page not found"}, "fail", ""},
		{both[:1], remove, []string{noBucket}, "unknown", ""},
		{both[:1], put, []string{"200||<Error><Code>InternalError</Code></Error>"}, "unknown", ""},
		{both[1:], get, []string{"200||not the leader: ask n2"}, "fail", ""},
		{both[1:], put, []string{"429"}, "fail", ""},

		{couch, put, []string{"404", "201"}, "ok", `PUT /k1 {"v":"v2"}`},
		{couch, put, []string{`200||{"v":"v1","_rev":"1-a"}`, "409"}, "fail aborted", `PUT /k1 1-a {"v":"v2"}`},
		{couch, put, []string{"reset"}, "fail", ""},
		{couch, remove, []string{`200||{"v":"v1","_rev":"1+a"}`, "200"}, "ok", "DELETE /k1?rev=1%2Ba"},
		{couch, remove, []string{"404"}, "fail aborted", ""},
		{couch, get, []string{`200||{"value":"v1"}`}, "fail unreadable", ""},

		{etcd, get, []string{`200||{"kvs":[{"value":"djE="}]}`}, "ok v1", "POST /range azE="},
		{etcd, get, []string{"200||{}"}, "ok", ""},
		{etcd, get, []string{"200||<html>"}, "fail unreadable", ""},
		{etcd, put, []string{"200"}, "ok", "PUT /1 v2"},
		{etcd, swap, []string{`200||{"succeeded":true}`}, "ok swapped v1", "PUT /k1?was=djE%3D v2"},
		{etcd, swap, []string{"200||{}", `200||{"kvs":[{"value":"djM="}]}`}, "ok v3", ""},
		{etcd, swap, []string{"200||{}", `200||{"kvs":[{"value":"djI="}]}`}, "unknown unreadable", ""},
		{etcd, swap, []string{"200||{}", "500"}, "unknown", ""},
		{etcd, swap, []string{`200||{"succeeded":false}`, "500"}, "fail aborted", ""},
	} {
		for _, api := range c.apis {
			store := &scriptedStore{replies: c.replies}
			got := store.do(t, api, 0, c.op)
			if got != c.want || len(store.requests) != len(c.replies) ||
				(c.request != "" && !slices.Contains(store.requests, c.request)) {
				t.Errorf("%s of %s with the replies %q: %s after %q; want %s, and the request %q",
					c.op.Kind, api.Name(), c.replies, got, store.requests, c.want, c.request)
			}
		}
	}
}

func TestCASExposesAStoreThatAcceptsAReplacedVersion(t *testing.T) {
	for _, c := range [][3]string{
		{foundV3, "412", "ok v3"},
		{foundV3, "200", "ok swapped v3"},
		{`200|ETag: "1"|v3`, "200", "ok v3"}, // The store's versions have started again, so none is outdated.
	} {
		store := &scriptedStore{replies: []string{foundV1, "200", c[0], c[1]}}
		if got := store.do(t, etagAPI, 0, swap, swap); got != c[2] {
			t.Errorf("%q: %s after %q", c, got, store.requests)
		}
	}
}

func TestCASReportsNoMismatchFromAReadThatMayBeStale(t *testing.T) {
	for _, replies := range [][]string{{foundV3}, {foundV1, "412", foundV3}} {
		store := &scriptedStore{replies: replies, staleReads: true}
		if got := store.do(t, etagAPI, 0, swap); got != "fail aborted" {
			t.Errorf("%q: %s", replies, got)
		}
	}
}

func TestS3CreatesALostBucketAgainOnlyAfterADelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &scriptedStore{replies: []string{noBucket, foundV1, noBucket}}
		store.do(t, s3API, lostSetupDelay/2, get, get, get, get, get)
		if i := slices.Index(store.requests, "PUT /b"); i != 5 {
			t.Errorf("requests %q; want the bucket's creation after the fifth read", store.requests)
		}
		if auth := store.header.Get("Authorization"); !strings.HasPrefix(auth, "AWS4-HMAC-SHA256 Credential=key-id/") ||
			!strings.Contains(auth, "/us-east-1/s3/") {
			t.Errorf("Authorization: %s", auth)
		}
	})
}

func TestPrepareNamesWhatTheScenarioMustChange(t *testing.T) {
	withSetup := plan.ClientAPI{HTTP: &plan.KeyValueAPI{Setup: &plan.APIRequest{Path: "/db"}}}
	for _, c := range []struct {
		api     plan.ClientAPI
		replies []string
		want    string // a part of the error, or else the last request
	}{
		{s3API, []string{"503", "503", noBucket, "200", noSuchKey}, "GET /b/" + unwrittenKey},
		{s3API, []string{"403||<Error><Code>SignatureDoesNotMatch</Code></Error>"}, "correct target.auth.user"},
		{s3API, []string{"403||<Error><Code>AccessDenied</Code></Error>"}, "may create and write the bucket b"},
		{
			s3API,
			[]string{"400||<Error><Code>AuthorizationHeaderMalformed</Code><Region>garage</Region></Error>"},
			"write client: {s3: {region: garage}}",
		},
		{s3API, []string{"503"}, "/b"}, // The preflight reports a store that does not serve.
		{withSetup, []string{"500", "412"}, "PUT /db"},
		{withSetup, []string{"405"}, "client.http.setup: HTTP 405"},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := &scriptedStore{replies: c.replies}
			_, err := Prepare(t.Context(), store.cluster(c.api), &plan.Plan{}, PrepareOptions{SkipPreflight: true})
			got := store.requests[len(store.requests)-1]
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("%q: %s; want %s", c.replies, got, c.want)
			}
		})
	}
}

func TestLoginMayReachTheOtherNodesLate(t *testing.T) {
	const denied = "403||<Error><Code>AccessDenied</Code></Error>"
	const absent = "404||<Error><Code>NoSuchKey</Code></Error>"
	for refusedFor, wantRefusal := range map[time.Duration]bool{10 * time.Second: false, time.Minute: true} {
		synctest.Test(t, func(t *testing.T) {
			refusals := slices.Repeat([]string{denied}, int(refusedFor/prepareInterval))
			store := &scriptedStore{replies: slices.Concat([]string{absent}, refusals, []string{absent})}
			to := store.cluster(s3API)
			to.Endpoints = append(to.Endpoints, to.Endpoints[0])
			_, err := Prepare(t.Context(), to, &plan.Plan{}, PrepareOptions{SkipPreflight: true})
			if (err != nil) != wantRefusal {
				t.Errorf("refused for %v: %v", refusedFor, err)
			}
		})
	}
}

// Whatever a version contains, the server must receive it unchanged, and it must not change the rest of the request.
func FuzzVersionIsEscaped(f *testing.F) {
	f.Add(`W/"a+b/c=" &x#{key}%`)
	f.Fuzz(func(t *testing.T, version string) {
		req, err := newRequest(plan.APIRequest{Method: "PUT", Path: "/{key}?rev={version}&{{key}}"}, "n1",
			step{key: "k1", version: version})
		if err != nil || req.URL.Path != "/k1" || req.URL.Query().Get("rev") != version ||
			!req.URL.Query().Has("{key}") {
			t.Errorf("%q: %v, %v", version, req, err)
		}
	})
}
