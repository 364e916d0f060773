package opstats

import (
	"math"
	"testing"
)

func TestArrivalFactorFadesAsTheStoreFallsBehind(t *testing.T) {
	for name, tt := range map[string]struct {
		arrived, served int64
		want            float64
	}{
		"few arrivals, all served":    {80, 80, 1.25},
		"many arrivals, all served":   {125, 125, 0.8},
		"a backlog is served as well": {80, 160, 1.25},
		"three quarters are served":   {80, 60, math.Pow(1.25, 0.25)},
		"half are served":             {80, 40, 1},
		"fewer still":                 {80, 8, 1},
		"the edge of chance":          {140, 140, 100.0 / 140},
		"another load than planned":   {141, 141, 1},
	} {
		if got := ArrivalFactor(100, tt.arrived, tt.served); math.Abs(got-tt.want) > 1e-9 {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
	if got := ArrivalFactor(1, 0, 0); got != 1 {
		t.Errorf("without arrivals: %v, want 1", got)
	}
}
