package recovery

import (
	"fmt"
	"math"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A Run holds what a classification needs beside the operations. Times are ns since the run's zero.
type Run struct {
	Baseline [2]int64 // start and end
	Start    int64    // when the last trigger ended
	End      int64
	Closed   bool // the load slows down with the store, so it has no backlog
	Clients  int

	// Stuck is why the store was still down after the load had ended; "" if it was not.
	Stuck string

	// Leaderless reports that the store had no leader in the second half of the time.
	Leaderless bool

	// Busy is how long the store took to answer again after the load had ended at End; 0 if that is unknown.
	Busy int64

	// Queue returns the mean number of requests that waited inside the store between two times, and whether the store
	// reports that. It may be nil.
	Queue func(start, end int64) (float64, bool)
}

// Lengths in bins.
const (
	slot     = 5  // is healthy or not
	second   = 10 // of healthy slots is a recovery
	shortest = 30 // shows a trend
	longest  = 100
)

const (
	enough    = 0.9 // share of the baseline's goodput that counts as healthy
	amplified = 1.2 // attempts for each request from which retries count as load
	headroom  = 0.1 // spare capacity that any store with a healthy baseline is assumed to have
	steady    = 0.2 // share of a fall that each half of it must have
	fewest    = 20  // requests that the baseline needs
)

// A classifier holds the state of one classification.
type classifier struct {
	Run
	meter *Meter
	base  rates
	all   window // from the trigger's end
	out   run.Recovery
}

// Classify returns the class of the time from r.Start to r.End.
func (m *Meter) Classify(r Run) run.Recovery {
	baseline := m.window(r.Baseline[0], r.Baseline[1])
	c := classifier{Run: r, meter: m, base: baseline.rates(), all: m.window(r.Start, r.End)}
	now := c.all.last(min(max(len(c.all.bins)/3, second), longest)).rates()
	c.out = run.Recovery{
		Start: r.Start, End: r.End, OfferedPerS: now.due, GoodputPerS: now.good, Amplification: now.amplification(),
		Backlog: int64(c.all.last(1).rates().backlog), PoolFull: r.Clients > 0 && !r.Closed && now.queued > now.due/2,
	}
	switch since, back := c.recovered(); {
	case c.base.due*float64(baseline.length())/1e9 < fewest:
		c.say(run.RecoveryUnknown, "the baseline has fewer than %d requests: lengthen timeline.baseline", fewest)
	case c.overloaded(baseline):
		c.say(run.Overloaded, "the baseline already did not keep up with the load: goodput %s of %s offered, backlog %.0f",
			perSecond(c.base.good), perSecond(c.base.due), baseline.last(1).rates().backlog)
	case len(c.all.bins) < second:
		c.say(run.RecoveryUnknown, "less than 1s was observed: lengthen timeline.recovery")
	case back:
		c.out.Time = since.start() - r.Start
		c.say(run.Recovered, "goodput and backlog were back at the baseline's level within %s",
			quantity.Time(since.start()-c.all.start()+slot*bin))
	default:
		c.stillDown(since)
	}
	if c.out.PoolFull && c.out.Class != run.Stuck && c.out.Class != run.Unavailable {
		c.out.Why += fmt.Sprintf("; brownout's own client pool was full: requests waited for one of its %d clients "+
			"and not in the store (raise workload.load.clients to pass the whole load on)", r.Clients)
	}
	return c.out
}

func (c *classifier) say(class run.RecoveryClass, format string, a ...any) {
	c.out.Class = class
	c.out.Why = fmt.Sprintf(format, a...)
}

func perSecond(v float64) string { return quantity.Digits(v) + "/s" }

// overloaded reports whether the baseline's second half lost most requests or fell further and further behind.
func (c *classifier) overloaded(baseline window) bool {
	half := baseline.part(1, 2)
	r := half.rates()
	if r.served() < r.due/2 || r.good == 0 && r.aborted > 0 {
		return true
	}
	a := baseline.part(0, 3).rates()
	b := baseline.part(1, 3).rates()
	last := baseline.part(2, 3).rates()
	return !c.Closed && a.backlog < b.backlog && b.backlog < last.backlog && last.backlog > r.due/4 &&
		r.ok < (1-headroom/2)*r.due
}

// healthy reports whether goodput and backlog in w are like the baseline's.
func (c *classifier) healthy(w window) bool {
	r := w.rates()
	if c.aborting(r) {
		return false
	}
	if c.Closed { // its throughput follows the host's speed, which varies
		return r.served() >= 0.7*c.base.served()
	}
	const slack = 0.1 // seconds of load that may wait
	return r.served() >= enough*r.due*c.base.served()/c.base.due && r.backlog <= 2*c.base.backlog+slack*c.base.due+1
}

// aborting reports whether aborts have halved the share of commits. Smaller changes are chance.
func (c *classifier) aborting(r rates) bool {
	return 2*r.good*c.base.served() < c.base.good*r.served()
}

// recovered returns the time since the service recovered and true, or the time since it was last healthy for a second
// and false. Unhealthy slots after a recovery are tolerated while they are few, since hosts stall now and then.
func (c *classifier) recovered() (since window, back bool) {
	n := len(c.all.bins)
	slots := make([]bool, n/slot) // from the end backwards
	for i := range slots {
		slots[i] = c.healthy(c.all.cut(n-(i+1)*slot, n-i*slot))
	}
	since = c.all
	unhealthy := 0
	for i, ok := range slots {
		if !ok {
			unhealthy++
		}
		if i == 0 || !ok || !slots[i-1] {
			continue
		}
		if !back && unhealthy > second/slot {
			return c.all.last((i - 1) * slot), false
		}
		if 4*unhealthy <= i+1 {
			since = c.all.last((i + 1) * slot)
			back = true
		}
	}
	if back && n-len(since.bins) < slot {
		since = c.all
	}
	return since, back
}

// stillDown classifies a service that was unhealthy for the whole of down, up to the end.
func (c *classifier) stillDown(down window) {
	if len(down.bins) < second {
		down = c.all.last(second)
	}
	now := down.part(1, 2).rates()
	state := fmt.Sprintf("%s after the trigger ended, goodput is %s of %s offered", quantity.Time(c.End-c.Start),
		perSecond(c.out.GoodputPerS), perSecond(c.out.OfferedPerS))
	if c.Closed {
		state = fmt.Sprintf("%s after the trigger ended, goodput is %s (baseline %s)", quantity.Time(c.End-c.Start),
			perSecond(c.out.GoodputPerS), perSecond(c.base.good))
	}
	switch left, trend := c.improvement(down); {
	case c.Stuck == "" && len(down.bins) >= shortest && c.unavailable(now):
		c.sayUnavailable()
	case trend != "":
		c.out.Time = c.End - c.Start + int64(left)
		c.say(run.Draining, "%s; %s, so recovery takes about %s more", state, trend, quantity.Time(int64(left)))
	case c.Stuck != "":
		c.say(run.Stuck, "%s, and the store did not recover without load either: %s", state, c.Stuck)
	case len(down.bins) < shortest:
		c.say(run.RecoveryUnknown, "%s; %s is too short to show a trend: lengthen timeline.recovery", state,
			quantity.Time(down.length()))
	case c.resumed():
		c.sayUnavailable()
	case c.aborting(now):
		c.out.SustainedBy = run.ByLostCapacity
		if now.amplification() >= amplified {
			c.out.SustainedBy = run.ByRetries
		}
		c.say(run.Metastable, "%s and does not improve; the store aborts %s, and aborted %s in the baseline", state,
			perSecond(now.aborted), perSecond(c.base.aborted))
	case c.Closed && now.good >= c.base.good/2:
		c.say(run.RecoveryUnknown, "%s; the throughput of a closed loop can vary that much with the host", state)
	case !c.Closed && now.ok >= enough*now.due:
		c.say(run.RecoveryUnknown, "%s; the store serves about the offered load, but the backlog of %d does not shrink: "+
			"it has no spare capacity", state, c.out.Backlog)
	case c.out.PoolFull && now.ok >= enough*now.ended:
		c.say(run.RecoveryUnknown, "%s; the store answers what it is sent", state)
	default:
		c.sustained(down, state)
	}
}

// unavailable reports an outage: nothing succeeds, for a visible reason other than load. An overloaded store accepts
// requests and lets them time out.
func (c *classifier) unavailable(r rates) bool {
	refuses := r.unanswered <= r.ended/2
	answersLater := r.good > 0                                      // within their timeout
	awaitsElection := c.Leaderless && r.amplification() < amplified // a retry storm can itself prevent one
	return r.ok == 0 && (refuses || answersLater || awaitsElection)
}

// silence returns the longest time since the trigger in which nothing succeeded, and the time after it.
func (c *classifier) silence() (silent, after window) {
	silent = c.all.cut(0, 0)
	after = c.all
	from := 0
	for i, counts := range c.all.bins {
		if counts.ok > 0 {
			from = i + 1
		} else if i+1-from > len(silent.bins) {
			silent = c.all.cut(from, i+1)
			after = c.all.cut(i+1, len(c.all.bins))
		}
	}
	return silent, after
}

// resumed reports a store that served nothing for most of the time, and then at once as much as in the baseline.
func (c *classifier) resumed() bool {
	silent, after := c.silence()
	return len(silent.bins) >= shortest && len(silent.bins) > len(after.bins) && len(after.bins) > 0 &&
		after.rates().ok >= enough*c.base.ok
}

func (c *classifier) sayUnavailable() {
	silent, after := c.silence()
	if len(after.bins) == 0 {
		c.out.GoodputPerS = 0 // requests that were due then may have been answered after the end
	}
	c.out.Time = silent.end() - c.Start
	c.say(run.Unavailable, "the store served nothing from %s to %s", quantity.At(silent.start()), quantity.At(silent.end()))
}

// improvement extrapolates when the service will be healthy. trend is "" unless it improves steadily.
func (c *classifier) improvement(down window) (left time.Duration, trend string) {
	// The first part may still show the trigger's last effects: an election, or timeouts that all expire at once.
	late := down.cut(len(down.bins)/4, len(down.bins))
	a := late.part(0, 3)
	b := late.part(1, 3)
	last := late.part(2, 3)
	apart := float64(last.start()+last.end()-a.start()-a.end()) / 2e9
	// follow reports how fast a value falls, if it falls by more than least, and each step has a share of that.
	follow := func(x, y, z, goal, least, share float64) (perS float64, ok bool) {
		if x-z <= least || min(x-y, y-z) < share*(x-z) {
			return 0, false
		}
		perS = (x - z) / apart
		left = time.Duration(max((z-goal)/perS*1e9-float64(last.length())/2, float64(bin)))
		return perS, true
	}
	ra := a.rates()
	rb := b.rates()
	rc := last.rates()
	all := late.rates()
	least := 0.2 * ra.backlog // that of timeouts and retries wanders with the arrivals
	if all.ok >= all.due {
		least = 0 // the store serves more than arrives
	}
	if perS, ok := follow(ra.backlog, rb.backlog, rc.backlog, c.base.backlog, least, steady); ok && !c.Closed {
		return left, fmt.Sprintf("the backlog of %d shrinks by %s", c.out.Backlog, perSecond(perS))
	}
	missing := func(r rates) float64 {
		if c.Closed {
			return 1 - r.good/c.base.good
		}
		return 1 - r.good/max(r.due, 1e-9)*c.base.due/c.base.good
	}
	if perS, ok := follow(missing(ra), missing(rb), missing(rc), 1-enough, 0.1, steady); ok {
		return left, fmt.Sprintf("goodput rises by %s %% of the load each second", quantity.Digits(100*perS))
	}
	if c.Queue == nil {
		return 0, ""
	}
	x, okA := c.Queue(a.start(), a.end())
	y, okB := c.Queue(b.start(), b.end())
	z, okC := c.Queue(last.start(), last.end())
	// The queue is direct evidence, so an uneven fall counts: near the store's capacity it is slow and noisy.
	if perS, ok := follow(x, y, z, 0, max(0.05*x, fewest), 0); ok && okA && okB && okC {
		return left, fmt.Sprintf("the store's queue of %.0f shrinks by %s", z, perSecond(perS))
	}
	return 0, ""
}

// sustained classifies a service that is down and shows no improvement. Clients see the same if the store is still
// working through requests that they have given up, so the failure must outlast such a backlog.
func (c *classifier) sustained(down window, state string) {
	now := down.part(1, 2).rates()
	before := c.meter.window(c.Baseline[1], down.start()+c.meter.timeout)
	abandoned := before.rates().timedOut * float64(before.length()) / 1e9
	storm := now.amplification() >= amplified
	spare := c.capacity() - now.sent
	switch {
	case spare >= headroom*now.sent:
	case storm && c.queuePersists(down, abandoned/now.sent): // wait only as long as the backlog took to build up
		spare = now.sent
	default:
		spare = headroom * now.sent
	}
	if need := abandoned / max(spare, 1e-9) * 1e9; now.timedOut > now.ended/2 && need > float64(down.length()) {
		c.out.Abandoned = int64(math.Ceil(abandoned))
		c.say(run.RecoveryUnknown, "%s; the store may still be working on %.0f requests that timed out: "+
			"lengthen timeline.recovery to %s", state, abandoned,
			quantity.Time(down.start()-c.Start+int64(min(1.1*need, float64(24*time.Hour)))))
		return
	}
	if storm {
		c.out.SustainedBy = run.ByRetries
		c.say(run.Metastable, "%s and does not improve; retries sustain the overload: %s attempts for each request",
			state, quantity.Digits(c.out.Amplification))
		return
	}
	if now.ok == 0 && now.sent < c.base.ok/2 { // a fraction of its usual load does not overload a store
		c.sayUnavailable()
		return
	}
	c.out.SustainedBy = run.ByLostCapacity
	c.say(run.Metastable, "%s and does not improve; lost capacity sustains the overload: the store completes %s, "+
		"and completed %s in the baseline", state, perSecond(now.ok), perSecond(c.base.ok))
}

// queuePersists reports whether there is evidence that the store's queue did not shrink during down. At its start, the
// queue held the arrivals of so many seconds. A store that serves more than arrives needs less than that for what is
// left when the load ends.
func (c *classifier) queuePersists(down window, seconds float64) bool {
	if c.Queue != nil {
		if n, ok := c.Queue(down.part(1, 2).start(), down.end()); ok && n >= fewest {
			return true // improvement saw no fall
		}
	}
	const startReads = 1.5 // seconds that brownout may take to send its first final read
	return float64(c.Busy)/1e9 > seconds+startReads
}

// capacity returns the most requests that the store completed in one second of the run.
func (c *classifier) capacity() (most float64) {
	all := c.meter.window(0, c.End)
	for i := 0; i+second <= len(all.bins); i += slot {
		most = max(most, all.cut(i, i+second).rates().ok)
	}
	return most
}
