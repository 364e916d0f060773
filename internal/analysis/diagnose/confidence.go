package diagnose

import (
	"slices"

	"brownout/internal/run"
)

// Confidence levels of a suspected cause. docs/evidence/accuracy.md shows how often each level was right in the blind
// test.
const (
	confidenceLikely   = 0.9 // one cause explains most of the latency
	confidencePossible = 0.6
	confidenceDoubtful = 0.4 // most of the latency is unattributed
)

// confidenceOf returns the confidence for a suspect that explains the given share of the latency.
func confidenceOf(share float64) float64 {
	switch {
	case share >= 0.6:
		return confidenceLikely
	case share >= minMainShare:
		return confidencePossible
	}
	return confidenceDoubtful
}

// confidenceIn returns the confidence that the delay c is the cause, judged by the traced requests alone.
func (r *requestAnalysis) confidenceIn(c siteDelay) float64 {
	confidence := confidenceOf(r.latencyShare(c))
	unattributed := r.unattributedShare()
	// Only a baseline shows whether a queue is too short, or the calls ahead in it too slow or too many.
	needsBaseline := c.peerAhead() != "" || c.state == inExtraCalls
	// A goroutine's lock may be held during a slow call that the stacks do not connect with the lock.
	holderIsUnknown := c.state == run.OnLocks && isFromGoroutineSamples(c.waits[0].RequestWait) &&
		c.waits[0].WakerState == ""
	// The wait for an untraced peer includes all of the link's time beyond one round trip.
	mayBeLink := c.state == run.OnDownstream && r.isLinkSlower(c.node, c.peer)
	switch {
	case unattributed >= 0.5:
		return confidenceDoubtful
	case holderIsUnknown, mayBeLink:
		return min(confidence, confidencePossible)
	case unattributed >= minMainShare, !c.isMeasured(), c.state == run.Runnable, needsBaseline && r.before == nil:
		return min(confidence, confidencePossible)
	}
	return confidence
}

// doubtUnnamedCPUWork lowers the confidence in CPU work that no function was found for. Such work may as well be
// garbage collection or serialization.
func doubtUnnamedCPUWork(s *run.Suspect, c siteDelay) {
	if c.state == run.OnCPU && s.Function() == "" {
		s.Confidence = min(s.Confidence, confidencePossible)
	}
}

// doubtIfMetricsDisagree lowers the confidence in the suspects from traced requests, if node metrics clearly point to a
// cause that is not among them.
func (f *finding) doubtIfMetricsDisagree(suspects []run.Suspect) {
	waits, total := f.mainWaits()
	if len(waits) == 0 || len(suspects) == 0 {
		return
	}
	w := waits[0]
	if w.mayBeNoise() || w.mayBeSideEffect() || confidenceOf(safeDiv(w.reportedNS, total)) < confidenceLikely ||
		slices.ContainsFunc(f.requests.mainDelays(), w.agreesWith) {
		return
	}
	for i := range suspects {
		suspects[i].Confidence = min(suspects[i].Confidence, confidencePossible)
	}
	suspects[0].Evidence = append(suspects[0].Evidence,
		"the node metrics disagree, and point to "+rootCauseOf(w.state)+" on "+w.node)
}

// requestsDisagreeWith reports whether the traced requests name other causes than the wait w from node metrics,
// although they could have shown it.
func (f *finding) requestsDisagreeWith(w stateWait) bool {
	named := f.requests.mainDelays()
	if len(named) == 0 || f.now.stages != nil || f.targetIsInstrumented {
		return false
	}
	return named[0].state != run.OnDownstream && !f.isHiddenFromRequests([]stateWait{w}, named[0]) &&
		!slices.ContainsFunc(named, w.agreesWith)
}

// mayBeRetransmissions reports whether w is a wait for a downstream service at a node that loses packets on some link.
// A few seconds have too few probes to show that the link to the service loses none.
func (p *period) mayBeRetransmissions(w stateWait) bool {
	for ends, l := range p.links {
		if _, ok := ends.otherEnd(w.node); ok && w.state == run.OnDownstream && l.probesLost > 0 {
			return true
		}
	}
	return false
}
