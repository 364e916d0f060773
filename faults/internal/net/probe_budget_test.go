package net

import "testing"

func TestPeriodicTrainsStayWithinTheirBudget(t *testing.T) {
	for _, limit := range []float64{8e3, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10} {
		for _, links := range []int{1, 20} {
			s := trainShapeFor(limit, 256<<10, minProbeSize, 1472)
			packets := s.sparseRate(limit, links) * float64(s.Count)
			share := packets * float64(8*s.frameBytes()) / limit
			if share <= 0 || share > 0.0101 || packets*float64(links) > 1001 {
				t.Errorf("%d links of %g bit/s: %.0f packets/s take %.4f of each", links, limit, packets, share)
			}
		}
	}
}

func TestProbesSlowDownUnderANetemLimit(t *testing.T) {
	for limit, want := range map[float64]int{1e9: 320, 16e6: 80, 1e5: 10} {
		var p pacer
		sent := 0
		for range 320 {
			if p.isDue(probeRateUnderNetem(320, limit, 125) / 320) {
				sent++
			}
		}
		if sent != want {
			t.Errorf("%g bit/s: %d of 320 probes sent, want %d", limit, sent, want)
		}
	}
}

func TestProbesSlowDownOnlyWithSamplesToSpare(t *testing.T) {
	for _, tt := range []struct {
		stride                   int
		surplus, roundsPerSecond float64
		want                     int
	}{
		{1, 1.99, 200, 1},
		{1, 2, 200, 2},
		{2, 4, 200, 8},
		{1, 100, 160, 16},
		{1, 100, 159, 8},
	} {
		if got := widenStride(tt.stride, tt.surplus, tt.roundsPerSecond); got != tt.want {
			t.Errorf("%+v: stride %d", tt, got)
		}
	}
}
