package profile

import (
	"testing"
	"time"
)

func TestOnlyTheDefaultLoadIsLimitedByItsRequestsInFlight(t *testing.T) {
	for _, tt := range []struct {
		name, load, override string
		capacity, want       float64
	}{
		{"a slow store", "", "workload.timeout=1s", 1000, 250},
		{"a fast store", "", "workload.timeout=1s", 40000, 500},
		{"a short timeout", "", "workload.timeout=250ms", 40000, 2000},
		{"a timeout beyond the hold", "", "workload.timeout=30s", 40000, 100},
		{"a fixed pool", "", "workload.load.clients=16", 40000, 10000},
		{"an explicit share", "25%", "workload.timeout=1s", 40000, 10000},
		{"an explicit rate", "9000/s", "workload.timeout=1s", 40000, 9000},
	} {
		options := defaultOptions(tt.override)
		options.Load = tt.load
		options.Hold = 5 * time.Second
		if got := mustDesign(t, options).rateFor(tt.capacity); got != tt.want {
			t.Errorf("%s: %v/s, want %v/s", tt.name, got, tt.want)
		}
	}
}

func TestTheDefaultLoadIsHalvedUntilTheHostHasCPUTimeToSpare(t *testing.T) {
	for _, tt := range []struct {
		name, load string
		cpuShares  []float64 // one for each expected check
		want       float64
	}{
		{"enough CPUs", "", []float64{0.6}, 1600},
		{"a saturated host", "", []float64{0.9, 0.61, 0.4}, 400},
		{"a store that polls", "", []float64{1, 1, 1}, 200},
		{"an explicit load", "25%", nil, 1600},
	} {
		options := defaultOptions()
		options.Load = tt.load
		d := mustDesign(t, options)

		state := progress{load: &Observation{Rate: 1600}}
		for i, share := range tt.cpuShares {
			if !d.needsLoadCheck(state) {
				t.Errorf("%s: check %d is left out", tt.name, i+1)
			}
			state.addLoadCheck(LoadCheck{Rate: state.load.Rate, CPUShare: share})
		}
		if again := d.needsLoadCheck(state); again || state.load.Rate != tt.want {
			t.Errorf("%s: %v/s, want %v/s; another check: %v", tt.name, state.load.Rate, tt.want, again)
		}
	}
}
