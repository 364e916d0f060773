package sandbox

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"golang.org/x/sys/unix"

	"brownout/internal/escape/secret"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/sys/privileges"
	"brownout/internal/sys/sysmon"
	"brownout/internal/sys/tracer"
)

// InitMain is the main function of a sandbox's PID 1 ("brownout _init"). It builds the sandbox, serves its disk, starts
// the node's program on request, and reaps child processes. It exits when the supervisor (the process that called
// [cluster.Up]) exits, which kills every process in the sandbox.
func InitMain(args []string) int {
	unix.Umask(0o022)
	if len(args) > 0 {
		switch args[0] {
		case fsyncFlag:
			return fsyncMain(args[1:])
		case launchFlag:
			return launchMain()
		case TracerFlag:
			return tracer.Main()
		case EnterFlag:
			return enterMain(args[1:])
		}
	}
	// Discard termination signals: init exits only when the supervisor kills it or exits. signal.Ignore is unsuitable,
	// because the target would inherit the ignored signals.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	if err := setCloseOnExec(); err != nil {
		fmt.Fprintln(os.Stderr, "init: set close-on-exec:", err)
		return 1
	}
	in := initProcess{
		conn: os.NewFile(fdControl, "control"), heldCalls: make(chan heldCall),
		traceReplies: make(chan Response),
	}
	if err := in.run(); err != nil {
		fmt.Fprintln(os.Stderr, "init:", err)
		return 1
	}
	return 0
}

// setCloseOnExec keeps the node's program from inheriting the files of the init process. With the cgroup files, the
// program could escape its limits.
func setCloseOnExec() error {
	err := unix.CloseRange(fdControl, ^uint(0), unix.CLOSE_RANGE_CLOEXEC)
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EINVAL) { // close_range(2) with this flag needs Linux 5.11
		for fd := fdControl; fd < fdFirstTasksFile+64; fd++ {
			unix.CloseOnExec(fd)
		}
		return nil
	}
	return err
}

// An initProcess holds the state of a sandbox's PID 1. Only the goroutine that executes run accesses it.
type initProcess struct {
	conn    *os.File
	encoder *json.Encoder
	spec    *Spec
	disk    diskServer
	trap    *syscallTrap // intercepts the target's system calls with seccomp; nil if none are intercepted
	// sidecars holds the PIDs of the extra programs that [cluster.Node.StartBeside] has started.
	sidecars  map[int]bool
	jobs      map[int]*job // running one-off commands by PID
	targetPID int          // PID of the target; 0 if it is not running

	watcher   faultfs.Watcher
	heldCalls chan heldCall // receives each file operation that a trigger has paused; see [cluster.Node.HoldFileOp]

	tracer       nodeTracer
	traceReplies chan Response // receives the responses of the tracer, which come asynchronously

	stdout, stderr *outputPipe // pipes for the target's output; nil if the target writes directly to its log files
	cgroupNS       *os.File    // the cgroup namespace of the node's processes; nil if they need none
}

// run handles requests until the supervisor is gone.
func (in *initProcess) run() error {
	in.encoder = json.NewEncoder(in.conn)
	children := make(chan os.Signal, 1)
	signal.Notify(children, syscall.SIGCHLD)
	requests := make(chan Request)
	readErr := make(chan error, 1)
	go func() { // this goroutine ends with the process
		dec := json.NewDecoder(in.conn)
		for {
			var req Request
			if err := dec.Decode(&req); err != nil {
				readErr <- err
				return
			}
			requests <- req
		}
	}()
	var diskExited <-chan error // receives an error if the slowfs server exits
	for {
		select {
		case req := <-requests:
			rep, err := in.handle(req)
			if errors.Is(err, errResponseDeferred) {
				continue
			} else if err != nil {
				rep.Error = err.Error()
				rep.IsDenied = privileges.IsDenial(err)
			}
			rep.Seq = req.Seq
			if err := in.encoder.Encode(rep); err != nil {
				return fmt.Errorf("send response: %w", err)
			}
			if req.Verb == VerbSetup {
				if err != nil {
					return err // the sandbox could not be built, so init exits
				}
				diskExited = in.disk.exitErr
			}
		case <-children:
			if err := in.reapChildren(); err != nil {
				return err
			}
		case c := <-in.heldCalls:
			if err := in.encoder.Encode(Response{HeldCall: &c}); err != nil {
				return fmt.Errorf("send response: %w", err)
			}
		case r := <-in.traceReplies:
			if err := in.encoder.Encode(r); err != nil {
				return fmt.Errorf("send response: %w", err)
			}
		case err := <-diskExited:
			diskExited = nil
			if err := in.encoder.Encode(Response{DiskExitReason: fmt.Sprint(err)}); err != nil {
				return fmt.Errorf("send response: %w", err)
			}
		case err := <-readErr:
			if errors.Is(err, io.EOF) {
				return nil // the supervisor is gone
			}
			return fmt.Errorf("read requests: %w", err)
		}
	}
}

// handle executes one request from the supervisor. It returns errResponseDeferred if the response is sent later.
func (in *initProcess) handle(req Request) (Response, error) {
	switch req.Verb {
	case VerbSetup:
		return Response{}, in.buildSandbox(req.Setup)
	case VerbStart:
		if in.targetPID != 0 {
			return Response{}, errors.New("already running")
		}
		stdout := uintptr(fdStdout)
		stderr := uintptr(fdStderr)
		if in.stdout != nil {
			stdout = in.stdout.writeEnd.Fd()
			stderr = in.stderr.writeEnd.Fd()
		}
		in.watcher.Started()
		pid, notes, err := in.startCommand(req, stdout, stderr)
		in.targetPID = pid
		return Response{PID: pid, Notes: notes, Layer: in.spec.layer}, err
	case VerbSetCPUs:
		in.spec.CPUs = req.CPUs
		return Response{}, nil
	case VerbRunInitCommand:
		in.watcher.Suspend()
		req.Verb = VerbExec
		fallthrough
	case VerbExec, VerbExecOutsideCgroup:
		return Response{}, in.startJob(req)
	case VerbTrace:
		return Response{}, in.sendTraceRequest(req)
	case VerbCancelJob:
		return Response{Result: in.cancelJob(req.JobID)}, nil
	case VerbSignal:
		if in.targetPID == 0 {
			return Response{}, syscall.ESRCH
		}
		return Response{}, syscall.Kill(in.targetPID, req.Signal)
	case VerbDiskRules:
		return Response{}, in.disk.setRules(req.Rules)
	case VerbTrapRules:
		return Response{}, in.trap.setRules(*req.Rules)
	case VerbFlushLogs:
		in.stdout.flush()
		in.stderr.flush()
		return Response{}, nil
	case VerbStartSidecar:
		pid, notes, err := in.startCommand(req, fdStdout, fdStderr)
		if err == nil {
			in.sidecars[pid] = true
		}
		return Response{PID: pid, Notes: notes}, err
	case VerbKillSidecar:
		if !in.sidecars[req.PID] {
			return Response{}, syscall.ESRCH
		}
		return Response{}, syscall.Kill(req.PID, syscall.SIGKILL)
	case VerbShutdownDisk:
		switch {
		case in.spec.loop == nil:
			return Response{}, ErrPlainDisk
		case in.targetPID != 0:
			return Response{}, errors.New("the target is still running")
		}
		if err := in.killJobs(); err != nil {
			return Response{}, err
		}
		return Response{}, shutdownLoopFS(in.spec.loop, in.spec.UID)
	case VerbSyncDisk:
		if s := in.disk.server.Load(); s != nil {
			return Response{}, s.MakeDurable()
		} else if in.spec.UseLoopDevice {
			return Response{}, syncLoopFS("/")
		}
		return Response{}, nil
	case VerbTrackUnsynced:
		if in.trap != nil && in.trap.installErr != nil {
			return Response{}, fmt.Errorf("slowfs cannot see sync(2) and syncfs(2), so it would lose synced data "+
				"(use power.loss with provider: ext4): %w", in.trap.installErr)
		}
		return Response{}, in.disk.trackUnsynced(faultfs.Keep{
			Torn:  req.TornFraction != nil,
			Names: req.IncludeDirEntries,
		}, false)
	case VerbLosePower:
		if in.targetPID != 0 {
			return Response{}, errors.New("the target is still running")
		}
		loss, err := in.disk.losePower(req.TornFraction, req.IncludeDirEntries, req.ZeroFillLostData)
		return Response{Loss: &loss}, err
	case VerbArmTrigger:
		in.watcher.Arm(int(req.JobID), *req.Trigger, func(c faultfs.Call) {
			// Do not block: the disk's goroutine must keep checking whether the calling process has died.
			go func() { in.heldCalls <- heldCall{int(req.JobID), c} }()
		})
		return Response{}, nil
	case VerbReleaseTrigger:
		return Response{MatchedCalls: in.watcher.Release(int(req.JobID))}, nil
	case VerbFileOps:
		return Response{FileOps: in.watcher.Tallies()}, nil
	case VerbDiskTallies:
		r := Response{SlowfsFaults: in.disk.tallies.Read()}
		if in.trap != nil {
			r.TrapFaults = in.trap.tallies.Read()
		}
		return r, nil
	case VerbDiskHolds:
		return Response{Holds: in.disk.holds.Recent(*req.HoldQuery)}, nil
	case VerbDiskStats:
		server := in.disk.server.Load()
		st := server.Stats()
		if req.OmitHistograms {
			for op, one := range st.Ops {
				one.Delays = nil
				one.Backings = nil
				st.Ops[op] = one
			}
		}
		return Response{Stats: &st, CountersFD: server.CountersFD()}, nil
	}
	return Response{}, fmt.Errorf("unknown request %q", req.Verb)
}

// buildSandbox creates the sandbox and mounts its disk.
func (in *initProcess) buildSandbox(s *Spec) error {
	in.spec = s
	in.sidecars = map[int]bool{}
	in.jobs = map[int]*job{}
	in.disk.paths = diskPaths{"/data": true}
	if s.Container != nil {
		in.disk.paths = s.Container.diskPaths()
	}
	in.trap = newSyscallTrap(s, &in.disk)
	if err := buildRoot(s); err != nil {
		return fmt.Errorf("build sandbox: %w", err)
	}
	if s.IsExternalProgram {
		relaxPortAndFileLimits()
		var err1, err2 error
		in.stdout, err1 = s.newLogPipe("1", secret.NewWriter(os.NewFile(fdStdout, "stdout.log")))
		in.stderr, err2 = s.newLogPipe("2", secret.NewWriter(os.NewFile(fdStderr, "stderr.log")))
		if err := errors.Join(err1, err2); err != nil {
			return fmt.Errorf("build sandbox: %w", err)
		}
	}
	if s.needsCgroupNamespace() {
		var err error
		if in.cgroupNS, err = newCgroupNamespace(); err != nil {
			return fmt.Errorf("create a cgroup namespace: %w", err)
		}
	}
	if s.Disk != plan.DiskSlowFS {
		if len(s.TrappedOps) > 0 { // the runtime's monitor thread would cost more than the intercepted calls
			sysmon.Relax()
			sysmon.Doze()
		}
		return nil
	}
	options := faultfs.Options{
		Passthrough: s.Pass,
		Volume:      s.DiskLimits,
		Lean:        s.SkipHostSync,
		Holds:       &in.disk.holds,
		Tallies:     &in.disk.tallies,
	}
	if s.SkipHostSync { // Each FUSE request leaves garbage, and each collection wakes several threads.
		debug.SetGCPercent(400)
	}
	if s.WatchFiles {
		options.Watcher = &in.watcher
	}
	if err := in.disk.mount(backingDir, "/data", options); err != nil {
		return fmt.Errorf("mount disk: %w", err)
	}
	if s.TrackedChanges != nil {
		return in.disk.trackUnsynced(*s.TrackedChanges, true)
	}
	return nil
}

// reapChildren collects every child that has exited, including orphans of the target, and reports the relevant exits to
// the supervisor.
func (in *initProcess) reapChildren() error {
	for {
		var ws syscall.WaitStatus
		var usage syscall.Rusage
		pid, err := syscall.Wait4(-1, &ws, syscall.WNOHANG, &usage)
		var resp Response
		switch e, j := newExitInfo(pid, ws), in.jobs[pid]; {
		case errors.Is(err, syscall.EINTR):
			continue
		case err != nil || pid == 0:
			return nil
		case pid == in.tracer.pid: // the kernel has killed the processes that it traced
			return fmt.Errorf("brownout's tracer ended: %s", e)
		case j != nil:
			delete(in.jobs, pid)
			resp = Response{Seq: j.seq, Result: j.result(e.ShellExitCode())}
			if j.outsideCgroup {
				resp.ProbeCPU = cpuTimeOf(usage)
			}
		case pid == in.targetPID:
			in.targetPID = 0
			in.stdout.flush() // the supervisor searches the logs for the cause of the exit
			in.stderr.flush()
			resp = Response{Exit: &e}
		case in.sidecars[pid]:
			delete(in.sidecars, pid)
			resp = Response{ProbeCPU: cpuTimeOf(usage)}
		default:
			continue
		}
		if err := in.encoder.Encode(resp); err != nil {
			return fmt.Errorf("send response: %w", err)
		}
	}
}
