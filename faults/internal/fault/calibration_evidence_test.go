package fault

import (
	"math"
	"testing"
)

func TestCalibrationRowNamesTheGoalsThatItMisses(t *testing.T) {
	for _, tt := range []struct {
		name string
		row  Row
		want string
	}{
		{"5% above", Row{ErrorPct: 5}, ""},
		{"over 5% above", Row{ErrorPct: 5.1}, "error +5.1%"},
		{"5% below", Row{ErrorPct: -5}, ""},
		{"over 5% below", Row{ErrorPct: -5.1}, "error -5.1%"},
		{"200µs above", Row{ErrorPct: 20, ErrorNS: 200_000}, ""},
		{"over 200µs above", Row{ErrorPct: 20, ErrorNS: 200_001}, "error +20.0%"},
		{"200µs below", Row{ErrorPct: -20, ErrorNS: -200_000}, ""},
		{"over 200µs below", Row{ErrorPct: -20, ErrorNS: -200_001}, "error -20.0%"},
		{"a pause 3% above", Row{Kind: "process.pause", ErrorPct: 3}, ""},
		{"a pause over 3% above", Row{Kind: "process.pause", ErrorPct: 3.1}, "error +3.1%"},
		{"a pause over 3% below", Row{Kind: "memory.stall", ErrorPct: -3.1}, "error -3.1%"},
		{"a pause 5ms above", Row{Kind: "gc.pause", ErrorPct: 20, ErrorNS: 5e6}, ""},
		{"a pause over 5ms above", Row{Kind: "gc.pause", ErrorPct: 20, ErrorNS: 5e6 + 1}, "error +20.0%"},
		{"within the sampling error", Row{ErrorPct: 9, SigmaPct: 2}, ""},
		{"beyond the sampling error", Row{ErrorPct: 9.1, SigmaPct: 2}, "error +9.1%"},
		{"changes of 50ms", Row{InjectNS: 50e6, HealNS: 50e6}, ""},
		{"slower changes", Row{InjectNS: 50e6 + 1, HealNS: 50e6 + 1}, "injection took 50ms, heal took 50ms"},
		{"the target's startup", Row{InjectNS: 90e6, InjectUpNS: 40e6, HealNS: 99e6, HealUpNS: 49e6}, ""},
		{"rejected by the meter", Row{Verdict: RowOff}, "not verified"},
		{"unavailable", Row{Verdict: RowUnavailable, ErrorPct: 50}, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := tt.row.Missed(); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestCalibrationRowReportsTooFewSamples(t *testing.T) {
	for _, tt := range []struct {
		name string
		row  Row
		want string
	}{
		{"a margin of 5.1%", Row{ErrorPct: 1, SigmaPct: 2.55}, ""},
		{
			"a wider margin",
			Row{ErrorPct: 1, SigmaPct: 2.56, N: 9},
			"error +1.0%, with a 95% confidence interval of ±5.1% (n=9)",
		},
		{
			"the margin reaches the goal",
			Row{ErrorPct: -9, SigmaPct: 2, N: 9},
			"error -9.0%, with a 95% confidence interval of ±4.0% (n=9)",
		},
		{"the margin does not reach the goal", Row{ErrorPct: -9.1, SigmaPct: 2}, ""},
		{"not a proportion, and an undefined error", Row{ErrorPct: math.NaN()}, ""},
		{"unavailable", Row{Verdict: RowUnavailable, SigmaPct: 50}, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := tt.row.Unshown(); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
