package tracer

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"brownout/internal/sys/proc"
)

const (
	stopTimeout      = 4 * time.Second // long, because a throttled thread stops only when it gets a CPU
	stopPollInterval = 200 * time.Microsecond
	// readTimeout is how long readClocks waits for the processes to read their clocks. A reading whose uncertainty
	// exceeds maxReadUncertainty is repeated.
	readTimeout        = 250 * time.Millisecond
	maxReadUncertainty = 100 * time.Microsecond
)

// usesClock reports whether a request has ever concerned the clock. From then on, every traced process gets the seccomp
// filter.
func (t *server) usesClock() bool { return t.vdso != nil }

// applyClockRequest applies the current or the requested skew to the processes of a request.
func (t *server) applyClockRequest(req Request) error {
	var known []*tracedThread
	if req.Skew != nil || !t.usesClock() {
		known = slices.Collect(maps.Values(t.threads))
	}
	if !t.usesClock() {
		v, err := readOwnVDSO()
		if err != nil {
			return err
		}
		t.vdso = v
	}

	if req.Skew != nil {
		t.skew = *req.Skew
	}
	if req.concernsClock() {
		t.redirectVDSO = !t.skew.None() || !req.Restore
	}
	return t.attachAndApplySkew(slices.Concat(req.Roots, req.Commands), known)
}

// attachAndApplySkew attaches to the roots and their descendants. It applies the current skew to the processes of the
// newly attached threads and of the threads in known. The threads are stopped meanwhile.
func (t *server) attachAndApplySkew(roots []int, known []*tracedThread) error {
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

// stepOutOfPrologues checks whether a thread has stopped inside a vDSO function's prologue that rewindToEntry cannot
// undo. If so, it lets the threads run for a moment, so that the thread leaves the prologue, and returns true.
func (t *server) stepOutOfPrologues(threads []*tracedThread) bool {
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

// patchVDSO writes the current skew to a thread's process, and reports whether the thread has a vDSO.
func (t *server) patchVDSO(th *tracedThread) bool {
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
func (t *server) readClocks() (all []Reading) {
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
