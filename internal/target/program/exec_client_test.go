package program

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/workload"
)

// newShellScriptClient returns a client whose program is a shell script.
func newShellScriptClient(t *testing.T, script string) workload.Client {
	t.Helper()
	needs.Host(t, needs.Program("sh"))
	argv, err := json.Marshal([]string{"sh", "-c", script})
	if err != nil {
		t.Fatal(err)
	}
	c, err := NewDialer().Dial(t.Context(), workload.Cluster{
		Endpoints: []workload.Endpoint{{Node: "n1", Addr: "10.77.0.1:7000"}, {Node: "n2", Addr: "10.77.0.2:7000"}},
		Options:   map[string]string{argvOption: string(argv)}, Routing: "leader",
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func TestClientProgramOutputDeterminesOutcome(t *testing.T) {
	t.Parallel()
	const hello = `read x; echo '{"outcome":"ok"}'; `
	v7 := "v7"
	for _, tt := range []struct {
		name, script string
		want         history.Reply
		why          string // a part of the expected error message
	}{
		{"successful reply", `while read x; do echo '{"outcome":"ok","result":"v7"}'; done`, history.Reply{Outcome: history.OK, Found: &v7, Node: "n1"}, ""},
		{"unknown", `while read x; do echo '{"outcome":"unknown","error":"lost it"}'; done`, history.Reply{Outcome: history.Unknown, Node: "n1"}, "lost it"},
		{"redirect to the leader", hello + `while read x; do case $x in *n2*) echo '{"outcome":"ok"}';; *) echo '{"outcome":"fail","leader":"n2"}';; esac; done`, history.Reply{Outcome: history.OK, Node: "n2"}, ""},
		{"program exits", hello + `read x; echo 'no such table' >&2; exit 3`, history.Reply{Outcome: history.Unknown, Node: "n1"}, "exit status 3: no such table"},
		{
			"output that is not JSON", hello + `read x; echo hello; read x`,
			history.Reply{Outcome: history.Unknown, Node: "n1"},
			`"hello", which is not a JSON object`,
		},
		{
			"invalid outcome", hello + `read x; echo '{"outcome":"done"}'; read x`,
			history.Reply{Outcome: history.Unknown, Node: "n1"},
			`outcome "done"; want ok, fail or unknown`,
		},
		{
			"a stack trace", hello + `read x; printf 'TypeError: x\n    at f\n\nNode.js v20\n' >&2; exit 1`,
			history.Reply{Outcome: history.Unknown, Node: "n1"},
			"TypeError: x Node.js v20",
		},
		{"no reply", hello + `read x; read x`, history.Reply{Outcome: history.Unknown, Node: "n1"}, "no answer from n1"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newShellScriptClient(t, tt.script)
			if err := c.(workload.Warmer).Warm(t.Context()); err != nil && tt.want.Outcome == history.OK {
				t.Fatal(err)
			}
			timeout := time.Minute
			if tt.name == "no reply" {
				timeout = 2 * time.Second
			}
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			got := c.Do(ctx, history.Request{Kind: history.Get, Key: "k7"})
			if got.Outcome != tt.want.Outcome || got.Node != tt.want.Node ||
				(got.Found == nil) != (tt.want.Found == nil) || (got.Found != nil && *got.Found != *tt.want.Found) {
				t.Errorf("%+v, want %+v", got, tt.want)
			}
			if tt.why != "" && (got.Err == nil || !strings.Contains(got.Err.Error(), tt.why)) {
				t.Errorf("error %v, want %q", got.Err, tt.why)
			}
		})
	}
}

func TestJSONPayloadIsPassedToAndFromTheClientProgram(t *testing.T) {
	c := newShellScriptClient(t, `while read x; do echo '{"outcome":"ok","data": '"$x"'}'; done`)
	got := c.Do(t.Context(), history.Request{Kind: "add", Key: "k", Data: `{"element":7}`})
	if want := `{"op":"add","key":"k","data":{"element":7},`; !strings.HasPrefix(string(got.Data), want) {
		t.Errorf("%+v, want the request echoed as %s…", got, want)
	}
}

// After a request times out, the client must discard its late reply and not return it for the next request.
func TestLateReplyIsNotReturnedForNextRequest(t *testing.T) {
	t.Parallel()
	release := filepath.Join(t.TempDir(), "release")
	c := newShellScriptClient(t, `n=0; while read x; do n=$((n+1))
		while [ $n = 2 ] && [ ! -e `+release+` ]; do sleep 0.01; done
		echo '{"outcome":"ok","result":"'$n'"}'; done`)
	if err := c.(workload.Warmer).Warm(t.Context()); err != nil {
		t.Fatal(err)
	}
	get := func(timeout time.Duration) history.Reply {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		return c.Do(ctx, history.Request{Kind: history.Get, Key: "k"})
	}
	if got := get(2 * time.Second); got.Outcome != history.Unknown {
		t.Fatalf("a slow answer: %+v", got)
	}
	if err := os.WriteFile(release, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if got := get(time.Minute); got.Found == nil || *got.Found != "3" {
		t.Errorf("the next one: %+v, want the answer 3", got)
	}
}

func TestWarmupFailsIfClientProgramExitsWithoutReply(t *testing.T) {
	c := newShellScriptClient(t, `exec 1>&-; echo 'I need a terminal' >&2; exit 1`)
	err := c.(workload.Warmer).Warm(t.Context())
	if err == nil || !strings.Contains(err.Error(), "I need a terminal; its first request") {
		t.Errorf("%v", err)
	}
}

func TestClientProgramCanChooseTheNode(t *testing.T) {
	needs.Host(t, needs.Program("sh"))
	argv, _ := json.Marshal([]string{"sh", "-c", `while read x; do case "$BROWNOUT_ADDRS $x" in
		*'"put"'*) echo '{"outcome":"fail","leader":"n2","node":"n1"}';;
		'a:1,b:1 '*'"role":"follower","nodes":['*'"name":"pool"'*) echo '{"outcome":"ok","node":"p:2"}';;
		*) echo '{"outcome":"unknown"}';; esac; done`})
	c, err := NewDialer().Dial(t.Context(), workload.Cluster{
		Endpoints: []workload.Endpoint{{Node: "n1", Addr: "a:1"}, {Node: "n2", Addr: "b:1"}},
		Options:   map[string]string{argvOption: string(argv)}, Routing: workload.RouteByClient,
		Nodes: func() []workload.Node {
			return []workload.Node{
				{Name: "n1", Addr: "a:1", Role: "follower", Replica: true},
				{Name: "n2", Addr: "b:1", Role: "leader", Replica: true},
				{Name: "pool", Addr: "p:2"},
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got := c.Do(t.Context(), history.Request{Kind: history.Get}); got.Outcome != history.OK || got.Node != "pool" {
		t.Errorf("get: %+v, want ok from pool", got)
	}
	if got := c.Do(t.Context(), history.Request{Kind: history.Put}); got.Outcome != history.Fail || got.Node != "n1" {
		t.Errorf("put: %+v, want one failed attempt at n1", got)
	}
}

func TestIdleTimeDoesNotMakeAClientProgramHung(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &execClient{replies: make(chan []byte, 1), silentSince: time.Now().Add(-time.Hour)}

		c.awaitReply(t.Context(), time.Now().Add(time.Second), history.Request{})
		if c.isHung() {
			t.Error("hung after one timeout")
		}

		c.awaitReply(t.Context(), time.Now().Add(hangTimeout), history.Request{})
		if !c.isHung() {
			t.Errorf("not hung after %v without a reply", hangTimeout)
		}

		c.replies <- nil
		if c.isHung() {
			t.Error("hung although a late reply has arrived")
		}
	})
}
