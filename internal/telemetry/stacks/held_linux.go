package stacks

import (
	"strconv"
	"strings"
)

// maxUnwinds bounds the number of stacks unwound in one poll. Further threads reuse the last stack that was unwound for
// the same kernel function.
const maxUnwinds = 16

// unwindRequestWait returns the wait of a thread that is serving a request and sleeps in the kernel function fn. It
// unwinds the thread's user stack.
func (s *Sampler) unwindRequestWait(p *process, t *polledThread, fn string) wait {
	site := sleepSite{p.nodeIndex, fn}
	if w, ok := s.unwoundWaits[site]; ok && s.unwindCount >= maxUnwinds {
		return w
	}
	s.unwindCount++
	read := func(path string) string {
		b, _ := s.files[p.nodeIndex].Read(path) // empty if the thread has ended
		return string(b)
	}
	w := wait{kernelFrames: fn, servingRequest: true}
	call := read(t.syscall)
	words := strings.Fields(call) // the last two words are the stack pointer and the program counter
	if len(words) < 3 {
		return w
	}
	sp, _ := strconv.ParseUint(words[len(words)-2], 0, 64)
	pc, _ := strconv.ParseUint(words[len(words)-1], 0, 64)
	user := p.symbols.Unwind(sp, pc, 2*maxStackDepth)
	kernel := parseKernelStack(read(t.stack))
	if kernel == "" || read(t.syscall) != call {
		return w
	}
	w.kernelFrames = kernel
	if len(user) > 2 { // with fewer frames, the stacks that the kernel sampled are more informative
		w.userFrames = joinFrames(user)
	}
	if isFutexWait(fn) && !p.isGo {
		w.futexMarker = classifyFutexWait(call)
	}
	s.unwoundWaits[site] = w
	return w
}

// A sleepSite is a kernel function in which a node's threads sleep.
type sleepSite struct {
	node int
	fn   string
}
