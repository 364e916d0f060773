package diagnose

import (
	"slices"

	"brownout/internal/run"
)

// addedLatency returns the time to explain, in ns for each round trip: the rise over the baseline, or all of it.
func (r *requestAnalysis) addedLatency() float64 {
	risen := 0.0
	for _, c := range r.delays {
		risen += max(c.increase(), 0)
	}
	return max(r.latency[0]-r.latency[1], risen)
}

// slowBand returns the walk of the requests that took at least the given time in ns.
func (r *requestAnalysis) slowBand(from float64) *callGraphWalk {
	return r.now.walkCallGraph(r.now.loads, func(node string, g run.RequestTotals) bool {
		return r.selects(node, g) && float64(g.NS) >= from*float64(g.Count)
	})
}

// rows returns a row for each place at which the traced requests spent more time. scale converts the time of a round
// trip into that of a client's request.
func (r *requestAnalysis) rows(scale float64) (rows []*row) {
	tail := r.slowBand(tailFactor * r.latency[0])
	for i := range r.delays {
		c := &r.delays[i]
		if c.state == run.Unexplained || c.increase() <= 0 {
			continue
		}

		ns := scale * c.increase()
		x := &row{delaySite: c.delaySite, ns: ns, ownNS: ns, traced: c, isIndirect: !c.isMeasured() || r.isWaitOfManyNodes(c)}
		x.tailNS = scale * tail.timeAt(c.delaySite) * tail.requestCount / r.now.requestCount
		x.isAtCallee = !slices.ContainsFunc(r.now.node(c.node).served, func(g run.RequestTotals) bool { return r.selects(c.node, g) })
		rows = append(rows, x)
		if r.before == nil {
			x.standsOut = c.ns >= minShare*r.latency[0] && r.exceedsLimits(c.delaySite)
			x.isCause = x.standsOut
			continue
		}

		// A guess, or a single stall of the host, can add a little time to many states. Such a small row is a cause
		// only if a meter confirms it.
		isGuess := x.isIndirect && !(x.isAtCallee && c.node != r.delays[0].node)
		mayBePeersNoise := c.peer != "" && (x.isInTail() || rootWaitReason(c.waits[0].RequestWait) == run.WhyRelayed)
		mayBeNoise := isGuess || mayBePeersNoise || slices.Contains(hostStates, c.state)
		isLarge := c.increase() >= minMainShare*r.addedLatency()
		x.standsOut = isNoticeable(c.increase(), c.baselineNS) && (isLarge || !mayBeNoise)
		x.isCause = x.standsOut && x.slowsDown(c.increase(), r.latency[1])
	}
	return rows
}

// isWaitOfManyNodes reports whether c is a lock or a sleep that another node has too. Nodes that all wait in their
// program are usually waiting for one slow node.
func (r *requestAnalysis) isWaitOfManyNodes(c *siteDelay) bool {
	isSimilar := func(x siteDelay) bool {
		return x.state == c.state && x.node != c.node && x.isMeasured() && x.increase() >= similarWaitShare*c.increase()
	}
	return (c.state == run.OnLocks || c.state == run.AsleepInProgram) && slices.ContainsFunc(r.delays, isSimilar)
}

// Limits for traced requests that have no baseline.
const (
	slowRequestLatency = 10e6 // latency in ns at or above which a request counts as slow
	slowWaitersLimit   = 0.05 // mean number of slow requests that wait in the same state at the same time
	lockWaitersLimit   = 0.5  // mean number of requests of at least 1 ms that wait for locks at a time
)

// exceedsLimits reports whether more requests wait at a site than at a healthy server. The run queue has limits of its
// own. CPU steal can delay a request in any state, so it raises the limit.
func (r *requestAnalysis) exceedsLimits(at delaySite) bool {
	waiters := func(latency float64) float64 {
		slow := r.slowBand(latency)
		return slow.timeAt(at) * slow.requestRate * float64(btoi(slow.requestCount >= minTracedRequests))
	}
	if at.state == run.OnLocks && waiters(significantWait) >= lockWaitersLimit {
		return true
	}
	limit := max(slowWaitersLimit+r.stolenCPUs, minShare*r.now.latency*r.now.requestRate)
	return at.state != run.Runnable && waiters(slowRequestLatency) >= limit
}

// addTraced fills the table with the time that the tracer measured. The meters' rows, which the table holds so far,
// keep only the time that the tracer left unattributed or could only guess at.
func (t *table) addTraced(requests *requestAnalysis) {
	estimated := t.rows
	traced := requests.rows(safeDiv(t.total, requests.addedLatency()))
	sortByTime(traced)
	t.rows = slices.Clone(traced)

	estimates := map[*row]float64{}
	for _, m := range rowsWhere(estimated, func(m *row) bool { return m.standsOut }) {
		i := slices.IndexFunc(traced, func(r *row) bool { return r.state == m.state && r.hasSameCause(m) })
		if i >= 0 {
			traced[i].confirmWith(m)
			estimates[traced[i]] += m.ns
			continue
		}

		// The tracer would have seen it if the blocked or computing threads had been serving requests.
		if m.state == run.OnLocks && m.isIndirect {
			continue
		}
		if m.state != run.OnCPU {
			estimates[m] = m.ns
		}
		m.ns = 0
		t.rows = append(t.rows, m)
	}

	missing := func(r *row) float64 { return max(estimates[r]-r.ns, 0) }
	grant(t.rows, t.unattributed(), missing)

	guesses := rowsWhere(traced, func(r *row) bool { return !r.traced.isMeasured() && missing(r) == 0 })
	claimants := rowsWhere(t.rows, func(r *row) bool { return r.state != run.OnCPU && r.peer != clientEnd })
	guessed := totalTime(guesses)
	kept := safeDiv(grant(claimants, guessed, missing), guessed)
	for _, r := range guesses {
		r.ns *= kept
	}

	// Without a baseline, the rows include a request's ordinary work, which is no effect.
	t.rows = absorbEffects(t.rows, rowsWhere(traced, func(r *row) bool { return r.standsOut || requests.before != nil }))
}

// confirmWith adds what the meters know about the same state to a traced row.
func (r *row) confirmWith(m *row) {
	traced := *r
	*r = *m
	r.ns = traced.ns
	r.traced, r.isAtCallee = traced.traced, traced.isAtCallee
	r.ownNS = max(m.ownNS, traced.ownNS)
	r.isCause = m.isCause || traced.isCause
	r.isIndirect = m.isIndirect && traced.isIndirect
	if 2*traced.ns < m.ns {
		return
	}

	r.tailNS = r.ownNS * safeDiv(traced.tailNS, traced.ownNS)
	if m.peer == "" && m.node == traced.node {
		r.peer = traced.peer
	}
}

// isMeasured reports whether the state of most of the delay was observed, and not guessed.
func (c siteDelay) isMeasured() bool { return 2*c.inferredNS <= c.ns }

func (c siteDelay) isReachedVia(node string) bool { return slices.Contains(c.callPath, node) }
