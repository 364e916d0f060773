package httpproxy

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"brownout/internal/plan"
)

// maxPipelined is how many requests of one connection may wait for their replies before the proxy stops reading.
const maxPipelined = 64

// An http1Relay forwards the HTTP/1.1 messages of one connection. It parses them only to find their boundaries, and
// forwards the original bytes. From the first bytes that it cannot parse, it copies the rest of that direction unread.
type http1Relay struct {
	*connection
	toCaller, toCallee  *side
	incoming            *readAhead // the source of requests
	requests, responses *tap
	pending             chan *exchange // the forwarded requests that have no reply yet, in order
	// callerGone ends, with the error of the last read as its cause, when the caller sends no more.
	callerGone     context.Context
	markCallerGone context.CancelCauseFunc
	responsesEnded chan struct{} // closed when the callee's replies are no longer parsed
}

// An exchange is a forwarded request.
type exchange struct {
	request   *http.Request
	treatment treatment
	replied   chan struct{} // closed when the callee's reply has ended, unless it switched the protocol
}

func (c *connection) serveHTTP1(caller, callee *side) {
	incoming := &readAhead{src: caller}
	r := &http1Relay{
		connection: c, toCaller: caller, toCallee: callee,
		incoming: incoming, requests: newTap(incoming), responses: newTap(callee),
		pending:        make(chan *exchange, maxPipelined),
		responsesEnded: make(chan struct{}),
	}
	r.callerGone, r.markCallerGone = context.WithCancelCause(context.Background())

	var wg sync.WaitGroup
	wg.Go(func() {
		copyRest := r.forwardResponses()
		close(r.responsesEnded)
		if copyRest {
			c.copyToEnd(caller, callee, r.responses.rest())
		}
	})
	if r.forwardRequests() {
		c.copyToEnd(callee, caller, r.requests.rest())
	}
	r.markCallerGone(caller.readErr)
	wg.Wait()
}

// forwardRequests handles the caller's requests. It returns true if the remaining bytes must be copied unread.
func (r *http1Relay) forwardRequests() (copyRest bool) {
	var previous *exchange
	for {
		request := r.readRequest()
		if request == nil {
			if previous != nil && previous.treatment.delay > 0 {
				r.letCalleeFinish(previous)
			}
			return true
		}
		call := r.newCall(HTTP)
		call.Method = request.Method
		call.Path = request.URL.Path
		call.Query = request.URL.RawQuery
		t := r.proxy.decide(r.connection, call)
		if t.delay > 0 && !r.holdRequest(t.delay) {
			return false
		}
		if t.final.Action == Fail {
			r.awaitReply(previous)
			if !r.replyWithError(request, t.final) {
				return false
			}
			continue
		}
		previous = &exchange{request: request, treatment: t, replied: make(chan struct{})}
		select {
		case r.pending <- previous:
		case <-r.responsesEnded:
			return true
		}
		if r.requests.forward(r.toCallee, request.Body) != nil {
			return true
		}
		switch {
		case t.losesReply():
			_, _ = io.Copy(io.Discard, r.toCaller) // returns when the caller gives up
			r.markCallerGone(r.toCaller.readErr)
			r.letCalleeFinish(previous)
			r.toCallee.Close()
			return false
		case request.Method == http.MethodConnect || request.Header.Get("Upgrade") != "":
			if !r.awaitReply(previous) {
				return true
			}
		}
	}
}

// holdRequest waits until delay has passed since the latest request arrived. It returns false if the connection is
// reset first.
func (r *http1Relay) holdRequest(delay time.Duration) bool {
	due := r.incoming.arrival.Add(delay)
	r.incoming.fillUntil(due)
	return r.sleep(time.Until(due))
}

// readRequest parses the header of the next request. It returns nil if no request follows.
func (r *http1Relay) readRequest() *http.Request {
	in := r.requests.in
	for { // some clients send an empty line after a body
		if next, err := in.Peek(1); err != nil || (next[0] != '\r' && next[0] != '\n') {
			break
		}
		_, _ = in.Discard(1)
	}
	if sniffNext(in) != startsHTTP1 {
		return nil
	}
	request, _ := http.ReadRequest(in) // the callee decides whether a malformed request is acceptable
	return request
}

// awaitReply waits for the reply to a request, which may be nil. It returns false if no more replies are parsed.
func (r *http1Relay) awaitReply(e *exchange) bool {
	if e == nil {
		return true
	}
	select {
	case <-e.replied:
		return true
	case <-r.responsesEnded:
		return false
	}
}

// replyWithError discards a request and sends the rule's error. It returns whether the connection stays open.
func (r *http1Relay) replyWithError(request *http.Request, rule Rule) (open bool) {
	withholdsBody := request.Header.Get("Expect") != "" // the caller may wait for 100 Continue
	if !withholdsBody && r.requests.forward(io.Discard, request.Body) != nil {
		r.reset()
		return false
	}
	response := &http.Response{
		ProtoMajor: 1, ProtoMinor: 1, StatusCode: rule.Status, Request: request,
		Close:         request.Close || withholdsBody,
		Header:        http.Header{"Content-Type": {"text/plain"}, plan.InjectedHeader: {"true"}},
		ContentLength: int64(len(plan.InjectedMessage)),
		Body:          io.NopCloser(strings.NewReader(plan.InjectedMessage)),
	}
	var text bytes.Buffer
	_ = response.Write(&text) // writing to memory cannot fail
	r.proxy.countHit(r.connection, rule.RuleID)
	if _, err := r.toCaller.Write(text.Bytes()); err != nil {
		r.reset()
		return false
	}
	if response.Close {
		r.toCaller.closeWrite()
		_, _ = io.Copy(io.Discard, r.toCaller) // closing with unread bytes would reset the connection
		r.toCallee.Close()
	}
	return !response.Close
}

// letCalleeFinish waits for the reply to a request. Some servers cancel a request when they notice that its caller has
// gone.
func (r *http1Relay) letCalleeFinish(e *exchange) {
	select {
	case <-e.replied:
	case <-r.responsesEnded:
	case <-time.After(finishTimeout):
	}
}

// forwardResponses handles the callee's replies. It returns true if the remaining bytes must be copied unread.
func (r *http1Relay) forwardResponses() (copyRest bool) {
	for {
		if _, err := r.responses.in.Peek(1); err != nil {
			return !errors.Is(err, net.ErrClosed)
		}
		var e *exchange
		select {
		case e = <-r.pending:
		default: // a reply without a request, such as 408 Request Timeout
			return true
		}
		response, err := r.readFinalResponse(e)
		if e.treatment.losesReply() {
			r.loseReply(e, response)
			return false
		}
		if err != nil || switchesProtocol(response) || r.responses.forward(r.toCaller, response.Body) != nil {
			return true
		}
		close(e.replied)
	}
}

// readFinalResponse forwards interim replies, such as 100 Continue, and parses the header of the final one.
func (r *http1Relay) readFinalResponse(e *exchange) (*http.Response, error) {
	for {
		response, err := http.ReadResponse(r.responses.in, e.request)
		if err != nil || response.StatusCode >= http.StatusOK || switchesProtocol(response) {
			return response, err
		}
		if err := r.responses.forward(r.toCaller, response.Body); err != nil {
			return nil, err
		}
	}
}

func switchesProtocol(r *http.Response) bool {
	return r.StatusCode == http.StatusSwitchingProtocols ||
		(r.Request.Method == http.MethodConnect && r.StatusCode/100 == 2)
}

// loseReply discards a reply, which is nil if it was malformed. It then resets the connection, or leaves it silent.
func (r *http1Relay) loseReply(e *exchange, response *http.Response) {
	rule := e.treatment.final
	r.proxy.countHit(r.connection, rule.RuleID)

	if rule.Action == ResetReply {
		defer r.reset()
		defer time.AfterFunc(streamTime, r.reset).Stop()
	} else if r.callerGone.Err() == nil {
		wait := r.proxy.startWait(r.connection, rule.RuleID)
		context.AfterFunc(r.callerGone, func() { wait.end(isClosedByPeer(context.Cause(r.callerGone))) })
	}

	if response != nil {
		_ = r.responses.forward(io.Discard, response.Body)
	}
	close(e.replied)
}

// A tap lets net/http parse a stream, and keeps the bytes that were parsed, so that they can be forwarded unchanged.
type tap struct {
	src  io.Reader
	in   *bufio.Reader // the parser's input, which reads from the tap
	kept []byte        // read from src and not yet forwarded; ends with the bytes that are buffered in in
	dst  io.Writer     // receives the parsed bytes; nil while a header is parsed
}

// maxHeaderBytes bounds the bytes that a tap keeps.
const maxHeaderBytes = 1 << 20

var errHeaderTooLong = errors.New("the header is longer than 1 MiB")

func newTap(src io.Reader) *tap {
	t := &tap{src: src}
	t.in = bufio.NewReaderSize(t, bufferSize)
	return t
}

// Read forwards what has been parsed before it waits for more, so that a streamed body is never held back.
func (t *tap) Read(b []byte) (int, error) {
	if err := t.flush(); err != nil {
		return 0, err
	}
	if len(t.kept) > maxHeaderBytes {
		return 0, errHeaderTooLong
	}
	n, err := t.src.Read(b)
	t.kept = append(t.kept, b[:n]...)
	return n, err
}

func (t *tap) flush() error {
	parsed := len(t.kept) - t.in.Buffered()
	if t.dst == nil || parsed == 0 {
		return nil
	}
	_, err := t.dst.Write(t.kept[:parsed])
	t.kept = t.kept[:copy(t.kept, t.kept[parsed:])]
	return err
}

// forward sends the message whose header has just been parsed to dst.
func (t *tap) forward(dst io.Writer, body io.Reader) error {
	t.dst = dst
	defer func() { t.dst = nil }()
	if _, err := io.Copy(io.Discard, body); err != nil {
		return err
	}
	return t.flush()
}

// rest returns all bytes of the stream that have not been forwarded.
func (t *tap) rest() io.Reader { return io.MultiReader(bytes.NewReader(t.kept), t.src) }
