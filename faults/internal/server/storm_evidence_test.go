package server

import (
	"math"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
	"brownout/kvserver"
)

var gcBaseline = gcSample{TakenAt: at(0), RSS: 30 << 20, ScanBytes: 3 << 20, Cycles: 7, GOGC: 100, CPUTime: time.Second}

// grown returns a sample that exceeds the baseline by the given amounts, and has the given GOGC.
func grown(after time.Duration, by gcSample) gcSample {
	by.TakenAt = at(after)
	by.RSS += gcBaseline.RSS
	by.ScanBytes += gcBaseline.ScanBytes
	by.Cycles += gcBaseline.Cycles
	by.CPUTime += gcBaseline.CPUTime
	return by
}

// stormOf returns a node that has grown by the given amounts after 10 and after 20 seconds.
func stormOf(previous, now gcSample) []stormNode {
	return []stormNode{{
		Name: "n1", Baseline: gcBaseline, Previous: grown(10*time.Second, previous), Now: grown(20*time.Second, now),
		Elapsed: 20 * time.Second, LongestPingGap: 30 * ms, TypicalPingGap: 2 * ms,
	}}
}

func TestGCStormNeedsTheRequestedBallast(t *testing.T) {
	heap := func(scan, rss, recentRSS int64) []stormNode {
		now := gcSample{ScanBytes: scan, RSS: rss, Cycles: 50, GOGC: 25, CPUTime: 2 * time.Second}
		return stormOf(gcSample{RSS: rss - recentRSS}, now)
	}
	wrong := no("n1: the heap growth does not match")

	checkFault(t, judgeStorm, fault.Dose{"heap_bytes": 100 << 20, "gogc": 25}, []row[[]stormNode]{
		{
			"as requested", heap(101<<20, 120<<20, 120<<20),
			yes("n1: scannable heap +101.0 MiB (requested +100 MiB); RSS +120 MiB, 2.5 GC cycles/s").with(values{
				"heap_bytes": int64(101 << 20), "resident_bytes": int64(120 << 20), "cycles_per_s": 2.5, "n": 50,
				"cpu_percent": 10.0, "gap_max_ns": int64(30 * ms), "gap_p50_ns": int64(2 * ms),
			}),
		},
		{"no effect", stormOf(gcSample{}, gcSample{GOGC: 100}), no("ballast; n1: GOGC is 100 (requested 25); n1: too")},
		{"10% less", heap(90<<20, 90<<20, 0), yes("")},
		{"over 10% less to scan", heap(90<<20-1, 90<<20, 0), wrong},
		{"over 10% less resident", heap(90<<20, 90<<20-1, 0), wrong},
		{"10% and GOGC more", heap(135<<20, 140<<20, 0), yes("")},
		{"even more", heap(135<<20+1, 140<<20, 0), wrong},
		{"stuck at half", heap(0, 50<<20, 5<<20), wrong},
		{
			"still growing", heap(0, 50<<20, 5<<20+1),
			wrong.because(run.CauseTooShort).with(values{"needs_for_ns": int64(2 * time.Minute)}),
		},
	})
	checkFault(t, judgeStorm, fault.Dose{"heap_bytes": 16 << 20, "gogc": 25}, []row[[]stormNode]{
		{"4 MiB less", heap(12<<20, 30<<20, 0), yes("")},
		{"over 4 MiB less", heap(12<<20-1, 30<<20, 0), wrong},
		{"4 MiB and GOGC more", heap(24<<20, 30<<20, 0), yes("")},
		{"over 4 MiB and GOGC more", heap(24<<20+1, 30<<20, 0), wrong},
	})
}

func TestGCStormNeedsFrequentOrExpensiveCycles(t *testing.T) {
	cycles := func(earlier, recent int64, recentCPU time.Duration) []stormNode {
		now := gcSample{ScanBytes: 16 << 20, RSS: 16 << 20, GOGC: 25, Cycles: earlier + recent, CPUTime: recentCPU}
		return stormOf(gcSample{Cycles: earlier}, now)
	}
	tooFew := no("n1: too few GC cycles")
	checkFault(t, judgeStorm, fault.Dose{"heap_bytes": 16 << 20, "gogc": 25}, []row[[]stormNode]{
		{"one a second", cycles(10, 10, 0), yes("")},
		{"fewer overall", cycles(9, 10, 0), tooFew},
		{"fewer recently", cycles(100, 9, 0), tooFew},
		{"a quarter of a CPU", cycles(1, 0, 2500*ms), yes("")},
		{"less CPU", cycles(1, 0, 2499*ms), tooFew},
		{"busy without a cycle", cycles(0, 0, 9000*ms), tooFew},
	})
}

func TestBallastIsLostOnlyAfterTheProcessHadIt(t *testing.T) {
	tracker := ballastTracker{}
	for _, step := range []struct {
		name       string
		startCount int
		rssGrowth  float64
		lost       bool
	}{
		{"nearly resident", 1, 899, false},
		{"shrinks before it was resident", 1, 0, false},
		{"resident", 1, 900, false},
		{"half is left", 1, 500, false},
		{"less is left", 1, 499, true},
		{"restarted", 2, 0, false},
	} {
		if why := tracker.describeLoss("n1", step.startCount, step.rssGrowth, 1000); (why != "") != step.lost {
			t.Errorf("%s: %q, want lost = %t", step.name, why, step.lost)
		}
	}
}

// healedStorm returns the samples after a storm with a ballast of 32 MiB, of which the GC had scanned the given part.
func healedStorm(gogc, scanned int64, now gcSample) stormHealSamples {
	return stormHealSamples{
		Name: "n1", Request: kvserver.StormRequest{HeapBytes: 32 << 20, GOGC: gogc},
		Baseline: gcBaseline, During: grown(0, gcSample{ScanBytes: scanned}), From: gcBaseline, Now: grown(200*ms, now),
		PingValues: values{"max_ns": int64(ms)}, PingSummary: "no ping gap",
	}
}

func TestHealedGCStormLeavesFewCyclesAndLittleMemory(t *testing.T) {
	alwaysOff := healedStorm(10, 0, gcSample{GOGC: math.MaxUint64})
	alwaysOff.Baseline.GOGC = math.MaxUint64
	checkRows(t, judgeStormHeal, []row[stormHealSamples]{
		{
			"3 cycles and 48 MiB", healedStorm(10, 0, gcSample{GOGC: 100, Cycles: 3, RSS: 48 << 20}),
			yes("no ping gap").with(values{"max_ns": int64(ms), "cycles": int64(3), "heap_bytes": int64(48 << 20)}),
		},
		{"4 cycles", healedStorm(10, 0, gcSample{GOGC: 100, Cycles: 4}), no("n1: still 4 GC cycles in 200ms")},
		{"over 48 MiB", healedStorm(10, 0, gcSample{GOGC: 100, RSS: 48<<20 + 1}), no("RSS is still 48 MiB")},
		{"GOGC changed by a fix", healedStorm(10, 0, gcSample{GOGC: 400}), yes("")},
		{"the GC was off at the baseline", alwaysOff, yes("")},
	})
}

func TestNodesOwnGCSettingsAreNotTakenForAStorm(t *testing.T) {
	own := func(gogc uint64, hasLimit bool, now gcSample) stormHealSamples {
		s := healedStorm(10, 0, now)
		s.Baseline.GOGC = gogc
		s.Baseline.HasMemoryLimit = hasLimit
		return s
	}
	checkRows(t, judgeStormHeal, []row[stormHealSamples]{
		{"cycles at GOGC=99", own(99, false, gcSample{GOGC: 99, Cycles: 50}), yes("")},
		{"cycles under GOMEMLIMIT", own(100, true, gcSample{GOGC: 100, Cycles: 50}), yes("")},
		{"garbage at GOGC=101", own(101, false, gcSample{GOGC: 101, RSS: 64 << 20}), yes("")},
		{"the storm's GOGC remains", own(5, false, gcSample{GOGC: 10, Cycles: 50}), no("still 50 GC cycles")},
		{"memory remains at GOGC=5", own(5, false, gcSample{GOGC: 5, RSS: 64 << 20}), no("RSS is still 64 MiB")},
		{"cycles of a JVM", own(0, false, gcSample{Cycles: 50}), no("still 50 GC cycles")},
	})
}

// On a host that is starved of CPU, a GC storm has few GC cycles and little extra heap. The storm must not count as
// healed because of that.
func TestGCStormIsNotMistakenForHealedWhenCPUIsScarce(t *testing.T) {
	sameGOGC := func(scanned, left int64) stormHealSamples {
		return healedStorm(100, scanned, gcSample{GOGC: 100, ScanBytes: left})
	}
	checkRows(t, judgeStormHeal, []row[stormHealSamples]{
		{"the storm continues", healedStorm(10, 0, gcSample{GOGC: 10, Cycles: 1}), no("GOGC is still 10, not 100")},
		{"the ballast still grows", healedStorm(10, 0, gcSample{GOGC: math.MaxUint64}), no("the GC is still off")},
		{"half was scanned and is gone", sameGOGC(16<<20, 0), yes("")},
		{"under half was scanned", sameGOGC(16<<20-1, 0), unknown(run.CauseProbeStarved, "had not scanned")},
		{"under half is gone", sameGOGC(32<<20, 16<<20+1), no("the scannable heap is still 16 MiB")},
	})
}
