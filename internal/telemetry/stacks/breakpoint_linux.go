package stacks

import (
	"encoding/binary"
	"fmt"
	"os"
	"strings"

	"brownout/internal/run"
)

const (
	ptraceStop       = "ptrace_stop" // the kernel function in which a tracer holds a thread
	goStackCopyBytes = 32 << 10
)

// isAtBreakpoint reports whether a kernel stack belongs to a trap, and not to the stop of a whole process.
func isAtBreakpoint(kernelFrames string) bool {
	isTrap := containsAny(kernelFrames, []string{"exc_debug", "exc_int3"})
	return isTrap && !strings.Contains(kernelFrames, "do_jobctl_trap")
}

// findBreakpointWait returns the wait of a thread in the kernel function fn, if a tracer holds it at a breakpoint.
func (s *Sampler) findBreakpointWait(p *process, t *polledThread, tid int, fn string) (wait, bool) {
	if !strings.HasPrefix(fn, ptraceStop) {
		return wait{}, false
	}
	site := sleepSite{p.nodeIndex, run.BreakpointFrame}
	w, isKnown := s.unwoundWaits[site]
	if isKnown && s.unwindCount >= maxUnwinds {
		return w, true
	}

	files := s.files[p.nodeIndex]
	var sp, pc uint64
	call, _ := files.Read(t.syscall) // empty if the thread has ended
	if _, err := fmt.Sscanf(string(call), "-1 %v %v", &sp, &pc); err != nil {
		return wait{}, false
	}
	kernel, _ := files.Read(t.stack)
	if !isAtBreakpoint(string(kernel)) {
		return wait{}, false
	}

	s.unwindCount++
	w = wait{userFrames: joinFrames(p.unwindAtBreakpoint(tid, sp, pc)), kernelFrames: run.BreakpointFrame}
	s.unwoundWaits[site] = w
	return w, true
}

// unwindAtBreakpoint returns the function that has the breakpoint, followed by its callers.
func (p *process) unwindAtBreakpoint(tid int, sp, pc uint64) []string {
	if !p.symbols.IsGo() {
		return p.symbols.Unwind(sp, pc+1, maxUnwindDepth) // the instruction at pc has not run yet
	}

	memory := copyStack(tid, sp)
	isCode := func(addr uint64) bool { return !strings.HasPrefix(p.symbols.FunctionName(addr), "[") }
	addrs := p.symbols.UnwindCopy(findFramePointer(memory, sp, isCode), sp, pc, memory, nil)

	// A held goroutine is about to call the runtime, and to return to the trap. The trap's caller is the breakpoint.
	returnsToTrap := len(memory) >= 8 && p.symbols.FunctionName(binary.LittleEndian.Uint64(memory)) == goTrapFunction
	if returnsToTrap && len(addrs) > 1 {
		addrs = addrs[1:]
	}

	var names []string
	for i, addr := range addrs {
		if i > 0 {
			addr-- // step back into the call instruction
		}
		names = append(names, p.symbols.FunctionNames(addr)...)
	}
	return names
}

// copyStack returns as much of a thread's stack as it can read.
func copyStack(tid int, sp uint64) []byte {
	f, err := os.Open(fmt.Sprintf("/proc/%d/mem", tid))
	if err != nil {
		return nil
	}
	defer f.Close()

	memory := make([]byte, goStackCopyBytes)
	n, _ := f.ReadAt(memory, int64(sp)) // the mapping may end earlier
	return memory[:n]
}

// findFramePointer returns the address of the first saved frame pointer in a copy of the stack at sp, or 0. Such a word
// points further up the stack, and precedes a return address.
func findFramePointer(memory []byte, sp uint64, isCode func(uint64) bool) uint64 {
	for at := 0; at+16 <= len(memory); at += 8 {
		addr, saved := sp+uint64(at), binary.LittleEndian.Uint64(memory[at:])
		pointsUp := addr < saved && saved < sp+uint64(len(memory))
		if pointsUp && isCode(binary.LittleEndian.Uint64(memory[at+8:])) {
			return addr
		}
	}
	return 0
}
