package program

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/internal/escape/secret"
	"brownout/internal/history"
	"brownout/internal/target/client"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
)

// LinesProtocol names the protocol of user-supplied client programs. A program reads one JSON request per line from
// standard input, and writes one JSON reply per line to standard output, in the same order.
const LinesProtocol = "lines"

// OutcomeAbort is the outcome by which a client program reports [history.ErrAborted].
const OutcomeAbort history.Outcome = "abort"

// argvOption holds a client program's command, as JSON.
const argvOption = "argv"

// quietOption discards a client program's standard error, of which only the end is kept for error messages.
const quietOption = "quiet"

// A request is one line that the client program reads from its standard input.
type request struct {
	Op        history.Kind `json:"op"` // one of the operations in catalog.Workloads
	Key       string       `json:"key"`
	Value     string       `json:"value,omitempty"`
	Expect    string       `json:"expect,omitempty"` // the value that a cas expects
	Data      history.Data `json:"data,omitempty"`
	Node      string       `json:"node"`
	Addr      string       `json:"addr"`
	TimeoutMS int64        `json:"timeout_ms"`
	Isolation string       `json:"isolation,omitempty"` // the isolation level, for the txn workload

	Role  string          `json:"role"` // the last observed role of Node
	Nodes []workload.Node `json:"nodes,omitempty"`
}

// A response is one line that the client program writes to its standard output.
type response struct {
	Outcome history.Outcome `json:"outcome"`
	Result  *string         `json:"result"`  // the value that a get or a cas read; null if the key is absent
	Swapped bool            `json:"swapped"` // whether a cas wrote its value
	Data    history.Data    `json:"data"`
	// Leader names the node that serves writes. It is used only with the outcome "fail".
	Leader string `json:"leader"`
	Error  string `json:"error"`
	Node   string `json:"node"` // the name or address of the node that replied, for "endpoints: client"
}

// NewDialer returns a dialer that starts one process of the user's client program for each client.
func NewDialer() *client.Dialer {
	return &client.Dialer{
		New: func(to workload.Cluster) (client.Caller, error) {
			var argv []string
			if err := json.Unmarshal([]byte(to.Options[argvOption]), &argv); err != nil || len(argv) == 0 {
				return nil, fmt.Errorf("the client program %q is not a valid command", to.Options[argvOption])
			}
			l := &execClient{argv: argv, endpoints: to.Endpoints, nodes: to.Nodes, launch: to.Start}
			l.isolation = to.Settings[catalog.Isolation]
			l.log = os.Stderr
			if to.Options[quietOption] != "" {
				l.log = io.Discard
			}
			l.currentAddr = to.CurrentAddr
			if l.launch == nil {
				l.launch = (*exec.Cmd).Start
			}
			if l.nodes == nil {
				l.nodes = func() []workload.Node { return nil }
			}
			return l, l.start() // Start the process early, because an interpreter is slow to start.
		},
		Most:     maxFinalReadClients,
		Programs: true,
	}
}

// maxFinalReadClients limits the number of client programs that do the reads at the end of a run.
const maxFinalReadClients = 8

// An execClient sends operations through one process of the user's client program.
type execClient struct {
	argv           []string
	isolation      string
	endpoints      []workload.Endpoint
	nodes          func() []workload.Node
	currentAddr    func(addr string) string // returns a node's current address; see [workload.Cluster.CurrentAddr]
	launch         func(*exec.Cmd) error
	log            io.Writer // receives the program's standard error
	cmd            *exec.Cmd // nil while the program is not running
	stdin          io.WriteCloser
	replies        chan []byte // the lines of standard output; closed at EOF
	stderr         *stderrTail // keeps the end of the program's standard error
	warmupSent     bool        // whether the warm-up request has been sent
	pendingReplies int         // the number of requests that have no reply yet
	silentSince    time.Time   // the time of the last reply, or of the oldest pending request if that is later
}

// start starts the client program. Its standard error goes to the load generator's log.
func (c *execClient) start() error {
	cmd := exec.Command(c.argv[0], c.argv[1:]...)
	var addrs []string
	for _, n := range c.nodes() {
		if n.Replica {
			addrs = append(addrs, n.Addr)
		}
	}
	nodes, _ := json.Marshal(c.nodes()) // These values cannot fail to encode.
	cmd.Env = append(os.Environ(), "PYTHONUNBUFFERED=1", "BROWNOUT_NODES="+string(nodes),
		"BROWNOUT_ADDRS="+strings.Join(addrs, ","))
	c.stderr = &stderrTail{log: secret.NewWriter(c.log)}
	cmd.Stderr = c.stderr
	killOnExit(cmd)
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := c.launch(cmd); err != nil {
		return fmt.Errorf("%s: %w", history.ClientStartFailed, err)
	}
	dropRealtimePriority(cmd.Process.Pid)
	answers := make(chan []byte, 16)
	go func() {
		defer close(answers)
		scan := bufio.NewScanner(out)
		scan.Buffer(nil, maxReplyBytes)
		for scan.Scan() {
			answers <- append([]byte(nil), scan.Bytes()...)
		}
	}()
	c.cmd = cmd
	c.stdin = in
	c.replies = answers
	c.pendingReplies = 0
	c.warmupSent = false
	return nil
}

// sendWarmup sends the warm-up request, unless this process has already received it.
func (c *execClient) sendWarmup(addr string) {
	if c.warmupSent {
		return
	}
	c.warmupSent = true
	c.pendingReplies = 1
	c.silentSince = time.Now()
	// If the program has already exited, the attempt to read its reply reports the exit.
	_ = c.send(request{
		Op: history.Get, Key: warmupKey, Node: c.nodeName(addr), Addr: addr, TimeoutMS: warmupTimeout.Milliseconds(),
	})
}

// nodeName returns the name of the node at addr, or "".
func (c *execClient) nodeName(addr string) string {
	for _, e := range c.endpoints {
		if e.Addr == addr {
			return e.Node
		}
	}
	return ""
}

// warmupKey is the key that each client program reads once when it starts. This keeps an interpreter's startup time out
// of the target's measured latency.
const warmupKey = "brownout-hello"

// warmupTimeout is how long a client program may take for its first reply.
const warmupTimeout = 20 * time.Second

// Start implements [client.Starter]. It waits for the program's reply to the warm-up request.
func (c *execClient) Start(ctx context.Context, addr string) error {
	c.sendWarmup(addr)
	ctx, cancel := context.WithTimeout(ctx, warmupTimeout)
	defer cancel()
	select {
	case line, ok := <-c.replies:
		if !ok {
			return fmt.Errorf("%w; its first request, in every workload, is a get of %s", c.exitError(), warmupKey)
		}
		c.pendingReplies--
		c.silentSince = time.Now()
		_, err := c.parseReply(line, history.Request{Kind: history.Get})
		return err
	case <-ctx.Done():
		return fmt.Errorf("the client program did not reply within %v: "+
			"it must write and flush one line for each line that it reads", warmupTimeout)
	}
}

func (c *execClient) send(q request) error {
	q.Addr = c.currentAddr(q.Addr)
	q.Nodes = c.nodes()
	q.Isolation = c.isolation
	for _, n := range q.Nodes {
		if n.Name == q.Node {
			q.Role = n.Role
		}
	}
	b, err := json.Marshal(q)
	if err == nil {
		_, err = c.stdin.Write(append(b, '\n'))
	}
	return err
}

// maxReplyBytes is the longest reply line. It fits an escaped value of the maximum size.
const maxReplyBytes = 8 << 20

// Close implements [client.Caller].
func (c *execClient) Close() error {
	c.stop(0)
	return nil
}

// exitGracePeriod is how long a program that has closed its output may take to print an error and exit.
const exitGracePeriod = time.Second

// stop closes the program's input and kills the program if it does not exit within grace. It returns the exit status
// and the end of the program's standard error.
func (c *execClient) stop(grace time.Duration) string {
	if c.cmd == nil {
		return ""
	}
	c.stdin.Close()
	program := c.cmd.Process
	// Kill fails harmlessly if the program has already exited.
	killTimer := time.AfterFunc(grace, func() { _ = program.Kill() })
	for range c.replies {
	}
	err := c.cmd.Wait()
	killTimer.Stop()
	c.cmd = nil
	text := "exit code 0"
	if err != nil {
		text = err.Error()
	}
	if last := c.stderr.String(); last != "" {
		text += ": " + last
	}
	return text
}

func (c *execClient) exitError() error {
	return fmt.Errorf("%s: %s", history.ClientExited, c.stop(exitGracePeriod))
}

// Supports implements [client.ExtendedCaller]: the program receives every operation.
func (*execClient) Supports(history.Kind) bool { return true }

// Call implements [client.Caller].
func (c *execClient) Call(ctx context.Context, addr string, deadline time.Time, req history.Request) client.Attempt {
	if c.cmd == nil {
		if err := c.start(); err != nil {
			return client.Attempt{Result: client.Refused, Err: err}
		}
	}
	c.sendWarmup(addr)
	q := request{
		Op: req.Kind, Key: req.Key, Value: req.Value, Expect: req.Expect, Data: req.Data, Node: c.nodeName(addr),
		Addr:      addr,
		TimeoutMS: max(1, time.Until(deadline).Milliseconds()),
	}
	if c.isHung() {
		c.stop(0)
		return client.Attempt{
			Result: client.NotApplied,
			Err:    fmt.Errorf("%s for %v and is restarted", history.ClientNoReply, hangTimeout), Broken: true,
		}
	}
	// An unsolicited line would be taken for the next reply, and make the store look incorrect.
	if c.pendingReplies == 0 && len(c.replies) > 0 {
		err := fmt.Errorf("%s %q without a request", history.ClientBadReply,
			secret.MaskAndTruncate(string(<-c.replies), 100))
		c.stop(0)
		return client.Attempt{Result: client.Refused, Err: err}
	}
	if err := c.send(q); err != nil {
		return client.Attempt{Result: client.OutcomeUnknown, Err: c.exitError()}
	}
	return c.awaitReply(ctx, deadline, req)
}

// hangTimeout is how long a client program may stay silent with a request pending before it is restarted.
const hangTimeout = 15 * time.Second

func (c *execClient) isHung() bool {
	owesReply := c.pendingReplies > 0 && len(c.replies) == 0
	return owesReply && time.Since(c.silentSince) > hangTimeout
}

// awaitReply waits for the reply to the latest request. It discards late replies to earlier requests.
func (c *execClient) awaitReply(ctx context.Context, deadline time.Time, req history.Request) client.Attempt {
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()

	if c.pendingReplies == 0 {
		c.silentSince = time.Now()
	}
	c.pendingReplies++

	for {
		select {
		case line, ok := <-c.replies:
			if !ok {
				return client.Attempt{
					Result: client.OutcomeUnknown,
					Err:    c.exitError(),
				}
			}
			c.pendingReplies--
			c.silentSince = time.Now()
			a, err := c.parseReply(line, req)
			if err != nil { // After a garbled line, replies can no longer be matched to requests.
				c.stop(0)
				return client.Attempt{Result: client.OutcomeUnknown, Err: err}
			}
			if c.pendingReplies > 0 {
				continue
			}
			return a
		case <-ctx.Done():
		case <-timer.C:
		}
		return client.Attempt{
			Result: client.OutcomeUnknown, Err: &client.NoAnswerError{Err: context.DeadlineExceeded},
			Broken: true,
		}
	}
}

// parseReply converts a reply line to the result of an attempt.
func (c *execClient) parseReply(line []byte, req history.Request) (client.Attempt, error) {
	var a response
	if err := json.Unmarshal(line, &a); err != nil {
		return client.Attempt{}, fmt.Errorf("%s %q, which is not a JSON object of the protocol",
			history.ClientBadReply, secret.MaskAndTruncate(string(line), 100))
	}
	reason := errors.New(a.Error)
	if a.Error == "" {
		reason = fmt.Errorf("the client program reported %s without an error message", a.Outcome)
	}
	var rep history.Reply
	for _, n := range c.nodes() {
		if a.Node != "" && (a.Node == n.Name || a.Node == n.Addr) {
			rep.Node = n.Name
		}
	}
	switch a.Outcome {
	case history.OK:
		rep.Outcome = history.OK
		rep.Swapped = a.Swapped
		rep.Data = a.Data
		if req.Kind == history.Get || req.Kind == history.CAS {
			rep.Found = a.Result
		}
		return client.Attempt{Reply: rep}, nil
	case OutcomeAbort:
		reason = fmt.Errorf("%w: %w", history.ErrAborted, reason)
		return client.Attempt{Result: client.Refused, Reply: rep, Err: reason}, nil
	case history.Unknown:
		return client.Attempt{Result: client.OutcomeUnknown, Reply: rep, Err: reason}, nil
	case history.Fail:
		for _, e := range c.endpoints {
			if e.Node == a.Leader || c.currentAddr(e.Addr) == a.Leader {
				return client.Attempt{Result: client.Redirected, To: e.Addr, Reply: rep, Err: reason}, nil
			}
		}
		return client.Attempt{Result: client.NotApplied, Reply: rep, Err: reason}, nil
	}
	return client.Attempt{}, fmt.Errorf("%s with outcome %q; want ok, fail or unknown",
		history.ClientBadReply, a.Outcome)
}

// A stderrTail forwards a program's standard error to the log and keeps the last 4 KiB.
type stderrTail struct {
	mu   sync.Mutex
	tail []byte
	log  *secret.Writer
}

func (t *stderrTail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.tail = append(t.tail, b...)
	t.tail = t.tail[max(len(t.tail)-4096, 0):]
	return t.log.Write(b)
}

// String returns the last line, and as many earlier lines as fit into an operation's error message. It omits earlier
// lines that are indented, because those are the frames of a stack trace.
func (t *stderrTail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	const maxLen = 150
	lines := strings.Split(strings.TrimSpace(string(t.tail)), "\n")
	text := strings.TrimSpace(lines[len(lines)-1])
	for _, line := range slices.Backward(lines[:len(lines)-1]) {
		if line == "" || line[0] == ' ' || line[0] == '\t' {
			continue
		}
		if len(line)+len(text) > maxLen {
			break
		}
		text = line + " " + text
	}
	return text
}
