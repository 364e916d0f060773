package diagnose

import (
	"cmp"
	"slices"

	"brownout/internal/run"
)

// exactStates are the states that a busy host never causes.
var exactStates = []run.State{run.Exited, run.NotRunning, run.Throttled, run.OnLink}

const (
	noiseDrift           = 0.5   // the relative amount by which a wait in any other state varies without a fault
	minStallShare        = 0.003 // the fraction of the time from which stalls count as significant
	saturatedUtilization = 0.8
	similarWaitShare     = 0.4 // the fraction of the largest wait from which another node's wait counts as similar
)

// addedWaits returns a row for each state in which the meters show a longer wait than in base. If base is nil, it
// returns the full waits. The rows are not yet fitted to the clients' latency.
func (a *timeBreakdown) addedWaits(base *timeBreakdown) (rows []*row) {
	for _, state := range run.States {
		var byNode []*row
		for _, node := range a.nodeNames {
			if r := a.addedWait(delaySite{state: state, node: node}, base); r != nil && !a.isOfThrottledReplica(r, base) {
				byNode = append(byNode, r)
			}
		}
		if len(byNode) == 0 {
			continue
		}

		// A very slow replica must not hide a slow node that requests depend on.
		origin := a.originOf(byNode, base)
		rows = append(rows, rowsWhere(byNode, func(r *row) bool {
			isNeeded := a.nodes[r.node].requestShare == 1 && a.nodes[origin.node].requestShare == 0
			return r == origin || (isNeeded && r.standsOut && r.ownNS >= driftWait && state != run.Runnable)
		})...)
	}
	return absorbEffects(rows, rows)
}

// isOfThrottledReplica reports whether r is an effect of its replica's CPU quota. Only one of several throttled replicas
// keeps its row, so that row could not absorb the effects on the others.
func (a *timeBreakdown) isOfThrottledReplica(r *row, base *timeBreakdown) bool {
	throttled := a.addedWait(delaySite{state: run.Throttled, node: r.node}, base)
	return throttled != nil && a.nodes[r.node].requestShare == 0 && throttled.reach(r)*throttled.ownNS >= r.ownNS
}

// addedWait sums the meters of one state at one node. It returns nil if the wait has not risen.
func (a *timeBreakdown) addedWait(at delaySite, base *timeBreakdown) *row {
	joinedLater := base != nil && base.nodes[at.node].allowedCPUs == 0 && a.nodes[at.node].allowedCPUs > 0
	if joinedLater && !slices.Contains(stalls, at.state) {
		return nil
	}

	r := row{delaySite: at}
	var usual, direct, toClients float64
	for i := range stateMeters {
		m := &stateMeters[i]
		if m.state != at.state {
			continue
		}
		now, before := a.measurementAt(at.node, i), base.measurementAt(at.node, i)
		usual += before.wait
		rise := m.waitIncrease(now, before)
		if rise <= 0 {
			continue
		}

		r.ownNS += rise
		r.tailNS += rise * float64(btoi(now.length > tailFactor*now.wait))
		direct += rise * float64(btoi(!m.mayBeSideEffect))
		toClients += rise * float64(btoi(m.name == clientRTTName))
		r.utilization = max(r.utilization, now.utilization)
		r.loadsHost = r.loadsHost || (m.loadsHostFrom > 0 && now.utilization >= m.loadsHostFrom)
	}

	r.ns = r.ownNS
	r.isIndirect = direct < min(minAddedWait, r.ownNS)/2
	r.isExact = (slices.Contains(exactStates, at.state) && !r.isIndirect) || r.loadsHost
	if toClients > (1-minShare)*r.ownNS {
		r.peer = clientEnd
	}

	r.standsOut = isNoticeable(r.ownNS, usual) || (r.isExact && r.ownNS >= max(minAddedWait, minImpact*usual))
	if base == nil {
		r.standsOut = r.exceedsLimit()
	}
	isDrift := !r.standsOut && r.ownNS <= noiseDrift*usual
	if r.ownNS == 0 || isDrift || (at.state == run.Runnable && !a.hasCompetitors(base)) {
		return nil
	}
	return new(r)
}

// exceedsLimit reports whether a row is too slow or too busy for a healthy server, if there is no baseline.
func (r *row) exceedsLimit() bool {
	limit := slowWaitLimit
	switch r.state {
	case run.InDisk:
		limit = fsyncLatencyLimit
	case run.OnCPU, run.Runnable:
		limit = slowRequestLatency
	}
	isSaturated := r.utilization >= saturatedUtilization && slices.Contains(hostStates, r.state)
	return r.ownNS >= limit || isSaturated
}

// originOf chooses among the nodes' rows of one state. Nodes share CPUs and a disk, and replicas repeat the leader's
// work, so the origin is the node that requests depend on most, unless another node waits far longer.
func (a *timeBreakdown) originOf(rows []*row, base *timeBreakdown) *row {
	sortByTime(rows)
	largest := rows[0].ownNS
	similar := rowsWhere(rows, func(r *row) bool { return r.ownNS >= similarWaitShare*largest })
	candidates := similar
	if !a.fitsInLatency(largest) && base == nil {
		candidates = rows // no request waits for the slowest node
	}
	origin := slices.MaxFunc(candidates, func(x, y *row) int {
		return cmp.Or(cmp.Compare(a.nodes[x.node].requestShare, a.nodes[y.node].requestShare),
			btoi(x.node == a.leader)-btoi(y.node == a.leader))
	})

	origin.onAllNodes = len(similar) > 1 && len(similar) == len(a.nodeNames)
	origin.stallsQuorum = slices.Contains(stalls, origin.state) && a.coverAllFollowers(rows)
	if origin.state == run.OnLink && origin.peer == "" && a.nodes[origin.node].requestShare == 0 {
		origin.peer = a.leader
	}
	a.attributeToHost(origin, base)
	return origin
}

// slowFollowers returns the followers that waited in r's state about as long as r's node, in at least half of the time
// slices in seenIn. It returns nil unless there are several, and r's node is one of them.
func (a *timeBreakdown) slowFollowers(r *row, seenIn []*timeBreakdown, base *timeBreakdown) (followers []string) {
	waitAt := func(node string) (ns float64, slowSlices int) {
		for _, slice := range seenIn {
			if w := slice.addedWait(delaySite{state: r.state, node: node}, base); w != nil && w.standsOut {
				ns += w.ownNS
				slowSlices++
			}
		}
		return ns, slowSlices
	}

	own, _ := waitAt(r.node)
	for _, node := range a.nodeNames {
		ns, slowSlices := waitAt(node)
		isSimilar := ns > similarWaitShare*own && 2*slowSlices >= len(seenIn)
		if isSimilar && a.nodes[node].role == roleFollower {
			followers = append(followers, node)
		}
	}
	if len(followers) < 2 || !slices.Contains(followers, r.node) || r.isShared {
		return nil
	}
	return followers
}

// coverAllFollowers reports whether there are several followers, and one of the rows stands out at each of them.
func (a *timeBreakdown) coverAllFollowers(rows []*row) bool {
	followers := 0
	for _, node := range a.nodes {
		followers += btoi(node.role == roleFollower)
	}

	atFollowers := rowsWhere(rows, func(r *row) bool { return r.standsOut && a.nodes[r.node].role == roleFollower })
	return followers > 1 && len(atFollowers) == followers
}

// fit returns copies of the rows, with the part of one class's added latency that each accounts for. The replication
// protocol is unknown, so latency decides: requests can have waited for a node only if they took about that long.
// usual is the latency of the baseline, or 0.
func (a *timeBreakdown) fit(waits []*row, added, usual float64) []*row {
	var links, needed, replicas, bypassed, ordinary []*row
	estimate := map[*row]float64{}
	for _, w := range waits {
		r := new(*w)
		estimate[r], r.ns = r.ns, 0
		isServing := a.nodes[r.node].requestShare > 0
		hitsFew := slices.Contains(stalls, r.state) || r.isInTail() || r.loadsHost
		fits := r.ownNS*a.nodes[r.node].requestShare <= reachOfSameTime*added || a.mostlyTimedOut()
		switch {
		case !r.standsOut, r.state == run.OnCPU && !isServing:
			ordinary = append(ordinary, r)
		case isServing && fits && r.peer == clientEnd: // every request passes this link
			links = append(links, r)
		case isServing && (fits || hitsFew):
			needed = append(needed, r)
		case r.ownNS <= reachOfSameTime*added, r.stallsQuorum:
			replicas = append(replicas, r)
		default:
			bypassed = append(bypassed, r)
		}
	}

	wantsEstimate := func(r *row) float64 { return estimate[r] }
	rest := added
	for _, rows := range [][]*row{links, needed, replicas} {
		rest = grant(rows, rest, wantsEstimate)
	}
	onPath := slices.Concat(links, needed, replicas)
	if len(onPath) == 0 && len(bypassed) > 0 && usual > 0 {
		a.fitBypassed(bypassed, added, usual)
		return bypassed
	}
	if len(onPath) > 0 && usual > 0 {
		ordinary = nil
	}
	rest = grant(ordinary, rest, wantsEstimate)

	// The queue of a busy resource grows as 1/(1-utilization).
	grant(onPath, rest, func(r *row) float64 { return r.ns * r.utilization / max(1-r.utilization, 0.02) })
	return slices.Concat(onPath, ordinary)
}

// fitBypassed gives time to waits that are longer than the requests were. Requests that go around a slow node wait for
// a slower quorum. If the node is gone, they may wait for any timeout, so its time is a guess.
func (a *timeBreakdown) fitBypassed(rows []*row, added, usual float64) {
	wanted := map[*row]float64{}
	for _, r := range rows {
		wanted[r] = max(usual, a.nodes[r.node].requestShare*added)
		isGone := r.state == run.Exited || r.state == run.NotRunning
		if isGone && wanted[r] < added {
			wanted[r], r.isIndirect = added, true
		}
	}
	grant(rows, added, func(r *row) float64 { return wanted[r] })
}

// A rowSum collects one row over the time slices of a period.
type rowSum struct {
	row
	strongest float64
	slowFor   [2]int64         // by class: for how long the row alone was a slowdown
	seenIn    []*timeBreakdown // the slices in which the row stood out
}

// estimateRows returns the rows that the meters show in a period. base may be nil. Each time slice is divided on its
// own, because the many fast calls of a good second would hide the few slow calls of a bad one.
func estimateRows(whole *timeBreakdown, parts []timeSlice, base *timeBreakdown) (rows []*row) {
	var sums []*rowSum
	for _, a := range parts {
		for class, fitted := range a.rows {
			for _, r := range fitted {
				i := slices.IndexFunc(sums, func(s *rowSum) bool { return s.state == r.state && s.node == r.node })
				if i < 0 {
					i = len(sums)
					sums = append(sums, &rowSum{})
				}
				sums[i].add(r, a.timeBreakdown, whole, class, base.class(class).latency)
			}
		}
	}

	for _, s := range sums {
		s.isCause = s.aloneIsSlowdown(whole, base)
		s.standsOut = s.isCause || 2*len(s.seenIn) > len(parts) || (base != nil && len(s.seenIn) >= minStalls)
		if s.state == run.OnLink && s.isIndirect {
			s.isCause = false // the link itself measured healthy, so it is named only if no other row has more time
		}
		if r := whole.addedWait(s.delaySite, base); r != nil && r.state == run.InDisk {
			r.onAllNodes = s.onAllNodes
			whole.attributeToHost(r, base) // a slice has too few probes
			s.isShared = r.isShared
		}
		s.signals = whole.evidenceMetrics(s.cause(), s.seenIn, base)
		s.followers = whole.slowFollowers(&s.row, s.seenIn, base)
		rows = append(rows, new(s.row))
	}

	// In a few slices, another node may seem to be the origin of the same wait.
	for _, r := range rows {
		isOrigin := func(x *row) bool { return x.state == r.state && x.ownNS > r.ownNS && x.active.Overlap(r.active) > 0 }
		if !r.isExact && slices.ContainsFunc(rows, isOrigin) {
			r.isCause, r.standsOut = false, false
		}
	}
	return rows
}

// add adds the row r of one class of requests in the time slice a. The sum has the properties of its strongest slice.
func (s *rowSum) add(r *row, a, whole *timeBreakdown, class int, usual float64) {
	if sum := s.row; r.ns >= s.strongest {
		s.strongest = r.ns
		s.row = *r
		s.byClass, s.ownNS, s.tailNS, s.active = sum.byClass, sum.ownNS, sum.tailNS, sum.active
	}

	count := a.classes[class].count
	own := min(r.ownNS, r.ns) * safeDiv(count, whole.requestCount())
	s.byClass[class] += r.ns * safeDiv(count, whole.classes[class].count)
	s.ownNS += own
	s.tailNS += own * r.tailNS / r.ownNS
	if !r.standsOut || r.ns == 0 {
		return
	}

	if !slices.Contains(s.seenIn, a) {
		s.seenIn = append(s.seenIn, a)
		s.active = run.Span{Start: s.seenIn[0].Start, End: a.End}
	}
	if r.slowsDown(min(r.ownNS, r.ns), usual) {
		s.slowFor[class] += a.Length()
	}
}

// slowsDown reports whether ns more in this row is a slowdown of requests that usually take the given time.
func (r *row) slowsDown(ns, usual float64) bool {
	if r.isInTail() && r.isExact {
		return ns >= max(minAddedWait, minTailShare*tailFactor*usual)
	}
	return isNoticeable(ns, usual) || (r.isExact && ns >= minImpact*usual)
}

// aloneIsSlowdown reports whether the row slowed one class of requests for longer than a disturbance of the host does.
func (s *rowSum) aloneIsSlowdown(whole, base *timeBreakdown) bool {
	needed := whole.Length() / 2
	if base != nil {
		needed = min(needed, minSlowdownLength)
	}
	if base != nil && s.isExact && s.state != run.OnLink {
		needed = 1
	}
	return max(s.slowFor[0], s.slowFor[1]) >= needed
}
