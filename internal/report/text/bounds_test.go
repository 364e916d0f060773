package text

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

func TestBoundsAndRefusalsAreShown(t *testing.T) {
	q := run.Quantiles{P50: 2e6, P90: 1e9, N: 10, Unanswered: 2, AtLeastFrom: 1e9}
	got := append(LatencyTableNotes(run.Result{Periods: []run.Period{{
		ID: "f1", Kind: "crash",
		Downtime: run.Downtime{Of: "writes", Max: 3e9, Median: 2e9, Repetitions: 3, AtLeast: true},
		ByNode:   &run.NodeLoads{Of: "reads", Nodes: []run.NodeLoad{{Node: "n1", Share: 1, Latency: q}, {Node: "n2"}}},
	}}}),
		FormatQuantile(q, q.P50),
		FormatObservedValue(run.Expectation{Observed: new(1e9), Unit: "ns", AtLeast: true, Refused: 7}))

	want := []string{
		"downtime of f1 crash: median 2s, max >3s, n=3 (writes)",
		"share and p90 of reads in f1: n1 100% >1s, n2 0% –",
		"2ms",
		">1s, without 7 refused",
	}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
