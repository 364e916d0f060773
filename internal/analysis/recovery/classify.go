package recovery

import (
	"fmt"
	"math"
	"time"

	"brownout/internal/analysis/opstats"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A RunInfo holds the facts about a run that [TrafficCounter.Classify] needs in addition to the operations. Times are
// in ns since the run's time zero.
type RunInfo struct {
	Baseline [2]int64 // start and end of the baseline phase
	Start    int64    // when the last fault or load spike (the trigger) ended
	// Lead is a fraction of a second before Start that is classified too. Without it, a heal that is a millisecond late
	// would cost a whole bin, and a phase of 1 s or 3 s would be too short for its class.
	Lead int64
	// End is the end of the period to classify.
	End        int64
	ClosedLoop bool // whether the load is a closed loop, which slows down with the store and so builds no backlog
	// Clients is the size of the load generator's client pool.
	Clients int

	// StuckReason describes why the store was still down after the load had ended. It is "" if the store was not down.
	StuckReason string

	// Leaderless is true if the store had no leader in the second half of the time from Start to End.
	Leaderless bool

	// Busy is how long the store took to reply again after the load had ended at End. It is 0 if that is unknown.
	Busy int64

	// Queue returns the mean number of requests that waited inside the store between two times, and whether the store
	// reports its queue length. Queue may be nil.
	Queue func(start, end int64) (float64, bool)
}

// These are durations, as numbers of bins of 100 ms.
const (
	// binsPerHalfSecond is the length of the periods that are each judged as healthy or unhealthy.
	binsPerHalfSecond = 5
	binsPerSecond     = 10 // binsPerSecond is one second. A service that is healthy for that long counts as recovered.
	minTrendBins      = 30 // minTrendBins is the shortest time that can show a trend.
	// maxRateBins bounds the final period over which the reported rates are averaged.
	maxRateBins = 100
)

const (
	minHealthyGoodputShare = 0.9 // fraction of the baseline's goodput that counts as healthy
	retryStormFactor       = 1.2 // attempts per request at which retries count as a significant load
	assumedHeadroom        = 0.1 // fraction of spare capacity that any store with a healthy baseline is assumed to have
	// minShareOfDeclinePerHalf is the fraction of a decline that must occur in each of its halves for the decline to
	// count as steady.
	minShareOfDeclinePerHalf = 0.2
	minRequests              = 20 // minimum number of requests for a baseline or a queue length to be meaningful
)

// A classifier holds the state of one classification.
type classifier struct {
	RunInfo
	counter       *TrafficCounter
	baselineRates rates
	observed      binWindow // the time from the end of the fault or load spike to the end of the observation
	result        run.Recovery
}

// Classify classifies the service's behaviour from r.Start to r.End as recovered, draining, metastable and so on.
func (tc *TrafficCounter) Classify(r RunInfo) run.Recovery {
	baseline := tc.window(r.Baseline[0], r.Baseline[1])
	observed := tc.window(r.Start-r.Lead, r.End)
	c := classifier{RunInfo: r, counter: tc, baselineRates: baseline.rates(), observed: observed}
	now := c.observed.last(min(max(len(c.observed.bins)/3, binsPerSecond), maxRateBins)).rates()
	c.result = run.Recovery{
		Start: r.Start, End: r.End, OfferedPerS: now.due, GoodputPerS: now.goodput,
		Amplification: now.attemptsPerRequest(),
		Backlog:       int64(c.observed.last(1).rates().backlog), PoolFull: r.Clients > 0 && !r.ClosedLoop &&
			now.queued > now.due/2,
	}
	switch since, recovered := c.findRecovery(); {
	case c.baselineRates.due*float64(baseline.length())/1e9 < minRequests:
		c.setClass(run.RecoveryUnknown, "the baseline has fewer than %d requests: lengthen timeline.baseline",
			minRequests)
	case c.wasBaselineOverloaded(baseline):
		c.setClass(run.Overloaded,
			"the baseline already did not keep up with the load: goodput %s of %s offered, backlog %.0f",
			formatPerSecond(c.baselineRates.goodput), formatPerSecond(c.baselineRates.due),
			baseline.last(1).rates().backlog)
	case len(c.observed.bins) < binsPerSecond:
		c.setClass(run.RecoveryUnknown, "less than 1s was observed: lengthen timeline.recovery")
	case recovered:
		c.result.Time = max(since.start()-r.Start, 0)
		c.setClass(run.Recovered, "goodput and backlog were back at the baseline's level within %s",
			quantity.Time(since.start()-c.observed.start()+binsPerHalfSecond*binWidthNanos))
	default:
		c.classifyUnrecovered(since)
	}
	if c.result.PoolFull && c.result.Class != run.Stuck && c.result.Class != run.Unavailable {
		c.result.Why += fmt.Sprintf("; brownout's own client pool was full: requests waited for one of its %d clients "+
			"and not in the store (raise workload.load.clients, or the store's connection limit)", r.Clients)
	}
	return c.result
}

func (c *classifier) setClass(class run.RecoveryClass, format string, a ...any) {
	c.result.Class = class
	c.result.Why = fmt.Sprintf(format, a...)
}

func formatPerSecond(v float64) string { return quantity.ThreeDigits(v) + "/s" }

// wasBaselineOverloaded reports whether the store was already overloaded in the baseline: most requests in its second
// half did not succeed in time, or the backlog kept growing.
func (c *classifier) wasBaselineOverloaded(baseline binWindow) bool {
	half := baseline.part(1, 2)
	r := half.rates()
	if r.served() < r.due/2 || (r.goodput == 0 && r.aborted > 0) {
		return true
	}
	a := baseline.part(0, 3).rates()
	b := baseline.part(1, 3).rates()
	last := baseline.part(2, 3).rates()
	return !c.ClosedLoop && a.backlog < b.backlog && b.backlog < last.backlog && last.backlog > r.due/4 &&
		r.ok < (1-assumedHeadroom/2)*r.due
}

// isHealthy reports whether goodput and backlog in w are like the baseline's.
func (c *classifier) isHealthy(w binWindow) bool {
	r := w.rates()
	if c.abortsDominate(r) {
		return false
	}
	if c.ClosedLoop { // a closed loop's throughput varies with the host's speed, so allow a wide margin
		return r.served() >= 0.7*c.baselineRates.served()
	}
	const slack = 0.1 // tolerated backlog, in seconds of offered load
	return r.served() >= minHealthyGoodputShare*r.due*c.baselineRates.served()/c.baselineRates.due &&
		r.backlog <= 2*c.baselineRates.backlog+slack*c.baselineRates.due+1
}

// abortsDominate reports whether so many transactions abort that the fraction that commits is less than half of the
// baseline's. Smaller changes may be random.
func (c *classifier) abortsDominate(r rates) bool {
	return 2*r.goodput*c.baselineRates.served() < c.baselineRates.goodput*r.served()
}

// findRecovery reports whether the service recovered. If so, since is the window from the recovery to the end.
// Otherwise since begins at the end of the service's last healthy second. A few unhealthy half seconds after a recovery
// are tolerated, because hosts stall occasionally.
func (c *classifier) findRecovery() (since binWindow, recovered bool) {
	n := len(c.observed.bins)
	healthy := make([]bool, n/binsPerHalfSecond) // whether each half second is healthy, latest first
	for i := range healthy {
		healthy[i] = c.isHealthy(c.observed.slice(n-(i+1)*binsPerHalfSecond, n-i*binsPerHalfSecond))
	}

	since = c.observed
	unhealthy := 0
	for i, ok := range healthy {
		if !ok {
			unhealthy++
		}
		if i == 0 || !ok || !healthy[i-1] {
			continue
		}

		if !recovered { // the failure began after this healthy second, or after a later one
			since = since.last((i - 1) * binsPerHalfSecond)
		}
		if !recovered && unhealthy > binsPerSecond/binsPerHalfSecond {
			return since, false
		}
		if 4*unhealthy <= i+1 {
			since = c.observed.last((i + 1) * binsPerHalfSecond)
			recovered = true
		}
	}
	if recovered && n-len(since.bins) < binsPerHalfSecond {
		since = c.observed
	}
	return since, recovered
}

// classifyUnrecovered classifies a service that did not recover. down is the window in which it was unhealthy, which
// lasts to the end of the run.
func (c *classifier) classifyUnrecovered(down binWindow) {
	if len(down.bins) < binsPerSecond {
		down = c.observed.last(binsPerSecond)
	}
	now := down.part(1, 2).rates()
	state := fmt.Sprintf("%s after the trigger ended, goodput is %s of %s offered", quantity.Time(c.End-c.Start),
		formatPerSecond(c.result.GoodputPerS), formatPerSecond(c.result.OfferedPerS))
	if c.ClosedLoop {
		state = fmt.Sprintf("%s after the trigger ended, goodput is %s (baseline %s)", quantity.Time(c.End-c.Start),
			formatPerSecond(c.result.GoodputPerS), formatPerSecond(c.baselineRates.goodput))
	}

	isBriefRelapse := len(down.bins) < min(minTrendBins, len(c.observed.bins))
	switch left, trend := c.extrapolateRecovery(down); {
	case c.StuckReason == "" && len(down.bins) >= minTrendBins && c.isOutage(now):
		c.setUnavailable()
	case trend != "" && !isBriefRelapse:
		c.result.Time = c.End - c.Start + int64(left)
		c.setClass(run.Draining, "%s; %s, so recovery takes about %s more", state, trend, quantity.Time(int64(left)))
	case c.StuckReason != "":
		c.setClass(run.Stuck, "%s, and the store did not recover without load either: %s", state, c.StuckReason)
	case len(down.bins) < minTrendBins:
		c.setClass(run.RecoveryUnknown, "%s; %s is too short to show a trend: lengthen timeline.recovery", state,
			quantity.Time(down.length()))
	case c.resumedAfterOutage():
		c.setUnavailable()
	case c.abortsDominate(now):
		c.result.SustainedBy = run.SustainedByLostCapacity
		if now.attemptsPerRequest() >= retryStormFactor {
			c.result.SustainedBy = run.SustainedByRetries
		}
		c.setClass(run.Metastable, "%s and does not improve; the store aborts %s, and aborted %s in the baseline",
			state,
			formatPerSecond(now.aborted), formatPerSecond(c.baselineRates.aborted))
	case c.ClosedLoop && now.goodput >= c.baselineRates.goodput/2:
		c.setClass(run.RecoveryUnknown, "%s; the throughput of a closed loop can vary that much with the host", state)
	case !c.ClosedLoop && now.ok >= minHealthyGoodputShare*now.due:
		c.setClass(run.RecoveryUnknown,
			"%s; the store serves about the offered load, but the backlog of %d does not shrink: "+
				"it has no spare capacity", state, c.result.Backlog)
	case c.result.PoolFull && now.ok >= minHealthyGoodputShare*now.returned:
		c.setClass(run.RecoveryUnknown, "%s; the store answers what it is sent", state)
	default:
		c.classifySustainedFailure(down, state)
	}
}

// isOutage reports whether r shows an outage, in which no request succeeds for a visible reason other than load. In
// contrast, an overloaded store accepts requests and lets them time out.
func (c *classifier) isOutage(r rates) bool {
	refuses := r.unanswered <= r.returned/2
	// Goodput is counted when a request is due. If there is goodput but no success in this window, the replies came
	// later, but within the timeout.
	answersLater := r.goodput > 0
	// Ignore a missing leader during a retry storm, because the storm can itself prevent an election.
	awaitsElection := c.Leaderless && r.attemptsPerRequest() < retryStormFactor
	return r.ok == 0 && (refuses || answersLater || awaitsElection)
}

// longestOutage returns the longest part of the observed window in which no request succeeded, and the window after
// that part.
func (c *classifier) longestOutage() (outage, after binWindow) {
	var longest opstats.Outage // its times are indexes of bins
	finder := opstats.OutageFinder{Found: opstats.KeepLongest(&longest)}
	for i, counts := range c.observed.bins {
		if counts.ok > 0 {
			finder.AddSuccess(int64(i))
		} else {
			finder.AddRequest(run.Span{Start: int64(i), End: int64(i)})
		}
	}

	bins := len(c.observed.bins)
	finder.Finish(int64(bins))
	return c.observed.slice(int(longest.Start), int(longest.End)), c.observed.slice(int(longest.End), bins)
}

// resumedAfterOutage reports whether the store served nothing for most of the time, and then immediately served as much
// as in the baseline.
func (c *classifier) resumedAfterOutage() bool {
	silent, after := c.longestOutage()
	return len(silent.bins) >= minTrendBins && len(silent.bins) > len(after.bins) && len(after.bins) > 0 &&
		after.rates().ok >= minHealthyGoodputShare*c.baselineRates.ok
}

func (c *classifier) setUnavailable() {
	silent, after := c.longestOutage()
	if len(after.bins) == 0 {
		// Requests that were due during the outage may have been answered after the end, and must not count as goodput.
		c.result.GoodputPerS = 0
	}
	c.result.Time = silent.end() - c.Start
	c.setClass(run.Unavailable, "the store served nothing from %s to %s", quantity.TimeOffset(silent.start()),
		quantity.TimeOffset(silent.end()))
}

// extrapolateRecovery estimates how much longer the service needs to become healthy. trend describes the improvement,
// and is "" unless the service improves steadily.
func (c *classifier) extrapolateRecovery(down binWindow) (left time.Duration, trend string) {
	// Skip the first quarter, which may still show the last effects of the fault or load spike: an election, or
	// timeouts that all expire at once.
	late := down.slice(len(down.bins)/4, len(down.bins))
	a := late.part(0, 3)
	b := late.part(1, 3)
	last := late.part(2, 3)
	secondsApart := float64(last.start()+last.end()-a.start()-a.end()) / 2e9
	// fallRate returns how fast a value falls per second across the samples x, y and z, and sets left to the time until
	// it reaches goal. ok is false unless the value falls by more than minFall and each step contributes the given
	// share of the fall.
	fallRate := func(x, y, z, goal, minFall, share float64) (perS float64, ok bool) {
		if x-z <= minFall || min(x-y, y-z) < share*(x-z) {
			return 0, false
		}
		perS = (x - z) / secondsApart
		left = time.Duration(max((z-goal)/perS*1e9-float64(last.length())/2, float64(binWidthNanos)))
		return perS, true
	}
	ra := a.rates()
	rb := b.rates()
	rc := last.rates()
	all := late.rates()
	// Require a large fall, because a backlog of timeouts and retries fluctuates with the arrivals.
	minFall := 0.2 * ra.backlog
	if all.ok >= all.due {
		minFall = 0 // Any fall counts if the store serves more requests than arrive.
	}
	if perS, ok := fallRate(ra.backlog, rb.backlog, rc.backlog, c.baselineRates.backlog, minFall,
		minShareOfDeclinePerHalf); ok &&
		!c.ClosedLoop && c.result.Backlog > 0 {
		return left, fmt.Sprintf("the backlog of %d shrinks by %s", c.result.Backlog, formatPerSecond(perS))
	}
	missing := func(r rates) float64 {
		if c.ClosedLoop {
			return 1 - r.goodput/c.baselineRates.goodput
		}
		return 1 - r.goodput/max(r.due, 1e-9)*c.baselineRates.due/c.baselineRates.goodput
	}
	if perS, ok := fallRate(missing(ra), missing(rb), missing(rc), 1-minHealthyGoodputShare, 0.1,
		minShareOfDeclinePerHalf); ok {
		return left, fmt.Sprintf("goodput rises by %s %% of the load each second", quantity.ThreeDigits(100*perS))
	}
	if c.Queue == nil {
		return 0, ""
	}
	x, okA := c.Queue(a.start(), a.end())
	y, okB := c.Queue(b.start(), b.end())
	z, okC := c.Queue(last.start(), last.end())
	// The store's own queue length is direct evidence, so an uneven fall counts too. Near the store's capacity, the
	// queue shrinks slowly and irregularly.
	if perS, ok := fallRate(x, y, z, 0, max(0.05*x, minRequests), 0); ok && okA && okB && okC {
		return left, fmt.Sprintf("the store's queue of %.0f shrinks by %s", z, formatPerSecond(perS))
	}
	return 0, ""
}

// classifySustainedFailure classifies a service that is unhealthy and shows no improvement. A store that is still
// working through requests that timed out looks the same to clients, so the failure counts as metastable only if it
// lasts longer than such a backlog would take to drain.
func (c *classifier) classifySustainedFailure(down binWindow, state string) {
	now := down.part(1, 2).rates()
	before := c.counter.window(c.Baseline[1], down.start()+c.counter.timeout)
	abandoned := before.rates().timedOut * float64(before.length()) / 1e9
	storm := now.attemptsPerRequest() >= retryStormFactor
	spare := c.peakThroughput() - now.sent
	switch {
	case spare >= assumedHeadroom*now.sent:
	case storm && c.queuePersists(down, abandoned/now.sent):
		// The queue did not shrink, so require only as much observation time as the backlog took to build up.
		spare = now.sent
	default:
		spare = assumedHeadroom * now.sent
	}
	if need := abandoned / max(spare, 1e-9) * 1e9; now.timedOut > now.returned/2 && need > float64(down.length()) {
		c.result.Abandoned = int64(math.Round(abandoned))
		c.setClass(run.RecoveryUnknown, "%s; the store may still be working on %.0f requests that timed out: "+
			"lengthen timeline.recovery to %s", state, abandoned,
			quantity.Time(down.start()-c.Start+int64(min(1.1*need, float64(24*time.Hour)))))
		return
	}
	if storm {
		c.result.SustainedBy = run.SustainedByRetries
		c.setClass(run.Metastable,
			"%s and does not improve; retries sustain the overload: %s attempts for each request",
			state, quantity.ThreeDigits(c.result.Amplification))
		return
	}
	// A store that receives less than half of its usual load is not overloaded, so this is an outage.
	if now.ok == 0 && now.sent < c.baselineRates.ok/2 {
		c.setUnavailable()
		return
	}
	c.result.SustainedBy = run.SustainedByLostCapacity
	c.setClass(run.Metastable, "%s and does not improve; lost capacity sustains the overload: the store completes %s, "+
		"and completed %s in the baseline", state, formatPerSecond(now.ok), formatPerSecond(c.baselineRates.ok))
}

// queuePersists reports whether there is evidence that the store's queue did not shrink during down. seconds is the
// queue's length at the start of down, in seconds of arrivals. If the queue had shrunk, the store would have needed
// less time than that to finish its remaining requests after the load ended.
func (c *classifier) queuePersists(down binWindow, seconds float64) bool {
	if c.Queue != nil {
		if n, ok := c.Queue(down.part(1, 2).start(), down.end()); ok && n >= minRequests {
			return true // extrapolateRecovery has already found that the queue does not shrink
		}
	}
	// finalReadDelaySeconds is how long brownout may take to send its first read after the load has ended.
	const finalReadDelaySeconds = 1.5
	return float64(c.Busy)/1e9 > seconds+finalReadDelaySeconds
}

// peakThroughput returns the highest number of requests that the store completed in any one second of the run.
func (c *classifier) peakThroughput() (peak float64) {
	all := c.counter.window(0, c.End)
	for i := 0; i+binsPerSecond <= len(all.bins); i += binsPerHalfSecond {
		peak = max(peak, all.slice(i, i+binsPerSecond).rates().ok)
	}
	return peak
}
