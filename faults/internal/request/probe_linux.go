package request

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/sys/httpproxy"
	"brownout/internal/sys/netns"
)

const (
	// connectTimeout bounds the opening of a test connection, and the way of a request to the test server. Other faults
	// may slow the link.
	connectTimeout = 5 * time.Second
	// silenceTime is how long a sender waits for a reply that the test server has sent, in addition to twice the time
	// that it took to connect.
	silenceTime = 200 * time.Millisecond
	// sendInterval is the longest pause between two test requests. The next one is sent earlier if the last has ended.
	sendInterval = 2 * time.Millisecond
	numControls  = 3
)

// A linkProbe sends test requests over one link, from the caller's network namespace to the callee's real port. The
// proxy passes them to a server in this process, so that the application never sees one.
type linkProbe struct {
	link     fault.Link
	rule     httpproxy.RuleID
	callerNS *os.File
	callee   *cluster.Node
	proxy    *httpproxy.Proxy
}

// A probeRound is one series of test connections, which the proxy samples together.
type probeRound struct {
	*linkProbe
	probe httpproxy.Probe
	conns sync.Map // maps the source of each connection that is being opened to its *testConn
}

func (p *linkProbe) newRound() *probeRound {
	r := &probeRound{linkProbe: p}
	r.probe.Rule = p.rule
	r.probe.Connect = func(from httpproxy.Source) net.Conn {
		proxyEnd, serverEnd := net.Pipe()
		if c, ok := r.conns.LoadAndDelete(from); ok {
			close(c.(*testConn).accepted)
			go httpproxy.ServeConn(serverEnd, c.(*testConn))
		} else {
			serverEnd.Close()
		}
		return proxyEnd
	}
	return r
}

// A testConn carries one test request. It is also the test server's handler for that request.
type testConn struct {
	client      *http.ClientConn
	connectTime time.Duration
	accepted    chan struct{} // closed when the proxy has connected to the test server
	arrived     chan struct{} // closed when the test server has the request
}

func (c *testConn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	close(c.arrived)
	if r.ProtoMajor == 2 {
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set("Grpc-Status", "0")
	}
}

var errMissedProxy = errors.New("the connection did not reach the proxy")

// connect opens a test connection. It returns only once the connection is known to lead to the test server.
func (r *probeRound) connect(ctx context.Context, protocol httpproxy.Protocol) (*testConn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	c := &testConn{accepted: make(chan struct{}), arrived: make(chan struct{})}
	began := time.Now()
	forget := func() {}
	defer func() { forget() }()
	addr := r.callee.Addr(r.rule.Port)
	conn, err := netns.DialAnnounced(ctx, r.callerNS, addr, func(port uint16) {
		source := httpproxy.Source{Caller: r.link.From, Port: port}
		r.conns.Store(source, c)
		forget = r.proxy.ExpectProbe(source, &r.probe)
	})
	if err != nil {
		return nil, err
	}
	_ = conn.(*net.TCPConn).SetLinger(0) // close with a reset, which leaves no socket in TIME_WAIT
	select {
	case <-c.accepted:
	case <-ctx.Done():
		conn.Close()
		return nil, errMissedProxy
	}
	c.connectTime = time.Since(began)
	var protocols http.Protocols
	protocols.SetHTTP1(protocol == httpproxy.HTTP)
	protocols.SetUnencryptedHTTP2(protocol == httpproxy.GRPC)
	transport := &http.Transport{
		Protocols:   &protocols,
		DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil },
	}
	if c.client, err = transport.NewClientConn(ctx, "http", addr); err != nil {
		conn.Close()
	}
	return c, err
}

// run sends control requests and n matching requests, each on its own connection. The first matching request uses the
// connection open, unless that is nil or has been closed.
func (r *probeRound) run(ctx context.Context, n int, delay time.Duration, open *testConn) linkResults {
	matching, control := testCalls(r.rule.Match)
	results := linkResults{link: r.link, matching: make([]testResult, n), control: make([]testResult, numControls)}
	var wg sync.WaitGroup
	start := func(result *testResult, call httpproxy.Call, c *testConn) {
		ended := make(chan struct{})
		wg.Go(func() {
			defer close(ended)
			*result = r.send(ctx, c, call, delay)
		})
		select {
		case <-ended:
		case <-time.After(sendInterval):
		}
	}
	for i := range results.control {
		start(&results.control[i], control, nil)
	}
	for i := range results.matching {
		start(&results.matching[i], matching, open)
		open = nil
	}
	wg.Wait()
	return results
}

// send sends one test request, which a rule may hold for delay. It opens a connection unless c is usable.
func (r *probeRound) send(ctx context.Context, c *testConn, call httpproxy.Call, delay time.Duration) testResult {
	if c == nil || c.client.Err() != nil {
		var err error
		if c, err = r.connect(ctx, call.Protocol); errors.Is(err, errMissedProxy) {
			return testResult{ending: missedProxy}
		} else if err != nil {
			return testResult{ending: notSent, err: err}
		}
	}
	defer c.client.Close()
	ctx, giveUp := context.WithTimeout(ctx, delay+connectTimeout)
	defer giveUp()
	if r.rule.Action == httpproxy.DropReply {
		go func() {
			select {
			case <-c.arrived:
				fault.Sleep(ctx, silenceTime+2*c.connectTime)
				giveUp()
			case <-ctx.Done():
			}
		}()
	}
	began := time.Now()
	response, err := c.client.RoundTrip(newTestRequest(ctx, call, r.link.To))
	result := testResult{latency: time.Since(began)}
	switch {
	case err != nil && ctx.Err() != nil:
		result.ending = gotNoReply
	case err != nil:
		result.ending = wasReset
	default:
		_, _ = io.Copy(io.Discard, response.Body) // only the status matters
		result.ending, result.status = endingOf(call.Protocol, response)
	}
	select {
	case <-c.arrived:
		result.arrived = true
	default:
	}
	return result
}

func newTestRequest(ctx context.Context, call httpproxy.Call, host string) *http.Request {
	request := &http.Request{
		Method: call.Method, Header: http.Header{},
		URL: &url.URL{Scheme: "http", Host: host, Path: call.Path, RawQuery: call.Query},
	}
	if call.Protocol == httpproxy.GRPC {
		request.Method = http.MethodPost
		request.Header.Set("Content-Type", "application/grpc")
	}
	return request.WithContext(ctx)
}

func endingOf(protocol httpproxy.Protocol, response *http.Response) (_ ending, status int) {
	if response.StatusCode != http.StatusOK {
		return gotError, response.StatusCode
	}
	if code, _ := strconv.Atoi(response.Header.Get("Grpc-Status")); protocol == httpproxy.GRPC && code != 0 {
		return gotError, code
	}
	return served, 0
}
