package diagnose

import (
	"cmp"
	"slices"

	"brownout/internal/run"
)

// addedLatency returns the latency to explain, in ns: the rise over the baseline, or all of the latency if there is no
// baseline.
func (r *requestAnalysis) addedLatency() float64 {
	risen := 0.0
	for _, c := range r.delays {
		risen += max(c.increase(), 0)
	}
	return max(r.latency[0]-r.latency[1], risen)
}

func (r *requestAnalysis) latencyShare(c siteDelay) float64 {
	return safeDiv(c.increase(), r.addedLatency())
}

// mainDelays returns the delays that explain a large part of the latency, merged so that there is one for each
// combination of cause, node and peer. r may be nil.
func (r *requestAnalysis) mainDelays() (out []siteDelay) {
	if r == nil || r.latency[0] < (1+minImpact/2)*r.latency[1] {
		return nil
	}
	for _, c := range r.delays {
		if c.state == run.Unexplained || c.increase() <= 0 {
			continue
		}
		i := slices.IndexFunc(out, func(x siteDelay) bool {
			if x.state == run.OnLink && c.state == run.OnLink { // both ends of a link can wait for it
				return newLinkEnds(x.node, x.peer) == newLinkEnds(c.node, c.peer)
			}
			return rootCauseOf(x.state) == rootCauseOf(c.state) && x.node == c.node && x.peer == c.peer
		})
		if i < 0 {
			out = append(out, c)
			continue
		}
		out[i].add(c)
	}
	out = r.mergeSimilarLinks(out)
	slices.SortStableFunc(out, func(a, b siteDelay) int { return cmp.Compare(b.increase(), a.increase()) })
	// If the same cause delays requests at many nodes, report it at the worst node, even if that node's share alone is
	// small.
	sameStateShare := 0.0
	for _, c := range out {
		sameStateShare += r.latencyShare(c) * float64(btoi(c.state == out[0].state && c.state != run.Runnable))
	}
	return withLockBeforeItsHolder(slices.DeleteFunc(slices.Clone(out), func(c siteDelay) bool {
		if c.delaySite == out[0].delaySite {
			return r.latencyShare(c) < minMainShare && sameStateShare < 2*minMainShare
		}
		// Any cause also costs some CPU time, so more CPU time needs a larger share than other second causes.
		if rootCauseOf(c.state) == run.CulpritCPU || r.latencyShare(out[0]) < minMainShare {
			return r.latencyShare(c) < minMainShare
		}
		return r.latencyShare(c) < minSecondShare
	}))
}

// add adds the times and the waits of other to c.
func (c *siteDelay) add(other siteDelay) {
	c.ns += other.ns
	c.baselineNS += other.baselineNS
	c.spentNS += other.spentNS
	c.baselineSpentNS += other.baselineSpentNS
	c.inferredNS += other.inferredNS
	c.waits = slices.Concat(c.waits, other.waits)
}

// mergeSimilarLinks merges the delays on several links of one node, if they rose by similar amounts or if probes show
// that both links became slower. They then have a common cause at that node. The largest increase must come first in
// delays.
func (r *requestAnalysis) mergeSimilarLinks(delays []siteDelay) (out []siteDelay) {
	for _, c := range delays {
		i := slices.IndexFunc(out, func(x siteDelay) bool {
			perLink := x.increase() / float64(max(len(x.mergedPeers), 1))
			bothSlower := r.isLinkSlower(c.node, c.peer) && (x.peer == "" || r.isLinkSlower(x.node, x.peer))
			return c.state == run.OnLink && x.state == c.state && x.node == c.node &&
				(c.increase() >= similarWaitShare*perLink || (bothSlower && c.peer != clientEnd && x.peer != clientEnd))
		})
		if i < 0 {
			out = append(out, c)
			continue
		}
		if out[i].peer != "" {
			out[i].mergedPeers = []string{out[i].peer}
			out[i].peer = ""
		}
		out[i].mergedPeers = append(out[i].mergedPeers, c.peer)
		out[i].add(c)
	}
	return out
}

// isLinkSlower reports whether the round-trip time from a node to a peer rose over the baseline.
func (r *requestAnalysis) isLinkSlower(node, peer string) bool {
	return r.now != nil && r.now.loads[node].slowerLinks[peer]
}

// withLockBeforeItsHolder moves a contended lock in front of a somewhat larger delay, if that delay is the computing or
// sleeping of the lock's holders. Both are then the time of one critical section.
func withLockBeforeItsHolder(delays []siteDelay) []siteDelay {
	for i, c := range delays {
		if c.state != run.OnLocks || c.waits[0].WakerState == "" {
			continue
		}
		work := delaySite{state: rootState(c.waits[0].RequestWait), node: c.node}
		holder := slices.IndexFunc(delays[:i], func(x siteDelay) bool { return x.delaySite == work })
		if holder >= 0 && (work.state == run.OnCPU || work.state == run.AsleepInProgram) &&
			2*c.increase() >= delays[holder].increase() {
			return slices.Insert(slices.Delete(delays, i, i+1), holder, c)
		}
	}
	return delays
}

// rankedDelays returns the main delays of the traced requests in the order in which they are reported. If the largest
// is only a guess, or a wait for a peer whose requests were not traced, the delay that the node metrics confirm comes
// first.
func (f *finding) rankedDelays() []siteDelay {
	delays := f.requests.mainDelays()
	waits, _ := f.mainWaits()
	if len(delays) < 2 || len(waits) == 0 || waits[0].mayBeNoise() || waits[0].mayBeSideEffect() {
		return delays
	}
	if delays[0].isMeasured() && delays[0].state != run.OnDownstream {
		return delays
	}
	if i := slices.IndexFunc(delays, waits[0].agreesWith); i > 0 {
		confirmed := delays[i]
		return slices.Insert(slices.Delete(delays, i, i+1), 0, confirmed)
	}
	return delays
}

// unattributedShare returns the fraction of the latency to explain that the traced requests attribute to no cause.
func (r *requestAnalysis) unattributedShare() float64 {
	share := 1.0
	for _, c := range r.delays {
		if c.state != run.Unexplained {
			share -= max(r.latencyShare(c), 0)
		}
	}
	return max(share, 0)
}

// isMeasured reports whether the state of most of the delay was observed, and not guessed.
func (c siteDelay) isMeasured() bool { return 2*c.inferredNS <= c.ns }

// rootCauseOf returns the name of the cause to report for a state. It extends [rootCauseByState] with the states that
// only traced requests show.
func rootCauseOf(state run.State) string {
	switch state {
	case run.AsleepInProgram:
		return run.CulpritBlocked
	case run.Queued:
		return run.CulpritOverload
	case inExtraCalls:
		return run.CulpritDownstream
	}
	return rootCauseByState[state]
}
