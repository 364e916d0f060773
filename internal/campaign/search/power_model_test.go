package search

import "testing"

func TestRarerPowerLossFailuresGetMoreRetries(t *testing.T) {
	c := Case{Faults: []Fault{{Kind: "power.loss", Params: "on: all, " + StrictModelParam}}}
	for _, tt := range []struct {
		strict FailureRate
		needs  string
		tries  int
	}{
		{FailureRate{Hits: 10, N: 10}, "synced", triesPerCase},
		{FailureRate{Hits: 2, N: 10}, "synced", 15},
		{FailureRate{Hits: 1, N: 20}, "unknown", maxTriesPerStep},
		{FailureRate{N: 3}, "unknown", triesPerCase},
	} {
		m, err := retryWithDefaultModel(c, tt.strict, func(Case) (bool, error) { return false, nil })
		if err != nil || m.RequiredModel != tt.needs || m.DefaultRuns.Tries != tt.tries {
			t.Errorf("after %v: %+v, %v; want %s after %d runs", tt.strict, m, err, tt.needs, tt.tries)
		}
	}
}
