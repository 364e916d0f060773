package tracer

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/proc"
)

// syscallStopSignal is the signal of a stop at the entry or the exit of a system call.
const syscallStopSignal = unix.SIGTRAP | 0x80

// cloneSyscalls are the numbers of clone, fork, vfork and clone3 on x86-64.
var cloneSyscalls = []int64{56, 57, 58, 435}

// handleEvent processes an event, and lets the thread continue unless a delay holds it. It ignores ptrace errors: a
// request fails only if the thread was killed, and the thread's next event reports that.
func (t *server) handleEvent(e ptraceEvent) {
	if !e.status.Stopped() {
		t.reportCrash(e)
		t.removeThread(e.tid)
		return
	}
	var r registers
	code, isStopped := e.signalCode()
	if !isStopped || !r.getOrSet(ptraceGetRegs, e.tid) {
		return
	}
	before := r
	th := t.stoppedThread(e.tid, &r)
	costProbeBegan := th.costProbeBegan
	th.costProbeBegan = time.Time{}

	request, deliver, isHeld := unix.PTRACE_CONT, 0, false
	kind, sig := int(e.status>>16), e.status.StopSignal()
	isTrap := kind == 0 && sig == unix.SIGTRAP
	switch {
	case isTrap && code == hardwareBreakpointCode:
		isHeld = t.onBreakpoint(th, &r, e.at, costProbeBegan)
	case isTrap && th.process.hasReturnedToTracer(&r):
		isHeld = t.onGoroutineTrap(th, &r, time.Now())
	case sig == syscallStopSignal:
		t.onSyscallStop(th, &r)
	case kind == unix.PTRACE_EVENT_SECCOMP:
		t.onSeccompStop(th, &r)
	case kind == unix.PTRACE_EVENT_EXEC:
		t.onExec(th)
	case kind == unix.PTRACE_EVENT_STOP && sig != unix.SIGTRAP: // a group-stop: stay stopped until SIGCONT
		request = unix.PTRACE_LISTEN
	case kind == 0:
		deliver = int(sig)
		th.endClockRead(&r) // restore the program's own registers, which a signal handler must see
		th.process.prepareForPreemption(&r)
	}

	if t.usesClock() {
		t.keepClockConsistent(th, &r)
	}
	if r != before {
		r.getOrSet(ptraceSetRegs, e.tid)
	}
	if !isHeld {
		t.resume(th, request, deliver)
	}
}

// CrashSignals end a process whose registers or memory are damaged, or that reaches a breakpoint without a tracer.
var CrashSignals = []unix.Signal{unix.SIGTRAP, unix.SIGSEGV, unix.SIGBUS, unix.SIGILL, unix.SIGABRT}

// reportCrash reports an exit if it is the crash of a child process, such as a forked worker, during a delay.
func (t *server) reportCrash(exit ptraceEvent) {
	p := t.processes[exit.tid]
	isWorker := p != nil && p.isChild && !p.isCommand
	if isWorker && t.delays != nil && slices.Contains(CrashSignals, exit.status.Signal()) {
		_ = t.replies.Encode(tracerReply{Crash: exit.status.Signal()}) // on error, the tracer's input has ended too
	}
}

// resume lets a stopped thread continue with its process's current breakpoints, or detaches from it.
func (t *server) resume(th *tracedThread, request, deliver int) {
	t.writeDebugRegisters(th)

	switch {
	case !t.needsTracing(th.process) && !hasPendingTrap(th.tid):
		request = unix.PTRACE_DETACH
		t.removeThread(th.tid)
	case request == unix.PTRACE_CONT && (th.onSyscallExit != nil || th.hasTracerWork()):
		request = unix.PTRACE_SYSCALL
	}
	_ = ptrace(request, th.tid, deliver)
}

// hasPendingTrap reports whether a thread has reached a breakpoint, but stopped for another reason first. Without a
// tracer, that signal would kill its process.
func hasPendingTrap(tid int) bool {
	status, _ := proc.ReadStatus(tid) // the thread may have been killed
	return status.SigPending&(1<<(unix.SIGTRAP-1)) != 0
}

// stoppedThread returns the state of a thread that has stopped, and records the threads that its stop reveals.
func (t *server) stoppedThread(tid int, r *registers) *tracedThread {
	th := t.threads[tid]
	if th == nil {
		return t.registerNewThread(tid)
	}

	// The kernel does not attach the child of a clone that had begun before the tracer attached.
	if th.justSeized && slices.Contains(cloneSyscalls, r.syscallNr) {
		_ = t.attach([]int{th.process.pid}) // it has succeeded for the parent
	}
	th.justSeized = false
	return th
}

// registerNewThread records a thread that a traced thread has created, before the new thread's first instruction.
func (t *server) registerNewThread(tid int) *tracedThread {
	th := t.addThread(readProcInt(tid, "status", "Tgid:"), tid)
	if th.process.pid == tid && t.usesClock() {
		parent := t.parentOf(tid)
		// if hasFilter is wrongly false, the tracer installs a second filter, which is harmless
		th.process.hasFilter = parent != nil && parent.hasFilter
		t.patchVDSO(th) // the skew may have changed since the fork
	}
	return th
}

// onExec prepares a process's new program. Whichever thread called exec now has the ID of the main thread, th.
func (t *server) onExec(th *tracedThread) {
	former, _ := unix.PtraceGetEventMsg(th.tid)
	if int(former) != th.tid {
		t.removeThread(int(former))
	}
	p := th.process
	*th = tracedThread{tid: th.tid, process: p} // exec also clears the debug registers

	t.abandonCalls(p)
	t.placeBreakpoints(th)
	if t.usesClock() {
		p.problem = ""
		p.installingFilter = false
		t.patchVDSO(th)
	}
}
