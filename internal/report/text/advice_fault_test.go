package text

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/run"
)

// TestAdviceForAnUnverifiedFaultDependsOnWhatItsProbeMeasured checks that the advice depends on what the fault's probe
// measured.
func TestAdviceForAnUnverifiedFaultDependsOnWhatItsProbeMeasured(t *testing.T) {
	type values = map[string]any
	delay := values{"add_ns": 3e9}
	for _, tt := range []struct {
		name, kind          string
		reason              run.Reason
		requested, measured values
		stolen              float64
		overlapping         bool
		want                string
	}{
		{name: "probe had too few samples", measured: run.MarkTooShort(nil, 12500*time.Millisecond), want: "set for: 13s"},
		{name: "probe underestimated the duration that it needs", measured: run.MarkTooShort(nil, time.Second), want: "set for: 17s"},
		{name: "no run is long enough", measured: run.MarkTooShort(nil, 99*time.Hour), want: "too rare"},
		{name: "measured delay is above the requested one", requested: delay, measured: values{"p50_ns": 4e9}, want: "stronger than requested"},
		{name: "measured delay is below the requested one", requested: delay, measured: values{"p50_ns": 1e9}, want: "weaker than requested"},
		{
			name:      "measured delay equals the requested one",
			requested: delay,
			measured:  values{"p50_ns": 3e9},
			want:      "see the measurement",
		},
		{
			name: "measured rate is above the limit", kind: "net.rate", want: "weaker than requested",
			requested: values{"limit_bits_per_s": 1e6}, measured: values{"bits_per_s": 2e6},
		},
		{
			name: "measured CPU use is above the quota", kind: "cpu.quota", want: "weaker than requested",
			requested: values{"of_demand": 90.0}, measured: values{"asked_percent": 10.0, "percent": 20.0},
		},
		{name: "store made no call that the fault affects", measured: run.CauseNoAffectedCall.Mark(nil), want: "did nothing that f1 affects"},
		{
			name: "limit not reached", kind: "disk.iops", want: "lower it (currently limit 500",
			requested: values{"limit": 500.0}, measured: run.CauseLimitNotReached.Mark(nil),
		},
		{
			name: "limit not reached although it is at its minimum", kind: "disk.iops", want: "f1; increase the load",
			requested: values{"limit": 1.0}, measured: run.CauseLimitNotReached.Mark(nil),
		},
		{name: "host has high CPU steal", requested: delay, measured: values{"p50_ns": 4e9}, stolen: 0.47, want: "quieter host"},
		{name: "another fault", requested: delay, measured: values{"p50_ns": 6e9}, overlapping: true, want: "f1 from f2"},
		{name: "another program reverted the fault", measured: run.CauseRemovedExternally.Mark(nil), want: "outside the run"},
		{name: "not healed", reason: run.FaultNotHealed, want: "still measured the fault"},
		{name: "probe was too starved to verify the heal", reason: run.FaultNotHealed, measured: run.CauseProbeStarved.Mark(nil), want: "quieter host"},
	} {
		f := run.Fault{
			ID: "f1", Kind: tt.kind, Nodes: []string{"n1"}, Requested: tt.requested, Measured: tt.measured,
			Bit: run.EffectAbsent, End: int64(8 * time.Second),
		}
		r := run.Result{Verdict: run.Inconclusive, Reason: run.FaultHadNoEffect, Host: run.Noise{StolenCPU: tt.stolen}}
		if tt.reason == run.FaultNotHealed {
			r.Reason, f.Bit = tt.reason, run.EffectVerified
		} else if run.CauseOf(tt.measured) == run.CauseTooShort {
			r.Reason, f.Bit = run.FaultUnmeasured, run.EffectUnmeasured
		}
		r.Faults = []run.Fault{f}
		if tt.overlapping {
			r.Faults = append(r.Faults,
				run.Fault{ID: "f2", Nodes: []string{"n2>n1"}, Bit: run.EffectVerified, End: f.End})
		}
		if got := NextStepAdvice(r); !strings.Contains(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}
