package httpproxy

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// These tests run real clients and servers with and without the proxy, and compare how their calls end.

// concurrently makes n calls at once, and returns their outcomes.
func concurrently(n int, call func(i int) string) []string {
	outcomes := make([]string, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { outcomes[i] = call(i) })
	}
	wg.Wait()
	return outcomes
}

func expectSameOutcomes(t *testing.T, direct, proxied []string, want string) {
	t.Helper()
	if !strings.Contains(strings.Join(direct, "\n"), want) {
		t.Errorf("without the proxy, no call ended with %q: %q", want, direct)
	}
	if diff := cmp.Diff(direct, proxied); diff != "" {
		t.Errorf("-direct +proxied:\n%s", diff)
	}
}

// serveEcho is a gRPC handler that returns each message, and whose other behaviour depends on the method.
func serveEcho(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	stream.SetTrailer(metadata.Pairs("method", method))
	switch method {
	case "/s/Refuse":
		return status.Error(codes.NotFound, "trailers only")
	case "/s/Hang":
		<-stream.Context().Done()
		time.Sleep(time.Second)
		return nil
	}

	time.Sleep(50 * time.Millisecond)
	for message := new(wrapperspb.BytesValue); stream.RecvMsg(message) == nil; {
		_ = stream.SendMsg(message) // the client reports a missing message
	}
	return nil
}

// callEcho exchanges two messages in turn, closes its half of the stream, and describes the outcome.
func callEcho(ctx context.Context, conn *grpc.ClientConn, method string, size int) string {
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err != nil {
		return err.Error()
	}

	received := 0
	for i := 0; err == nil; i++ {
		if i < 2 {
			_ = stream.SendMsg(wrapperspb.Bytes(make([]byte, size))) // RecvMsg reports the error
		} else {
			_ = stream.CloseSend()
		}
		var message wrapperspb.BytesValue
		err = stream.RecvMsg(&message)
		received += len(message.Value)
	}
	return fmt.Sprintf("%d bytes, %v, %v", received, err, stream.Trailer())
}

func startEcho(t *testing.T, front *bufconn.Listener, callee net.Listener, option grpc.ServerOption) (
	*grpc.Server, *grpc.ClientConn,
) {
	server := grpc.NewServer(grpc.UnknownServiceHandler(serveEcho), option)
	go server.Serve(callee)

	conn, err := grpc.NewClient("passthrough:callee",
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second}),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return front.DialContext(ctx) }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		conn.Close()
		// A graceful stop holds the server's mutex until the handlers return. The fake clock would stand still while Stop
		// waits for that mutex.
		time.Sleep(time.Minute)
		server.Stop()
		time.Sleep(time.Minute) // lets the handlers return
	})
	return server, conn
}

func TestGRPCCallsEndAsWithoutTheProxy(t *testing.T) {
	const calls, gap = 24, 7 * time.Millisecond
	plain := grpc.EmptyServerOption{}
	renewing := grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionAge: 40 * time.Millisecond})
	for _, tt := range []struct {
		name, method string
		option       grpc.ServerOption
		size         int
		stops        bool
		want         string
	}{
		{"flow control", "/s/Echo", grpc.StaticStreamWindowSize(1 << 16), 70000, false, "140000 bytes, EOF"},
		{"trailers only", "/s/Refuse", plain, 1, false, "trailers only, map["},
		{"a limit on streams", "/s/Echo", grpc.MaxConcurrentStreams(3), 1, false, "2 bytes, EOF"},
		{"renewed connections", "/s/Echo", renewing, 1, false, "2 bytes, EOF"},
		{"a graceful stop", "/s/Echo", plain, 1, true, "2 bytes, EOF"},
		{"too many pings", "/s/Hang", plain, 1, false, "too_many_pings"},
	} {
		// Each call has a neighbour on its connection, which a rule with the action hits.
		outcomesOf := func(t *testing.T, proxied bool, action Action) (outcomes []string) {
			synctest.Test(t, func(t *testing.T) {
				f, front := startInMemoryProxy(t)
				f.inject(GRPC, "/s/Hit", action, Rule{Delay: 20 * time.Millisecond, Status: int(codes.Aborted)})
				if !proxied {
					front = f.callee.(*bufconn.Listener)
				}
				server, conn := startEcho(t, front, f.callee, tt.option)
				if tt.stops {
					time.AfterFunc(calls*gap, server.GracefulStop)
				}

				outcomes = concurrently(calls, func(i int) string {
					time.Sleep(time.Duration(i) * gap)
					ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
					defer cancel()
					impatient, giveUp := context.WithCancel(ctx)
					time.AfterFunc(time.Duration(i)*gap, giveUp)
					go callEcho(impatient, conn, "/s/Hit", tt.size)
					return callEcho(ctx, conn, tt.method, tt.size)
				})
			})
			return outcomes
		}
		t.Run(tt.name, func(t *testing.T) {
			direct := outcomesOf(t, false, Delay)
			for _, action := range []Action{Delay, Fail, DropReply} {
				expectSameOutcomes(t, direct, outcomesOf(t, true, action), tt.want)
			}
		})
	}
}

func serveVariedReplies(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	w.Header()["Date"] = nil
	w.Header().Set("Seen", fmt.Sprint(r.Header, r.Trailer))
	switch r.URL.Path {
	case "/empty":
		w.WriteHeader(http.StatusNoContent)
		return
	case "/hints":
		w.WriteHeader(http.StatusEarlyHints)
	case "/abort":
		panic(http.ErrAbortHandler)
	}
	_, _ = w.Write(body)
	w.Header().Set(http.TrailerPrefix+"Done", "yes")
}

func TestHTTPCallsEndAsWithoutTheProxy(t *testing.T) {
	paths := []string{"/echo", "/empty", "/hints", "/abort", "/late"}
	for _, isHTTP2 := range []bool{false, true} {
		var protocols http.Protocols
		protocols.SetHTTP1(!isHTTP2)
		protocols.SetUnencryptedHTTP2(isHTTP2)
		f := startProxy(t)
		f.inject(HTTP, "/late", Delay, Rule{Delay: time.Millisecond})
		config := &http.HTTP2Config{MaxReceiveBufferPerConnection: 1 << 16, MaxReceiveBufferPerStream: 1 << 16}
		server := &http.Server{Handler: http.HandlerFunc(serveVariedReplies), Protocols: &protocols, HTTP2: config}
		go server.Serve(f.callee)
		defer server.Close()

		outcomesAt := func(addr string) []string {
			transport := &http.Transport{Protocols: &protocols, HTTP2: config, MaxConnsPerHost: 4}
			defer transport.CloseIdleConnections()
			client := &http.Client{Transport: transport, Timeout: testTimeout}
			return concurrently(30, func(i int) string { return post(client, "http://"+addr+paths[i%len(paths)], i) })
		}
		expectSameOutcomes(t, outcomesAt(f.callee.Addr().String()), outcomesAt(f.addr), "Done:[yes]")
	}
}

// post sends a request whose header and body grow with size, and describes the outcome.
func post(client *http.Client, url string, size int) string {
	body := io.NopCloser(strings.NewReader(strings.Repeat(fmt.Sprint(size, " "), 1500*size)))
	request, _ := http.NewRequest(http.MethodPost, url, body)
	request.Header.Set("Long", strings.Repeat("~", 700*size))
	request.Trailer = http.Header{"Size": {fmt.Sprint(size)}}
	reply, err := client.Do(request)
	if err != nil {
		return fmt.Sprint("failed; stream reset: ", strings.Contains(err.Error(), "INTERNAL_ERROR"))
	}
	defer reply.Body.Close()

	sum := crc32.NewIEEE()
	fmt.Fprint(sum, reply.Header)
	_, err = io.Copy(sum, reply.Body)
	return fmt.Sprint(reply.Status, " ", sum.Sum32(), reply.Trailer, err)
}
