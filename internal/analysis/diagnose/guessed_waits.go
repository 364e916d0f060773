package diagnose

import (
	"slices"

	"brownout/internal/run"
)

// The kernel sees threads. If a request waits without occupying a thread, as in Go or in an event loop, the tracer can
// only guess the reason from the thread that continues the request. This file replaces such guesses by measurements:
// the times of the node's calls, and the samples of its waiting goroutines.

// resolveGuessedWaits replaces the guessed waits of the requests at each node, as far as measurements allow.
func (t *clusterTraffic) resolveGuessedWaits() {
	for _, n := range t.nodes {
		n.servedCount = n.requestCount()
		n.resolveOwnCalls()
		n.resolveGoroutineWaits()
	}
}

// mayBeOwnCall reports whether a request that waits behind a thread that awaits a peer may be waiting for its own call.
func mayBeOwnCall(w run.RequestWait) bool {
	return w.Root() == run.StatePeer && w.State != run.StatePeer && w.State != run.StateUnread &&
		w.Why != run.WhyRequest
}

// isOwnCall reports whether w is the wait of a request for its own call. Any other wait for a peer is spent in a queue,
// behind the calls of other requests. If the calls to the peer were not timed, as with replication, the two cannot be
// told apart, and a wait that may be for the request's own call counts as such.
func (n *nodeTraffic) isOwnCall(w run.RequestWait) bool {
	awaitsAcknowledgement := w.State == run.StateBlocked && w.WakerWhy == run.WhyRelayed
	return w.State == run.StatePeer || (mayBeOwnCall(w) && (!n.areFrequent(n.calls[w.Peer]) || awaitsAcknowledgement))
}

// areFrequent reports whether the node's timed calls to a peer are frequent enough to be the requests' calls. Rare
// calls beside a stream, such as health checks, are not.
func (n *nodeTraffic) areFrequent(calls run.CallTotals) bool {
	const minCallsPerRequest = 0.1
	return float64(calls.Count) > minCallsPerRequest*n.servedCount
}

// resolveOwnCalls counts guessed waits for a peer as the requests' own calls, up to the time that the node's calls to
// that peer took.
func (n *nodeTraffic) resolveOwnCalls() {
	own := n.ownCallTimes()
	for peer, calls := range n.calls {
		n.replaceWaits(float64(calls.NS+calls.ConnectNS)-own[peer],
			func(w run.RequestWait) bool { return w.Peer == peer && mayBeOwnCall(w) && !n.isOwnCall(w) },
			func(run.RequestWait) run.RequestWait { return run.RequestWait{State: run.StatePeer, Peer: peer} })
	}
}

// ownCallTimes returns the total time, in ns, for which the node's requests waited for their own calls to each peer.
func (n *nodeTraffic) ownCallTimes() map[run.Endpoint]float64 {
	own := map[run.Endpoint]float64{}
	for _, g := range n.served {
		for _, p := range g.Parts {
			if n.isOwnCall(p.RequestWait) {
				own[p.Peer] += float64(p.NS)
			}
		}
	}
	return own
}

// resolvableGoroutineWaits are the waits of goroutines that the kernel cannot see.
var resolvableGoroutineWaits = []run.GoroutineWait{
	run.WaitMutex, run.WaitPool, run.WaitChannel, run.WaitSleep, run.WaitGC,
}

// isFromGoroutineSamples reports whether w comes from samples of goroutines. Its Syscall is then a [run.GoroutineWait].
func isFromGoroutineSamples(w run.RequestWait) bool {
	return w.State == run.StateBlocked && slices.Contains(resolvableGoroutineWaits, run.GoroutineWait(w.Syscall))
}

// isGuessedWait reports whether w, a wait in a Go program, is only a guess. The thread of a request says nothing about
// the request once its goroutine has parked.
func isGuessedWait(w run.RequestWait) bool {
	return (w.State == run.StateQueued || w.State == run.StateUnattributed || w.State == run.StateBlocked) &&
		!isFromGoroutineSamples(w)
}

// resolveGoroutineWaits replaces guessed waits by the waits that the samples of goroutines show. By Little's law, the
// mean number of waiting goroutines times the traced time is the requests' total time in that wait.
func (n *nodeTraffic) resolveGoroutineWaits() {
	if len(n.profile.parked) == 0 {
		return
	}
	// A request that seems to wait behind CPU work may really do so, so replace the other guesses first.
	isIdleGuess := func(w run.RequestWait) bool {
		return isGuessedWait(w) && w.Root() != run.StateCPU && w.Root() != run.StateRunnable
	}
	sampled := 0.0
	for _, wait := range resolvableGoroutineWaits {
		sampled += n.profile.parked[wait] * n.tracedNS
	}
	// The samples only divide the time that the kernel measured. Stretch them a little if they fall short of the time
	// in which requests were certainly parked, and shrink them if they exceed all guesses.
	const maxSamplingError = 1.5
	parked := n.timeInWaits(func(w run.RequestWait) bool { return isIdleGuess(w) && !n.isOwnCall(w) })
	scale := min(max(safeDiv(parked, sampled), 1), maxSamplingError, safeDiv(n.timeInWaits(isGuessedWait), sampled))
	usualHolder := n.usualHolder()
	for _, wait := range resolvableGoroutineWaits {
		resolve := func(guess run.RequestWait) run.RequestWait {
			if holder, ok := holderIn(guess); ok {
				return n.asGoroutineWait(wait, holder)
			}
			return n.asGoroutineWait(wait, usualHolder)
		}
		ns := n.profile.parked[wait] * n.tracedNS * scale
		ns -= n.replaceWaits(ns, isIdleGuess, resolve)
		n.replaceWaits(ns, isGuessedWait, resolve)
	}
}

// holderIn returns what a guessed wait says about the holder of a lock. ok is false if it shows only an idle thread.
func holderIn(guess run.RequestWait) (holder run.RequestWait, ok bool) {
	switch guess.WakerState {
	case run.StatePeer:
		return run.RequestWait{WakerState: guess.WakerState, Peer: guess.Peer}, true
	case run.StateCPU, run.StateRunnable, run.StateDisk, run.StateBlocked:
		isIdle := guess.WakerState == run.StateBlocked && guess.WakerWhy != run.WhyTimer
		return run.RequestWait{WakerState: guess.WakerState, WakerWhy: guess.WakerWhy}, !isIdle
	}
	return holder, false
}

// usualHolder returns the holder that the guessed waits show for the longest time.
func (n *nodeTraffic) usualHolder() (usual run.RequestWait) {
	times := map[run.RequestWait]int64{}
	for _, p := range sumRequests(n.served, anyRequest).parts {
		if holder, ok := holderIn(p.RequestWait); ok && isGuessedWait(p.RequestWait) {
			times[holder] += p.NS
			if times[holder] > times[usual] {
				usual = holder
			}
		}
	}
	return usual
}

// asGoroutineWait returns the wait that a thread would show in place of the goroutine. For a lock, it includes the
// holder, unless the goroutines' stacks contradict that.
func (n *nodeTraffic) asGoroutineWait(wait run.GoroutineWait, holder run.RequestWait) run.RequestWait {
	w := run.RequestWait{State: run.StateBlocked, Why: run.WhyThread, Syscall: string(wait)}
	// A channel may be a semaphore, but it may as well deliver the result of a goroutine that works for the request.
	if wait == run.WaitMutex || wait == run.WaitPool {
		w.Why = run.WhyRequest
	}
	switch {
	case wait == run.WaitSleep:
		w.Why = run.WhyTimer
	case wait == run.WaitGC:
	case wait != run.WaitMutex || holder.WakerState != run.StatePeer || n.profile.callsUnderMutex:
		w.WakerState = holder.WakerState
		w.WakerWhy = holder.WakerWhy
		w.Peer = holder.Peer
	}
	return w
}

// timeInWaits returns the total time, in ns, that the node's requests spent in the waits that match.
func (n *nodeTraffic) timeInWaits(match func(run.RequestWait) bool) (ns float64) {
	for _, g := range n.served {
		for _, p := range g.Parts {
			if match(p.RequestWait) {
				ns += float64(p.NS)
			}
		}
	}
	return ns
}

// replaceWaits moves up to limit ns from the waits that match to their replacements, and takes the same fraction from
// each. It returns the time that it moved.
func (n *nodeTraffic) replaceWaits(
	limit float64, match func(run.RequestWait) bool, replacement func(run.RequestWait) run.RequestWait,
) float64 {
	available := n.timeInWaits(match)
	fraction := min(1, safeDiv(limit, available))
	if fraction <= 0 {
		return 0
	}
	for i, g := range n.served {
		var parts []run.RequestPart // a new slice, because other periods share the old one
		for _, p := range g.Parts {
			if match(p.RequestWait) {
				moved := run.RequestPart{RequestWait: replacement(p.RequestWait), NS: int64(fraction * float64(p.NS))}
				parts = append(parts, moved)
				p.NS -= moved.NS
			}
			if p.NS > 0 {
				parts = append(parts, p)
			}
		}
		n.served[i].Parts = parts
	}
	return fraction * available
}
