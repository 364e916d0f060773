package tracer

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"brownout/internal/sys/sysmon"
)

// A Request makes the tracer process trace the processes in Roots and their descendants, in addition to those that it
// already traces.
type Request struct {
	Roots []int
	// Commands are like Roots, but no delay applies to them.
	Commands []int

	Delays  *Delays // nil keeps the current delays
	StatsOf string  // requests the [Stats] of this [Delay.Counter]

	Skew *Skew // the skew for all traced processes; nil keeps the current skew
	// Read requests a [Reading] of each traced process's clock.
	Read bool

	// Restore removes the redirection of the vDSO's clock functions if there is no skew; see [CanRestoreVDSO].
	Restore bool
}

func (r Request) concernsClock() bool { return r.Skew != nil || r.Read }

// CanRestoreVDSO reports whether the kernel's vDSO reads this host's clock without a system call. If it does not, the
// code that the tracer injected has to stay in use after a skew ends, because the seccomp filter would stop each of the
// vDSO's system calls.
func CanRestoreVDSO() bool {
	raw, _ := os.ReadFile("/sys/devices/system/clocksource/clocksource0/current_clocksource")
	return strings.Contains(string(raw), "tsc")
}

// A Reply holds what a [Request] has asked for.
type Reply struct {
	Readings []Reading
	Stats    Stats
}

// A tracerReply answers a request or, if Crash is set, reports an event.
type tracerReply struct {
	Reply
	Error string
	Crash syscall.Signal
}

// A Tracer is the connection to a tracer process. It is safe for concurrent use.
type Tracer struct {
	mu      sync.Mutex // held from a request to its reply
	in      *json.Encoder
	replies chan tracerReply // closed when the tracer has exited
}

// Start starts a tracer process with cmd, which must call [Main]. The caller must reap the process. The tracer exits
// when the calling process does. onCrash gets the signal of each descendant of a root that crashes during a delay.
func Start(cmd *exec.Cmd, onCrash func(syscall.Signal)) (*Tracer, error) {
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start the tracer: %w", err)
	}

	t := &Tracer{in: json.NewEncoder(in), replies: make(chan tracerReply)}
	go t.decodeReplies(json.NewDecoder(out), onCrash)
	return t, nil
}

func (t *Tracer) decodeReplies(from *json.Decoder, onCrash func(syscall.Signal)) {
	defer close(t.replies)
	for {
		var r tracerReply
		if from.Decode(&r) != nil {
			return
		}
		if r.Crash != 0 {
			onCrash(r.Crash)
		} else {
			t.replies <- r
		}
	}
}

// Do sends a request to the tracer and returns when it is in effect.
func (t *Tracer) Do(req Request) (Reply, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.in.Encode(req); err != nil {
		return Reply{}, fmt.Errorf("send a request to the tracer: %w", err)
	}

	r, isRunning := <-t.replies
	if !isRunning {
		return Reply{}, errors.New("the tracer has exited")
	}
	if r.Error != "" {
		return Reply{}, errors.New(r.Error)
	}
	return r.Reply, nil
}

// Main is the main function of the tracer process. It serves the requests on stdin until stdin is closed, and returns
// the exit code.
func Main() int {
	runtime.LockOSThread()
	wake := prepareForEvents()
	// The runtime's monitor thread would wake up at every stop. Without it, the other goroutines need their own P.
	runtime.GOMAXPROCS(2)
	sysmon.Relax()
	sysmon.Doze()

	t := &server{
		threads: map[int]*tracedThread{}, processes: map[int]*tracedProcess{},
		calls: map[*delayedCall]bool{}, counters: map[string]*counter{}, replies: json.NewEncoder(os.Stdout),
	}
	requests := make(chan *Request, 1)
	go decodeRequests(os.Stdin, requests, wake)

	for {
		for len(requests) == 0 {
			t.handleEventsUntil(time.Hour, func() bool { return len(requests) > 0 })
		}
		req := <-requests
		if req == nil {
			return 0
		}
		if t.replies.Encode(t.serve(*req)) != nil {
			return 1
		}
	}
}

// decodeRequests sends each request, and nil at the end of the input. It calls wake after each.
func decodeRequests(from io.Reader, to chan<- *Request, wake func()) {
	for in := json.NewDecoder(from); ; {
		var req Request
		if in.Decode(&req) != nil {
			break
		}
		to <- &req
		wake()
	}
	to <- nil
	wake()
}

// serve executes a request. [ProbeDelay] sets a breakpoint here.
//
//go:noinline
func (t *server) serve(req Request) (r tracerReply) {
	if err := t.applyRequest(req); err != nil {
		return tracerReply{Error: err.Error()}
	}
	if req.Read {
		r.Readings = t.readClocks()
	}
	if req.StatsOf != "" {
		r.Stats = t.readStats(req.StatsOf)
	}
	return r
}

func (t *server) applyRequest(req Request) error {
	if runtime.GOARCH != "amd64" {
		return errors.New("it is implemented only for x86-64, and this host is " + runtime.GOARCH)
	}
	t.commands = req.Commands
	if req.Delays != nil {
		t.setDelays(*req.Delays)
	}

	switch {
	case req.concernsClock() || t.usesClock():
		return t.applyClockRequest(req)
	case len(t.delays) > 0:
		return t.attach(req.Roots)
	}
	return nil
}
