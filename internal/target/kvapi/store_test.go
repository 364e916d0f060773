package kvapi

import (
	"bufio"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/workload"
)

// A fakeStore is a key-value store with ETags that also speaks enough of S3. It serves one request at a time.
type fakeStore struct {
	quirks  string // names separated by spaces
	objects map[string]object
	cache   map[string]reply
	// override replaces the reply to a request, which then has no effect, unless it returns the status 0.
	override func(*http.Request) reply
}

type object struct {
	value     string
	writes    int
	createdAt time.Time
}

type reply struct {
	status     int
	body, etag string
}

func newFakeStore(quirks string) *fakeStore {
	return &fakeStore{
		quirks: quirks, objects: map[string]object{}, cache: map[string]reply{},
		override: func(*http.Request) reply { return reply{} },
	}
}

func (s *fakeStore) has(quirk string) bool { return slices.Contains(strings.Fields(s.quirks), quirk) }

// prepare runs the preflight for a load with the given operations, and returns the cluster for its clients.
func (s *fakeStore) prepare(t *testing.T, api plan.ClientAPI, kinds string) (workload.Cluster, error) {
	to := workload.Cluster{
		Endpoints: []workload.Endpoint{{Node: "n1", Addr: "n1:80"}, {Node: "n2", Addr: "n2:80"}},
		Options:   Options(api, false),
		Connect: func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			go s.serve(server)
			return client, nil
		},
	}
	load := plan.Load{ValueSize: 32, RemovesKeys: true, CreatesKeys: true}
	for kind := range strings.FieldsSeq(kinds) {
		load.Mix = append(load.Mix, plan.Share{Kind: kind})
	}

	if s.has("large") {
		load.ValueSize = 1024
	}

	profile, err := Prepare(t.Context(), to, &plan.Plan{Load: load}, PrepareOptions{IsLeaderFirst: s.has("leader")})
	to.Options = profile.AddTo(to.Options)
	return to, err
}

// start runs the preflight, and returns a function that sends each operation with a new client of one load.
func (s *fakeStore) start(t *testing.T, api plan.ClientAPI, isFinal bool) func(history.Request) history.Reply {
	to, err := s.prepare(t, api, allKinds)
	if err != nil {
		t.Fatal(err)
	}
	to.OutsideLoad = isFinal

	dialer := NewDialer()
	return func(req history.Request) history.Reply {
		time.Sleep(time.Millisecond)
		c, err := dialer.Dial(t.Context(), to)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		return c.Do(t.Context(), req)
	}
}

func (s *fakeStore) serve(conn net.Conn) {
	defer conn.Close()
	for in := bufio.NewReader(conn); ; {
		req, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		body, _ := io.ReadAll(req.Body)

		key := path.Base(req.URL.Path)
		r := s.override(req)
		if r.status == 0 && req.Method == http.MethodGet {
			if s.cache[key].status == 0 || !s.has("cache") {
				s.cache[key] = s.read(key)
			}
			r = s.cache[key]
		} else if r.status == 0 {
			r = s.write(req, key, string(body))
		}
		if s.has("no-length") {
			fmt.Fprintf(conn, "HTTP/1.0 %d X\r\n\r\n%s", r.status, r.body)
			return
		}
		fmt.Fprintf(conn, "HTTP/1.1 %d X\r\nETag: %s\r\nContent-Length: %d\r\n\r\n%s", r.status, r.etag, len(r.body), r.body)
	}
}

func (s *fakeStore) etag(o object) string {
	if s.has("counter") {
		return fmt.Sprint(o.writes)
	}
	return fmt.Sprint(crc32.ChecksumIEEE([]byte(o.value)), "-", o.writes)
}

func (s *fakeStore) read(key string) reply {
	switch o, found := s.objects[key]; {
	case s.has("json"):
		hash, _, _ := strings.Cut(s.etag(o), "-")
		return reply{status: 200, body: fmt.Sprintf(`{%q: %q, "hash": %s, "n": %d}`, key, o.value, hash, o.writes)}
	case !found && !s.has("empty"), s.has("lag") && time.Since(o.createdAt) < 700*time.Millisecond:
		return reply{status: 404}
	case s.has("line"):
		return reply{200, o.value + "\r\n", s.etag(o)}
	case s.has("weak"):
		return reply{200, o.value, "W/" + s.etag(o)}
	default:
		return reply{200, o.value, s.etag(o)}
	}
}

func (s *fakeStore) write(req *http.Request, key, value string) reply {
	o, found := s.objects[key]
	version := req.Header.Get("If-Match")
	isOutdated := version != "" && (version != s.etag(o) || s.has("refuses")) && !s.has("ignores")
	isTaken := req.Header.Get("If-None-Match") != "" && found && !s.has("recreates")
	if !found {
		o.createdAt = time.Now()
	}

	switch {
	case s.has("follower") && req.Host == "n1:80" && key != "b":
		return reply{status: 307}
	case isOutdated && s.has("polite"):
		return reply{status: 200, body: `{"result": "conflict"}`}
	case isOutdated, isTaken:
		return reply{status: 412}
	case req.Method != http.MethodDelete:
		s.objects[key] = object{value, o.writes + 1, o.createdAt}
	case !s.has("keeps"):
		delete(s.objects, key)
	}

	if s.has("standby") {
		return reply{status: 200, body: `{"result": "saved by the standby"}`}
	}
	return reply{status: 200, body: `{"result": "saved"}`}
}
