package diagnose

import (
	"math"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

func slowSpansFromLatency(o *Observations) (out []run.Span) {
	severe, moderate := o.slowPeriods()
	for _, g := range groupIntoCandidates(nil, severe, moderate) {
		out = append(out, g.Span)
	}
	return out
}

// The slowdown lasts from 10 s to 16 s, and no node metric changes.
func TestSlowPeriodsAreFoundFromClientLatencyAlone(t *testing.T) {
	for _, tt := range []struct {
		name  string
		world syntheticRun
		late  int // one in this many operations takes 60 ms longer; 0 for none
		found bool
	}{
		{"nothing", syntheticRun{}, 0, false},
		{"all requests much slower", syntheticRun{writeDelay: 20e6, readDelay: 20e6}, 0, true},
		{"writes about 50 percent slower", syntheticRun{writeDelay: 1e6}, 0, true},
		{"writes about 10 percent slower", syntheticRun{writeDelay: 2e5}, 0, false},
		{"one request in 25 is very slow", syntheticRun{}, 25, true},
		{"one request in 1000 is very slow", syntheticRun{}, 1000, false},
	} {
		o := tt.world.observations()
		for i := range o.ops {
			if op := &o.ops[i]; tt.late > 0 && i%tt.late == 0 && op.due >= faultStart && op.due < faultEnd {
				op.bits += 60e6 << latencyShift
			}
		}
		got := slowSpansFromLatency(o)
		if !tt.found {
			if len(got) > 0 {
				t.Errorf("%s: %v, want none", tt.name, got)
			}
			continue
		}
		if len(got) != 1 || math.Abs(float64(got[0].Start-faultStart)) > 1e9 ||
			math.Abs(float64(got[0].End-faultEnd)) > 1e9 {
			t.Errorf("%s: %v, want one from %v to %v", tt.name, got, faultStart, faultEnd)
		}
	}
}

// TestPeriodOfFailedWritesIsNeverUsedAsBaseline checks that a store that refuses all writes from 10 s on counts as slow
// for all that time, even though that is most of the run.
func TestPeriodOfFailedWritesIsNeverUsedAsBaseline(t *testing.T) {
	o := syntheticRun{}.observations()
	for i := range o.ops {
		if op := &o.ops[i]; op.hasFlag(flagWrite) && op.due >= faultStart {
			op.bits &^= flagOK
		}
	}
	much := slowSpansFromLatency(o)
	if len(much) != 1 || math.Abs(float64(much[0].Start-faultStart)) > 1e9 ||
		math.Abs(float64(much[0].End-runEnd)) > 1e9 {
		t.Errorf("%v, want one from %v to %v", much, faultStart, runEnd)
	}
	if d := o.diagnoseAndCheck(t, Options{}); d.Answer != run.AnswerUnexplained {
		t.Errorf("%s: %s, want a slowdown although latency did not rise", d.Answer, d.Text)
	}
}

func TestRunWithAtMostOneOperationHasNoSlowdown(t *testing.T) {
	for _, ops := range [][]packedOp{nil, {{1e9, 1e9 << latencyShift}}} {
		o := &Observations{ops: ops, nodes: map[string]nodeMetrics{}, end: runEnd}
		if got := slowSpansFromLatency(o); len(got) > 0 {
			t.Errorf("%d operations: %v", len(ops), got)
		}
	}
}

// Writes usually take 1 ms. Medians are taken over 1.5 s, so a moderately slow period starts 250 ms (scanStep) early.
func TestSlowdownIsSevereIfLatencyTriplesAndModerateIfLess(t *testing.T) {
	delayed := func(ns int64, spans ...run.Span) (r scriptedRun) {
		for _, s := range spans {
			r.delays = append(r.delays, scriptedDelay{s, ns})
		}
		return r
	}
	fault := secs(8, 12)
	for _, tt := range []struct {
		name             string
		run              scriptedRun
		severe, moderate []run.Span
	}{
		{"three times the latency", delayed(2e6, fault), []run.Span{fault}, []run.Span{secs(7.75, 12)}},
		{"a little less", delayed(19e5, fault), nil, []run.Span{secs(7.75, 12)}},
		{"31 % more latency", delayed(31e4, fault), nil, []run.Span{secs(7.75, 12)}},
		{"29 % more latency", delayed(29e4, fault), nil, nil},
		{"failures", scriptedRun{failureSpan: fault}, []run.Span{secs(7.75, 12)}, nil},
		{"six very late writes", delayed(21e5, secs(10, 10.11)), nil, []run.Span{secs(9.75, 10.5)}},
		{"five very late writes", delayed(21e5, secs(10, 10.09)), nil, nil},
		{"six writes that are not quite late", delayed(2e6, secs(10, 10.11)), nil, nil},
		{
			"six very late writes within 1.5 s", delayed(21e5, secs(10, 10.01), secs(11.29, 11.39)),
			nil,
			[]run.Span{secs(10, 10.5), secs(11, 11.5)},
		},
	} {
		for _, class := range []string{"writes", "reads"} {
			o := observedOps()
			o.end = tt.run.end()
			o.addOps(tableWithOps(t, tt.run.ops()...), entireRun)
			for i := range o.ops {
				o.ops[i].bits &^= int64(flagWrite * btoi(class == "reads"))
			}
			severe, moderate := o.slowPeriods()
			assertEqual(t, tt.name+": severe for "+class, severe, tt.severe)
			assertEqual(t, tt.name+": moderate for "+class, moderate, tt.moderate)
		}
	}
}

// A run must be at least scanWindow long to have a slow period.
func TestRunOfZeroDurationHasNoSlowdown(t *testing.T) {
	for end, want := range map[int64][]run.Span{0: nil, scanWindow: {{Start: 0, End: scanWindow}}} {
		o := scriptedRun{seconds: 1, failureSpan: entireRun}.observations()
		o.end = end
		severe, _ := o.slowPeriods()
		assertEqual(t, "severe", severe, want)
	}
}

func TestLowestSustainedLatencyIgnoresIdlePeriods(t *testing.T) {
	assertEqual(t, "eight windows", lowestSustainedLatency([]float64{0, 1, 2, 3, 4, 5, 6, 7, 8}), 5)
	assertEqual(t, "an idle window", lowestSustainedLatency([]float64{1, 2, 3, 0, 5, 6, 7, 8}), math.Inf(1))
}

func TestSevereSlowdownExtendsWhileLatencyStaysRaised(t *testing.T) {
	mild := []bool{false, false, true, true, false, false, false, true}
	got := (&Observations{}).extendWhileMildlySlow([]run.Span{secs(0, 0.5), secs(1.25, 1.75)}, mild)
	assertEqual(t, "periods", got, []run.Span{secs(0, 1), secs(1.25, 2)})
}

// Reads and writes are judged separately, and at least five operations are needed.
func TestPeriodCountsAsFailingIfMostWritesFail(t *testing.T) {
	for _, tt := range []struct {
		writes, failed int
		want           bool
	}{{5, 3, true}, {6, 3, false}, {4, 4, false}} {
		ops := append(opsTaking(history.Put, tt.writes, 0, 1), opsTaking(history.Get, 50, 0, 1)...)
		for i := range tt.failed {
			ops[i].bits &^= flagOK
		}
		if got := mostlyFailed(ops); got != tt.want {
			t.Errorf("%d of %d writes failed: got %v, want %v", tt.failed, tt.writes, got, tt.want)
		}
	}
}

func TestNearbyTimeRangesAreMergedAndSubsecondOnesDropped(t *testing.T) {
	got := mergeAndDropShort([]run.Span{secs(0, 0.5), secs(2, 2.5), secs(4.5, 5.5), secs(9, 9.75)}, 2e9)
	assertEqual(t, "spans", got, []run.Span{secs(0, 2.5), secs(4.5, 5.5)})
}

// The operations must be in the same second.
func TestTailLatencyIsJudgedOnlyWithTwentyOperationsPerSecond(t *testing.T) {
	o := observedOps(opsTaking(history.Get, 19, 0, 5), opsTaking(history.Put, 20, 0, 7))
	o.end = 1e9
	assertEqual(t, "thresholds", o.lateThresholds(), [2]float64{math.Inf(1), 21})
}

// The run lasts from 7 s to 16 s. It stalls in its first second, and is slow from 10 s on.
func TestStallInAShortBaselineDoesNotHideASlowdown(t *testing.T) {
	o := syntheticRun{writeDelay: 20e6, readDelay: 20e6}.observations().limitTo(secs(7, 16))
	for i := range o.opsDue(secs(7, 8)) {
		o.ops[i].bits += 100e6 << latencyShift
	}

	found := o.findSlowdowns()
	if len(found) == 0 || found[len(found)-1].Overlap(secs(10, 16)) < 5e9 {
		t.Errorf("none of %d slowdowns lasts from 10 s to 16 s", len(found))
	}
}

func TestSecondBetweenAStallAndASlowdownCanBeABaseline(t *testing.T) {
	for _, tt := range []struct {
		slow []run.Span
		want bool
	}{
		{[]run.Span{secs(0, 2.5), secs(3.5, 6.1)}, true},
		{[]run.Span{secs(0, 2.6), secs(4, 9)}, false},
		{[]run.Span{secs(0, 2.5), secs(3.4, 9)}, false},
		{[]run.Span{secs(0, 2.5), secs(3.5, 6)}, false},
		{[]run.Span{secs(0, 1)}, false},
	} {
		if gap, ok := fastPeriodAfterStall(tt.slow); ok != tt.want || (ok && gap != secs(2.5, 3.5)) {
			t.Errorf("%v: %v, %t; want %t", tt.slow, gap, ok, tt.want)
		}
	}
}

func TestPauseIsIdleIfItIsLongForTheRateOfRequests(t *testing.T) {
	for _, tt := range []struct {
		gap, pause int64
		isIdle     bool
	}{{1e6, 1e9 - 1, false}, {1e6, 1e9, true}, {1e9, 19e9, false}, {1e9, 21e9, true}} {
		const start, requests = 900e9, 1000
		o := &Observations{start: start, ops: []packedOp{{due: start}}}
		for i := range int64(requests) {
			o.end = start + tt.pause + i*tt.gap
			o.ops = append(o.ops, packedOp{due: o.end})
		}

		var want []run.Span
		if tt.isIdle {
			want = []run.Span{{Start: start, End: start + tt.pause}}
		}
		assertEqual(t, formatNS(float64(tt.pause)), o.idlePeriods(), want)
	}
}
