package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"brownout/internal/sys/proc"
	"brownout/internal/sys/sched"
	"brownout/internal/sys/tracer"
)

// tracerFlag makes "brownout _init" run the tracer.
const tracerFlag = "--tracer"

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
func (in *initProcess) sendTraceRequest(msg request) error {
	t := &in.tracer
	reportCrash := func(sig syscall.Signal) { in.traceReplies <- response{WorkerCrash: sig} }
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
		r := response{Seq: msg.Seq, Trace: reply, TracerPID: t.pid}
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
		Path: selfPath, Args: []string{"brownout", "_init", tracerFlag}, Dir: "/", Stderr: os.Stderr,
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
func (t *nodeTracer) mustTrace(v verb) bool {
	return (t.skewsClock && v != verbStartSidecar) || (t.delaysCode && v == verbStart)
}

// releaseLauncher sends a launcher process the command that it is waiting for. If necessary, the tracer attaches to the
// launcher first.
func (in *initProcess) releaseLauncher(pid int, v verb, l launchSpec, pipe *os.File) {
	if pid == 0 || !in.tracer.mustTrace(v) {
		go l.send(pipe)
		return
	}

	req := tracer.Request{Commands: []int{pid}}
	if v == verbStart {
		req = tracer.Request{Roots: []int{pid}}
	}
	in.tracer.enqueue(req, func(_ tracer.Reply, err error) {
		if err != nil { // only log the error: the probe that verifies the fault also reports this failure
			fmt.Fprintln(os.Stderr, "init: trace a new process:", err)
		}
		l.send(pipe)
	})
}

// TracerPid returns the host PID of the process that skews the node's clock and delays its functions, or 0 if the node
// has not needed one.
func (n *Node) TracerPid() int { return int(n.sandbox.tracerPID.Load()) }

// findTracer records the tracer's host PID, given its PID inside the sandbox or 0.
func (n *Node) findTracer(innerPID int) {
	if innerPID == 0 || n.TracerPid() != 0 {
		return
	}
	children, _ := proc.Children(n.InitPid()) // the sandbox may have exited
	for _, pid := range children {
		status, _ := proc.ReadStatus(pid)
		if len(status.NSPID) > 0 && status.NSPID[len(status.NSPID)-1] == innerPID {
			n.sandbox.tracerPID.Store(int64(pid))
			sched.AdmitProcess(pid)
		}
	}
}
