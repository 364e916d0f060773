package requests

import (
	"cmp"
	"sort"

	"brownout/internal/run"
	"brownout/internal/sys/tracepoint"
)

// A gilRelease records that a thread woke a waiter for CPython's global interpreter lock (GIL), and so held the GIL
// until then.
type gilRelease struct {
	at     int64
	holder *thread
}

// isGIL reports whether a futex address belongs to the process's GIL.
func (p *process) isGIL(futex uint64) bool {
	runtime := p.runtime()
	return runtime.GILStart <= futex && futex < runtime.GILEnd
}

// gilReleaseIndexAfter returns the index of the first release after a time, or the number of releases if there is none.
func (p *process) gilReleaseIndexAfter(at int64) int {
	return sort.Search(len(p.gilReleases), func(i int) bool { return p.gilReleases[i].at > at })
}

// recordGILWakeup handles the end of a sleep of t on the GIL.
func (tracker *Tracker) recordGILWakeup(t *thread, e *tracepoint.Event) {
	if waker := tracker.threads[e.Other]; waker != nil && waker.process == t.process {
		t.process.gilReleases = append(t.process.gilReleases, gilRelease{tracker.now, waker})
	}
}

// explainGILWait stores in the query's result the state of the thread that holds the GIL of p. The holder is the next
// thread to release the GIL to any waiter. A waiter's own wake-up does not reveal the holder: the wait times out every
// 5 ms, and the GIL can pass through several threads before the waiter gets it.
func (q *stateQuery) explainGILWait(p *process) {
	q.Queue = run.QueueGIL
	q.Syscall = cmp.Or(q.Syscall, waitNames[tracepoint.InFutex])
	q.WakerState = ""
	q.WakerWhy = ""
	q.wakingSocket = nil
	i := p.gilReleaseIndexAfter(q.at)
	if i == len(p.gilReleases) {
		return
	}
	release := p.gilReleases[i]
	q.isBefore(release.at)
	s := q.currentSpanOf(release.holder)
	// A thread releases the GIL before an ordinary sleep, so a thread in such a sleep took the GIL only later.
	if s.state == threadUnknown || (s.state == threadAsleep && s.waitKind < tracepoint.InFileIO) {
		return
	}
	q.WakerState, q.WakerWhy = q.describeSpan(s)
	if q.WakerName == "" {
		q.WakerName = release.holder.name
		q.PID = int(release.holder.pid)
	}
}
