package diagnose

import (
	"cmp"
	"slices"

	"brownout/internal/analysis/interference"
	"brownout/internal/run"
)

// scanWindow is the shortest time slice over which the meters are read, in ns.
const scanWindow = int64(500e6)

// findEpisodes returns a row for each lasting period in which a wait at one node stood out, the longest wait first.
// Such a period is worth a look even if the clients' latencies do not point to it. The usual waits come from the time
// outside the spans in slow.
func (o *Observations) findEpisodes(slow []run.Span) (episodes []*row) {
	opening := run.Span{Start: o.loadStart(), End: o.loadStart() + shortestOpening}
	var windows, usual []*timeBreakdown
	for _, s := range splitIntoWindows(spansFrom(opening.End+baselineMargin, o.keptSpans()), scanWindow) {
		a := o.measureBreakdown(s)
		windows = append(windows, a)
		if !slices.ContainsFunc(slow, s.Touches) {
			usual = append(usual, a)
		}
	}
	if len(usual) == 0 {
		return nil
	}

	// A node that is down waits for nothing, so its other times would look like episodes.
	if complete := slices.DeleteFunc(slices.Clone(usual), (*timeBreakdown).hasNodeDown); len(complete) > 0 {
		usual = complete
	}
	base := typicalBreakdown(usual, usual[0].leader, typicalQuantile)
	base.limitToOpening(o.measureBreakdown(opening))
	counts := map[*row]int{}
	for _, a := range windows {
		for _, r := range a.addedWaits(base.withLeader(a.leader)) {
			if !r.standsOut || a.mayBeHostNoise(r, base) {
				continue
			}

			// Only stalls recur after a pause. One window has too few probes to show which end of a link is at fault.
			gap := mergeGap * int64(btoi(r.isExact || r.ownNS > driftWait))
			i := slices.IndexFunc(episodes, func(e *row) bool {
				return e.state == r.state && (e.node == r.node || r.state == run.OnLink) && a.Start-e.active.End <= gap
			})
			if i < 0 {
				i = len(episodes)
				r.active = a.Span
				episodes = append(episodes, r)
			}
			episodes[i].active.End = a.End
			episodes[i].ownNS = max(episodes[i].ownNS, r.ownNS)
			counts[episodes[i]]++
		}
	}

	slices.SortStableFunc(episodes, func(a, b *row) int { return cmp.Compare(b.ownNS, a.ownNS) })
	return rowsWhere(episodes, func(e *row) bool {
		return counts[e] > minStalls || e.state == run.NotRunning || e.state == run.Exited
	})
}

func (a *timeBreakdown) hasNodeDown() bool {
	return slices.ContainsFunc(a.nodeNames, func(node string) bool {
		return a.addedWait(delaySite{state: run.Exited, node: node}, nil) != nil
	})
}

// limitToOpening replaces each typical measurement that was far lower at the start of the load. An episode has then
// filled most of the run.
func (a *timeBreakdown) limitToOpening(opening *timeBreakdown) {
	opening = opening.withLeader(a.leader)
	for name, node := range a.nodes {
		for i, typical := range node.measurements {
			first := opening.measurementAt(name, i)
			if first.known && isNoticeable(typical.wait-quietFactor*first.wait, quietFactor*first.wait) {
				node.measurements[i] = first
			}
		}
	}
}

// mayBeHostNoise reports whether a host's varying speed alone can raise a wait for seconds.
func (a *timeBreakdown) mayBeHostNoise(r *row, base *timeBreakdown) bool {
	switch r.state {
	case run.InDisk:
		return r.onAllNodes && !r.isShared
	case run.Runnable:
		return !r.isExact && !interference.BeganCompeting(base.host.otherCPUs(), a.host.otherCPUs())
	}
	return r.state == run.OnCPU || (r.isIndirect && r.state == run.OnLocks)
}

// analyzeEpisode returns the finding for the part s of an episode. It returns nil unless the clients were slower in
// s, or a follower's wait was far longer than a request takes.
func (o *Observations) analyzeEpisode(e *row, s run.Span, baselines []run.Span) *finding {
	baseline := nearestBaseline(baselines, s)
	if baseline.Length() == 0 || len(o.opsDue(s)) < minMedianOps {
		return nil
	}

	f := o.analyzePeriod(s, baseline)
	if o.clientsWereSlower(s, baselines) {
		return f
	}
	for _, r := range f.now.addedWaits(f.before) {
		isLong := r.ownNS >= max(3*significantWait, f.before.class(1).latency) || r.loadsHost
		isReplica := f.now.nodes[r.node].requestShare < 1 && o.nonReplicaGroups[r.node] == ""
		if r.state == e.state && isLong && isReplica {
			r.signals = f.now.evidenceMetrics(r.cause(), nil, f.before)
			r.followers = f.now.slowFollowers(r, []*timeBreakdown{f.now}, f.before)
			o.explainLinkDelays(f, r)
			f.hidden = r
			return f
		}
	}
	return nil
}
