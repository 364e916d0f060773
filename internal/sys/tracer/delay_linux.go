package tracer

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/symbols"
)

// An activeDelay is a [Delay] with the state of its choice of calls.
type activeDelay struct {
	Delay
	usedTurn int // the value of Turn at the latest hit
}

// A delayedCall is a call from its stop at a breakpoint until it continues.
type delayedCall struct {
	thread    *tracedThread
	parts     []delayPart
	goroutine *savedGoroutine // nil if the whole thread is held

	began, due time.Time
	released   time.Time // zero until the call is due
	isCutShort bool      // a heal has removed some of the parts
}

// A delayPart is what one delay adds to a call.
type delayPart struct {
	delay  *activeDelay
	add    time.Duration
	number int // see [Hit.Number]
}

// requested returns the sum of a call's delays.
func (c *delayedCall) requested() (sum time.Duration) {
	for _, part := range c.parts {
		sum += part.add
	}
	return sum
}

func (c *delayedCall) wasHeldInFull() bool { return !c.released.IsZero() && !c.isCutShort }

// setDelays replaces the active delays, and releases the calls of those that have ended.
func (t *server) setDelays(requested Delays) {
	previous := t.delays
	t.delays, t.loaderHooks = nil, requested.LoaderHooks
	if previous == nil {
		t.breakpointProblem = ""
	}
	setRealTimePriority(requested.Active != nil)

	for _, d := range requested.Active {
		active := &activeDelay{}
		i := slices.IndexFunc(previous, func(old *activeDelay) bool { return old.ID == d.ID })
		if i >= 0 {
			active = previous[i]
		}
		active.Delay = d
		t.delays = append(t.delays, active)
	}

	isPlaced := map[*tracedProcess]bool{}
	for _, th := range t.threads {
		if !isPlaced[th.process] {
			t.placeBreakpoints(th)
			// Without breakpoints, try the next thread: one that is exiting has no memory map.
			isPlaced[th.process] = th.process.breakpoints != breakpointSet{}
		}
	}

	for c := range t.calls {
		t.removeHealedParts(c)
	}
	slices.SortFunc(t.held, compareDue)
	t.interruptOutdatedThreads()
}

// removeHealedParts shortens a held call by the delays that are no longer active.
func (t *server) removeHealedParts(c *delayedCall) {
	if !c.released.IsZero() {
		return
	}
	var remaining []delayPart
	for _, part := range c.parts {
		if slices.Contains(t.delays, part.delay) {
			remaining = append(remaining, part)
			continue
		}
		t.recordHit(c, part, time.Now())
		c.due, c.isCutShort = c.due.Add(-part.add), true
	}
	c.parts = remaining
}

func compareDue(a, b *delayedCall) int { return a.due.Compare(b.due) }

// onBreakpoint handles a stop at a breakpoint, and reports whether the thread must stay stopped. costProbeBegan is set
// if this is the second stop of one call; see [stopCost].
func (t *server) onBreakpoint(th *tracedThread, r *registers, now, costProbeBegan time.Time) (isHeld bool) {
	p := th.process
	site, isDelayed := p.sites[r.pc]
	if !isDelayed { // the dynamic linker's hook, or a breakpoint that has just been removed
		t.placeBreakpoints(th)
		t.interruptOutdatedThreads()
		return false
	}
	if p.repeatsBreakpoint[r.goroutine()] {
		delete(p.repeatsBreakpoint, r.goroutine())
		return false
	}

	began := now
	if !costProbeBegan.IsZero() {
		began = costProbeBegan
		t.stopCost.record(now, now.Sub(began))
	} else if t.stopCost.needsSample(now) {
		th.costProbeBegan = now
		r.flags &^= resumeFlag
		return false
	}

	parts := t.countCall(site)
	if parts == nil {
		return false
	}
	c := &delayedCall{thread: th, parts: parts, began: began}
	if !p.holdsOnlyThreads {
		c.goroutine = blockGoroutine(th.tid, r, site.Go)
	}
	c.due = t.dueTime(c)
	t.calls[c] = true

	if c.goroutine != nil { // it is held at its next stop
		p.goroutineCalls[r.goroutine()] = c
		return false
	}
	t.hold(c)
	return true
}

// countCall counts a call of a function, and returns what the active delays add to it.
func (t *server) countCall(site symbols.Site) (parts []delayPart) {
	isChosen := map[*counter]bool{} // delays with the same counter choose the same calls
	for _, d := range t.delays {
		if !slices.Contains(d.Sites, site) {
			continue
		}
		c := t.counterOf(d.Counter)
		_, isCounted := isChosen[c]
		if !isCounted {
			isChosen[c] = c.countCall(d, len(t.calls))
		}

		if isChosen[c] {
			d.usedTurn = d.Turn
			parts = append(parts, delayPart{delay: d, add: d.Add, number: c.Hits})
		}
	}
	return parts
}

// hold keeps the stopped thread of a call stopped until the call is due.
func (t *server) hold(c *delayedCall) {
	i, _ := slices.BinarySearchFunc(t.held, c, compareDue)
	t.held = slices.Insert(t.held, i, c)
}

func (t *server) releaseDueCalls() {
	for len(t.held) > 0 && time.Until(t.held[0].due) <= 0 {
		c := t.held[0]
		t.held = t.held[1:]
		c.released = time.Now()
		if c.goroutine == nil { // a goroutine stops once more
			t.finishCall(c, c.released)
		}
		t.resume(c.thread, unix.PTRACE_CONT, 0)
	}
}

// abandonCalls ends the calls of a process whose program is gone.
func (t *server) abandonCalls(p *tracedProcess) {
	now := time.Now()
	for c := range t.calls {
		if c.thread.process == p {
			t.finishCall(c, now)
		}
	}
	t.held = slices.DeleteFunc(t.held, func(c *delayedCall) bool { return c.thread.process == p })
	clear(p.goroutineCalls)
}
