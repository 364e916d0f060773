package interference

import (
	"math/rand/v2"
	"slices"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestSmallLossCountsOnlyNearSaturation(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	poisson, even := random.ExpFloat64, func() float64 { return 1 }
	server := func(service float64) func(float64) float64 {
		var free float64
		return func(due float64) float64 {
			free = max(free, due) + service
			return free - due
		}
	}

	for _, tt := range []struct {
		name    string
		gap     func() float64 // in units of 4 ms
		latency func(due float64) float64
		want    bool
	}{
		{"a server at 95 %", poisson, server(3.8), true},
		{"a server at 30 %", poisson, server(1.2), false},
		{"a random delay", poisson, func(float64) float64 { return 20 + 80*random.Float64() }, false},
		{"a rising delay", poisson, func(due float64) float64 { return due/100 + random.Float64() }, false},
		{"periodic pauses", poisson, func(due float64) float64 { return float64(max(300-int(due)%1000, 1)) }, false},
		{"even arrivals at 101 %", even, server(4.04), true},
		{"even arrivals at 99 %", even, server(3.96), false},
		{"even arrivals and a random delay", even, func(float64) float64 { return 20 + 20*random.Float64() }, false},
	} {
		var ops []history.Op
		for due := 0.0; due < 10_000; due += 4 * tt.gap() {
			ops = append(ops, put(due, tt.latency(due)))
		}

		host := recordedIntervals(slices.Repeat([]run.HostCPUInterval{{StolenCPU: 0.02}}, 20)...)
		host.Requests = openLoop(ops)
		assertEqual(t, tt.name, host.Losses() != nil, tt.want)
	}
}
