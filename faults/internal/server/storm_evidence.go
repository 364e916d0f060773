package server

import (
	"fmt"
	"maps"
	"math"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
	"brownout/kvserver"
)

// Thresholds for verifying a GC storm. The scannable heap must grow by the ballast (the heap that the fault requests),
// the ballast must be resident, and GC cycles must be frequent.
const (
	ballastRelTolerance = 0.1
	ballastAbsTolerance = 4 << 20
	rssToleranceBytes   = 48 << 20 // bytes of memory that the runtime may not have released yet after a heal
	minStormGCRate      = 1.0      // smallest number of GC cycles per second that counts as a storm
	// minStormCPU is the CPU usage, as a fraction of one CPU, that also proves a GC storm. It is needed when GC cycles
	// take too long to reach minStormGCRate.
	minStormCPU = 0.25

	minBallastFraction = 0.5 // with less than this fraction of it on the heap, the ballast counts as absent
	maxHealedGCCycles  = 3   // the number of GC cycles that a node may have while its heal is verified
)

const mib = 1 << 20

const defaultGOGC = 100

// A gcSample is the state of a node's memory and garbage collector at one time.
type gcSample struct {
	TakenAt   time.Time
	RSS       int64
	ScanBytes int64 // bytes of heap that the GC scans for pointers
	Cycles    int64
	GOGC      uint64
	CPUTime   time.Duration // total CPU time of the node

	HasMemoryLimit bool // GOMEMLIMIT is set
}

// A stormNode holds one node's samples of a GC storm.
type stormNode struct {
	Name          string
	Baseline, Now gcSample
	Previous      gcSample      // the sample of the previous measurement, or else the baseline
	Elapsed       time.Duration // from the end of the baseline to Now

	LongestPingGap, TypicalPingGap time.Duration
}

func (n stormNode) rssGrowth() float64  { return float64(n.Now.RSS - n.Baseline.RSS) }
func (n stormNode) scanGrowth() float64 { return float64(n.Now.ScanBytes - n.Baseline.ScanBytes) }
func (n stormNode) cycles() int         { return int(n.Now.Cycles - n.Baseline.Cycles) }
func (n stormNode) cycleRate() float64  { return float64(n.cycles()) / n.Elapsed.Seconds() }

// judgeStorm checks that each node has the requested ballast and GOGC, and collects garbage often.
func judgeStorm(nodes []stormNode, d fault.Dose) (fault.Reading, fault.Answer, error) {
	heap, gogc := d.Float("heap_bytes"), d.Float("gogc")
	values := map[string]any{}
	var summaries []string
	var f fault.Findings
	for _, n := range nodes {
		summaries = append(summaries, n.summarize(heap, values))

		if !n.hasBallast(heap, gogc) {
			f.Mismatch("%s: the heap growth does not match the requested ballast", n.Name)
		}
		if n.isStillGrowing(heap) {
			run.MarkTooShort(values, fault.EstimateSamplingTime(n.Elapsed, max(n.rssGrowth(), heap/10), 2*heap))
		}

		if n.Now.GOGC != uint64(gogc) {
			f.Mismatch("%s: GOGC is %d (requested %v)", n.Name, n.Now.GOGC, gogc)
		}
		n.checkCycleRate(&f)
	}
	return f.Answer(values, strings.Join(summaries, "; "))
}

// summarize adds the node's measurements to values, and describes them.
func (n stormNode) summarize(heap float64, values map[string]any) string {
	cpu := 100 * (n.Now.CPUTime - n.Baseline.CPUTime).Seconds() / n.Elapsed.Seconds()
	values["resident_bytes"] = int64(n.rssGrowth())
	values["heap_bytes"] = int64(n.scanGrowth())
	values["cycles_per_s"] = fault.Round1(n.cycleRate())
	values["n"] = n.cycles()
	values["cpu_percent"] = fault.Round1(cpu)
	values["gap_max_ns"] = int64(n.LongestPingGap)
	values["gap_p50_ns"] = int64(n.TypicalPingGap)

	return fmt.Sprintf("%s: scannable heap %+.1f MiB (requested +%.0f MiB); RSS %+.0f MiB, "+
		"%.1f GC cycles/s (n=%d), CPU %.0f%%, longest ping gap %s",
		n.Name, n.scanGrowth()/mib, heap/mib, n.rssGrowth()/mib,
		n.cycleRate(), n.cycles(), cpu, fault.FormatDuration(n.LongestPingGap))
}

func (n stormNode) hasBallast(heap, gogc float64) bool {
	tolerance := max(ballastRelTolerance*heap, ballastAbsTolerance)
	allocBetweenCycles := gogc / 100 * heap // the next GC cycle also scans these allocations
	excess := n.scanGrowth() - heap
	return excess >= -tolerance && excess <= tolerance+allocBetweenCycles && isResident(n.rssGrowth(), heap)
}

func isResident(rssGrowth, heap float64) bool { return rssGrowth >= (1-ballastRelTolerance)*heap }

// isStillGrowing reports whether the measurement ended before the node had allocated its ballast.
func (n stormNode) isStillGrowing(heap float64) bool {
	return !isResident(n.rssGrowth(), heap) && float64(n.Now.RSS-n.Previous.RSS) > ballastRelTolerance*n.rssGrowth()
}

// checkCycleRate checks the recent rate of GC cycles as well as the overall one, which could hide that the storm ended.
func (n stormNode) checkCycleRate(f *fault.Findings) {
	seconds := n.Now.TakenAt.Sub(n.Previous.TakenAt).Seconds()
	recentRate := float64(n.Now.Cycles-n.Previous.Cycles) / seconds
	recentCPU := (n.Now.CPUTime - n.Previous.CPUTime).Seconds() / seconds

	hasLongCycles := n.cycles() != 0 && recentCPU >= minStormCPU
	if min(n.cycleRate(), recentRate) < minStormGCRate && !hasLongCycles {
		f.Mismatch("%s: too few GC cycles for a storm: %.1f/s overall, %.1f/s recently", n.Name, n.cycleRate(),
			recentRate)
	}
}

// A ballastTracker holds, for each node, how often it had been started when its ballast was last seen in memory. After
// a restart by another fault, the heap has to grow again.
type ballastTracker map[string]int

// describeLoss adds a sample of a node's RSS. It returns a reason if the process has lost its ballast, or else "".
func (t ballastTracker) describeLoss(node string, startCount int, rssGrowth, heap float64) string {
	switch {
	case isResident(rssGrowth, heap):
		t[node] = startCount
	case t[node] == startCount && rssGrowth < minBallastFraction*heap:
		return fmt.Sprintf("%s's RSS is %.1f MiB above baseline (requested %.0f MiB)", node, rssGrowth/mib, heap/mib)
	}
	return ""
}

// stormHealSamples are the observations of a node that replies to pings after a GC storm.
type stormHealSamples struct {
	Name             string
	Request          kvserver.StormRequest
	Baseline, During gcSample
	From, Now        gcSample // both taken after the heal

	PingValues  map[string]any
	PingSummary string
}

// judgeStormHeal checks that a node's garbage collector and heap are back at their baseline.
func judgeStormHeal(s stormHealSamples) (fault.Reading, fault.Answer, error) {
	values := maps.Clone(s.PingValues)
	values["heap_bytes"] = s.Now.RSS - s.Baseline.RSS
	values["cycles"] = s.Now.Cycles - s.From.Cycles

	remains, known := s.describeRemains()
	switch {
	case remains != "":
		return fault.AnswerNo(values, "%s: %s", s.Name, remains)
	case !known:
		return fault.AnswerUnknown(run.CauseProbeStarved, values,
			"%s: the requested GOGC equals the node's own, and the GC had not scanned the ballast yet", s.Name)
	}
	return fault.AnswerYes(values, "%s", s.PingSummary)
}

// describeRemains describes the signs of a GC storm that remain between s.From and s.Now, or returns "".
//
// On a host that is starved of CPU, even an active storm has few GC cycles and little extra heap. An empty result is
// therefore conclusive (known is true) only if GOGC or the scannable heap has changed back.
func (s stormHealSamples) describeRemains() (remains string, known bool) {
	minBallast := int64(minBallastFraction * float64(s.Request.HeapBytes))

	// The node's own GOGC and GOMEMLIMIT can cause frequent cycles or a growing heap, which then prove nothing.
	hasOwnGOGC := s.Now.GOGC == s.Baseline.GOGC && s.Baseline.GOGC > 0 // A JVM reports 0.
	collectsOften := hasOwnGOGC && (s.Baseline.GOGC < defaultGOGC || s.Baseline.HasMemoryLimit)
	keepsGarbage := hasOwnGOGC && s.Baseline.GOGC > defaultGOGC

	switch {
	case s.Now.Cycles-s.From.Cycles > maxHealedGCCycles && !collectsOften:
		return fmt.Sprintf("still %d GC cycles in %s", s.Now.Cycles-s.From.Cycles,
			fault.FormatDuration(s.Now.TakenAt.Sub(s.From.TakenAt))), true
	case s.Now.RSS-s.Baseline.RSS > rssToleranceBytes && !keepsGarbage:
		return fmt.Sprintf("RSS is still %d MiB above baseline", (s.Now.RSS-s.Baseline.RSS)>>20), true
	case s.Now.GOGC == math.MaxUint64 && s.Baseline.GOGC != s.Now.GOGC: // the runtime's value for GOGC=off
		return "the GC is still off while the ballast grows", true
	case s.Now.GOGC != uint64(s.Request.GOGC):
		return "", true
	case s.Baseline.GOGC != s.Now.GOGC:
		return fmt.Sprintf("GOGC is still %d, not %d", s.Now.GOGC, s.Baseline.GOGC), true
	case s.During.ScanBytes-s.Baseline.ScanBytes < minBallast:
		return "", false
	case s.During.ScanBytes-s.Now.ScanBytes < minBallast:
		return fmt.Sprintf("the scannable heap is still %d MiB above baseline",
			(s.Now.ScanBytes-s.Baseline.ScanBytes)>>20), true
	}
	return "", true
}
