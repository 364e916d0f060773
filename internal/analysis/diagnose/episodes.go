package diagnose

import (
	"cmp"
	"slices"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// A run is scanned in overlapping windows of length scanWindow that start scanStep apart. Both are in ns.
const (
	scanWindow = int64(500e6)
	scanStep   = int64(250e6)
)

// Thresholds for episodes, in ns.
const (
	minAddedWait      = 250e3       // the smallest increase of a request's wait that is considered
	significantWait   = 1e6         // an increase of a request's wait that is clearly above noise
	mergeGap          = int64(2e9)  // a cause that returns within this time continues the same episode
	minEpisodeLength  = int64(5e8)  // shorter episodes are not reported
	minSlowdownLength = int64(15e8) // episodes shorter than this are reported only if they add at least significantWait
	baselineMargin    = int64(5e8)  // gap left between an episode and a baseline
)

// A waitEpisode is a period in which one node spent more time in one state, such as waiting for the disk, than it
// usually does.
type waitEpisode struct {
	cause
	run.Span
	rawWait, ns float64 // means of stateWait.rawWait and stateWait.ns over the episode, in ns
}

// A cause is a state, such as waiting for the disk, at one node.
type cause struct {
	state run.State
	node  string
}

func (w stateWait) cause() cause { return cause{w.state, w.node} }

// episodeCause returns the key under which w is grouped into episodes. The key of a wait on a link has no node, because
// one scan window has too few probe packets to show which end of the link is at fault.
func (w stateWait) episodeCause() cause {
	if w.state == run.OnLink {
		return cause{state: w.state}
	}
	return w.cause()
}

// mayBeNoise reports whether w can also rise without a fault, because of other work on the host.
func (w stateWait) mayBeNoise() bool {
	return w.onAllNodes || (w.state == run.OnCPU && w.rawWait < 2*w.baseline)
}

// findEpisodes returns the periods in which some wait was longer than usual, largest increase first. The usual values
// come from the time outside the spans in slow.
func (o *Observations) findEpisodes(slow []run.Span) (out []waitEpisode) {
	isSlow := func(s run.Span) bool {
		return slices.ContainsFunc(slow, func(x run.Span) bool { return x.Overlap(s) > 0 })
	}
	// A wait may pause within an episode. But a wait at a time when the clients were fast is not joined with a later or
	// earlier slowdown, because the baseline between the two would be lost.
	continues := func(last, next run.Span) bool {
		gap := next.Start - last.End
		return gap <= 0 || (gap <= mergeGap && isSlow(last) == isSlow(next))
	}
	var windows, usual []*timeBreakdown
	class := o.dominantRequestClass(run.Span{Start: o.start, End: o.end})
	for at := o.start; at+scanWindow <= o.end; at += scanStep {
		s := run.Span{Start: at, End: at + scanWindow}
		a := o.measureBreakdown(s, class, o.leaderIn(run.Span{Start: at - scanWindow, End: at}))
		windows = append(windows, a)
		if !isSlow(s) {
			usual = append(usual, a)
		}
	}
	if len(usual) == 0 {
		return nil
	}
	bases := map[string]*timeBreakdown{} // the typical breakdown for each leader
	open := map[cause][]waitEpisode{}    // the scan windows of each unfinished episode
	finish := func(c cause) {
		e := mergeWindows(open[c])
		if e.Length() >= minSlowdownLength || (e.Length() > minEpisodeLength && e.rawWait >= significantWait) ||
			e.state == run.NotRunning {
			out = append(out, e)
		}
		delete(open, c)
	}
	for _, a := range windows {
		if bases[a.leader] == nil {
			bases[a.leader] = typicalBreakdown(usual, a.leader)
		}
		base := bases[a.leader]
		threshold := max(minAddedWait, min(minShare*base.latency, 5*significantWait))
		for _, w := range a.addedWaits(base) {
			switch {
			case w.cannotBeNoise && w.rawWait >= max(minAddedWait, noiseDrift*w.baseline):
			case !w.mayBeNoise() && w.rawWait >= max(minAddedWait, 10*w.baseline):
			case w.rawWait < max(threshold, 2*w.baseline), w.mayBeNoise() &&
				w.rawWait < max(2*significantWait, 3*w.baseline):
				continue
			}
			c := w.episodeCause()
			if n := len(open[c]); n > 0 && !continues(open[c][n-1].Span, a.Span) {
				finish(c)
			}
			open[c] = append(open[c], waitEpisode{c, a.Span, w.rawWait, w.ns})
		}
	}
	for c := range open {
		finish(c)
	}
	slices.SortFunc(out, func(a, b waitEpisode) int {
		return cmp.Or(cmp.Compare(b.ns, a.ns), cmp.Compare(a.Start, b.Start), cmp.Compare(a.state, b.state),
			cmp.Compare(a.node, b.node))
	})
	return out
}

// mergeWindows merges consecutive scan windows into one episode. It drops windows at either end that are far weaker
// than the rest.
func mergeWindows(windows []waitEpisode) waitEpisode {
	sum := 0.0
	for _, l := range windows {
		sum += l.rawWait
	}
	weak := func(l waitEpisode) bool { return l.rawWait < sum/float64(len(windows))/8 }
	for weak(windows[0]) {
		windows = windows[1:]
	}
	for weak(windows[len(windows)-1]) {
		windows = windows[:len(windows)-1]
	}
	e := waitEpisode{
		cause: windows[0].cause,
		Span:  run.Span{Start: windows[0].Start + scanStep, End: windows[len(windows)-1].End},
	}
	for _, l := range windows {
		part := float64(scanStep) / float64(e.Length())
		e.rawWait += l.rawWait * part
		e.ns += l.ns * part
	}
	return e
}

// typicalQuantile is the quantile that is taken as a typical value. It is below the median, because a fault may be
// active for most of a run.
const typicalQuantile = 0.3

// typicalBreakdown returns a baseline in which each value is a quantile of that value over the given breakdowns. Each
// breakdown is first adjusted as if the given node had been the leader.
func typicalBreakdown(accounts []*timeBreakdown, leader string) *timeBreakdown {
	all := make([]*timeBreakdown, len(accounts))
	for i, a := range accounts {
		all[i] = a.withLeader(leader)
	}
	quantile := func(q float64, get func(*timeBreakdown) (float64, bool)) (float64, bool) {
		v := collectValues(all, get)
		if len(v) == 0 {
			return 0, false
		}
		return stats.UpperQuantile(v, q), true
	}
	base := &timeBreakdown{nodeNames: all[0].nodeNames, nodes: map[string]*nodeBreakdown{}}
	base.latency, _ = quantile(typicalQuantile,
		func(a *timeBreakdown) (float64, bool) { return a.latency, a.latency > 0 })
	base.otherProcessCPUs, _ = quantile(0.5, func(a *timeBreakdown) (float64, bool) { return a.otherProcessCPUs, true })
	base.hostFsyncLatency, _ = quantile(0.5,
		func(a *timeBreakdown) (float64, bool) { return a.hostFsyncLatency, a.hostFsyncLatency > 0 })
	for _, name := range base.nodeNames {
		n := &nodeBreakdown{measurements: make([]measurement, len(stateMeters))}
		n.allowedCPUs, _ = quantile(1-typicalQuantile,
			func(a *timeBreakdown) (float64, bool) { return a.nodes[name].allowedCPUs, true })
		for i := range stateMeters {
			n.measurements[i].wait, n.measurements[i].known = quantile(typicalQuantile,
				func(a *timeBreakdown) (float64, bool) {
					return a.measurementAt(name, i).wait, a.measurementAt(name, i).known
				})
		}
		base.nodes[name] = n
	}
	return base
}

// A slowdownCandidate is a period that may be a slowdown. It holds the episodes that overlap in that period, strongest
// first.
type slowdownCandidate struct {
	run.Span
	episodes []waitEpisode
	severe   bool // whether the clients' mean latency alone shows a slowdown
}

func (c *slowdownCandidate) merge(other *slowdownCandidate) {
	c.Span = run.Span{Start: min(c.Start, other.Start), End: max(c.End, other.End)}
	c.episodes = append(c.episodes, other.episodes...)
	slices.SortStableFunc(c.episodes, func(a, b waitEpisode) int { return cmp.Compare(b.ns, a.ns) })
}

// strongestWait returns the wait of the candidate's strongest episode, in ns, or 0 if it has no episode.
func (c *slowdownCandidate) strongestWait() float64 {
	if len(c.episodes) == 0 {
		return 0
	}
	return c.episodes[0].ns
}

// hasWeakEvidence reports whether c has no episode, or is short and not severe.
func (c *slowdownCandidate) hasWeakEvidence() bool {
	return len(c.episodes) == 0 || (!c.severe && c.Length() <= minSlowdownLength)
}

// groupIntoCandidates combines overlapping episodes and periods of severely or moderately raised latency into candidate
// slowdowns. A weak episode joins a candidate without extending it, so that a chain of minor episodes cannot connect
// two slowdowns.
func groupIntoCandidates(episodes []waitEpisode, severe, moderate []run.Span) (out []*slowdownCandidate) {
	find := func(s run.Span) int {
		return slices.IndexFunc(out,
			func(g *slowdownCandidate) bool { return 3*g.Overlap(s) > min(g.Length(), s.Length()) })
	}
	for _, e := range episodes {
		i := find(e.Span)
		if i < 0 {
			out = append(out, &slowdownCandidate{Span: e.Span, episodes: []waitEpisode{e}})
			continue
		}
		g := out[i]
		g.episodes = append(g.episodes, e)
		if 3*e.ns > g.episodes[0].ns {
			g.Span = run.Span{Start: min(g.Start, e.Start), End: max(g.End, e.End)}
		}
	}
	for i, spans := range [][]run.Span{severe, moderate} {
		var rest []run.Span
		for _, s := range spans {
			touches := func(g *slowdownCandidate) bool { return g.Overlap(s) > 0 }
			covered := int64(0)
			for _, g := range out {
				covered += g.Overlap(s)
				g.severe = g.severe || (i == 0 && 2*g.Overlap(s) > g.Length())
			}
			switch k := slices.IndexFunc(out, touches); {
			case k < 0:
				rest = append(rest, s)
			case slices.ContainsFunc(out,
				func(g *slowdownCandidate) bool { return touches(g) && g.strongestWait() > outageLatency }):
				// The candidate is an outage. The rest of s is noise before the outage, or the backlog after it.
			case 2*covered < s.Length() && (i == 0 || (covered == out[k].Length() && !out[k].severe)):
				all := &slowdownCandidate{Span: s, severe: i == 0} // the episodes cover only part of s, so use all of s
				for _, g := range out {
					if touches(g) {
						all.merge(g)
					}
				}
				out = append(slices.DeleteFunc(out, touches), all)
			}
		}
		for _, s := range mergeAndDropShort(rest, mergeGap>>i) {
			if find(s) < 0 {
				out = append(out, &slowdownCandidate{Span: s, severe: i == 0})
			}
		}
	}
	slices.SortStableFunc(out, func(a, b *slowdownCandidate) int { return cmp.Compare(a.Start, b.Start) })
	return mergeFragments(out)
}

// mergeFragments joins consecutive severe candidates that are parts of one slowdown. It joins two candidates if either
// is too short to be a separate slowdown. It also joins them if no wait rose during the later one, which is then only
// the backlog of the earlier one.
func mergeFragments(all []*slowdownCandidate) (out []*slowdownCandidate) {
	for _, g := range all {
		n := len(out) - 1
		if n < 0 || g.Start-out[n].End >= minStatsWindow || !g.severe || !out[n].severe ||
			(len(g.episodes) > 0 && min(g.Length(), out[n].Length()) > maxNoiseDuration) {
			out = append(out, g)
			continue
		}
		out[n].merge(g)
	}
	return out
}

// beganWithReplicaExit reports whether a replica or its server process exited when the slowdown began, and node metrics
// rank that exit first. Traced requests show only its effects on the other nodes, such as the locks that commits hold
// while they wait for the replica.
func (f *finding) beganWithReplicaExit() bool {
	i := slices.IndexFunc(f.episodes, func(e waitEpisode) bool {
		return e.state == run.Exited && max(e.Start-f.Start, f.Start-e.Start) <= scanWindow
	})
	if i < 0 {
		return false
	}
	exit := f.episodes[i].cause
	waits, _ := f.mainWaits()
	return len(waits) > 0 && waits[0].cause() == exit &&
		slices.Contains([]string{roleLeader, roleFollower}, f.now.nodes[exit.node].role)
}
