package wallclock

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/proc"
)

const (
	stopTimeout      = 4 * time.Second // long, because a throttled thread stops only when it gets a CPU
	stopPollInterval = 200 * time.Microsecond
	// readTimeout is how long readClocks waits for the processes to read their clocks. A reading whose uncertainty
	// exceeds maxReadUncertainty is repeated.
	readTimeout        = 250 * time.Millisecond
	maxReadUncertainty = 100 * time.Microsecond

	traceOptions = unix.PTRACE_O_TRACESYSGOOD | unix.PTRACE_O_TRACESECCOMP | unix.PTRACE_O_TRACEEXEC |
		unix.PTRACE_O_TRACECLONE | unix.PTRACE_O_TRACEFORK | unix.PTRACE_O_TRACEVFORK | unix.PTRACE_O_EXITKILL
)

// A tracer is the state of the tracer process. One locked OS thread owns it, as ptrace requires; collectEvents uses
// only the last three fields. A thread that has stopped stays stopped until its event is handled.
type tracer struct {
	vdso         *vdso
	skew         Skew
	redirectVDSO bool // whether the vDSO's clock functions jump to the stub
	numReads     int  // number of read requests so far, which identifies the current one
	threads      map[int]*tracedThread
	processes    map[int]*tracedProcess

	events         chan ptraceEvent
	threadAttached chan struct{} // wakes collectEvents when a thread has been attached
	// reapMu is held while an event is collected or handled. An exec waits until the other threads are reaped, so it
	// cannot take over the ID of a thread whose event is being handled.
	reapMu sync.Mutex
}

// A tracedProcess is the tracer's state of one traced process.
type tracedProcess struct {
	pid              int
	vdsoAddr         uint64 // address of the process's vDSO; 0 until the stub is written to it
	installingFilter bool   // one of the process's threads is installing the seccomp filter
	hasFilter        bool
	// problem is the reason why the process's clock cannot be skewed, or "" if it can.
	problem       string
	readRequested bool // the tracer is waiting for the process to read its clock
	reading       Reading
}

// A tracedThread is the tracer's state of one traced thread.
type tracedThread struct {
	tid           int
	process       *tracedProcess
	onSyscallExit func(*registers) // runs when the thread's current system call returns; may be nil
	savedRegs     *registers       // the program's registers while the thread runs the stub's read routine; otherwise nil
	readID        int              // the value of tracer.numReads when the thread entered the read routine
}

// collectEvents sends the events of traced threads to t.events. It needs its own thread: PTRACE_SEIZE waits for an exec
// in progress, and that exec waits until the other threads of its process have been reaped.
func (t *tracer) collectEvents() {
	for {
		err := unix.Waitid(unix.P_ALL, 0, nil, unix.WEXITED|unix.WSTOPPED|unix.WALL|unix.WNOWAIT, nil)
		if errors.Is(err, unix.ECHILD) {
			<-t.threadAttached
		}
		var status unix.WaitStatus
		t.reapMu.Lock()
		tid, _ := unix.Wait4(-1, &status, unix.WALL|unix.WNOHANG, nil)
		t.reapMu.Unlock()
		if tid > 0 {
			t.events <- ptraceEvent{tid, status}
		}
	}
}

func (t *tracer) addThread(pid, tid int) *tracedThread {
	if t.processes[pid] == nil {
		t.processes[pid] = &tracedProcess{pid: pid}
	}
	t.threads[tid] = &tracedThread{tid: tid, process: t.processes[pid]}
	return t.threads[tid]
}

// attachAndApplySkew attaches to the roots and their descendants. It applies the current skew to the processes of the
// newly attached threads and of the threads in known. The threads are stopped meanwhile.
func (t *tracer) attachAndApplySkew(roots []int, known []*tracedThread) error {
	stopped := known
	interruptThreads(stopped)
	for deadline := time.Now().Add(stopTimeout); ; <-time.After(stopPollInterval) {
		// A search is sure to find every new thread only if all known threads had stopped before it began.
		running := slices.ContainsFunc(stopped, func(th *tracedThread) bool {
			_, runs := threadPC(th.tid)
			return runs
		})
		found, err := t.seizeNewThreads(roots)
		if err != nil {
			return err
		}
		stopped = append(stopped, found...)
		if !running && len(found) == 0 && !t.stepOutOfPrologues(stopped) {
			break
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the processes did not stop within %v", stopTimeout)
		}
	}
	done := map[*tracedProcess]bool{}
	for _, th := range stopped {
		done[th.process] = done[th.process] || t.patchVDSO(th)
	}
	return nil
}

func interruptThreads(threads []*tracedThread) {
	for _, th := range threads {
		_ = unix.PtraceInterrupt(th.tid) // the thread may have exited
	}
}

// stepOutOfPrologues checks whether a thread has stopped inside a vDSO function's prologue that rewindToEntry cannot
// undo. If so, it lets the threads run for a moment, so that the thread leaves the prologue, and returns true.
func (t *tracer) stepOutOfPrologues(threads []*tracedThread) bool {
	inUnknownPrologue := func(th *tracedThread) bool {
		pc, _ := threadPC(th.tid)
		done := t.vdso.executedPrologue(pc - vdsoBase(th.tid))
		_, known := undoablePrologues[done]
		return done != "" && !known
	}
	if !slices.ContainsFunc(threads, inUnknownPrologue) {
		return false
	}
	t.handleEventsUntil(time.Millisecond, func() bool { return false })
	interruptThreads(slices.Collect(maps.Values(t.threads)))
	return true
}

// seizeNewThreads attaches to and interrupts the threads of pids and their descendants that are not traced yet.
func (t *tracer) seizeNewThreads(pids []int) (found []*tracedThread, err error) {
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
			found = append(found, t.addThread(pid, tid))
			select {
			case t.threadAttached <- struct{}{}:
			default:
			}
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

// patchVDSO writes the current skew to a thread's process, and reports whether the thread has a vDSO.
func (t *tracer) patchVDSO(th *tracedThread) bool {
	p := th.process
	p.vdsoAddr = vdsoBase(th.tid)
	if p.vdsoAddr == 0 {
		return false
	}
	err := t.vdso.write(th.tid, p.vdsoAddr, t.vdso.buildImage(p.vdsoAddr, t.skew, t.redirectVDSO))
	if err != nil && vdsoBase(th.tid) == p.vdsoAddr {
		p.problem = fmt.Sprint("change its vDSO: ", err)
	}
	return true
}

// readClocks makes each process call clock_gettime, and returns the readings sorted by PID.
func (t *tracer) readClocks() (all []Reading) {
	t.numReads++
	targets := slices.Collect(maps.Values(t.processes))
	for _, p := range targets {
		p.readRequested = true
		p.reading = Reading{}
	}
	interruptThreads(slices.Collect(maps.Values(t.threads)))
	pending := func(p *tracedProcess) bool { return p.readRequested && p.problem == "" && t.processes[p.pid] == p }
	t.handleEventsUntil(readTimeout, func() bool { return !slices.ContainsFunc(targets, pending) })
	for _, p := range targets {
		p.readRequested = false
		if st, err := proc.ReadStat(p.pid); err == nil && t.processes[p.pid] == p {
			r := p.reading
			r.PID = p.pid
			r.Name = st.Comm
			r.Problem = p.problem
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b Reading) int { return a.PID - b.PID })
	return all
}

// handleEventsUntil handles the events of traced threads until done returns true or the time limit has passed.
func (t *tracer) handleEventsUntil(limit time.Duration, done func() bool) {
	for timeout := time.After(limit); !done(); {
		select {
		case e := <-t.events:
			t.handleEvent(e)
		case <-timeout:
			return
		}
	}
}
