package diagnose

import (
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// Writes usually take 1 ms. Medians are taken over 1.5 s, so a moderately slow period starts 250 ms (scriptedStep) early.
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
