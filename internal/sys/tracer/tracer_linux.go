package tracer

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/proc"
	"brownout/internal/sys/symbols"
)

const traceOptions = unix.PTRACE_O_TRACESYSGOOD | unix.PTRACE_O_TRACESECCOMP | unix.PTRACE_O_TRACEEXEC |
	unix.PTRACE_O_TRACECLONE | unix.PTRACE_O_TRACEFORK | unix.PTRACE_O_TRACEVFORK | unix.PTRACE_O_EXITKILL

// A server is the state of the tracer process. One locked OS thread owns it, as ptrace requires. A thread that has
// stopped stays stopped until its event is handled.
type server struct {
	replies   *json.Encoder
	threads   map[int]*tracedThread
	processes map[int]*tracedProcess
	commands  []int         // [Request.Commands] of the latest request
	events    []ptraceEvent // collected, and not handled yet

	vdso         *vdso
	skew         Skew
	redirectVDSO bool // whether the vDSO's clock functions jump to the stub
	numReads     int  // number of read requests so far, which identifies the current one

	delays            []*activeDelay
	loaderHooks       []symbols.Site
	calls             map[*delayedCall]bool // the calls from their breakpoint until they continue
	held              []*delayedCall        // the calls whose thread is kept stopped, in the order in which they are due
	counters          map[string]*counter   // by [Delay.Counter]
	stopCost          stopCost
	threadRelease     movingMedian // see [server.releaseTimeOf]
	goroutineRelease  movingMedian
	breakpointProblem string // the latest failure to set a debug register
}

// A tracedProcess is the tracer's state of one traced process.
type tracedProcess struct {
	pid        int
	numThreads int
	isChild    bool // its parent is traced too
	isCommand  bool // the process descends from one of [Request.Commands]

	vdsoAddr         uint64 // address of the process's vDSO; 0 until the stub is written to it
	installingFilter bool   // one of the process's threads is installing the seccomp filter
	hasFilter        bool
	// problem is the reason why the process's clock cannot be skewed, or "" if it can.
	problem       string
	readRequested bool // the tracer is waiting for the process to read its clock
	reading       Reading

	breakpoints      breakpointSet           // what every thread should have
	sites            map[uint64]symbols.Site // the delayed functions, by address
	holdsOnlyThreads bool
	// The keys of these maps are the addresses of goroutines.
	goroutineCalls    map[uint64]*delayedCall // the goroutines that are delayed
	repeatsBreakpoint map[uint64]bool         // the goroutines whose next stop belongs to a call that is already counted
}

// A tracedThread is the tracer's state of one traced thread.
type tracedThread struct {
	tid        int
	process    *tracedProcess
	justSeized bool // the thread was running when the tracer attached, and has not stopped since

	onSyscallExit func(*registers) // runs when the thread's current system call returns; may be nil
	savedRegs     *registers       // the program's registers while the thread runs the stub's read routine; otherwise nil
	readID        int              // the value of tracer.numReads when the thread entered the read routine

	breakpoints breakpointSet // what the thread's debug registers hold
	// costProbeBegan is when the thread reached a breakpoint at which it will stop again at once; see [stopCost].
	costProbeBegan time.Time
}

// addThread records a thread, and its process if that is new.
func (t *server) addThread(pid, tid int) *tracedThread {
	p, isKnown := t.processes[pid]
	if !isKnown {
		parent := t.parentOf(tid)
		p = &tracedProcess{
			pid: pid, isChild: parent != nil,
			isCommand:      slices.Contains(t.commands, pid) || (parent != nil && parent.isCommand),
			goroutineCalls: map[uint64]*delayedCall{}, repeatsBreakpoint: map[uint64]bool{},
		}
		t.processes[pid] = p
	}

	th := &tracedThread{tid: tid, process: p}
	t.threads[tid] = th
	p.numThreads++
	if !isKnown {
		t.placeBreakpoints(th)
	}
	return th
}

// parentOf returns the parent of a thread's process, or nil if it is not traced.
func (t *server) parentOf(tid int) *tracedProcess {
	return t.processes[readProcInt(tid, "status", "PPid:")]
}

// removeThread forgets a thread that has exited or is detached, and its process after the last thread.
func (t *server) removeThread(tid int) {
	th := t.threads[tid]
	if th == nil {
		return
	}
	delete(t.threads, tid)

	p := th.process
	p.numThreads--
	if p.numThreads == 0 {
		t.abandonCalls(p)
		delete(t.processes, p.pid)
	}
}

// attach attaches to the roots and their descendants. A delay need not wait for the threads to stop, because they run
// no more of their program until then.
func (t *server) attach(roots []int) error {
	if t.usesClock() {
		return t.attachAndApplySkew(roots, nil)
	}
	for {
		// Search again, because a thread may have started another one before it was attached.
		found, err := t.seizeNewThreads(roots)
		if len(found) == 0 {
			return err
		}
	}
}

// needsTracing reports whether the tracer must stay attached to a process.
func (t *server) needsTracing(p *tracedProcess) bool {
	return t.staysAttached() || len(p.goroutineCalls) > 0
}

func (t *server) staysAttached() bool { return t.usesClock() || len(t.delays) > 0 }

func interruptThreads(threads []*tracedThread) {
	for _, th := range threads {
		_ = unix.PtraceInterrupt(th.tid) // the thread may have exited
	}
}

// seizeNewThreads attaches to and interrupts the threads of pids and their descendants that are not traced yet.
func (t *server) seizeNewThreads(pids []int) (found []*tracedThread, err error) {
	// PTRACE_SEIZE waits for an exec in progress, which waits until the other threads of its process have been reaped.
	defer t.collectEventsInBackground()()

	for queue := slices.Clone(pids); len(queue) > 0; queue = queue[1:] {
		pid := queue[0]
		tids, _ := proc.Threads(pid) // the process may have exited
		for _, tid := range tids {
			if t.threads[tid] != nil {
				continue
			}
			if err := ptrace(unix.PTRACE_SEIZE, tid, traceOptions); err != nil {
				if err := explainAttachError(tid, err); err != nil {
					return nil, err
				}
				continue
			}
			th := t.addThread(pid, tid)
			th.justSeized = true
			found = append(found, th)
		}
		children, _ := proc.Children(pid)
		queue = append(queue, children...)
	}
	interruptThreads(found)
	return found, nil
}

// explainAttachError explains a failed attach. It returns nil if the thread has exited, or if this tracer already
// traces it and has not received its first event yet.
func explainAttachError(tid int, cause error) error {
	tracerPID := readProcInt(tid, "status", "TracerPid:")
	switch st, err := proc.ReadStat(tid); {
	case err != nil || st.Exiting || tracerPID == unix.Gettid():
		return nil
	case tracerPID > 0:
		return fmt.Errorf("%s already runs under a debugger or strace", st.Comm)
	default:
		return fmt.Errorf("attach to %s with ptrace: %w", st.Comm, cause)
	}
}
