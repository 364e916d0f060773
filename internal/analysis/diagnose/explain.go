package diagnose

import (
	"cmp"
	"math"
	"slices"

	"brownout/internal/run"
)

// A finding is the analysis of one period: where requests spent their time in it and in its baseline, and how much the
// clients were affected.
type finding struct {
	*slowdownCandidate
	baselines    []run.Span
	baselineSpan run.Span // the baseline period that the before field describes
	now, before  *timeBreakdown
	impact       []run.Felt
	impactFactor float64 // factor by which clients were slowed down; 1 if they were not
	failing      bool    // whether requests were refused, or queued without bound
	// a follower's long wait, which is reported if there was no client impact; may be nil
	followerWait *stateWait
	// further causes, each of which dominated the latency while no stronger cause was active
	secondaryCauses  []stateWait
	functionEvidence map[cause]run.Signal // for each cause, the function to which the stack samples attribute it
	// scheduled and successful requests per second: index 0 is the period, index 1 its baseline
	offeredRate, servedRate [2]float64
	outerThrottledShare     float64        // fraction of the time in which an outer CPU quota throttled brownout itself
	statements              statementLoads // the SQL statements that ran in the period

	requests             *requestAnalysis // the analysis of kernel-traced requests; nil if there is none
	fallbackReason       string           // the reason to report if the diagnosis uses node metrics instead of traced requests
	targetIsInstrumented bool             // whether the target times its own locks, codecs and calls
}

// Minimum shares of the latency that a cause must explain.
const (
	minShare     = 0.15 // minimum for a cause to be considered at all
	minMainShare = 0.25 // minimum for a cause to be reported from traced requests
	// minSecondShare is the minimum for a further cause from traced requests, beside one that has minMainShare.
	minSecondShare = 0.2
	// minMeterShare is the minimum for a cause to be reported from node metrics, which count a wait only once even if a
	// request incurs it repeatedly.
	minMeterShare = 0.11
)

// analyzePeriod measures a candidate slowdown and compares it with the nearest of the baselines.
func (o *Observations) analyzePeriod(g *slowdownCandidate, baselines []run.Span) *finding {
	f := &finding{slowdownCandidate: g, baselines: baselines, impactFactor: 1, functionEvidence: map[cause]run.Signal{}}
	f.statements = o.measureStatements(g.Span, baselines)
	f.outerThrottledShare, _ = o.nodes[hostNode]["host.outer_throttled_ns"].rate(g.Start, g.End)
	beforeOnset := run.Span{Start: g.Start - 3*scanWindow, End: g.Start - scanWindow}
	leader := o.leaderIn(beforeOnset)
	f.targetIsInstrumented = !o.blackbox && o.nodes[leader]["runtime.lock_apply_wait_ns"] != nil
	base := o.fasterBaseline(baselines, g.Span)
	f.offeredRate[0], f.servedRate[0] = o.offeredAndServedRates(g.Span)
	if base.Length() == 0 {
		f.now = o.breakdownPerSecond(g.Span, o.dominantRequestClass(g.Span), o.leaderIn(g.Span), median)
		f.impact = o.metricsWithoutBaseline(g.Span)
		o.addRequestAnalysis(f)
		return f
	}
	f.baselineSpan = base
	class := o.mostSlowedRequestClass(g.Span, base)
	f.now = o.breakdownPerSecond(g.Span, class, leader, average)
	f.now.keepLeaderRoles(o, beforeOnset)
	f.before = o.breakdownPerSecond(base, class, cmp.Or(o.leaderIn(base), leader), median).withLeader(leader)
	f.offeredRate[1], f.servedRate[1] = o.offeredAndServedRates(base)
	o.addRequestAnalysis(f)
	sigmas := f.requiredSigmas()
	if sigmas == 0 {
		baselines = []run.Span{base}
	}
	f.impact, f.impactFactor = o.clientImpact(g.Span, baselines, sigmas)
	if sigmas == 0 && f.impactFactor == 1 && f.latencyRatio() > 1+minImpact {
		// A closed-loop client sends so few requests during a stall that no percentile shows the stall, so use the
		// mean.
		f.impactFactor = f.latencyRatio()
		f.impact = append(f.impact, run.Felt{What: "mean", Before: f.before.latency, Now: f.now.latency, Unit: "ns"})
	}
	f.followerWait = f.slowFollowerWait()
	for _, e := range g.episodes[min(1, len(g.episodes)):] {
		if w, ok := o.waitIfDominantAlone(f, e); ok {
			f.secondaryCauses = append(f.secondaryCauses, w)
		}
	}
	for _, w := range f.now.addedWaits(f.before) {
		if sig, ok := o.functionEvidence(w.cause(), g.Span, f.baselines); ok {
			f.functionEvidence[w.cause()] = sig
		}
	}
	return f
}

// addRequestAnalysis analyzes the traced requests in f's period, and looks up the function responsible for each of
// their largest delays.
func (o *Observations) addRequestAnalysis(f *finding) {
	f.requests, f.fallbackReason = o.analyzeRequests(f)
	if f.targetIsInstrumented && f.requests != nil {
		f.fallbackReason = reasonInstrumented
	}
	for _, c := range f.requests.mainDelays() {
		at := c.cause()
		if sig, ok := o.functionEvidence(at, f.Span, f.baselines); ok {
			f.functionEvidence[at] = sig
		}
	}
}

func (f *finding) method() run.Method {
	if f.usesTracedRequests() {
		return run.MethodRequestTracing
	}
	return run.MethodNodeMetrics
}

// latencyRatio returns the factor by which the mean latency rose over the baseline.
func (f *finding) latencyRatio() float64 {
	if f.before.latency == 0 {
		return 1
	}
	return f.now.latency / f.before.latency
}

// requiredSigmas returns the number of standard deviations by which a client metric must change to be significant.
// Evidence from the nodes lowers that number, down to 0 if a wait that affects every request explains the rise in
// latency.
func (f *finding) requiredSigmas() float64 {
	if f.requestsProveSlowdown() {
		return 0
	}
	named, _ := f.mainWaits()
	if len(named) == 0 || named[0].rawWait < max(minAddedWait, f.before.latency/20) {
		return 3
	}
	w := named[0]
	switch lasts := f.hasLastingEpisode(w) || f.severe || (!w.mayBeNoise() && f.latencyRatio() > 2); {
	case w.mayBeNoise() && !lasts:
		return 3
	case f.now.nodes[w.node].requestShare < 1, w.mayBeNoise(), !lasts:
		return 2
	}
	return 0
}

// hasLastingEpisode reports whether the wait w was raised for over half of f's period, or for longer than host noise
// can last.
func (f *finding) hasLastingEpisode(w stateWait) bool {
	return slices.ContainsFunc(f.episodes, func(e waitEpisode) bool {
		return e.cause == w.episodeCause() && 2*e.Overlap(f.Span) > min(f.Length(), 2*maxNoiseDuration)
	})
}

// minSoloDuration is how long, in ns, a secondary cause must be active while no stronger cause is, for it to be
// reported as a separate cause.
const minSoloDuration = int64(12e8)

// waitIfDominantAlone checks the time in which episode e is active and no stronger episode is. If clients were slow in
// that time, mainly because of e's wait, it returns that wait and true.
func (o *Observations) waitIfDominantAlone(f *finding, e waitEpisode) (stateWait, bool) {
	var stronger []run.Span
	for _, x := range f.episodes[:slices.Index(f.episodes, e)] {
		stronger = append(stronger, x.Span)
	}
	for _, s := range subtractSpans(e.Span, stronger) {
		if s.Length() < minSoloDuration {
			continue
		}
		a := o.measureBreakdown(s, f.now.requestClass, f.now.leader)
		added := a.latency - f.before.latency
		waits, _ := a.divideLatency(a.addedWaits(f.before), added, f.before)
		if len(waits) == 0 || waits[0].episodeCause() != e.cause || waits[0].ns < minMainShare*added {
			continue
		}
		if waits[0].mayBeNoise() || (waits[0].state == run.Runnable && !waits[0].cannotBeNoise) {
			continue // this wait may be a side effect, because the backlog of an earlier cause can keep the host busy
		}
		if _, times := o.clientImpact(s, f.baselines, 3); times > 1 {
			return waits[0], true
		}
	}
	return stateWait{}, false
}

// addedLatency returns the latency to explain, in ns: the rise over the baseline, or all of the latency if there is no
// baseline.
func (f *finding) addedLatency() float64 {
	if f.before == nil {
		return f.now.latency
	}
	return max(f.now.latency-f.before.latency, 0)
}

// divideAddedLatency divides the added latency among the waits that rose. If those waits do not explain it, the latency
// is attributed to a resource that was already saturated, because the queue of such a resource can grow while its
// metrics stay the same.
func (f *finding) divideAddedLatency() (waits []stateWait, unexplained, total float64) {
	waits = f.now.addedWaits(f.before)
	total = f.addedLatency()
	if len(waits) > 0 && f.before != nil {
		total = max(total, min(waits[0].ns, minAddedWait)) // a rise in the tail alone can be invisible in the mean
	}
	waits, unexplained = f.now.divideLatency(waits, total, f.before)
	if f.topWaitExplains(waits, total) {
		return waits, unexplained, total
	}
	if all, _, latency := f.now.divideMeanLatency(); len(all) > 0 && all[0].utilization >= saturatedUtilization &&
		all[0].ns > minMainShare*latency &&
		!all[0].mayBeNoise() && total > 0 {
		all[0].ns *= total / latency
		all[0].reportedNS *= total / latency
		return all[:1], total - all[0].reportedNS, total
	}
	return waits, unexplained, total
}

// topWaitExplains reports whether the largest wait explains the slowdown. It does if its share of total is large
// enough, or if it at least doubles the latency of every request and makes other requests queue. A link's fixed delay
// does not make requests queue.
func (f *finding) topWaitExplains(waits []stateWait, total float64) bool {
	if len(waits) == 0 {
		return false
	}
	w := waits[0]
	queues := w.state != run.OnLink || w.utilization >= 0.5
	return w.ns >= minMeterShare*total ||
		(f.before != nil && queues && f.now.nodes[w.node].requestShare*w.rawWait >= f.before.latency)
}

// mainWaits returns the waits that are reported as the causes of a slowdown with client impact, and the total latency
// in ns of which they are parts.
func (f *finding) mainWaits() (main []stateWait, total float64) {
	waits, _, total := f.divideAddedLatency()
	if !f.topWaitExplains(waits, total) {
		return nil, total
	}
	// The host's speed drifts, which can raise waits without a fault. Prefer a wait that rose for the whole slowdown
	// and that host noise cannot explain.
	isDistinctCause := func(w stateWait) bool {
		return !w.mayBeNoise() && f.hasLastingEpisode(w) && w.ns >= minMeterShare*total
	}
	if waits[0].mayBeNoise() && !f.hasLastingEpisode(waits[0]) && slices.ContainsFunc(waits, isDistinctCause) {
		waits = waits[slices.IndexFunc(waits, isDistinctCause):]
	}
	for i, w := range waits {
		if i == 0 || (f.hasLastingEpisode(w) && w.ns >= minShare*total) {
			main = append(main, w)
		}
	}
	for _, w := range f.secondaryCauses {
		if !slices.ContainsFunc(main, func(x stateWait) bool { return x.cause() == w.cause() }) {
			w.ns = 0
			w.reportedNS = 0
			if i := slices.IndexFunc(waits, func(x stateWait) bool { return x.cause() == w.cause() }); i >= 0 {
				w.ns = waits[i].ns
				w.reportedNS = waits[i].reportedNS
			}
			main = append(main, w)
		}
	}
	return main, total
}

// slowFollowerWait returns a follower's wait that is far longer than a request takes, or nil if there is none.
func (f *finding) slowFollowerWait() *stateWait {
	for _, w := range f.now.addedWaits(f.before) {
		slow := w.rawWait >= max(3*significantWait, f.before.latency) || (w.state == run.Runnable && w.cannotBeNoise)
		if slow && f.hasLastingEpisode(w) && !w.mayBeNoise() && f.now.nodes[w.node].role == roleFollower {
			return &w
		}
	}
	return nil
}

// maxNoiseDuration is the longest time for which other work on the host is assumed to raise latency, in ns.
const maxNoiseDuration = int64(25e8)

// isReportable reports whether f is a real slowdown, with or without client impact. The more its cause resembles host
// noise, the longer and stronger the slowdown must be.
func (f *finding) isReportable() bool {
	if f.impactFactor == 1 {
		return f.followerWait != nil
	}
	named, _ := f.mainWaits()
	switch {
	case len(named) > 0 && named[0].cannotBeNoise, f.severe && f.now.latency > outageLatency, f.requestsProveSlowdown():
		return true
	case len(named) > 0 && !named[0].mayBeNoise() &&
		(f.hasLastingEpisode(named[0]) || !slices.Contains(hostStates, named[0].state)):
		return f.Length() > minSlowdownLength
	}
	hasClearCause := len(named) > 0 && ((f.latencyRatio() > 2 && named[0].rawWait >= named[0].baseline) ||
		slices.ContainsFunc(f.episodes, func(e waitEpisode) bool { return e.cause == named[0].cause() }))
	return f.Length() > maxNoiseDuration && (f.latencyRatio() > 5 || hasClearCause)
}

// outageLatency is the mean latency above which even a short period counts as a slowdown, in ns.
const outageLatency = 250e6

// maxComparedBaseline is the longest part of a baseline that a slowdown is compared with, in ns.
const maxComparedBaseline = int64(10e9)

// fasterBaseline returns the nearest baseline before s, or the nearest one after s if that was clearly faster. A
// baseline may contain a fault that was too mild to be detected.
func (o *Observations) fasterBaseline(baselines []run.Span, s run.Span) run.Span {
	i, _ := slices.BinarySearchFunc(baselines, s.Start,
		func(b run.Span, t int64) int { return cmp.Compare(b.Start, t) })
	before := nearestBaseline(baselines[:i], s)
	after := nearestBaseline(baselines[i:], s)
	class := o.dominantRequestClass(s)
	if before.Length() == 0 || (after.Length() >= 2*minStatsWindow &&
		(before.Length() < 2*minStatsWindow ||
			o.medianLatencies(after)[class] < 0.85*o.medianLatencies(before)[class])) {
		return after
	}
	return before
}

// nearestBaseline returns the baseline that is nearest to s and long enough, or an empty span if there is none.
func nearestBaseline(baselines []run.Span, s run.Span) run.Span {
	best := run.Span{}
	bestScore := math.Inf(-1)
	for _, c := range baselines {
		if c.End <= s.Start {
			c.Start = max(c.Start, c.End-maxComparedBaseline)
		} else {
			c.End = min(c.End, c.Start+maxComparedBaseline)
		}
		distance := max(c.Start-s.End, s.Start-c.End, 0)
		if w := float64(min(c.Length(), int64(4e9))) - 0.1*float64(distance); w > bestScore &&
			c.Length() >= minStatsWindow/2 {
			best = c
			bestScore = w
		}
	}
	return best
}
