package diagnose

import (
	"testing"

	"brownout/internal/run"
)

func TestCallLoadSaysWhetherCallsBecameMoreNumerousOrSlower(t *testing.T) {
	usual := callLoad{1, 1e6}
	for _, tt := range []struct {
		name        string
		before, now callLoad
		want        run.Factor
		wantShare   float64 // fraction of the time that is due to the higher count
	}{
		{"no change", usual, usual, "", 0},
		{"1.5 times as many calls", usual, callLoad{1.5, 1e6}, "", 0},
		{"four times as many calls", usual, callLoad{4, 1e6}, run.FactorCount, 0.75},
		{"calls take 1.5 times as long", usual, callLoad{1, 1.5e6}, "", 0},
		{"slower calls, and slightly more", usual, callLoad{1.2, 2e6}, run.FactorCost, 0},
		{"both doubled", callLoad{2, 2e6}, callLoad{4, 4e6}, run.FactorBoth, 0.375},
		{"more calls that are somewhat faster", usual, callLoad{4, 0.5e6}, run.FactorCount, 0.5},
		{"more calls that take the same time in all", usual, callLoad{2, 0.5e6}, run.FactorCount, 0},
		{"more calls that take less time in all", usual, callLoad{2, 0.25e6}, run.FactorCount, 0},
		{"a call for every second request", callLoad{0.25, 1e6}, callLoad{0.5, 1e6}, "", 0},
		{"calls for most requests", callLoad{0.25, 1e6}, callLoad{0.625, 1e6}, run.FactorCount, 0.6},
		{"no calls for any request now", usual, callLoad{0, 5e6}, "", 0},
		{"many fast calls that are new", callLoad{}, callLoad{8, 9e6}, run.FactorCount, 0.875},
		{"few fast calls that are new", callLoad{}, callLoad{7, 1e6}, "", 0},
		{"many slow calls that are new", callLoad{}, callLoad{8, 10e6}, "", 0},
		{"the earlier cost is unknown", callLoad{1, 0}, callLoad{4, 1e6}, "", 0},
		{"the earlier count is unknown", callLoad{0, 1e6}, callLoad{4, 1e6}, "", 0},
	} {
		assertEqual(t, tt.name, tt.now.grownFactor(tt.before), tt.want)
		assertEqual(t, tt.name+": share", tt.now.shareDueToCount(tt.before), tt.wantShare)
	}
}

func TestCallLoadIsAveragedOverAllRequestsOfTheNode(t *testing.T) {
	n := &nodeTraffic{
		tracedNS: 2e9, served: []run.RequestTotals{{Count: 4}, {Count: 6}},
		profile: nodeProfile{fsyncsPerNS: 15e-9, fsyncLatency: 2e6},
	}
	assertEqual(t, "calls", n.loadOfCalls(run.CallTotals{Count: 20, NS: 100e6}), callLoad{2, 5e6})
	assertEqual(t, "fsyncs", n.loadOfFsyncs(), callLoad{3, 2e6})
}
