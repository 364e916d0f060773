package wallclock

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
)

// A Request makes the tracer process trace the processes in Roots and their descendants, in addition to those that it
// already traces.
type Request struct {
	Roots []int
	Skew  *Skew // the skew for all traced processes; nil keeps the current skew
	// Read requests a [Reading] of each traced process's clock.
	Read bool

	// Restore removes the redirection of the vDSO's clock functions if there is no skew; see [CanRestoreVDSO].
	Restore bool
}

// CanRestoreVDSO reports whether the kernel's vDSO reads this host's clock without a system call. If it does not, the
// code that the tracer injected has to stay in use after a skew ends, because the seccomp filter would stop each of the
// vDSO's system calls.
func CanRestoreVDSO() bool {
	raw, _ := os.ReadFile("/sys/devices/system/clocksource/clocksource0/current_clocksource")
	return strings.Contains(string(raw), "tsc")
}

type tracerReply struct {
	Readings []Reading
	Error    string
}

// A Tracer is the connection to a tracer process. It is safe for concurrent use.
type Tracer struct {
	mu  sync.Mutex // held from a request to its reply
	in  *json.Encoder
	out *json.Decoder
}

// Start starts a tracer process with cmd, which must call [Main]. The caller must reap the process. The tracer exits
// when the calling process does.
func Start(cmd *exec.Cmd) (*Tracer, error) {
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start the clock tracer: %w", err)
	}
	return &Tracer{in: json.NewEncoder(in), out: json.NewDecoder(out)}, nil
}

// Do sends a request to the tracer and returns when it is in effect. If req.Read is set, it returns a reading of each
// traced process's clock.
func (t *Tracer) Do(req Request) ([]Reading, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var r tracerReply
	if err := errors.Join(t.in.Encode(req), t.out.Decode(&r)); err != nil {
		return nil, fmt.Errorf("the clock tracer has exited: %w", err)
	}
	if r.Error != "" {
		return nil, errors.New(r.Error)
	}
	return r.Readings, nil
}

// Main is the main function of the tracer process. It serves the requests on stdin until stdin is closed, and returns
// the exit code.
func Main() int {
	runtime.LockOSThread()
	const maxThreads = 1 << 16
	t := &tracer{
		threads: map[int]*tracedThread{}, processes: map[int]*tracedProcess{},
		events: make(chan ptraceEvent, maxThreads), threadAttached: make(chan struct{}, 1),
	}
	go t.collectEvents()
	requests := make(chan Request)
	go decodeRequests(os.Stdin, requests)
	for {
		select {
		case e := <-t.events:
			t.handleEvent(e)
		case req, ok := <-requests:
			if !ok {
				return 0
			}
			var r tracerReply
			if err := t.applyRequest(req); err != nil {
				r.Error = err.Error()
			} else if req.Read {
				r.Readings = t.readClocks()
			}
			if json.NewEncoder(os.Stdout).Encode(r) != nil {
				return 1
			}
		}
	}
}

func decodeRequests(from io.Reader, to chan<- Request) {
	defer close(to)
	for in := json.NewDecoder(from); ; {
		var req Request
		if in.Decode(&req) != nil {
			return
		}
		to <- req
	}
}

func (t *tracer) applyRequest(req Request) error {
	if runtime.GOARCH != "amd64" {
		return errors.New("it is implemented only for x86-64, and this host is " + runtime.GOARCH)
	}
	if t.vdso == nil {
		v, err := readOwnVDSO()
		if err != nil {
			return err
		}
		t.vdso = v
	}
	var known []*tracedThread
	if req.Skew != nil {
		t.skew = *req.Skew
		known = slices.Collect(maps.Values(t.threads))
	}
	t.redirectVDSO = !t.skew.None() || !req.Restore
	return t.attachAndApplySkew(req.Roots, known)
}
