package cluster

import (
	"os"
	"os/signal"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// systemd, Slurm and container runtimes end a job by signalling the processes of its cgroup. While a cluster runs,
// the supervisor and the nodes are in cgroups of their own, and only the reaper is certain to be in the job's. So the
// supervisor receives every signal that the reaper receives, including SIGKILL.

// jobEndTimeout is how long the supervisor may take to heal its faults and save its results, once its job is ending. It
// then gets the signal again, which aborts it. The cleanup after that must be over 5 s after the first signal.
const jobEndTimeout = 3500 * time.Millisecond

// activeReapers has the reapers of this process's clusters as its keys, until they are stopped.
var activeReapers sync.Map

// reportSignals runs in the reaper. It writes the number of each signal that ends a job to the supervisor.
func reportSignals(supervisor *os.File) {
	received := make(chan os.Signal, 1)
	signal.Notify(received, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)

	go func() {
		for sig := range received {
			_, _ = supervisor.Write([]byte{byte(sig.(syscall.Signal))}) // the supervisor may be dead already
		}
	}()
}

// followJob raises the reaper's signals in this process. It returns when the reaper has exited.
func (r *reaper) followJob() error {
	defer r.signals.Close()
	for number := make([]byte, 1); ; {
		if _, err := r.signals.Read(number); err != nil {
			break
		}
		endWithJob(syscall.Signal(number[0]))
	}

	err := r.cmd.Wait()
	_, isActive := activeReapers.Load(r)
	if r.cmd.ProcessState == nil || !isActive {
		return err
	}

	status := r.cmd.ProcessState.Sys().(syscall.WaitStatus)
	switch {
	case !status.Signaled():
		return err
	case status.Signal() == syscall.SIGKILL:
		dieWithJob()
	default: // the signal arrived before the reaper could catch it
		endWithJob(status.Signal())
	}
	return nil
}

func endWithJob(sig syscall.Signal) {
	raise := func() { _ = syscall.Kill(os.Getpid(), sig) }
	raise()
	time.AfterFunc(jobEndTimeout, raise)
}

// dieWithJob kills this process. It first replaces the reapers, which the job's SIGKILL has killed or soon will.
var dieWithJob = sync.OnceFunc(func() {
	var successors []*reaper
	activeReapers.Range(func(key, _ any) bool {
		dead := key.(*reaper)
		successor := &reaper{exe: dead.exe, dir: dead.dir, owner: dead.owner}
		_ = successor.start() // "brownout clean" finds what is left
		successors = append(successors, successor)
		return true
	})

	_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	runtime.KeepAlive(successors) // a successor begins to clean up when its pipe is closed
})
