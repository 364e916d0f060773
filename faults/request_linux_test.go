package faults_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/sys/bpf"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/tcpdiag"
)

const (
	appPort            = 8080
	requestMeasureTime = 100 * time.Millisecond
)

var clientToFirstNode = faults.Site{Links: []faults.Link{{From: cluster.ClientName, To: "n1"}}}

// An app is an HTTP server in the network namespace of n1. It replies with the addresses of the connection.
type app struct {
	faults.Bench
	cluster  *cluster.Cluster
	listener net.Listener
	requests *atomic.Int64
}

func startApp(t *testing.T, change ...func(*cluster.Config)) app {
	t.Helper()
	c := startClusterWith(t, 1, nil, change...)
	needs.Supported(t, bpf.ProbeDivert())
	l, err := netns.Listen(t.Context(), c.Nodes()[0].NetNS(), "tcp", fmt.Sprint(":", appPort))
	if err != nil {
		t.Fatal(err)
	}
	a := app{Bench: faults.NewBench(faults.Bed{Cluster: c}), cluster: c, listener: l, requests: new(atomic.Int64)}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a.requests.Add(1)
		caller, _, _ := net.SplitHostPort(r.RemoteAddr)
		fmt.Fprint(w, caller, " > ", r.Context().Value(http.LocalAddrContextKey))
	})}
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	return a
}

func withProxy(c *cluster.Config) { c.ProxyPorts = map[string][]int{"n1": {appPort}} }

func (a app) dial(t *testing.T) (net.Conn, error) {
	conn, err := netns.Dial(t.Context(), a.cluster.ClientNetNS(), "tcp", a.cluster.Nodes()[0].Addr(appPort))
	if err == nil {
		t.Cleanup(func() { conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(waitTimeout))
	}
	return conn, err
}

// stopListening closes the port at once. After Close, it would stay open in a child process that a parallel test has
// just forked.
func (a app) stopListening(t *testing.T) {
	t.Helper()
	raw, err := a.listener.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}

	var shutdownErr error
	err = raw.Control(func(fd uintptr) { shutdownErr = syscall.Shutdown(int(fd), syscall.SHUT_RD) })
	if err := errors.Join(err, shutdownErr); err != nil {
		t.Fatal(err)
	}
}

func (a app) mustDial(t *testing.T) net.Conn {
	t.Helper()
	conn, err := a.dial(t)
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// fetch returns the body of the reply to a GET request, or else its error.
func fetch(conn net.Conn, path string) string {
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: n1\r\n\r\n", path)
	reply, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err.Error()
	}
	body, _ := io.ReadAll(reply.Body)
	return string(body)
}

const usualAddresses = "10.77.0.2 > 10.77.0.1:8080"

func expectReply(t *testing.T, conn net.Conn, path, want string) {
	t.Helper()
	if got := fetch(conn, path); got != want {
		t.Errorf("GET %s: %q, want %q", path, got, want)
	}
}

func TestLiveRequestFaultsThatDifferFromTheRequestAreNotVerified(t *testing.T) {
	t.Parallel()
	a := startApp(t, withProxy)
	for _, tt := range []struct {
		name, kind          string
		requested, injected faults.Dose
	}{
		{"no fault", "http.lose_reply", faults.Dose{}, nil},
		{"much shorter delay", "http.delay", faults.Dose{"add_ns": 30_000 * ms}, faults.Dose{"add_ns": 50 * ms}},
		{"half the percentage", "http.error", faults.Dose{"percent": 10.0}, faults.Dose{"percent": 5.0}},
		{"another code", "grpc.error", faults.Dose{"code": "aborted"}, faults.Dose{"code": "internal"}},
		{"another path", "http.error", faults.Dose{"path": "/a"}, faults.Dose{"path": "/b"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.requested["port"] = int64(appPort)
			m := newMeterWithBaseline(t.Context(), t, a.Bench, tt.kind, clientToFirstNode, tt.requested)
			if tt.injected != nil {
				tt.injected["port"] = int64(appPort)
				defer injectAt(t, a.Bench, tt.kind, clientToFirstNode, tt.injected)()
			}
			if r := awaitMeasureResult(t, m, tt.requested, requestMeasureTime, measureResult.isConclusive); r.Yes {
				t.Errorf("verified: %s", r.Why)
			}
		})
	}
}

func TestLiveRequestFaultIsVerifiedOnlyOnceItHitsTheApplication(t *testing.T) {
	t.Parallel()
	a := startApp(t, withProxy)
	a.Played = true
	conn := a.mustDial(t)
	expectReply(t, conn, "/pay", usualAddresses)
	d := faults.Dose{"port": int64(appPort), "path": "/pay"}
	m := newMeterWithBaseline(t.Context(), t, a.Bench, "http.error", clientToFirstNode, d)
	heal := injectAt(t, a.Bench, "http.error", clientToFirstNode, d)
	awaitNoEffect(t, m, d, "sent no request to port 8080")
	expectReply(t, conn, "/items/7", usualAddresses)
	awaitNoEffect(t, m, d, "the callers sent GET /items/*")
	fmt.Fprint(a.mustDial(t), "\x16\x03\x01")
	r := awaitMeasureResult(t, m, d, requestMeasureTime,
		func(r measureResult) bool { return run.CauseOf(r.Values) == run.CauseEncrypted })
	if r.Yes || !strings.Contains(r.Why, "n1:8080 speaks TLS") {
		t.Errorf("verified %t: %s", r.Yes, r.Why)
	}
	expectReply(t, conn, "/pay", "injected by brownout")
	if r = awaitMeasureResult(t, m, d, requestMeasureTime, hasYesVerdict); r.Values[run.RequestsHitKey] != 1 {
		t.Errorf("measured %v, want one hit", r.Values)
	}
	heal()
	expectReply(t, conn, "/pay", usualAddresses)
	a.stopListening(t)
	if _, err := a.dial(t); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("connecting to a closed port behind the proxy: %v", err)
	}
}

func TestLiveUnplannedRequestFaultResetsConnectionsThatWouldEscapeIt(t *testing.T) {
	t.Parallel()
	a := startApp(t)
	conn := a.mustDial(t)
	expectReply(t, conn, "/", usualAddresses)
	defer injectAt(t, a.Bench, "http.error", clientToFirstNode, faults.Dose{"port": int64(appPort)})()
	if got := fetch(conn, "/"); got == usualAddresses {
		t.Error("an open connection escaped the fault")
	}
	expectReply(t, a.mustDial(t), "/", "injected by brownout")
}

func TestLiveClusterListsTheCallsOnAllPorts(t *testing.T) {
	t.Parallel()
	a := startApp(t, func(c *cluster.Config) { c.ProxyAllPorts = true })
	conn := a.mustDial(t)
	expectReply(t, conn, "/ready", usualAddresses)
	a.cluster.ForgetCalls()
	expectReply(t, conn, "/items/7", usualAddresses)
	expectReply(t, conn, "/items/8", usualAddresses)
	want := run.Call{From: "client", To: "n1", Port: appPort, Protocol: "http", Method: "GET", Path: "/items/*", Count: 2}
	if got := a.cluster.Calls(); len(got) != 1 || got[0] != want {
		t.Errorf("calls %+v, want %+v", got, want)
	}
	diag, err := tcpdiag.Open(a.cluster.Nodes()[0].NetNS())
	needs.Supported(t, err)
	defer diag.Close()
	if addrs, err := diag.ListeningAddrs(); err != nil || slices.Contains(addrs, netns.ProxyAddr) {
		t.Errorf("the proxy passes for a port of the node: %v, %v", addrs, err)
	}
}
