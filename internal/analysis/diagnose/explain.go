package diagnose

import (
	"cmp"
	"math"
	"slices"

	"brownout/internal/run"
)

// A finding is an examined period: its time account, the account of its baseline if it has one, and its client impact.
type finding struct {
	*group
	baselines       []span
	base            span // the baseline that the before account covers
	now, before     *account
	impact          []run.Felt
	times           float64              // factor by which clients were slowed down; 1 if they were not
	failing         bool                 // whether requests were refused, or queued without bound
	hidden          *wait                // the follower's wait to report if there was no client impact; may be nil
	alone           []wait               // further causes that dominated while no stronger one was active
	functions       map[cause]run.Signal // the function in which each cause shows in the stack samples
	offered, served [2]float64           // requests per second: index 0 is the period, index 1 its baseline
	throttled       float64              // fraction of the time in which an outer CPU quota throttled brownout itself

	requests     *followed // the analysis of kernel-traced requests; nil if there is none
	whyMeters    string    // the reason to report if the diagnosis uses meters instead of requests
	instrumented bool      // whether the target times its own locks, codecs and calls
}

// Minimum shares of the latency that a cause must explain.
const (
	leastShare = 0.15 // for a cause to count at all
	mainShare  = 0.25 // for a cause to be named from traced requests
	// for a cause to be named from a meter, which counts a wait once even if a request meets it repeatedly
	meterShare = 0.11
)

// examine builds the finding for a group, from the accounts of the group and of the nearest baseline.
func (o *Observed) examine(g *group, baselines []span) *finding {
	f := &finding{group: g, baselines: baselines, times: 1, functions: map[cause]run.Signal{}}
	f.throttled, _ = o.nodes[host]["host.outer_throttled_ns"].rate(g.from, g.to)
	leader := o.leading(span{g.from - 3*lookFor, g.from - lookFor})
	f.instrumented = !o.blackbox && o.nodes[leader]["runtime.lock_apply_wait_ns"] != nil
	base := o.fasterBaseline(baselines, g.span)
	f.offered[0], f.served[0] = o.rates(g.span)
	if base.length() == 0 {
		f.now = o.bySeconds(g.span, o.mainClass(g.span), o.leading(g.span), median)
		f.impact = o.levels(g.span)
		o.addRequests(f)
		return f
	}
	f.base = base
	class := o.slowedClass(g.span, base)
	f.now = o.bySeconds(g.span, class, leader, average)
	f.before = o.bySeconds(base, class, cmp.Or(o.leading(base), leader), median).ledBy(leader)
	f.offered[1], f.served[1] = o.rates(base)
	o.addRequests(f)
	doubt := f.doubt()
	if doubt == 0 {
		baselines = []span{base}
	}
	f.impact, f.times = o.impact(g.span, baselines, doubt)
	if doubt == 0 && f.times == 1 && f.slower() > 1+leastImpact {
		// A closed loop sends so few requests during a stall that no percentile shows the stall, so use the mean.
		f.times = f.slower()
		f.impact = append(f.impact, run.Felt{What: "mean", Before: f.before.latency, Now: f.now.latency, Unit: "ns"})
	}
	f.hidden = f.hiddenWait()
	for _, e := range g.episodes[min(1, len(g.episodes)):] {
		if w, ok := o.leadsAlone(f, e); ok {
			f.alone = append(f.alone, w)
		}
	}
	for _, w := range f.now.waitsOver(f.before) {
		if sig, ok := o.where(w.cause(), g.span, f.baselines); ok {
			f.functions[w.cause()] = sig
		}
	}
	return f
}

// addRequests analyzes the traced requests of a finding, and looks up the function behind each of their main costs.
func (o *Observed) addRequests(f *finding) {
	f.requests, f.whyMeters = o.follow(f)
	for _, c := range f.requests.named() {
		at := cause{c.state, c.node}
		if sig, ok := o.where(at, f.span, f.baselines); ok {
			f.functions[at] = sig
		}
	}
}

func (f *finding) method() run.Method {
	if f.byRequests() {
		return run.ByRequests
	}
	return run.ByMeters
}

// latencyRatio returns the factor by which the mean latency rose over the baseline.
func (f *finding) slower() float64 {
	if f.before.latency == 0 {
		return 1
	}
	return f.now.latency / f.before.latency
}

// requiredSigmas returns the number of standard deviations by which a client metric must change to count. Evidence from
// the nodes lowers it, down to 0 if a wait that affects every request explains the rise in latency.
func (f *finding) doubt() float64 {
	if f.measuredSlowdown() {
		return 0
	}
	named, _ := f.causes()
	if len(named) == 0 || named[0].direct < max(leastWait, f.before.latency/20) {
		return 3
	}
	w := named[0]
	switch lasts := f.active(w) || f.severe || !w.natural() && f.slower() > 2; {
	case w.natural() && !lasts:
		return 3
	case f.now.nodes[w.node].front < 1, w.natural(), !lasts:
		return 2
	}
	return 0
}

// hasLastingEpisode reports whether w has an episode that covers over half of the finding, or lasts longer than host
// noise can.
func (f *finding) active(w wait) bool {
	return slices.ContainsFunc(f.episodes, func(e episode) bool {
		return e.cause == w.episode() && 2*e.common(f.span) > min(f.length(), 2*hiccup)
	})
}

// minSoloDuration is how long an episode must be active without any stronger one to be judged on its own, in ns.
const aloneFor = int64(12e8)

// dominatesAlone returns the wait of episode e if that wait is the main cause of a client impact at a time when no
// stronger episode is active.
func (o *Observed) leadsAlone(f *finding, e episode) (wait, bool) {
	var stronger []span
	for _, x := range f.episodes[:slices.Index(f.episodes, e)] {
		stronger = append(stronger, x.span)
	}
	for _, s := range complement(e.span, stronger) {
		if s.length() < aloneFor {
			continue
		}
		a := o.account(s, f.now.class, f.now.leader)
		added := a.latency - f.before.latency
		waits, _ := a.allocate(a.waitsOver(f.before), added, f.before)
		if len(waits) == 0 || waits[0].episode() != e.cause || waits[0].ns < mainShare*added {
			continue
		}
		if waits[0].natural() || waits[0].state == run.Runnable && !waits[0].imposed {
			continue // the backlog of an earlier cause can keep the host busy
		}
		if _, times := o.impact(s, f.baselines, 3); times > 1 {
			return waits[0], true
		}
	}
	return wait{}, false
}

// addedLatency returns the latency to explain, in ns: the rise over the baseline, or all of the latency if there is no
// baseline.
func (f *finding) added() float64 {
	if f.before == nil {
		return f.now.latency
	}
	return max(f.now.latency-f.before.latency, 0)
}

// divideAddedLatency divides the added latency among the waits that rose. If they do not explain it, the latency is
// attributed to a resource that was already saturated, whose queue can grow without any change in its meters.
func (f *finding) difference() (waits []wait, unexplained, total float64) {
	waits = f.now.waitsOver(f.before)
	total = f.added()
	if len(waits) > 0 && f.before != nil {
		total = max(total, min(waits[0].ns, leastWait)) // a rise in the tail alone can be invisible in the mean
	}
	waits, unexplained = f.now.allocate(waits, total, f.before)
	if f.explains(waits, total) {
		return waits, unexplained, total
	}
	if all, _, latency := f.now.breakdown(); len(all) > 0 && all[0].load >= saturated && all[0].ns > mainShare*latency &&
		!all[0].natural() && total > 0 {
		all[0].ns *= total / latency
		all[0].part *= total / latency
		return all[:1], total - all[0].part, total
	}
	return waits, unexplained, total
}

// topWaitExplains reports whether the largest wait explains the slowdown. Either its share is large enough, or it would
// have doubled the latency of every request and other requests queue behind it. Requests do not queue behind a link's
// fixed delay.
func (f *finding) explains(waits []wait, total float64) bool {
	if len(waits) == 0 {
		return false
	}
	w := waits[0]
	queues := w.state != run.OnLink || w.load >= 0.5
	return w.ns >= meterShare*total ||
		f.before != nil && queues && f.now.nodes[w.node].front*w.direct >= f.before.latency
}

// mainWaits returns the waits that explain a finding with client impact, and the total latency of which they are
// shares.
func (f *finding) causes() (named []wait, total float64) {
	waits, _, total := f.difference()
	if !f.explains(waits, total) {
		return nil, total
	}
	// The host's speed drifts. A wait that began with the slowdown takes precedence over such drift.
	marked := func(w wait) bool { return !w.natural() && f.active(w) && w.ns >= meterShare*total }
	if waits[0].natural() && !f.active(waits[0]) && slices.ContainsFunc(waits, marked) {
		waits = waits[slices.IndexFunc(waits, marked):]
	}
	for i, w := range waits {
		if i == 0 || f.active(w) && w.ns >= leastShare*total {
			named = append(named, w)
		}
	}
	for _, w := range f.alone {
		if !slices.ContainsFunc(named, func(x wait) bool { return x.cause() == w.cause() }) {
			w.ns = 0
			w.part = 0
			if i := slices.IndexFunc(waits, func(x wait) bool { return x.cause() == w.cause() }); i >= 0 {
				w.ns = waits[i].ns
				w.part = waits[i].part
			}
			named = append(named, w)
		}
	}
	return named, total
}

// hiddenWait returns a follower's wait that is far longer than a request takes, or nil if there is none.
func (f *finding) hiddenWait() *wait {
	for _, w := range f.now.waitsOver(f.before) {
		slow := w.direct >= max(3*muchWait, f.before.latency) || w.state == run.Runnable && w.imposed
		if slow && f.active(w) && !w.natural() && f.now.nodes[w.node].role == follower {
			return &w
		}
	}
	return nil
}

// maxNoiseDuration is the longest time for which other work on the host is assumed to raise latency, in ns.
const hiccup = int64(25e8)

// reportable reports whether a finding is a slowdown, with or without client impact. The more its cause resembles host
// noise, the longer and stronger the slowdown must be.
func (f *finding) reportable() bool {
	if f.times == 1 {
		return f.hidden != nil
	}
	named, _ := f.causes()
	switch {
	case len(named) > 0 && named[0].imposed, f.severe && f.now.latency > outage, f.measuredSlowdown():
		return true
	case len(named) > 0 && !named[0].natural() && (f.active(named[0]) || !slices.Contains(hostStates, named[0].state)):
		return f.length() > weakTime
	}
	marked := len(named) > 0 && (f.slower() > 2 && named[0].direct >= named[0].usual ||
		slices.ContainsFunc(f.episodes, func(e episode) bool { return e.cause == named[0].cause() }))
	return f.length() > hiccup && (f.slower() > 5 || marked)
}

// outageLatency is the mean latency from which even a short period counts as a slowdown, in ns.
const outage = 250e6

// maxComparedBaseline is the longest part of a baseline that a slowdown is compared with, in ns.
const longestBaseline = int64(10e9)

// fasterBaseline returns the nearest baseline before s, or the nearest one after s if that was clearly faster. A
// baseline may contain a fault that was too mild to be detected.
func (o *Observed) fasterBaseline(baselines []span, s span) span {
	i, _ := slices.BinarySearchFunc(baselines, s.from, func(b span, t int64) int { return cmp.Compare(b.from, t) })
	before := nearestBaseline(baselines[:i], s)
	after := nearestBaseline(baselines[i:], s)
	class := o.mainClass(s)
	if before.length() == 0 || after.length() >= 2*shortest &&
		(before.length() < 2*shortest || o.medians(after)[class] < 0.85*o.medians(before)[class]) {
		return after
	}
	return before
}

// nearestBaseline returns the baseline that is nearest to s and long enough, or an empty span if there is none.
func nearestBaseline(baselines []span, s span) span {
	best := span{}
	worth := math.Inf(-1)
	for _, c := range baselines {
		if c.to <= s.from {
			c.from = max(c.from, c.to-longestBaseline)
		} else {
			c.to = min(c.to, c.from+longestBaseline)
		}
		away := max(c.from-s.to, s.from-c.to, 0)
		if w := float64(min(c.length(), int64(4e9))) - 0.1*float64(away); w > worth && c.length() >= shortest/2 {
			best = c
			worth = w
		}
	}
	return best
}
