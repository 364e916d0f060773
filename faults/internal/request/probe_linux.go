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
	"sync/atomic"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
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
	// minRequests is the number of control requests, and of matching requests unless they measure a percentage.
	minRequests = 3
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

// A probeRound is one series of test requests, which the proxy samples together. It is also the test server's handler.
type probeRound struct {
	*linkProbe
	probe httpproxy.Probe
	idle  chan *testConn // the open connections that have the rule's protocol and no request in flight
	// accepted has a channel for the source of each connection that is being opened. It is closed when the proxy has
	// connected to the test server.
	accepted sync.Map
	// arrived has a channel for the id of each request. It is closed when the test server has the request.
	arrived sync.Map
	lastID  atomic.Int64
}

// newRound returns a round. If sampled is false, the rule hits all of its matching requests.
func (p *linkProbe) newRound(sampled bool) *probeRound {
	r := &probeRound{linkProbe: p, idle: make(chan *testConn, httpproxy.SampleBlock+minRequests+1)}
	r.probe.Rule = p.rule
	r.probe.Always = !sampled
	r.probe.Connect = func(from httpproxy.Source, accepted net.Conn) net.Conn {
		// The replies are probes too. This fails only if the connection is closed already.
		_ = netns.SetTOS(accepted.(*net.TCPConn), netns.ProbeTOS)

		proxyEnd, serverEnd := net.Pipe()
		go httpproxy.ServeConn(serverEnd, r)
		signal(&r.accepted, from)
		return proxyEnd
	}
	return r
}

// signal closes the channel that a map holds for a key, and removes it.
func signal(channels *sync.Map, key any) {
	if c, ok := channels.LoadAndDelete(key); ok {
		close(c.(chan struct{}))
	}
}

const idHeader = "Brownout-Test"

func (r *probeRound) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	signal(&r.arrived, request.Header.Get(idHeader))
	if request.ProtoMajor == 2 {
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set("Grpc-Status", "0")
	}
}

// A testConn carries one test request at a time.
type testConn struct {
	client      *http.ClientConn
	connectTime time.Duration
}

var errMissedProxy = errors.New("the connection did not reach the proxy")

// connect opens a test connection. It returns only once the connection is known to lead to the test server.
func (r *probeRound) connect(ctx context.Context, protocol httpproxy.Protocol) (*testConn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	accepted := make(chan struct{})
	began := time.Now()
	forget := func() {}
	defer func() { forget() }()
	addr := r.callee.Addr(r.rule.Port)
	conn, err := netns.DialAnnounced(ctx, r.callerNS, addr, func(port uint16) {
		source := httpproxy.Source{Caller: r.link.From, Port: port}
		r.accepted.Store(source, accepted)
		forget = r.proxy.ExpectProbe(source, &r.probe)
	})
	if err != nil {
		return nil, err
	}
	_ = conn.(*net.TCPConn).SetLinger(0) // close with a reset, which leaves no socket in TIME_WAIT
	select {
	case <-accepted:
	case <-ctx.Done():
		conn.Close()
		return nil, errMissedProxy
	}
	c := &testConn{connectTime: time.Since(began)}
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

// connectEarly opens a connection for the round's first matching request. Another fault may prevent that.
func (r *probeRound) connectEarly(ctx context.Context) {
	if c, err := r.connect(ctx, r.rule.Protocol); err == nil {
		r.idle <- c
	}
}

// takeConn returns an idle connection, or else opens one.
func (r *probeRound) takeConn(ctx context.Context, protocol httpproxy.Protocol) (*testConn, error) {
	if protocol == r.rule.Protocol {
		select {
		case c := <-r.idle:
			if c.client.Err() == nil {
				return c, nil
			}
		default:
		}
	}
	return r.connect(ctx, protocol)
}

// close closes the idle connections. No request may be in flight.
func (r *probeRound) close() {
	for len(r.idle) > 0 {
		(<-r.idle).client.Close()
	}
}

// run sends the round's requests, each of which the rule may hold for delay.
func (r *probeRound) run(ctx context.Context, delay time.Duration) linkResults {
	defer r.close()
	results := linkResults{
		Link: r.link, Sampled: !r.probe.Always,
		Matching: make([]testResult, minRequests), Control: make([]testResult, minRequests),
	}
	if results.Sampled {
		results.Matching = make([]testResult, httpproxy.SampleBlock)
	}
	var wg sync.WaitGroup
	sendAll := func(call httpproxy.Call, into []testResult) {
		for i := range into {
			ended := make(chan struct{})
			wg.Go(func() {
				defer close(ended)
				into[i] = r.send(ctx, call, delay)
			})
			select {
			case <-ended:
			case <-time.After(sendInterval):
			}
		}
	}
	matching, control := testCalls(r.rule.Match)
	sendAll(matching, results.Matching)
	sendAll(control, results.Control)
	wg.Wait()
	return results
}

// send sends one test request.
func (r *probeRound) send(ctx context.Context, call httpproxy.Call, delay time.Duration) testResult {
	c, err := r.takeConn(ctx, call.Protocol)
	if errors.Is(err, errMissedProxy) {
		return testResult{Ending: missedProxy}
	} else if err != nil {
		return testResult{Ending: notSent, Err: err.Error()}
	}
	id := strconv.FormatInt(r.lastID.Add(1), 10)
	arrived := make(chan struct{})
	r.arrived.Store(id, arrived)
	ctx, giveUp := context.WithTimeout(ctx, delay+connectTimeout)
	defer giveUp()
	if r.rule.Action == httpproxy.DropReply {
		go func() {
			select {
			case <-arrived:
				clock.Sleep(ctx, silenceTime+2*c.connectTime)
				giveUp()
			case <-ctx.Done():
			}
		}()
	}
	began := time.Now()
	response, err := c.client.RoundTrip(newTestRequest(ctx, call, r.link.To, id))
	result := testResult{Latency: time.Since(began)}
	switch {
	case err != nil && ctx.Err() != nil:
		result.Ending = gotNoReply
	case err != nil:
		result.Ending = wasReset
	default:
		_, _ = io.Copy(io.Discard, response.Body) // only the status matters
		result.Ending, result.Status = endingOf(call.Protocol, response)
	}
	if err == nil && call.Protocol == r.rule.Protocol {
		r.idle <- c
	} else {
		c.client.Close()
	}
	select {
	case <-arrived:
		result.Arrived = true
	default:
	}
	return result
}

func newTestRequest(ctx context.Context, call httpproxy.Call, host, id string) *http.Request {
	request := &http.Request{
		Method: call.Method, Header: http.Header{idHeader: {id}},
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
