package profile

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"brownout/internal/campaign/sweep"
	"brownout/internal/quantity"
)

// A Fault is one of the faults whose intensity a profile varies.
type Fault struct {
	Name  string // the name in flags, files and JSON
	Title string // the name in sentences
	Kind  string // the kind of fault in a scenario
	Unit  string // the unit of all its intensities, as a scenario writes it
	Rank  Rank

	params  string // the fault's parameters in YAML, with verbs for the selector and the intensity
	mildest float64
	// strongest returns the strongest intensity that a probe can verify within hold.
	strongest func(hold time.Duration) float64
	// knee is the intensity at which the search first looks for a latency of kneeLatency. A replicated write meets a
	// delay about twice, and a pause of each second reaches the p95 only once it lasts 50 ms. For a single pause, it
	// is where the search first looks for a failover.
	knee float64
	// follows is [FollowsHold] or [FollowsLoad] if that condition sets the fault's tolerated intensity and collapse.
	follows      string
	isLeaderOnly bool
}

// A Rank says whether a fault runs by default, and where its column stands in the figure.
type Rank int

// Values of [Rank], in the order of the figure's columns.
const (
	Main      Rank = iota
	OnRequest      // it runs only if the user names it
	Secondary
)

// The conditions of a profile from which a threshold may follow, whatever the store.
const (
	// FollowsHold: one pause delays the requests that are due during it, and their share is the pause ÷ the hold.
	FollowsHold = "hold"
	// FollowsLoad: a quota or a bandwidth harms once it is below what the node needs for the offered load.
	FollowsLoad = "load"
)

// Faults lists the faults of a profile. The network faults act on every packet that the node sends, as a bad network
// card would.
var Faults = []Fault{
	{
		Name: "delay", Title: "link delay", Kind: "net.delay", Unit: "ms",
		params: "from: %s, plane: both, add: %s", mildest: 0.1, strongest: longestDelay,
		knee: 25,
	},
	{
		Name: "loss", Title: "packet loss", Kind: "net.loss", Unit: "%", Rank: Secondary,
		params: "from: %s, plane: both, percent: %s", mildest: 0.5, strongest: fixedIntensity(100),
		knee: 6.3,
	},
	{
		Name: "bandwidth", Title: "bandwidth", Kind: "net.rate", Unit: "Mbit/s",
		params: "from: %s, plane: both, limit: %s", mildest: 1000, strongest: fixedIntensity(0.1),
		knee:    1.6,
		follows: FollowsLoad,
	},
	{
		Name: "fsync", Title: "fsync latency", Kind: "disk.delay", Unit: "ms",
		params: "on: %s, op: fsync, add: %s", mildest: 0.1, strongest: longestDelay,
		knee: 25,
	},
	{
		Name: "cpu", Title: "CPU quota", Kind: "cpu.quota", Unit: "%",
		params: "on: %s, percent: %s", mildest: 400, strongest: fixedIntensity(1),
		knee:    12.5,
		follows: FollowsLoad,
	},
	{
		Name: "pause", Title: "pause", Kind: "process.pause", Unit: "ms", Rank: Secondary,
		params: "on: %s, length: %s", mildest: 5, strongest: milliseconds,
		knee:    630,
		follows: FollowsHold,
	},
	{
		Name: "gc", Title: "periodic GC pause", Kind: "gc.pause", Unit: "ms",
		params: "on: %s, length: %s, every: 1s", mildest: 5, strongest: fixedIntensity(800),
		knee: 100,
	},
	{
		Name: "lock", Title: "lock hold time", Kind: "lock.hold", Unit: "ms", Rank: OnRequest,
		params: "on: %s, add: %s", mildest: 0.2, strongest: longestLockHold,
		knee: 25,
	},
	{
		Name: "codec", Title: "padding in JSON", Kind: "codec.switch", Unit: "kB", Rank: OnRequest,
		params: "on: %s, codec: json, bloat: %s", mildest: 1, strongest: fixedIntensity(250),
		knee:    50,
		follows: FollowsLoad, isLeaderOnly: true,
	},
}

// kneeLatency is the limit on the latency, in ns, for which [Fault.knee] holds.
const kneeLatency = 50e6

// addsTime reports whether the fault's intensity is a time that requests may have to wait. The other faults do little
// until a resource is saturated.
func (f Fault) addsTime() bool { return f.Unit == "ms" }

// expectedKnee returns the intensity at which a typical store misses a limit on the given metric.
func (f Fault) expectedKnee(limit float64, limited sweep.Metric) float64 {
	if f.addsTime() && limited.IsLatency() && limit > 0 {
		return f.knee * limit / kneeLatency
	}
	return f.knee
}

func fixedIntensity(intensity float64) func(time.Duration) float64 {
	return func(time.Duration) float64 { return intensity }
}

// longestDelay leaves a third of hold for the delayed probes to arrive.
func longestDelay(hold time.Duration) float64 {
	return quantity.RoundToDigits(milliseconds(min(hold*2/3, time.Minute)), 2)
}

// longestLockHold leaves time to verify several holds of the lock.
func longestLockHold(hold time.Duration) float64 { return longestDelay(min(hold, time.Minute) / 5) }

func milliseconds(d time.Duration) float64 { return float64(d.Milliseconds()) }

// LookupFault returns the fault with the given name, and whether there is one.
func LookupFault(name string) (Fault, bool) {
	i := slices.IndexFunc(Faults, func(f Fault) bool { return f.Name == name })
	if i < 0 {
		return Fault{}, false
	}
	return Faults[i], true
}

// IsLimit reports whether a lower intensity is the stronger fault, as for a quota.
func (f Fault) IsLimit() bool { return f.mildest > f.strongest(time.Second) }

// Format returns an intensity with its unit, as a scenario writes it.
func (f Fault) Format(intensity float64) string {
	return strconv.FormatFloat(intensity, 'f', -1, 64) + f.Unit
}

// entry returns the fault as an entry of a scenario's timeline.
func (f Fault) entry(selector string, intensity float64, hold time.Duration) string {
	params := fmt.Sprintf(f.params, selector, f.Format(intensity))
	return fmt.Sprintf("{at: 0s, for: %s, %s: {%s}}", quantity.Duration(hold), f.Kind, params)
}

// A Scale lists the intensities that a search may test, from the mildest to the strongest.
type Scale []float64

// stepsPerDecade is the number of steps between an intensity and ten times that.
const stepsPerDecade = 10

// preferredNumbers is the Renard series R10, times 100. It divides a decade into ten nearly equal ratios.
var preferredNumbers = []int{100, 125, 160, 200, 250, 320, 400, 500, 630, 800}

// Scale returns the fault's intensities for trials of the length hold: its two ends, and the preferred numbers that lie
// clearly between them.
func (f Fault) Scale(hold time.Duration) Scale {
	const minRatioToEnd = 1.1
	low := min(f.mildest, f.strongest(hold))
	high := max(f.mildest, f.strongest(hold))
	scale := Scale{low}
	for exponent := -3; exponent <= 3; exponent++ {
		for _, digits := range preferredNumbers {
			// Parse the number, because multiplying would give values such as 0.6300000000000001.
			v, _ := strconv.ParseFloat(fmt.Sprintf("%de%d", digits, exponent), 64)
			if v > low*minRatioToEnd && v < high/minRatioToEnd {
				scale = append(scale, v)
			}
		}
	}
	scale = append(scale, high)
	if f.IsLimit() {
		slices.Reverse(scale)
	}
	return scale
}

// positionOf returns where an intensity would lie among the steps.
func (s Scale) positionOf(intensity float64) float64 {
	return float64(len(s)-1) * math.Log(intensity/s[0]) / math.Log(s[len(s)-1]/s[0])
}
