package httpproxy

import (
	"context"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"brownout/internal/plan"
)

// maxStreams is the proxy's own limit on the concurrent requests of one connection. The callee's limit applies too.
const maxStreams = 1 << 16

// maxHeldBodyBytes is the flow-control window of a caller's connection. The unread bodies of delayed requests count
// against it, and a full window would block the connection's other requests.
const maxHeldBodyBytes = 256 << 20

// lastFramesTime is how long the caller's connection outlasts the last handler. net/http writes the end of a reply
// after the handler has returned, and does not report when that is done.
const lastFramesTime = 20 * time.Millisecond

// An http2Relay forwards the requests of one HTTP/2 connection. It is an [http.Handler].
type http2Relay struct {
	*connection
	callee *http.ClientConn

	mu       sync.Mutex // guards the fields below
	inFlight int        // the requests that the callee has yet to get or to finish
	ending   bool       // whether one side has closed its connection
	ended    chan struct{}
}

func (c *connection) serveHTTP2(caller, callee *side) {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	transport := &http.Transport{
		Protocols: &protocols, DisableCompression: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) { return callee, nil },
	}
	client, err := transport.NewClientConn(c.ctx, "http", c.to.String())
	if err != nil {
		c.reset()
		return
	}
	defer client.Close()
	r := &http2Relay{connection: c, callee: client, ended: make(chan struct{})}
	endIfClosed := func(client *http.ClientConn) {
		if client.Err() != nil {
			r.update(0, true)
		}
	}
	client.SetStateHook(endIfClosed)
	endIfClosed(client)
	go func() {
		ServeConn(caller, r)
		r.update(0, true)
	}()
	select {
	case <-r.ended:
		c.sleep(lastFramesTime)
	case <-c.ctx.Done():
	}
}

// update changes the number of requests in flight. The relay ends once a side has closed and none are left.
func (r *http2Relay) update(inFlight int, ending bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inFlight += inFlight
	r.ending = r.ending || ending
	select {
	case <-r.ended:
	default:
		if r.ending && r.inFlight == 0 {
			close(r.ended)
		}
	}
}

func (r *http2Relay) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	call := r.newCall(GRPC)
	call.Path = request.URL.Path
	if !isGRPC(request) {
		call.Protocol = HTTP
		call.Method = request.Method
		call.Query = request.URL.RawQuery
	}
	t := r.proxy.decide(r.connection, call)
	r.apply(t, w, request)
	switch t.final.Action {
	case ResetReply:
		r.reset()
	case DropReply:
		r.proxy.countWait(r.connection, t.final.RuleID, request.Context().Done())
	}
}

func isGRPC(r *http.Request) bool {
	contentType := r.Header.Get("Content-Type")
	return strings.HasPrefix(contentType, "application/grpc") && !strings.HasPrefix(contentType, "application/grpc-web")
}

// apply delays the request, and then fails or forwards it.
func (r *http2Relay) apply(t treatment, w http.ResponseWriter, request *http.Request) {
	r.update(+1, false)
	defer r.update(-1, false)
	if !r.sleep(t.delay) {
		panic(http.ErrAbortHandler)
	}
	if t.final.Action == Fail {
		r.proxy.countHit(r.connection, t.final.RuleID)
		writeError(w, t.final)
		return
	}
	ctx := request.Context()
	if t.delay > 0 || t.losesReply() { // the callee does the work even if the fault has made the caller give up
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(r.ctx)
		defer cancel()
		defer context.AfterFunc(request.Context(), func() { time.AfterFunc(finishTimeout, cancel) })()
	}
	response, err := r.callee.RoundTrip(outgoing(ctx, request))
	if err != nil {
		if ctx.Err() == nil && r.callee.Available() == 0 { // the callee has sent GOAWAY, so the caller must reconnect
			r.reset()
		}
		r.abort()
	}
	defer response.Body.Close()
	if t.losesReply() {
		r.proxy.countHit(r.connection, t.final.RuleID)
		r.drain(t.final, func() { _, _ = io.Copy(io.Discard, response.Body) })
	} else if copyResponse(w, response) != nil {
		r.abort()
	}
}

// abort ends the handler of a request that the callee did not finish. If the callee's connection is broken, the caller
// sees a broken connection too. Otherwise only its stream is reset.
func (r *http2Relay) abort() {
	if r.callee.Err() != nil {
		r.reset()
	}
	panic(http.ErrAbortHandler)
}

// outgoing converts a caller's request to the request for the callee.
func outgoing(ctx context.Context, in *http.Request) *http.Request {
	out := in.Clone(ctx)
	out.RequestURI = ""
	out.URL.Scheme = "http"
	out.URL.Host = in.Host
	out.Trailer = in.Trailer // the server fills this map when the body ends
	if in.ContentLength == 0 {
		out.Body = nil
	}
	if _, ok := out.Header["User-Agent"]; !ok {
		out.Header["User-Agent"] = nil // keeps net/http from adding its own
	}
	return out
}

func copyResponse(w http.ResponseWriter, response *http.Response) error {
	for _, name := range []string{"Date", "Content-Type", "Content-Length"} {
		w.Header()[name] = nil // keeps net/http from adding its own
	}
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	// gRPC sends an immediate error as one frame that also ends the stream. Flushing would split it in two.
	if response.Header.Get("Grpc-Status") != "" {
		return nil
	}
	out := flushingWriter{w}
	if _, err := out.Write(nil); err != nil {
		return err
	}
	if _, err := io.Copy(out, response.Body); err != nil {
		return err
	}
	for name, values := range response.Trailer {
		w.Header()[http.TrailerPrefix+name] = values
	}
	return nil
}

type flushingWriter struct{ w http.ResponseWriter }

func (f flushingWriter) Write(b []byte) (n int, err error) {
	if len(b) > 0 { // a reply with the status 204 or 304 refuses even an empty write
		if n, err = f.w.Write(b); err != nil {
			return n, err
		}
	}
	return n, http.NewResponseController(f.w).Flush()
}

func writeError(w http.ResponseWriter, rule Rule) {
	w.Header().Set(plan.InjectedHeader, "true")
	if rule.Protocol == HTTP {
		http.Error(w, plan.InjectedMessage, rule.Status)
		return
	}
	w.Header().Set("Content-Type", "application/grpc")
	w.Header().Set("Grpc-Status", strconv.Itoa(rule.Status))
	w.Header().Set("Grpc-Message", plan.InjectedMessage)
}

// ServeConn serves HTTP/1.1 or unencrypted HTTP/2 on one connection, until that connection ends.
func ServeConn(conn net.Conn, handler http.Handler) {
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	l := &singleListener{conn: conn, closed: make(chan struct{})}
	server := &http.Server{
		Handler: handler, Protocols: &protocols,
		HTTP2:    &http.HTTP2Config{MaxConcurrentStreams: maxStreams, MaxReceiveBufferPerConnection: maxHeldBodyBytes},
		ErrorLog: log.New(io.Discard, "", 0), // a peer's protocol errors are not brownout's
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				close(l.closed)
			}
		},
	}
	_ = server.Serve(l) // always returns the listener's error
}

// A singleListener hands out one connection, and fails once that connection is closed.
type singleListener struct {
	conn     net.Conn
	accepted bool
	closed   chan struct{}
}

func (l *singleListener) Accept() (net.Conn, error) {
	if l.accepted {
		<-l.closed
		return nil, net.ErrClosed
	}
	l.accepted = true
	return l.conn, nil
}

func (l *singleListener) Close() error   { return nil }
func (l *singleListener) Addr() net.Addr { return l.conn.LocalAddr() }
