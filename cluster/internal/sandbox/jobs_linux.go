package sandbox

import (
	"errors"
	"syscall"
	"time"
)

func cpuTimeOf(u syscall.Rusage) time.Duration { return time.Duration(u.Utime.Nano() + u.Stime.Nano()) }

// JobKillTimeout bounds the wait for a one-off command to be killed.
const JobKillTimeout = time.Second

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
func (in *initProcess) startJob(req Request) error {
	j := &job{id: req.JobID, seq: req.Seq, outsideCgroup: req.Verb == VerbExecOutsideCgroup}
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
	deadline := time.Now().Add(JobKillTimeout)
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
