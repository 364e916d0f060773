package tracer

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"brownout/internal/sys/proc"
	"brownout/internal/sys/symbols"
)

// A stopped thread of a Go program keeps one of the scheduler's GOMAXPROCS slots, and blocks the next garbage
// collection, and with it the whole program. So the tracer makes a delay look like a blocking system call:
//
//  1. At the breakpoint, it saves the registers, and makes the goroutine call runtime.entersyscallblock.
//  2. That call returns to a trap instruction. The tracer holds the thread there, and then has it call
//     runtime.exitsyscall.
//  3. That call returns to the same trap, perhaps on another thread. The tracer restores the registers.
//
// The trap belongs to runtime.debugCallV2, which Go provides for debuggers. The tracer pushes a frame of that function
// with a copy of the arguments. The garbage collector treats every word in that frame and in its caller's as a possible
// pointer, so the arguments stay alive. They also stay valid, because a stack does not move during a system call.

// A savedGoroutine is the state of a goroutine at its breakpoint.
type savedGoroutine struct {
	registers             registers
	floats                floatRegisters
	trapAddr, exitSyscall uint64
}

// goroutine returns the address of the running goroutine's runtime.g, if the thread runs compiled Go code.
func (r *registers) goroutine() uint64 { return r.r14 }

// blockGoroutine performs step 1. It returns nil if the thread does not run a goroutine that may block here.
func blockGoroutine(tid int, r *registers, runtime symbols.GoRuntime) *savedGoroutine {
	const wordBytes = 8
	frameAddr := r.sp - wordBytes - runtime.TrapFrameBytes
	if runtime == (symbols.GoRuntime{}) || !mayBlock(tid, r.goroutine(), frameAddr) {
		return nil
	}
	saved := &savedGoroutine{
		registers: *r, trapAddr: r.pc + uint64(runtime.Trap), exitSyscall: r.pc + uint64(runtime.ExitSyscall),
	}

	// The frame holds the arguments and the closure, and ends with the frame pointer and the return address.
	frame := make([]int64, runtime.TrapFrameBytes/wordBytes+1)
	for i, value := range []uint64{uint64(r.result), r.rbx, r.rcx, r.rdi, r.rsi, r.r8, r.r9, r.r10, r.r11, r.rdx} {
		frame[i] = int64(value)
	}
	frame[len(frame)-2] = int64(framePointerAtEntry(tid, r))
	frame[len(frame)-1] = int64(r.pc)
	if !pokeWords(tid, frameAddr, frame...) || !ptraceStruct(ptraceGetFPRegs, tid, &saved.floats) {
		return nil
	}

	r.rbp = r.sp - 2*wordBytes
	r.sp = frameAddr
	r.call(tid, r.pc+uint64(runtime.EnterSyscall), saved.trapAddr)
	return saved
}

// mayBlock reports whether g is a goroutine that can enter a system call with its stack pointer at sp.
func mayBlock(tid int, g, sp uint64) bool {
	// These are indexes of words in runtime.g. Go 1.25 moved syscallsp down by one.
	const stackLow, stackHigh, machine, savedSP, firstSyscallSP, numWords = 0, 1, 6, 7, 13, 15
	const neededBytes = 448 // by the runtime's two functions, which cannot grow the stack
	words := peekWords(tid, g, numWords)
	if words == nil {
		return false
	}

	hasRoom := int64(sp)-neededBytes >= words[stackLow] && int64(sp) < words[stackHigh]
	isScheduler := slices.Contains(peekWords(tid, uint64(words[machine]), 1), int64(g)) // runtime.m begins with g0
	isInSyscall := words[savedSP] != 0 && slices.Contains(words[firstSyscallSP:], words[savedSP])
	return hasRoom && !isScheduler && !isInSyscall
}

// stopsWorldForGC reports whether a Go process has turned concurrent collection off. Its runtime.exitsyscall may then
// yield when the stack can move again, which the tracer's frame does not allow.
func stopsWorldForGC(tid int) bool {
	environment, _ := proc.ReadFile(fmt.Sprintf("/proc/%d/environ", tid)) // the process may have exited
	return bytes.Contains(environment, []byte("gcstoptheworld="))
}

// framePointerAtEntry returns the frame pointer that lets a profiler find the function's callers. The function may have
// pushed its caller's frame pointer without having set its own yet.
func framePointerAtEntry(tid int, r *registers) uint64 {
	if slices.Contains(peekWords(tid, r.sp, 1), int64(r.rbp)) {
		return r.sp
	}
	return r.rbp
}

// call makes a stopped thread call a function.
func (r *registers) call(tid int, function, returnAddr uint64) {
	r.sp -= 8
	pokeWords(tid, r.sp, int64(returnAddr)) // fails only if the thread was killed
	r.pc = function
}

// hasReturnedToTracer reports whether a thread has executed the trap of step 2 or 3.
func (p *tracedProcess) hasReturnedToTracer(r *registers) bool {
	c := p.goroutineCalls[r.goroutine()]
	return c != nil && r.pc == c.goroutine.trapAddr+1
}

// onGoroutineTrap performs step 2 or 3, and reports whether the thread must stay stopped.
func (t *server) onGoroutineTrap(th *tracedThread, r *registers, now time.Time) (isHeld bool) {
	p := th.process
	c := p.goroutineCalls[r.goroutine()]
	saved := c.goroutine
	if c.released.IsZero() {
		r.call(th.tid, saved.exitSyscall, saved.trapAddr)
		t.hold(c)
		return true
	}

	saved.registers.threadLocal = r.threadLocal
	*r = saved.registers
	ptraceStruct(ptraceSetFPRegs, th.tid, &saved.floats)

	delete(p.goroutineCalls, r.goroutine())
	t.finishCall(c, now)
	if !t.needsTracing(p) {
		t.interruptOutdatedThreads()
	}
	return false
}

// prepareForPreemption handles a signal to a goroutine that is about to leave its breakpoint. If Go's handler preempts
// the goroutine, it reaches the breakpoint again. So make that certain, and ignore that stop.
func (p *tracedProcess) prepareForPreemption(r *registers) {
	isAtGoSite := p.sites[r.pc].Go != symbols.GoRuntime{}
	if isAtGoSite && r.flags&resumeFlag != 0 {
		r.flags &^= resumeFlag
		p.repeatsBreakpoint[r.goroutine()] = true
	}
}
