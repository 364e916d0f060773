package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"

	"brownout/internal/sys/proc"
	"brownout/internal/sys/wallclock"
)

// clockFlag is the flag that makes "brownout _init" run the tracer of package wallclock, which skews the wall clock of
// the node's processes.
const clockFlag = "--clock"

// ProbeWallClock returns an error that matches [errors.ErrUnsupported] if [Node.SkewWallClock] cannot work here.
func ProbeWallClock(ctx context.Context) error {
	return wallclock.Probe(ctx, "/proc/self/exe", "_init", clockFlag)
}

// SkewWallClock sets the time of day of the node's processes and commands, including those that start later.
func (n *Node) SkewWallClock(ctx context.Context, s wallclock.Skew) error {
	req := &wallclock.Request{Skew: &s, Restore: wallclock.CanRestoreVDSO()}
	return n.sendRequest(ctx, "skew the wall clock", request{Verb: verbWallClock, Clock: req})
}

// ReadWallClock makes each of the node's processes read the time of day, and returns the readings.
func (n *Node) ReadWallClock(ctx context.Context) ([]wallclock.Reading, error) {
	req := &wallclock.Request{Read: true, Restore: wallclock.CanRestoreVDSO()}
	r, err := n.sandbox.call(ctx, request{Verb: verbWallClock, Clock: req})
	return r.ClockReadings, err
}

// A nodeClock is the init process's handle to the tracer, the helper process that skews the wall clock of the node's
// processes. The tracer starts on first use. It runs in the sandbox's PID namespace, so it can reach no other process
// and dies with the sandbox.
type nodeClock struct {
	tracer *wallclock.Tracer
	pid    int
	skewed bool
	// restoreVDSO is the Restore field of the latest wallclock.Request. Requests for newly started processes use the
	// same value.
	restoreVDSO     bool
	lastRequestDone chan struct{} // closed when the tracer has completed the latest request
}

// sendClockRequest passes a request to the process that skews the node's wall clock, and starts that process if
// necessary. It does not wait for the reply. Requests keep their order.
func (in *initProcess) sendClockRequest(msg request) error {
	c := &in.clock
	if c.tracer == nil {
		cmd := &exec.Cmd{
			Path: selfPath, Args: []string{"brownout", "_init", clockFlag}, Dir: "/", Stderr: os.Stderr,
			SysProcAttr: &syscall.SysProcAttr{Setsid: true},
		}
		var err error
		if c.tracer, err = wallclock.Start(cmd); err != nil {
			return err
		}
		c.pid = cmd.Process.Pid
	}
	children, err := proc.Children(os.Getpid())
	if err != nil {
		return err
	}
	req := *msg.Clock
	req.Roots = slices.DeleteFunc(children, func(pid int) bool { return pid == c.pid || in.sidecars[pid] })
	c.restoreVDSO = req.Restore
	if req.Skew != nil {
		c.skewed = !req.Skew.None()
	}
	c.enqueue(req, func(all []wallclock.Reading, err error) {
		r := response{Seq: msg.Seq, ClockReadings: all}
		if err != nil {
			r.Error = err.Error()
		}
		in.clockReplies <- r
	})
	return errResponseDeferred
}

// enqueue sends req to the tracer after all earlier requests, and passes the result to onDone. It does not block.
func (c *nodeClock) enqueue(req wallclock.Request, onDone func([]wallclock.Reading, error)) {
	previous := c.lastRequestDone
	done := make(chan struct{})
	c.lastRequestDone = done
	go func() {
		if previous != nil {
			<-previous
		}
		all, err := c.tracer.Do(req)
		close(done)
		onDone(all, err)
	}()
}

// releaseLauncher sends a launcher process the command that it is waiting for. If the node's wall clock is skewed, it
// first applies the skew to the launcher.
func (in *initProcess) releaseLauncher(pid int, v verb, l launchSpec, pipe *os.File) {
	c := &in.clock
	if pid == 0 || !c.skewed || v == verbStartSidecar {
		go l.send(pipe)
		return
	}
	c.enqueue(wallclock.Request{Roots: []int{pid}, Restore: c.restoreVDSO}, func(_ []wallclock.Reading, err error) {
		if err != nil { // only log the error: the probe that verifies the fault also reports this failure
			fmt.Fprintln(os.Stderr, "init: skew the wall clock:", err)
		}
		l.send(pipe)
	})
}
