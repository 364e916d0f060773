package tracer

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// keepClockConsistent corrects the registers of a stopped thread after a possible change of the skew.
func (t *server) keepClockConsistent(th *tracedThread, r *registers) {
	if r.segment != codeSegment64 {
		th.process.problem = "it is a 32-bit program"
		return
	}
	restartThroughFilter(th.tid, r)
	t.rewindToEntry(th, r)
}

// undoablePrologues holds the function prologues that rewindToEntry can undo, as machine code. The value is true if the
// prologue pushes rbp.
var undoablePrologues = map[string]bool{
	"\x55":             true,  // push rbp
	"\x55\x48\x89\xe5": true,  // push rbp; mov rbp,rsp
	"\xf3\x0f\x1e\xfa": false, // endbr64
}

// rewindToEntry moves a thread back to the entry of a vDSO function, if the thread stopped within the function's first
// bytes. The tracer has overwritten those bytes with a jump, so the thread would otherwise continue in the middle of an
// instruction.
func (t *server) rewindToEntry(th *tracedThread, r *registers) {
	executed := t.vdso.executedPrologue(r.pc - th.process.vdsoAddr)
	pushed, known := undoablePrologues[executed]
	if !known {
		return
	}
	r.pc -= uint64(len(executed))
	if top := peekWords(th.tid, r.sp, 1); pushed && top != nil {
		r.rbp = uint64(top[0])
		r.sp += 8
	}
}

// hasTracerWork reports whether the thread must install the filter or read its clock for the tracer before its next
// system call.
func (th *tracedThread) hasTracerWork() bool {
	p := th.process
	return th.savedRegs == nil && p.problem == "" && p.vdsoAddr != 0 && (p.readRequested || !p.hasFilter)
}

// onSyscallStop handles the entry and the exit of a system call. If the tracer needs the thread to install the filter
// or to read its clock, the thread does that first and then repeats its original call.
func (t *server) onSyscallStop(th *tracedThread, r *registers) {
	atExit := th.onSyscallExit
	th.onSyscallExit = nil
	p := th.process
	switch side, _ := unix.PtraceGetEventMsg(th.tid); {
	case side == unix.PTRACE_EVENTMSG_SYSCALL_EXIT && atExit != nil:
		atExit(r)
	case side != unix.PTRACE_EVENTMSG_SYSCALL_ENTRY || !th.hasTracerWork():
	case !p.hasFilter && p.installingFilter:
		// another thread is installing the filter; retry the call so that it does not escape the filter
		again := r.rewoundToRepeatSyscall()
		r.syscallNr = unix.SYS_GETPID
		th.onSyscallExit = func(r *registers) { *r = *again }
	case !p.hasFilter:
		t.installFilter(th, r)
	default:
		th.savedRegs = r.rewoundToRepeatSyscall()
		th.readID = t.numReads
		r.syscallNr = unix.SYS_GETPID
		r.pc = p.vdsoAddr + t.vdso.stubOffset + stubReadOffset
		r.sp = r.scratchAddr()
	}
}

// installFilter has a thread install the filter for its whole process.
func (t *server) installFilter(th *tracedThread, r *registers) {
	p := th.process
	again := r.rewoundToRepeatSyscall()
	r.syscallNr = unix.SYS_SECCOMP
	r.rdi = unix.SECCOMP_SET_MODE_FILTER
	r.rsi = unix.SECCOMP_FILTER_FLAG_TSYNC | unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW
	r.rdx = p.vdsoAddr + t.vdso.stubOffset + stubFilterHeaderOffset
	p.installingFilter = true
	th.onSyscallExit = func(r *registers) {
		p.installingFilter = false
		switch {
		case r.result == 0:
			p.hasFilter = true
		case r.result > 0:
			p.problem = "its threads have different seccomp filters"
		default:
			p.problem = fmt.Sprint("install a seccomp filter: ", unix.Errno(-r.result))
		}
		*r = *again
	}
}

// onSeccompStop handles a system call that the filter has stopped.
func (t *server) onSeccompStop(th *tracedThread, r *registers) {
	p := th.process
	switch {
	case th.savedRegs != nil && r.pc == p.vdsoAddr+t.vdso.stubOffset+stubEndOffset:
		if w := peekWords(th.tid, r.sp, 6); w != nil && p.readRequested && th.readID == t.numReads {
			before := time.Unix(w[0], w[1])
			half := time.Unix(w[4], w[5]).Sub(before) / 2
			host := before.Add(half)
			p.reading = Reading{Host: host.UnixNano(), Offset: time.Unix(w[2], w[3]).Sub(host), Within: half}
			p.readRequested = half > maxReadUncertainty // an imprecise reading means that the thread was preempted, so read again
		}
		th.endClockRead(r)
	case !t.skew.None():
		th.onSyscallExit = t.skew.convertSyscall(th.tid, r)
	}
}

// endClockRead restores the program's registers, if the thread is running the injected routine that reads its clock.
func (th *tracedThread) endClockRead(r *registers) {
	if th.savedRegs != nil {
		*r = *th.savedRegs
		th.savedRegs = nil
	}
}
