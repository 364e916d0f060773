package stacks

import (
	"strconv"
	"strings"

	"brownout/internal/sys/symbols"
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
	w, ok := s.unwindWait(p, t, fn)
	w.servingRequest = true
	if ok {
		s.unwoundWaits[site] = w
	}
	return w
}

// findJavaLockWait returns the wait of a JVM's thread that sleeps in the kernel function fn, if it waits for a lock.
// Java's locks sleep on condition variables, so only the thread's stack distinguishes them from a wait for work. The
// stack is unwound only if the thread has run, or was waiting for a lock at the last poll.
func (s *Sampler) findJavaLockWait(p *process, t *polledThread, fn string) (wait, bool) {
	wasBlocked := t.lastWait.userFrames != ""
	if (!t.hasRun && !wasBlocked) || !isFutexWait(fn) || p.symbols.VM() != symbols.JVM {
		return wait{}, false
	}
	if s.javaUnwindCount >= maxUnwinds {
		return wait{}, false
	}
	s.javaUnwindCount++
	t.hasRun = false
	w, _ := s.unwindWait(p, t, fn)
	return w, isJavaLockWait(w.userFrames)
}

// unwindWait reads the stack of a thread that sleeps in the kernel function fn. If the thread wakes meanwhile, ok is
// false and the wait has only fn.
func (s *Sampler) unwindWait(p *process, t *polledThread, fn string) (_ wait, ok bool) {
	read := func(path string) string {
		b, _ := s.files[p.nodeIndex].Read(path) // empty if the thread has ended
		return string(b)
	}
	w := wait{kernelFrames: fn}
	call := read(t.syscall)
	words := strings.Fields(call) // the last two words are the stack pointer and the program counter
	if len(words) < 3 {
		return w, false
	}
	sp, _ := strconv.ParseUint(words[len(words)-2], 0, 64)
	pc, _ := strconv.ParseUint(words[len(words)-1], 0, 64)
	user := p.symbols.Unwind(sp, pc, maxUnwindDepth)
	kernel := parseKernelStack(read(t.stack))
	if kernel == "" || read(t.syscall) != call {
		return w, false
	}
	w.kernelFrames = kernel
	if len(user) > 2 { // with fewer frames, the stacks that the kernel sampled are more informative
		w.userFrames = joinFrames(user)
	}
	switch {
	case !isFutexWait(fn) || p.isGo:
	case isJavaLockWait(w.userFrames):
		w.futexMarker = mutexFrame
	default:
		w.futexMarker = classifyFutexWait(call)
	}
	return w, true
}

// A sleepSite is a kernel function in which a node's threads sleep.
type sleepSite struct {
	node int
	fn   string
}
