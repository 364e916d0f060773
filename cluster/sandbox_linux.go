package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/escape/secret"
	"brownout/internal/faultfs"
	"brownout/internal/run"
	"brownout/internal/run/owner"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
	"brownout/internal/undo"
)

// A sandboxState is the supervisor's record of a node: its init process and the state of its program.
type sandboxState struct {
	blockDevice *blockDevice // the block device with the node's data; nil if the data is on the host's file system
	cluster     *Cluster
	cgroup      *cgroup.Group
	logFiles    []*os.File // log files, closed when the cluster goes down
	netns       *os.File
	init        *exec.Cmd
	initExited  chan struct{} // closed when init has exited
	initErr     error         // result of waiting for init; valid once initExited is closed
	uid         int           // user ID of the node's program; 0 if it has no user of its own
	conn        *os.File
	cpus        []int // the CPUs on which the node runs when no fault is active

	container *sandbox.ContainerSpec // nil if the node runs a program of the host
	// prepareIncomplete is set if the last prepareDisk did not finish. It needs no lock, because starts never overlap.
	prepareIncomplete bool

	remountCounter atomic.Int64 // incremented when a remount of the disk begins and when it ends
	lastJobID      atomic.Int64 // ID of the latest one-off command or trigger
	triggers       sync.Map     // maps the ID of each armed trigger to its func(faultfs.Call); see [Node.HoldFileOp]
	clusterUp      atomic.Bool  // set once the cluster's startup has ended; see markStartupDone
	probeCPUNanos  atomic.Int64 // CPU time in ns of the finished commands that ran outside the node's cgroup
	tracerPID      atomic.Int64 // the host PID of the tracer; 0 until it has replied
	tracedWorkers  sync.Map     // its keys are the PIDs that [Node.watchTracedWorkers] waits for

	oom          oomWatcher
	diskCounters atomic.Pointer[mountCounters] // nil until [Node.SampleDisk] has opened them

	powerMu    sync.Mutex      // guards the next three fields
	poweredOff bool            // set from [Node.PowerOff] until [Node.PowerOn]
	bootCtx    context.Context // cancelled when the node is next powered on; see contextUntilReboot
	cancelBoot context.CancelFunc

	mu             sync.Mutex
	lastRequestSeq int
	setupReply     chan sandbox.Response // receives the response to the setup request
	pendingReplies map[int]chan sandbox.Response
	target         *targetProcess // the running process; nil if there is none
	lastExited     *targetProcess // the process that exited most recently
	startCount     int
	startupPeriods []startupPeriod
	clockOffset    time.Duration // offset of the monotonic and boot clocks for the next start
	traced         tracedPeriod
}

// A targetProcess is a node's program from a [Node.Start] until its final exit, including restarts by its
// [RestartPolicy].
type targetProcess struct {
	cmd       Command
	done      chan struct{} // closed after the final exit
	signalled chan struct{} // closed when a signal is sent to end the process

	// outOfMemory is set if the OOM killer caused the latest exit. Only the handler of that exit uses it.
	outOfMemory bool
	// exitedTraced is like outOfMemory, for an exit that the tracer may have caused.
	exitedTraced bool

	// The following fields change only while sandbox.mu is held.
	exit                 sandbox.ExitInfo // the latest exit
	cause                string           // description of the latest exit
	exitSignal           syscall.Signal   // the latest signal that was sent to end the process, or 0
	exitExpected         bool             // the exit was requested or is otherwise expected
	exited               bool             // the target's first process has exited
	startedAt            time.Time
	oomKillsAtStart      uint64   // OOM kills in the node's cgroup before the latest start
	logOffsets           [2]int64 // sizes of stderr.log and stdout.log at the latest start
	restarts             int      // number of consecutive restarts by the policy
	keepSurvivorsRefs    int      // number of calls of [Node.KeepSurvivors] that have not been released
	startedWithSurvivors bool     // set if processes of the previous start were still running at the latest start
	onlySurvivorsRun     bool     // set while the main process has exited and only its other processes run
}

// wasSignalled reports whether a signal was sent to end the process.
func (t *targetProcess) wasSignalled() bool {
	select {
	case <-t.signalled:
		return true
	default:
		return false
	}
}

// hasCompleted reports whether the process is a one-shot command whose latest exit had code 0.
func (t *targetProcess) hasCompleted() bool {
	return t.cmd.OneShot && t.exit.Code == 0 && t.exit.Signal == 0
}

// uidBase is the user ID of the first node. It lies in a range that distributions and container managers leave unused
// (systemd.io/UIDS-GIDS).
const uidBase = 1_900_000_000

// makeDirs creates the node's directories and makes uid the owner of its data and notes. The change of owner fails in a
// user namespace that lacks uid; see [Cluster.makeDirs].
func (n *Node) makeDirs(uid int) error {
	n.sandbox.uid = uid
	if err := owner.MkdirAll(n.dir, 0o755); err != nil { // a run directory must be readable without root
		return err
	}
	for name, mode := range map[string]os.FileMode{"data": 0o700, sandbox.NotesDir: 0o755} {
		dir := filepath.Join(n.dir, name)
		if err := os.Mkdir(dir, mode); err != nil && !errors.Is(err, os.ErrExist) {
			return err
		}
		if err := os.Lchown(dir, uid, uid); err != nil {
			return err
		}
	}
	return nil
}

// startInit starts the sandbox's init process in new namespaces, and sends it the request to build the sandbox. It does
// not wait for the response.
func (n *Node) startInit(s sandbox.Spec) error {
	b := &n.sandbox
	parentEnd, childEnd, err := socketPair(n.name)
	if err != nil {
		return err
	}
	defer childEnd.Close()
	b.conn = parentEnd
	open := func(name string) (*os.File, error) {
		f, err := owner.OpenFile(filepath.Join(n.dir, name), os.O_APPEND|os.O_WRONLY, 0o644)
		if err == nil {
			b.logFiles = append(b.logFiles, f)
		}
		return f, err
	}
	stdout, err1 := open("stdout.log")
	stderr, err2 := open("stderr.log")
	initLog, err3 := open("box.log")
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	cgroupDir, err := b.cgroup.V2Dir()
	if err != nil {
		return err
	}
	tasksFiles, err := b.cgroup.TasksFiles()
	if err != nil {
		return err
	}
	defer sandbox.CloseAll(append(tasksFiles, cgroupDir)...)
	procs, err := b.cgroup.ProcsFiles()
	if err != nil {
		return err
	}
	defer sandbox.CloseAll(procs...)
	s.NumTasksFiles = len(tasksFiles)
	s.NumProcsFiles = len(procs)
	s.HasCgroupV2Dir = cgroupDir != nil
	if cgroupDir == nil { // fill its slot anyway, so that later descriptors keep their numbers
		if cgroupDir, err = os.Open(os.DevNull); err != nil {
			return err
		}
		defer cgroupDir.Close()
	}
	exe, err := detachedMount(b.cluster.cfg.Exe)
	if err != nil {
		return err
	}
	defer exe.Close()
	// The setup request waits in the socket's buffer until init reads it.
	b.lastRequestSeq = 1
	b.setupReply = make(chan sandbox.Response, 1)
	b.pendingReplies[b.lastRequestSeq] = b.setupReply
	if err := b.send(sandbox.Request{Seq: b.lastRequestSeq, Verb: sandbox.VerbSetup, Setup: &s}); err != nil {
		return err
	}
	b.init = exec.Command(b.cluster.cfg.Exe, "_init", n.name)
	b.init.Env = append(secret.Environ(), undo.RunEnvVar+"="+b.cluster.owner.String())
	b.init.Dir = "/"
	b.init.Stderr = initLog
	b.init.ExtraFiles = slices.Concat([]*os.File{childEnd, stdout, stderr, exe, cgroupDir}, tasksFiles, procs)
	b.init.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS |
			syscall.CLONE_NEWIPC,
		Pdeathsig: syscall.SIGKILL,
		Setsid:    true, // Ctrl-C must reach only the supervisor, which stops its nodes in order
	}
	if err := b.cluster.parentThread.start(b.init); err != nil {
		b.init = nil
		return fmt.Errorf("start init in new namespaces: %w", err)
	}
	n.raiseOOMScore()
	b.initExited = make(chan struct{})
	b.cluster.background.Go(func() {
		n.readResponses() // returns at EOF, so all responses are delivered before initExited is closed
		b.initErr = b.init.Wait()
		close(b.initExited)
		n.handleInitExit()
	})
	b.netns, err = os.Open(fmt.Sprintf("/proc/%d/ns/net", b.init.Process.Pid))
	return err
}

// send writes a request to init without waiting for the response, which [Node.readResponses] delivers.
func (b *sandboxState) send(req sandbox.Request) error {
	if err := b.conn.SetWriteDeadline(time.Now().Add(5 * time.Second)); err != nil {
		return err
	}
	return json.NewEncoder(b.conn).Encode(req)
}

// call sends a request to the sandbox's init process and waits for its response.
func (b *sandboxState) call(ctx context.Context, req sandbox.Request) (sandbox.Response, error) {
	reply := make(chan sandbox.Response, 1)
	b.mu.Lock()
	b.lastRequestSeq++
	req.Seq = b.lastRequestSeq
	b.pendingReplies[req.Seq] = reply
	err := b.send(req)
	b.mu.Unlock()
	defer func() {
		b.mu.Lock()
		delete(b.pendingReplies, req.Seq)
		b.mu.Unlock()
	}()
	if err != nil {
		return sandbox.Response{}, fmt.Errorf("%s: %w", req.Verb, err)
	}
	return b.awaitResponse(ctx, req.Verb, reply)
}

// sendRequest sends the sandbox's init process a request that has no result, and waits for it to complete. action
// describes the request in the error.
func (n *Node) sendRequest(ctx context.Context, action string, req sandbox.Request) error {
	if _, err := n.sandbox.call(ctx, req); err != nil {
		return fmt.Errorf("%s of %s: %w", action, n.name, err)
	}
	return nil
}

// awaitResponse waits for the response to a request that was already sent.
func (b *sandboxState) awaitResponse(
	ctx context.Context, what sandbox.Verb, reply <-chan sandbox.Response,
) (sandbox.Response, error) {
	select {
	case r := <-reply:
		if r.Error != "" {
			return r, errors.New(r.Error)
		}
		return r, nil
	case <-b.initExited:
		select {
		case r := <-reply: // init may have sent an error just before it exited
			if r.Error != "" {
				return r, errors.New(r.Error)
			}
		default:
		}
		return sandbox.Response{}, fmt.Errorf("%s: the sandbox exited: %s", what, exitText(b.initErr))
	case <-ctx.Done():
		return sandbox.Response{}, fmt.Errorf("%s: %w", what, context.Cause(ctx))
	}
}

func exitText(err error) string {
	if err == nil {
		return "exit code 0"
	}
	return err.Error()
}

// readResponses dispatches init's responses and notifications until init exits.
func (n *Node) readResponses() {
	b := &n.sandbox
	dec := json.NewDecoder(b.conn)
	for {
		var r sandbox.Response
		if err := dec.Decode(&r); err != nil {
			return
		}
		b.probeCPUNanos.Add(int64(r.ProbeCPU))
		n.findTracer(r.TracerPID)
		switch {
		case r.WorkerCrash != 0:
			n.recordWorkerCrash(r.WorkerCrash)
		case r.Exit != nil:
			// Do not block this loop: handleTargetExit waits for processes, which may in turn wait for a request to
			// init.
			b.cluster.background.Go(func() { n.handleTargetExit(*r.Exit, r.Exit.String()) })
		case r.HeldCall != nil:
			if held, ok := b.triggers.Load(r.HeldCall.Trigger); ok {
				held.(func(faultfs.Call))(r.HeldCall.Call)
			}
		case r.DiskExitReason != "":
			text := fmt.Sprintf("%s: its slowfs server exited: %s", n.name, r.DiskExitReason)
			n.emit(run.Event{Type: run.TestbedFailed, Text: text})
			b.cluster.recordFailure(errors.New(text)) // this makes any wait for the node's readiness fail
		default:
			b.mu.Lock()
			if reply, ok := b.pendingReplies[r.Seq]; ok {
				reply <- r
				delete(b.pendingReplies, r.Seq)
			}
			b.mu.Unlock()
		}
	}
}

// handleInitExit handles the exit of the sandbox's init. Unless the cluster is going down, that is a testbed failure.
func (n *Node) handleInitExit() {
	b := &n.sandbox
	if b.cluster.isGoingDown() {
		n.handleTargetExit(sandbox.ExitInfo{Signal: syscall.SIGKILL}, "the cluster went down")
		return
	}
	text := fmt.Sprintf("%s: its init process exited: %s", n.name, exitText(b.initErr))
	if tail := readLastLines(filepath.Join(n.dir, "box.log"), 20); tail != "" {
		text += "\n" + tail
	}
	n.emit(run.Event{Type: run.TestbedFailed, Text: text})
	b.cluster.recordFailure(errors.New(text))
	n.handleTargetExit(sandbox.ExitInfo{Signal: syscall.SIGKILL}, "its sandbox exited")
}

func (n *Node) emit(e run.Event) {
	e.Node = n.name
	n.sandbox.cluster.emit(e)
}

// NetNS returns the node's network namespace, which is open for the cluster's lifetime.
func (n *Node) NetNS() *os.File { return n.sandbox.netns }

// InitPid returns the host PID of the sandbox's init process, whose namespaces are the node's.
func (n *Node) InitPid() int { return n.sandbox.init.Process.Pid }

// Root returns the host path of the sandbox's root directory. A [Container] has a different root below it.
func (n *Node) Root() string { return fmt.Sprintf("/proc/%d/root", n.InitPid()) }

// Data returns the path by which the host can reach the node's /data directory. Disk faults apply to accesses through
// this path.
func (n *Node) Data() string { return n.Root() + "/data" }

// Admin returns the host path of the Unix socket on which the node's program accepts admin requests; see
// [Administered].
func (n *Node) Admin() string { return n.Root() + "/run/admin.sock" }

// Group returns the node's cgroup, which holds the target's processes and the commands of [Node.Exec], but not init.
func (n *Node) Group() *cgroup.Group { return n.sandbox.cgroup }

// Pids returns the host PIDs of the target's processes.
func (n *Node) Pids() ([]int, error) { return n.sandbox.cgroup.Pids() }

// A parentThread is an OS thread that lives as long as the cluster. All sandboxes
// are its children, because the kernel sends a parent-death signal when the
// thread that forked ends, not the process (prctl(2), PR_SET_PDEATHSIG).
type parentThread struct {
	calls chan func()
	done  chan struct{}
}

func newParentThread() *parentThread {
	p := &parentThread{calls: make(chan func()), done: make(chan struct{})}
	go func() {
		defer close(p.done)
		// The thread is never unlocked, so no other goroutine can run on it and end it. It exits with this goroutine.
		runtime.LockOSThread()
		for f := range p.calls {
			f()
		}
	}()
	return p
}

// do runs f on the thread.
func (p *parentThread) do(f func() error) error {
	err := make(chan error, 1)
	p.calls <- func() { err <- f() }
	return <-err
}

func (p *parentThread) start(cmd *exec.Cmd) error {
	return p.do(func() error {
		proc.ResetTimerSlack()
		return cmd.Start()
	})
}

// stop ends the thread. The kernel kills any of its children that are still running.
func (p *parentThread) stop() {
	close(p.calls)
	<-p.done
}

// detachedMount returns a read-only mount of path that is not attached anywhere, for a child process to attach.
func detachedMount(path string) (*os.File, error) {
	fd, err := unix.OpenTree(unix.AT_FDCWD, path, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("detach a mount of %s: %w", path, err)
	}
	// Under systemd the clone is a peer of the host's mount. Make it private, so that mounts on top of it do not
	// propagate to the host.
	attr := unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY | unix.MOUNT_ATTR_NOSUID, Propagation: unix.MS_PRIVATE}
	if err := unix.MountSetattr(fd, "", unix.AT_EMPTY_PATH, &attr); err != nil && !errors.Is(err, unix.ENOSYS) {
		unix.Close(fd)
		return nil, fmt.Errorf("make the mount of %s read-only: %w", path, err)
	}
	return os.NewFile(uintptr(fd), path), nil
}

// socketPair returns two connected stream sockets, both closed on exec. The
// first is for this process and non-blocking, the second for a child.
func socketPair(name string) (parentEnd, childEnd *os.File, err error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("make socket pair: %w", err)
	}
	if err := syscall.SetNonblock(fds[0], true); err != nil {
		syscall.Close(fds[0])
		syscall.Close(fds[1])
		return nil, nil, fmt.Errorf("make socket pair: %w", err)
	}
	return os.NewFile(uintptr(fds[0]), name), os.NewFile(uintptr(fds[1]), name), nil
}
