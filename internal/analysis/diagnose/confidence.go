package diagnose

import "brownout/internal/run"

// Confidence levels of a suspected cause. The blind test prints how often each level was right.
const (
	confidenceLikely   = 0.9 // one cause explains most of the latency
	confidencePossible = 0.6
	confidenceDoubtful = 0.4 // most of the latency is unattributed
)

// confidenceIn returns the confidence in the cause that has the given rows.
func (f *finding) confidenceIn(rows []*row) float64 {
	const minLikelyShare = 0.6
	switch t := &f.table; {
	case 2*t.unattributed() > t.total && t.share(rows...) < minMainShare:
		return confidenceDoubtful
	case t.share(rows...) < minLikelyShare:
		return confidencePossible
	case rows[0].trigger != nil:
		return rows[0].trigger.Confidence
	case f.isAmbiguous(rows[0]):
		return confidencePossible
	}
	return confidenceLikely
}

// hasUnknownHolder reports whether nothing shows a thread that held the lock for which a request seems to wait. A
// thread that was asleep for no known reason may only have passed on the end of another wait.
func hasUnknownHolder(w run.RequestWait) bool {
	if w.WakerState == "" {
		return isFromGoroutineSamples(w)
	}
	return w.WakerState == run.StateBlocked && w.WakerWhy == ""
}

// isAmbiguous reports whether another cause could have produced the same row.
func (f *finding) isAmbiguous(r *row) bool {
	if r.isExact {
		return r.isIndirect && !r.loadsHost
	}
	_, hasFunction := f.functions[r.cause()]
	isFewDiskStalls := r.state == run.InDisk && r.isInTail() && f.Length() < 2*mergeGap // a shared disk has those
	mayBeHost := r.isShared || isFewDiskStalls || r.state == run.Runnable || r.ns < driftFactor*f.usualLatency()
	mayBeGCOrCodec := r.state == run.OnCPU && !hasFunction
	if !r.standsOut || r.isIndirect || mayBeHost || mayBeGCOrCodec {
		return true
	}
	if r.traced == nil {
		return false
	}

	wait := r.traced.waits[0].RequestWait
	holderIsUnknown := r.state == run.OnLocks && hasUnknownHolder(wait)
	mayBeReplica := r.state == run.OnDownstream && rootWaitReason(wait) == run.WhyRelayed
	// Only a baseline shows whether a queue is too short or the calls in it too slow, and whether long polls are usual.
	needsBaseline := r.traced.peerAhead() != "" || r.state == inExtraCalls || awaitsEvent(wait)
	return holderIsUnknown || mayBeReplica || (needsBaseline && f.before == nil)
}
