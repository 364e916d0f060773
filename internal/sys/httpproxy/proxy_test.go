package httpproxy

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// testTimeout only ends a test that would otherwise hang.
const testTimeout = 30 * time.Second

// A fixture is a proxy on the loopback interface, with the listener of its callee.
type fixture struct {
	*Proxy
	addr   string
	callee net.Listener
}

func startProxy(t *testing.T) fixture {
	t.Helper()
	listen := func() net.Listener {
		l, err := net.Listen("tcp4", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		return l
	}
	front, callee := listen(), listen()
	p := Serve(front, Config{
		NameOf: func(netip.Addr) string { return "web" },
		Dial: func(context.Context, netip.AddrPort, netip.AddrPort) (net.Conn, error) {
			return net.Dial("tcp4", callee.Addr().String())
		},
	})
	t.Cleanup(func() { p.Close() })
	return fixture{p, front.Addr().String(), callee}
}

// inject makes r, for the requests to one path, the proxy's only rule.
func (f fixture) inject(protocol Protocol, path string, action Action, r Rule) RuleID {
	port := int(netip.MustParseAddrPort(f.addr).Port())
	r.RuleID = RuleID{Match{Caller: "web", Port: port, Protocol: protocol, Path: path}, action}
	r.Percent = 100
	f.SetRules("web", []Rule{r})
	return r.RuleID
}

// awaitCounts waits until a rule has hit the given number of requests, of which waiting still wait.
func (f fixture) awaitCounts(t *testing.T, id RuleID, hit, waiting int) {
	t.Helper()
	for began := time.Now(); ; time.Sleep(time.Millisecond) {
		c := f.Counts(id, time.Time{})
		if c.Hit == hit && c.Waiting == waiting {
			return
		}
		if time.Since(began) > testTimeout {
			t.Fatalf("counts %+v, want %d hit and %d waiting", c, hit, waiting)
		}
	}
}

// A peer is the caller's or the callee's end of a connection through the proxy.
type peer struct {
	*net.TCPConn
	t *testing.T
}

func (f fixture) connect(t *testing.T) (caller, callee peer) {
	t.Helper()
	wrap := func(c net.Conn, err error) peer {
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		_ = c.SetDeadline(time.Now().Add(testTimeout))
		return peer{c.(*net.TCPConn), t}
	}
	return wrap(net.Dial("tcp4", f.addr)), wrap(f.callee.Accept())
}

func (p peer) send(text string) {
	p.t.Helper()
	if _, err := io.WriteString(p, text); err != nil {
		p.t.Fatal(err)
	}
}

func (p peer) expect(want string) {
	p.t.Helper()
	got := make([]byte, len(want))
	if n, err := io.ReadFull(p, got); string(got) != want {
		p.t.Fatalf("got %.200q (%v), want %.200q", got[:n], err, want)
	}
}

func (p peer) expectEnd(want error) {
	p.t.Helper()
	if n, err := p.Read(make([]byte, 1)); !errors.Is(err, want) {
		p.t.Fatalf("read %d bytes and %v, want %v", n, err, want)
	}
}

const (
	get     = "GET /other HTTP/1.1\r\nHost: a\r\n\r\n"
	pay     = "POST /pay HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nhi"
	ok      = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
	chunked = "Transfer-Encoding: chunked\r\n\r\n"
	// injected is the proxy's own error.
	injected = "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 20\r\nBrownout-Injected: true\r\n" +
		"Content-Type: text/plain\r\n\r\ninjected by brownout"
)

// Each step is sent by the caller (>) or the callee (<), and must arrive unchanged before the next one is sent.
func TestProxyForwardsEveryByteUnchangedAndAtOnce(t *testing.T) {
	for _, tt := range []struct {
		name     string
		steps    []string
		stayHTTP bool // whether a rule still applies afterwards
	}{
		{"odd spelling", []string{">GET /a//b HTTP/1.1\r\nhOST:  a \r\nZ: 1\r\nA: 2\r\n\r\n", "<" + ok}, true},
		{"pipelining", []string{">" + get + get, "<" + ok + ok}, true},
		{"HEAD", []string{">HEAD / HTTP/1.1\r\nHost: a\r\n\r\n", "<HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n"}, true},
		{"100 Continue", []string{
			">PUT / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n",
			"<HTTP/1.1 100 Continue\r\n\r\n", ">hi", "<" + ok,
		}, true},
		{"streams in both directions", []string{
			">PUT / HTTP/1.1\r\nHost: a\r\n" + chunked, ">4;ext\r\nab", "<HTTP/1.1 200 OK\r\n" + chunked,
			">cd\r\n", "<1\r\nx\r\n", ">0\r\nSum: 1\r\n\r\n", "<0\r\n\r\n",
		}, true},
		{"a large body", []string{
			">" + get, "<HTTP/1.1 200 OK\r\nContent-Length: 2000000\r\n\r\n" + strings.Repeat("x", 2e6),
		}, true},
		{"an empty line between requests", []string{">" + get + "\r\n" + get, "<" + ok + ok}, true},
		{"a refused upgrade", []string{">GET / HTTP/1.1\r\nHost: a\r\nUpgrade: h2c\r\n\r\n", "<" + ok}, true},
		{"WebSocket", []string{
			">GET / HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\n\r\n", "<HTTP/1.1 101 Switching Protocols\r\n\r\n",
			">GE", "<HT",
		}, false},
		{"a malformed request", []string{">GET / HTTP/1.1\r\nno colon\r\n\r\n", "<HTTP/1.1 400 No\r\n\r\n"}, false},
		{"a malformed reply", []string{">" + get, "<hello\r\n", ">" + get, "<again"}, false},
		{"a reply that ends with the connection", []string{">" + get, "<HTTP/1.0 200 OK\r\n\r\nab", "<cd"}, false},
		{"Redis", []string{">*1\r\n$4\r\nPING\r\n", "<+PONG\r\n"}, false},
		{"a server that speaks first", []string{"<J\x00\x00\x00\x0a8.0.36", ">A"}, false},
		{"TLS", []string{">\x16\x03\x01\x00", "<\x16\x03\x03"}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := startProxy(t)
			f.inject(HTTP, "/pay", Fail, Rule{Status: 503})
			caller, callee := f.connect(t)
			for _, step := range tt.steps {
				from, to := caller, callee
				if step[0] == '<' {
					from, to = callee, caller
				}
				go io.WriteString(from, step[1:])
				to.expect(step[1:])
			}
			if tt.stayHTTP {
				caller.send(pay)
				caller.expect(injected)
			}
			_ = caller.CloseWrite()
			callee.expectEnd(io.EOF)
			callee.Close()
			caller.expectEnd(io.EOF)
		})
	}
}

func TestProxyPassesOnAResetAsAReset(t *testing.T) {
	f := startProxy(t)
	for _, calleeResets := range []bool{true, false} {
		caller, callee := f.connect(t)
		caller.send(get)
		callee.expect(get)
		if calleeResets {
			caller, callee = callee, caller
		}
		resetConn(caller.TCPConn)
		callee.expectEnd(syscall.ECONNRESET)
	}
}

func TestInjectedErrorIsNotForwardedAndKeepsTheOrderOfReplies(t *testing.T) {
	f := startProxy(t)
	caller, callee := f.connect(t)
	caller.send(pay)
	callee.expect(pay)
	id := f.inject(HTTP, "/pay", Fail, Rule{Status: 503}) // the connection is open already
	caller.send(pay + get)
	callee.send(ok)
	callee.expect(get)
	callee.send(ok)
	caller.expect(ok + injected + ok)
	f.awaitCounts(t, id, 1, 0)
}

func TestInjectedErrorDoesNotWaitForAWithheldBody(t *testing.T) {
	f := startProxy(t)
	f.inject(HTTP, "/pay", Fail, Rule{Status: 503})
	caller, _ := f.connect(t)
	caller.send("PUT /pay HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n")
	if reply, err := io.ReadAll(caller); err != nil || !strings.HasPrefix(string(reply), "HTTP/1.1 503") {
		t.Errorf("got %q, %v", reply, err)
	}
}

func TestDelayedRequestArrivesEvenIfItsCallerHasGivenUp(t *testing.T) {
	const delay = 50 * time.Millisecond
	f := startProxy(t)
	id := f.inject(HTTP, "/pay", Delay, Rule{Delay: delay})
	caller, callee := f.connect(t)
	began := time.Now()
	caller.send(pay)
	caller.Close()
	callee.expect(pay)
	if took := time.Since(began); took < delay {
		t.Errorf("the request arrived after %v", took)
	}
	f.awaitCounts(t, id, 1, 0)
}

func TestLostReplyResetsTheCallerOnlyAfterTheCalleeHasReplied(t *testing.T) {
	f := startProxy(t)
	id := f.inject(HTTP, "/pay", ResetReply, Rule{})
	caller, callee := f.connect(t)
	caller.send(pay)
	callee.expect(pay)
	f.awaitCounts(t, id, 0, 0)
	callee.send(ok)
	caller.expectEnd(syscall.ECONNRESET)
	f.awaitCounts(t, id, 1, 0)
}

func TestLostStreamEndsWithAResetToo(t *testing.T) {
	t.Parallel()
	f := startProxy(t)
	f.inject(HTTP, "/pay", ResetReply, Rule{})
	caller, callee := f.connect(t)
	caller.send(pay)
	callee.expect(pay)
	callee.send("HTTP/1.1 200 OK\r\n" + chunked)
	caller.expectEnd(syscall.ECONNRESET)
}

func TestDroppedReplyLeavesTheCallerWaitingEvenAfterTheHeal(t *testing.T) {
	f := startProxy(t)
	id := f.inject(HTTP, "/pay", DropReply, Rule{})
	caller, callee := f.connect(t)
	caller.send(pay)
	callee.expect(pay)
	callee.send(ok)
	callee.Close()
	f.awaitCounts(t, id, 1, 1)
	f.SetRules("web", nil)
	if c := f.Counts(id, time.Now()); c.Waiting != 0 {
		t.Errorf("a later fault would count the earlier wait: %+v", c)
	}
	_ = caller.CloseWrite()
	caller.expectEnd(io.EOF)
	f.awaitCounts(t, id, 1, 0)
}

func TestReplyToARefusedUploadArrivesBeforeTheReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		caller, accepted := net.Pipe()
		callee, dialed := net.Pipe()
		p := &Proxy{calls: callLog{}, cfg: Config{
			NameOf: func(netip.Addr) string { return "web" },
			Dial:   func(context.Context, netip.AddrPort, netip.AddrPort) (net.Conn, error) { return dialed, nil },
		}}
		go p.newConnection(accepted).serve()

		_, _ = io.WriteString(caller, pay)
		synctest.Wait()
		_, _ = io.WriteString(callee, ok)
		callee.Close()
		synctest.Wait()
		go io.WriteString(caller, "more")
		synctest.Wait()

		if reply, _ := io.ReadAll(caller); string(reply) != ok {
			t.Errorf("got %q, want the callee's reply", reply)
		}
	})
}
