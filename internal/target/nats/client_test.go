package nats

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/history"
	"brownout/internal/workload"
)

// A fakeServer returns a NATS server's reply to a message. Three replies are special: "" sends nothing, "hang up"
// closes the connection, and "nobody" sends the status "no responders".
type fakeServer func(subject string) string

// dialFakeServers returns a client that reaches the servers without sockets, so that it works with synctest.
func dialFakeServers(t *testing.T, to workload.Cluster, servers ...fakeServer) workload.Client {
	t.Helper()
	var addrs []string
	for i := range servers {
		addrs = append(addrs, fmt.Sprintf("n%d:4222", i+1))
	}
	to.Connect = func(_ context.Context, _, addr string) (net.Conn, error) {
		clientEnd, serverEnd := net.Pipe()
		go serveFakeConn(serverEnd, servers[slices.Index(addrs, addr)])
		return clientEnd, nil
	}
	return dial(t, to, addrs...)
}

func serveFakeConn(conn net.Conn, answer fakeServer) {
	defer conn.Close()
	fmt.Fprint(conn, "INFO {}\r\n")
	in := bufio.NewReader(conn)
	for {
		line, err := in.ReadString('\n')
		f := strings.Fields(line)
		switch {
		case err != nil || len(f) == 0:
			return
		case f[0] == "PING":
			fmt.Fprint(conn, "PONG\r\n")
		case f[0] == "PUB" || f[0] == "HPUB":
			size, _ := strconv.Atoi(f[len(f)-1])
			if _, err := io.CopyN(io.Discard, in, int64(size)+2); err != nil {
				return
			}
			switch text := answer(f[1]); text {
			case "":
			case "hang up":
				return
			case "nobody":
				fmt.Fprintf(conn, "HMSG %s 1 16 16\r\nNATS/1.0 503\r\n\r\n\r\n", f[2])
			default:
				fmt.Fprintf(conn, "MSG %s 1 %d\r\n%s\r\n", f[2], len(text), text)
			}
		}
	}
}

func dial(t *testing.T, to workload.Cluster, addrs ...string) workload.Client {
	t.Helper()
	for i, a := range addrs {
		to.Endpoints = append(to.Endpoints, workload.Endpoint{Node: "n" + strconv.Itoa(i+1), Addr: a})
	}
	c, err := NewDialer().Dial(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func doWithTimeout(t *testing.T, c workload.Client, timeout time.Duration, req history.Request) history.Reply {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	rep := c.Do(ctx, req)
	if (rep.Outcome == history.OK) != (rep.Err == nil) {
		t.Errorf("%s: outcome %s with error %v", req.Kind, rep.Outcome, rep.Err)
	}
	return rep
}

func stringPtr(s string) *string { return &s }

var (
	putRequest    = history.Request{Kind: history.Put, Key: "k", Value: "v"}
	getRequest    = history.Request{Kind: history.Get, Key: "k"}
	casRequest    = history.Request{Kind: history.CAS, Key: "k", Expect: "v", Value: "w"}
	appendRequest = history.Request{Kind: history.Append, Key: "k", Value: "+a1"}
)

func errorResponse(code int) string {
	return fmt.Sprintf(`{"error":{"code":400,"err_code":%d,"description":"no"},"stream":"KV_brownout","seq":0}`, code)
}

// Each server reply must yield the right outcome, and the client may retry only if the request was not applied.
func TestClientClassifiesServerReplies(t *testing.T) {
	const found = `{"message":{"seq":4,"data":"dg=="}}` // the data is "v" in base64
	// No retry begins exactly at this deadline, where it could be either sent or not.
	const timeout = 2*time.Second + time.Nanosecond
	for _, tt := range []struct {
		name      string
		req       history.Request
		got, done string // the server's replies to a get and to a put
		want      history.Outcome
		again     bool // whether the client should retry
	}{
		{"acknowledged", putRequest, "", `{"stream":"KV_brownout","seq":5}`, history.OK, false},
		{"the bucket has no leader", putRequest, "", "nobody", history.Fail, true},
		{"refused before it was proposed", putRequest, "", errorResponse(10008), history.Fail, true},
		{"too large", putRequest, "", errorResponse(10054), history.Fail, false},
		{"the store failed", putRequest, "", errorResponse(10077), history.Unknown, false},
		{"no acknowledgement", putRequest, "", `{"stream":"KV_brownout"}`, history.Unknown, false},
		{"no JSON", putRequest, "", "+OK", history.Unknown, false},
		{"no reply", putRequest, "", "", history.Unknown, false},
		{"connection closed", putRequest, "", "hang up", history.Unknown, false},
		{"read without a leader", getRequest, "nobody", "", history.Fail, true},
		{"no consumer to pull from", history.Request{Kind: history.Dequeue, Key: "k", Data: `{"max":1}`}, "", "nobody", history.Fail, true},
		{"swapped", casRequest, found, `{"seq":5}`, history.OK, false},
		{"compare-and-swap retried after a concurrent write", casRequest, found, "once " + errorResponse(10071), history.OK, true},
		{"compare-and-swap without a reply", casRequest, found, "", history.Unknown, false},
		{"append whose initial read fails", appendRequest, "hang up", "", history.Fail, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var mu sync.Mutex
				n := 0
				c := dialFakeServers(t, workload.Cluster{}, func(subject string) string {
					mu.Lock()
					defer mu.Unlock()
					if subject == apiStreamInfo || (subject == apiConsumerInfo+"k" && n < 4) {
						return "{}"
					}
					n++
					if n > 4 { // End the retries here, because the deadline could end them in the middle of an attempt.
						return errorResponse(10054)
					}
					if subject == apiGet {
						return tt.got
					}
					if first, ok := strings.CutPrefix(tt.done, "once "); ok {
						if n > 2 {
							return `{"seq":5}`
						}
						return first
					}
					return tt.done
				})
				rep := doWithTimeout(t, c, timeout, tt.req)
				mu.Lock()
				defer mu.Unlock()
				if rep.Outcome != tt.want || n > 2 != tt.again {
					t.Errorf("outcome %s after %d requests (%v), want %s", rep.Outcome, n, rep.Err, tt.want)
				}
			})
		})
	}
}

func TestClientSendsFirstRequestToLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		follower := func(subject string) string {
			if subject == apiStreamInfo {
				return `{"cluster":{"leader":"n2"}}`
			}
			return `{"seq":5}`
		}
		leader := func(string) string { return `{"seq":5}` }

		c := dialFakeServers(t, workload.Cluster{Routing: "leader"}, follower, leader)
		if rep := doWithTimeout(t, c, time.Second, putRequest); rep.Node != "n2" {
			t.Errorf("%+v", rep)
		}
	})
}

func TestClientDoesNotRepeatARejectedWriteThatWasApplied(t *testing.T) {
	for _, tt := range []struct {
		name       string
		req        history.Request
		afterwards string // the key's value after the first write; "" if the read after that write fails
		wantWrites int32
		want       history.Outcome
	}{
		{"the append was applied", appendRequest, "v+a1", 1, history.Fail},
		{"the append was applied before another one", appendRequest, "v+a1+a2", 1, history.Fail},
		{"only an append with a similar element was applied", appendRequest, "v+a12", 2, history.OK},
		{"the compare-and-swap was applied", casRequest, "w", 1, history.Fail},
		{"another value was written", casRequest, "x", 1, history.OK},
		{"the next read fails", appendRequest, "", 1, history.Fail},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var writes, reads atomic.Int32
				c := dialFakeServers(t, workload.Cluster{}, func(subject string) string {
					switch {
					case subject == apiStreamInfo:
						return "{}"
					case subject == apiGet && reads.Add(1) == 2 && tt.afterwards == "":
						return "nobody"
					case subject == apiGet && writes.Load() == 0:
						return `{"message":{"seq":4,"data":"dg=="}}`
					case subject == apiGet:
						data := base64.StdEncoding.EncodeToString([]byte(tt.afterwards))
						return fmt.Sprintf(`{"message":{"seq":5,"data":%q}}`, data)
					case writes.Add(1) == 1:
						return errorResponse(10071)
					}
					return `{"seq":6}`
				})
				got := doWithTimeout(t, c, 2*time.Second, tt.req)
				if got.Outcome != tt.want || writes.Load() != tt.wantWrites {
					t.Errorf("%s after %d writes (%v), want %s after %d", got.Outcome, writes.Load(), got.Err, tt.want,
						tt.wantWrites)
				}
			})
		})
	}
}
