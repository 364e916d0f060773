package sandbox

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"brownout/internal/sys/proc"
	"brownout/internal/sys/tracer"
)

// TracerFlag makes "brownout _init" run the tracer.
const TracerFlag = "--tracer"

// A nodeTracer is the init process's handle to the tracer, the helper process that skews the wall clock of the node's
// processes and delays their functions. The tracer starts on first use. It runs in the sandbox's PID namespace, so it
// can reach no other process and dies with the sandbox.
type nodeTracer struct {
	conn            *tracer.Tracer
	pid             int
	skewsClock      bool
	delaysCode      bool
	lastRequestDone chan struct{} // closed when the tracer has completed the latest request
}

// sendTraceRequest passes a request to the tracer, and starts that process if necessary. It does not wait for the
// reply. Requests keep their order.
func (in *initProcess) sendTraceRequest(msg Request) error {
	t := &in.tracer
	reportCrash := func(sig syscall.Signal) { in.traceReplies <- Response{WorkerCrash: sig} }
	if err := t.start(reportCrash); err != nil {
		return err
	}
	req := *msg.Trace
	if req.StatsOf == "" { // no call is released while the tracer searches for threads
		if err := in.addProcesses(&req); err != nil {
			return err
		}
	}

	if req.Skew != nil {
		t.skewsClock = !req.Skew.None()
	}
	if req.Delays != nil {
		t.delaysCode = len(req.Delays.Active) > 0
	}
	t.enqueue(req, func(reply tracer.Reply, err error) {
		r := Response{Seq: msg.Seq, Trace: reply, TracerPID: t.pid}
		if err != nil {
			r.Error = err.Error()
		}
		in.traceReplies <- r
	})
	return errResponseDeferred
}

// addProcesses adds the node's program and commands to a request.
func (in *initProcess) addProcesses(req *tracer.Request) error {
	children, err := proc.Children(os.Getpid())
	for _, pid := range children {
		if in.jobs[pid] != nil {
			req.Commands = append(req.Commands, pid)
		} else if pid != in.tracer.pid && !in.sidecars[pid] {
			req.Roots = append(req.Roots, pid)
		}
	}
	return err
}

// start starts the tracer, unless it is running.
func (t *nodeTracer) start(onCrash func(syscall.Signal)) (err error) {
	if t.conn != nil {
		return nil
	}
	cmd := &exec.Cmd{
		Path: SelfPath, Args: []string{"brownout", "_init", TracerFlag}, Dir: "/", Stderr: os.Stderr,
		SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	t.conn, err = tracer.Start(cmd, onCrash)
	if err == nil {
		t.pid = cmd.Process.Pid
	}
	return err
}

// enqueue sends req to the tracer after all earlier requests, and passes the result to onDone. It does not block.
func (t *nodeTracer) enqueue(req tracer.Request, onDone func(tracer.Reply, error)) {
	previous := t.lastRequestDone
	done := make(chan struct{})
	t.lastRequestDone = done
	go func() {
		if previous != nil {
			<-previous
		}
		reply, err := t.conn.Do(req)
		close(done)
		onDone(reply, err)
	}()
}

// mustTrace reports whether the process that a verb starts must be traced from its first instruction.
func (t *nodeTracer) mustTrace(v Verb) bool {
	return (t.skewsClock && v != VerbStartSidecar) || (t.delaysCode && v == VerbStart)
}

// releaseLauncher sends a launcher process the command that it is waiting for. If necessary, the tracer attaches to the
// launcher first.
func (in *initProcess) releaseLauncher(pid int, v Verb, l launchSpec, pipe *os.File) {
	if pid == 0 || !in.tracer.mustTrace(v) {
		go l.send(pipe)
		return
	}

	req := tracer.Request{Commands: []int{pid}}
	if v == VerbStart {
		req = tracer.Request{Roots: []int{pid}}
	}
	in.tracer.enqueue(req, func(_ tracer.Reply, err error) {
		if err != nil { // only log the error: the probe that verifies the fault also reports this failure
			fmt.Fprintln(os.Stderr, "init: trace a new process:", err)
		}
		l.send(pipe)
	})
}
