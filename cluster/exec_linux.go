package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"
)

// Exec runs a one-off command with the node's environment, user, mounts and cgroup. The error is nil if the command
// exited, whatever its code. When ctx ends, the command is killed and the result has its output so far.
func (n *Node) Exec(ctx context.Context, argv ...string) (ExecResult, error) {
	return n.exec(ctx, verbExec, nil, argv)
}

// ExecWithEnv is like [Node.Exec], but adds variables of the form NAME=VALUE to the command's environment.
func (n *Node) ExecWithEnv(ctx context.Context, env []string, argv ...string) (ExecResult, error) {
	return n.exec(ctx, verbExec, env, argv)
}

// Poll is like [Node.Exec], but runs the command outside the node's cgroup. It is meant for commands that are repeated
// during faults, such as health checks.
func (n *Node) Poll(ctx context.Context, argv ...string) (ExecResult, error) {
	return n.exec(ctx, verbExecOutsideCgroup, nil, argv)
}

// ProbeCPU returns the CPU time used by health checks and other one-off commands that ran outside the node's cgroup;
// see [Node.Poll]. It counts only commands that have finished.
func (n *Node) ProbeCPU() time.Duration { return time.Duration(n.sandbox.probeCPUNanos.Load()) }

func cpuTimeOf(u syscall.Rusage) time.Duration { return time.Duration(u.Utime.Nano() + u.Stime.Nano()) }

// Step is like [Node.Exec], for a command that must succeed. It returns any failure as a [*StepError] with the given
// step name.
func (n *Node) Step(ctx context.Context, step string, argv ...string) error {
	r, err := n.Exec(ctx, argv...)
	if err != nil || r.Code != 0 {
		return &StepError{Step: step, Node: n.name, Argv: argv, Result: r, Err: err}
	}
	return nil
}

// Run is like [Node.Poll], for a command that must succeed, and returns the command's stdout. An error includes the
// last line of the command's output.
func (n *Node) Run(ctx context.Context, argv ...string) ([]byte, error) {
	r, err := n.Poll(ctx, argv...)
	switch {
	case err == nil && r.Code == 0:
		return r.Stdout, nil
	case err == nil && r.Tail == "":
		err = fmt.Errorf("exit status %d", r.Code)
	case err == nil:
		err = fmt.Errorf("exit status %d: %s", r.Code, lastLines(r.Tail, 1))
	}
	return r.Stdout, fmt.Errorf("run %s on %s: %w", argv[0], n.name, err)
}

// jobKillTimeout bounds the wait for a one-off command to be killed.
const jobKillTimeout = time.Second

// exec runs argv with the environment variables of the target's latest start, and those in env.
func (n *Node) exec(ctx context.Context, v verb, env, argv []string) (ExecResult, error) {
	b := &n.sandbox
	b.mu.Lock()
	t := cmp.Or(b.target, b.lastExited)
	b.mu.Unlock()
	if t != nil {
		return n.runJob(ctx, v, Command{Argv: argv, Env: slices.Concat(t.cmd.Env, env)})
	}
	cmd := n.Target().Command(n)
	cmd.Argv = argv
	cmd.Env = slices.Concat(cmd.Env, env)
	return n.runJob(ctx, v, cmd)
}

// runJob asks the sandbox's init process to run a one-off command, and waits for the result. If ctx ends, it kills the
// command.
func (n *Node) runJob(ctx context.Context, v verb, cmd Command) (ExecResult, error) {
	b := &n.sandbox
	id := b.lastJobID.Add(1)
	r, err := b.call(ctx, request{Verb: v, Run: &cmd, JobID: id})
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
		cancelCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), jobKillTimeout)
		defer cancel()
		r, _ = b.call(cancelCtx, request{Verb: verbCancelJob, JobID: id}) // if the request fails, the result has no output
	}
	if r.Result == nil {
		return ExecResult{Code: -1}, err
	}
	return *r.Result, err
}

// A job is a running one-off command, as recorded by the sandbox's init process.
type job struct {
	id             int64
	seq            int  // sequence number of the request, which is answered when the command exits
	outsideCgroup  bool // the command runs outside the node's cgroup
	output         jobOutput
	stdout, stderr *outputPipe
}

// errResponseDeferred is returned by a request handler that sends its response later.
var errResponseDeferred = errors.New("deferred")

// startJob starts a one-off command. [initProcess.reapChildren] sends the response when the command exits.
func (in *initProcess) startJob(req request) error {
	j := &job{id: req.JobID, seq: req.Seq, outsideCgroup: req.Verb == verbExecOutsideCgroup}
	var err error
	if j.stdout, err = newOutputPipe(jobStream{&j.output, true}); err != nil {
		return err
	}
	defer j.stdout.writeEnd.Close()
	if j.stderr, err = newOutputPipe(jobStream{&j.output, false}); err != nil {
		return err
	}
	defer j.stderr.writeEnd.Close()
	pid, _, err := in.startCommand(req, j.stdout.writeEnd.Fd(), j.stderr.writeEnd.Fd())
	if err != nil {
		return err
	}
	in.jobs[pid] = j
	return errResponseDeferred
}

func (j *job) result(code int) *ExecResult {
	j.stdout.flush()
	j.stderr.flush()
	return j.output.result(code)
}

// cancelJob kills a job's process group and returns the job's output so far, or nil if the job has already exited.
func (in *initProcess) cancelJob(id int64) *ExecResult {
	for pid, j := range in.jobs {
		if j.id == id {
			_ = syscall.Kill(-pid, syscall.SIGKILL) // the job may already be exiting
			return j.result(-1)
		}
	}
	return nil
}

// killJobs kills all jobs and waits briefly for them to exit. A job in a container would otherwise keep the disk
// mounted after a power loss.
func (in *initProcess) killJobs() error {
	var groups []int
	for pid := range in.jobs {
		groups = append(groups, -pid)
	}
	deadline := time.Now().Add(jobKillTimeout)
	for _, group := range groups {
		for syscall.Kill(group, syscall.SIGKILL) == nil && time.Now().Before(deadline) {
			<-time.After(time.Millisecond)
			if err := in.reapChildren(); err != nil {
				return err
			}
		}
	}
	return nil
}
