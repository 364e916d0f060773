package opstats

import (
	"cmp"
	"math"
	"slices"

	"brownout/internal/run"
)

// An Outage is a time in which requests were due and none succeeded. Every request is a short one until its reply.
type Outage struct {
	run.Span
	Requests int  // the requests that became due in it
	Unended  bool // no request succeeded afterwards, so the length is a lower bound
	// Untried is the length of a pause of the load, if the outage ended as soon as the load went on. The store may have
	// recovered at any time in that pause.
	Untried int64
}

// IsOpenEnded reports whether the store was still down when the load ended, and did not merely fail a last request.
func (o Outage) IsOpenEnded() bool { return o.Unended && o.Length() >= MinNotableOutage }

// maxUnnoticedPause is the longest time between two requests after which the load still counts as continuous.
const maxUnnoticedPause = MinNotableOutage / 2

// An OutageFinder finds the outages of one class of requests. An outage begins when a request is waiting after the last
// success, and ends with the next success.
type OutageFinder struct {
	// Found receives the outages in time order.
	Found func(Outage)

	// endsWhenIdle is set if requests are due whatever the store does. A long pause after the last failure then is the
	// load's, and the store may have recovered at any point in it.
	endsWhenIdle bool

	requests  []request // not processed yet
	successes []int64   // not processed yet

	current     Outage // its End is the time until which a request is waiting
	isOpen      bool
	lastDue     int64    // of the requests in the current outage
	lastPause   run.Span // the latest time in the current outage in which no request became due
	lastSuccess int64
	anySuccess  bool
}

type request struct {
	run.Span
	succeeds bool
}

// AddRequest adds a request of any outcome, with the time from when it was due until it ended.
func (f *OutageFinder) AddRequest(waiting run.Span) {
	f.requests = append(f.requests, request{Span: waiting})
}

// AddSuccess adds the time at which a request succeeded.
func (f *OutageFinder) AddSuccess(at int64) { f.successes = append(f.successes, at) }

// Advance processes what happened before a time, which frees its memory. No earlier success may be added afterwards.
func (f *OutageFinder) Advance(until int64) {
	slices.SortFunc(f.requests, func(a, b request) int { return cmp.Compare(a.Start, b.Start) })
	slices.Sort(f.successes)

	for len(f.successes) > 0 && f.successes[0] < until {
		f.processRequestsBefore(f.successes[0])
		f.processSuccess(f.successes[0])
		f.successes = f.successes[1:]
	}
	f.processRequestsBefore(until)
}

// Finish reports the remaining outages. One that has not ended lasts until the end of the load.
func (f *OutageFinder) Finish(loadEnd int64) {
	f.Advance(math.MaxInt64)
	if !f.isOpen {
		return
	}

	f.current.Unended = true
	if f.wasIdleUntil(loadEnd) {
		loadEnd = f.current.End
	}
	f.closeAt(loadEnd)
}

func (f *OutageFinder) processRequestsBefore(until int64) {
	for ; len(f.requests) > 0 && f.requests[0].Start < until; f.requests = f.requests[1:] {
		request := f.requests[0]
		if f.anySuccess { // a request from an old backlog may have been added late
			request.Start = max(request.Start, f.lastSuccess)
		}
		if f.isOpen && request.succeeds && f.wasIdleUntil(request.Start) {
			f.closeAt(f.current.End)
		}

		if !f.isOpen {
			f.open(request.Span)
		}
		if request.Start-f.lastDue > maxUnnoticedPause {
			f.lastPause = run.Span{Start: f.lastDue, End: request.Start}
		}
		f.lastDue = request.Start
		f.current.End = max(f.current.End, request.End)
		f.current.Requests++
	}
}

func (f *OutageFinder) processSuccess(at int64) {
	f.lastSuccess, f.anySuccess = at, true
	if !f.isOpen {
		return
	}

	if at-f.lastPause.End <= maxUnnoticedPause {
		f.current.Untried = f.lastPause.Length()
	}

	waitingUntil := f.current.End
	f.closeAt(at)
	if waitingUntil > at {
		f.open(run.Span{Start: at, End: waitingUntil})
	}
}

// wasIdleUntil reports whether the time since the last request is too long to count as down.
func (f *OutageFinder) wasIdleUntil(t int64) bool {
	return f.endsWhenIdle && t-f.current.End > maxUnnoticedPause
}

func (f *OutageFinder) open(waiting run.Span) {
	f.isOpen = true
	f.current = Outage{Span: waiting}
	f.lastDue = waiting.Start
	f.lastPause = run.Span{}
}

func (f *OutageFinder) closeAt(end int64) {
	f.isOpen = false
	f.current.End = end
	if f.current.Length() > 0 {
		f.Found(f.current)
	}
}

// KeepLongest returns a value for [OutageFinder.Found] that stores the first of the longest outages in longest.
func KeepLongest(longest *Outage) func(Outage) {
	return func(o Outage) {
		if o.Length() > longest.Length() {
			*longest = o
		}
	}
}
