package faults

import (
	"math"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/faults/internal/fault"
)

func TestCalibrationReportComparesMeasuredWithRequestedFaultIntensity(t *testing.T) {
	print := func(kind string) func(*fault.Row, fault.Dose, fault.Dose) {
		i := slices.IndexFunc(mechanismTable, func(m fault.Mechanism[fault.Bench]) bool { return m.Kind == kind })
		return mechanismTable[i].Calibration.Print
	}
	for _, tt := range []struct {
		kind   string
		params fault.Dose
		values map[string]any
		want   fault.Row
	}{
		{
			"net.delay",
			fault.Dose{"add_ns": int64(20e6)},
			map[string]any{"p50_ns": int64(20_030_000), "p99_ns": int64(20_110_000), "n": 2000},
			fault.Row{Kind: "net.delay", Provider: "p", Requested: "20ms", MeasuredP50: "20.03ms", MeasuredP99: "20.11ms", N: 2000, ErrorPct: 0.15, ErrorNS: 30_000, Verdict: fault.RowOK},
		},
		{
			"net.rate",
			fault.Dose{"limit_bits_per_s": int64(10e6)},
			map[string]any{"bits_per_s": 9.9e6, "n": 3},
			fault.Row{Kind: "net.rate", Provider: "p", Requested: "10 Mbit/s", MeasuredP50: "9.9 Mbit/s", N: 3, ErrorPct: -1, Verdict: fault.RowOK},
		},
	} {
		t.Run(tt.kind, func(t *testing.T) {
			if diff := cmp.Diff(tt.want, newCalibrationRow(tt.kind, "p", print(tt.kind), tt.params,
				fault.Reading{Values: tt.values}, fault.Answer{Yes: true})); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// An error that sampling noise can explain counts neither as a missed goal nor as a met one.
func TestCalibrationAccountsForSamplingError(t *testing.T) {
	for _, tt := range []struct {
		name           string
		row            fault.Row
		missed, unsure bool
	}{
		{"error within the goal", fault.Row{ErrorPct: 4, SigmaPct: 2.5}, false, false},
		{"error above the goal, without sampling error", fault.Row{ErrorPct: 6}, true, false},
		{"sampling error may explain the whole error", fault.Row{ErrorPct: -9, SigmaPct: 6}, false, true},
		{"sampling error explains only part of the error", fault.Row{ErrorPct: -20, SigmaPct: 6}, true, false},
		{"small error with a large sampling error", fault.Row{ErrorPct: 1, SigmaPct: 6}, false, true},
		{"pause within the absolute goal for pauses", fault.Row{Kind: "process.pause", ErrorPct: 20, ErrorNS: 4e6}, false, false},
		{"pause outside both goals for pauses", fault.Row{Kind: "process.pause", ErrorPct: 4, ErrorNS: 8e6}, true, false},
		{"injection time is mostly the target's startup", fault.Row{InjectNS: 150e6, InjectUpNS: 120e6}, false, false},
		{"a slow injection", fault.Row{InjectNS: 150e6, InjectUpNS: 90e6}, true, false},
	} {
		if m, u := tt.row.Missed(), tt.row.Unshown(); (m != "") != tt.missed || (u != "") != tt.unsure {
			t.Errorf("%s: missed %q, unshown %q", tt.name, m, u)
		}
	}
	for p, want := range map[float64]float64{0.01: 158_400, 0.5: 1600, 1: 0} {
		if n := sampleSizeFor(p); math.Abs(n-want) > 1 {
			t.Errorf("share %v: a sample of %v, want %v", p, n, want)
		}
		if e := 2 * fault.ProportionStdErr(p, int(want)) / p; want > 0 && math.Abs(e-fault.GoalPct/100) > 1e-4 {
			t.Errorf("share %v: chance is %v of it", p, e)
		}
	}
}
