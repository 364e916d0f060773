package httpproxy

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
)

const checkMethod = healthpb.Health_Check_FullMethodName

// A grpcFixture is gRPC's own health service and its client, with the proxy between them.
type grpcFixture struct {
	fixture
	server  *grpc.Server
	service *health.Server
	client  healthpb.HealthClient
	served  *atomic.Int64 // the number of unary calls that reached the service
	ctx     context.Context
}

func startGRPC(t *testing.T) grpcFixture {
	return connectGRPC(t, startProxy(t))
}

// startInMemoryGRPC is like startGRPC without sockets, for use with synctest.
func startInMemoryGRPC(t *testing.T) grpcFixture {
	f, front := startInMemoryProxy(t)
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return front.DialContext(ctx) }
	return connectGRPC(t, f, grpc.WithContextDialer(dial))
}

// startInMemoryProxy is like startProxy without sockets. It also returns the listener that callers dial.
func startInMemoryProxy(t *testing.T) (fixture, *bufconn.Listener) {
	const socketBuffer = 512 << 10 // synctest cannot wait for a writer that blocks while it holds a mutex
	front, callee := bufconn.Listen(socketBuffer), bufconn.Listen(socketBuffer)
	addr := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8080}
	p := Serve(addressedListener{front, addr}, Config{
		NameOf: func(netip.Addr) string { return "web" },
		Dial:   func(ctx context.Context, _, _ netip.AddrPort) (net.Conn, error) { return callee.DialContext(ctx) },
	})
	t.Cleanup(func() { p.Close() })
	return fixture{p, addr.String(), callee}, front
}

// An addressedListener gives its connections a local address, which the proxy needs to select rules.
type addressedListener struct {
	net.Listener
	addr net.Addr
}

func (l addressedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return addressedConn{conn, l.addr}, err
}

type addressedConn struct {
	net.Conn
	addr net.Addr
}

func (c addressedConn) LocalAddr() net.Addr { return c.addr }

// Read reports a passed deadline as a socket does.
func (c addressedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if os.IsTimeout(err) {
		err = os.ErrDeadlineExceeded
	}
	return n, err
}

func connectGRPC(t *testing.T, proxy fixture, options ...grpc.DialOption) grpcFixture {
	f := grpcFixture{fixture: proxy, service: health.NewServer(), served: new(atomic.Int64)}
	f.server = grpc.NewServer(grpc.UnaryInterceptor(
		func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			f.served.Add(1)
			return next(ctx, req)
		}))
	healthpb.RegisterHealthServer(f.server, f.service)
	go f.server.Serve(f.callee)
	t.Cleanup(f.server.Stop)

	options = append(options, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	conn, err := grpc.NewClient(f.addr, options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	f.client = healthpb.NewHealthClient(conn)
	var cancel context.CancelFunc
	f.ctx, cancel = context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	return f
}

func (f grpcFixture) check(ctx context.Context, service string) codes.Code {
	_, err := f.client.Check(ctx, &healthpb.HealthCheckRequest{Service: service})
	return status.Code(err)
}

// watch opens a stream, and returns a function that receives its next message.
func (f grpcFixture) watch(t *testing.T) (next func() codes.Code) {
	stream, err := f.client.Watch(f.ctx, &healthpb.HealthCheckRequest{})
	if err != nil {
		t.Fatal(err)
	}
	next = func() codes.Code {
		_, err := stream.Recv()
		return status.Code(err)
	}
	expectCode(t, "the first message", next(), codes.OK)
	return next
}

func expectCode(t *testing.T, what string, got, want codes.Code) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

func TestGRPCErrorHitsOneMethodOfAnOpenConnection(t *testing.T) {
	f := startGRPC(t)
	next := f.watch(t)
	expectCode(t, "a call", f.check(f.ctx, ""), codes.OK)
	expectCode(t, "the server's own error", f.check(f.ctx, "missing"), codes.NotFound)
	id := f.inject(GRPC, checkMethod, Fail, Rule{Status: int(codes.ResourceExhausted)})
	expectCode(t, "a matching call", f.check(f.ctx, ""), codes.ResourceExhausted)
	f.service.Shutdown()
	expectCode(t, "the stream of another method", next(), codes.OK)
	f.awaitCounts(t, id, 1, 0)
	if n := f.served.Load(); n != 2 {
		t.Errorf("the server got %d calls, want 2", n)
	}
	f.server.Stop()
	expectCode(t, "the stream of a server that has gone", next(), codes.Unavailable)
}

func TestGRPCCallReachesTheServerAlthoughItsCallerGetsNoReply(t *testing.T) {
	for _, tt := range []struct {
		action  Action
		waiting int
		want    codes.Code
	}{{DropReply, 1, codes.Canceled}, {Delay, 0, codes.Canceled}, {ResetReply, 0, codes.Unavailable}} {
		t.Run(string(tt.action), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := startInMemoryGRPC(t)
				id := f.inject(GRPC, checkMethod, tt.action, Rule{Delay: 200 * time.Millisecond})
				ctx, giveUp := context.WithCancel(f.ctx)
				defer giveUp()
				result := make(chan codes.Code, 1)
				go func() { result <- f.check(ctx, "") }()
				f.awaitCounts(t, id, 1, tt.waiting)
				if tt.want == codes.Canceled {
					giveUp()
				}
				expectCode(t, "the call", <-result, tt.want)

				f.awaitCounts(t, id, 1, 0)
				time.Sleep(finishTimeout)
				if n := f.served.Load(); n != 1 {
					t.Errorf("the server got %d calls, want 1", n)
				}
			})
		})
	}
}

func TestHTTP2RequestsAreHTTPAndNotGRPC(t *testing.T) {
	f := startProxy(t)
	go func() {
		if conn, err := f.callee.Accept(); err == nil {
			ServeConn(conn, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				w.Header().Set("Seen", r.Method+" "+r.RequestURI+" "+string(body))
				w.WriteHeader(http.StatusNoContent)
			}))
		}
	}()
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	client := &http.Client{Transport: &http.Transport{Protocols: &protocols}, Timeout: testTimeout}
	defer client.CloseIdleConnections()
	for _, tt := range []struct {
		rule     Protocol
		want     int
		wantSeen string
	}{{GRPC, http.StatusNoContent, "POST /pay?a=%2f hi"}, {HTTP, http.StatusTooManyRequests, ""}} {
		f.inject(tt.rule, "/pay", Fail, Rule{Status: http.StatusTooManyRequests})
		reply, err := client.Post("http://"+f.addr+"/pay?a=%2f", "text/plain", strings.NewReader("hi"))
		if err != nil {
			t.Fatal(err)
		}
		reply.Body.Close()
		if reply.StatusCode != tt.want || reply.Header.Get("Seen") != tt.wantSeen {
			t.Errorf("a rule for %s: status %d, and the server saw %q", tt.rule, reply.StatusCode, reply.Header["Seen"])
		}
	}
}
