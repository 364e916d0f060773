package interference

import (
	"testing"

	"brownout/internal/run"
)

func TestPeriodIsDisturbedOnlyIfTheHostCanShowInItsLatency(t *testing.T) {
	period := run.Span{End: 4e9}
	stall := func(source Source, start, length int64) Loss {
		return NewStall(source, run.Span{Start: start, End: start + length}, "it stalled")
	}

	for name, tt := range map[string]struct {
		loss Loss
		p99  int64
		want bool
	}{
		"a stall that explains p99":    {stall(Disk, 1e9, 150e6), 192e6, true},
		"a stall far below p99":        {stall(Disk, 1e9, 50e6), 192e6, false},
		"a stall that p99 missed":      {stall(Disk, 1e9, 50e6), 5e6, false},
		"a stall in another period":    {stall(Disk, 5e9, 150e6), 192e6, false},
		"a stall that a fault implies": {stall(LockQueue, 1e9, 150e6), 192e6, false},
		"a trace of other programs":    {Loss{Span: period, Source: Steal, Cost: Cost{Slowest: 24e6}, Measured: 0.06}, 25e6, false},
		"busy CPUs":                    {Loss{Span: period, Source: Steal, Cost: Cost{Share: 0.3}}, 5e6, true},
	} {
		assertEqual(t, name, New([]Loss{tt.loss}, Load{}).Disturbance(tt.p99, period) != "", tt.want)
	}
}
