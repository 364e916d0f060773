package diagnose

import (
	"testing"

	"brownout/internal/run"
)

func TestDescriptionOfACauseNamesItsNodeAndPeer(t *testing.T) {
	for want, s := range map[string]run.Suspect{
		"overload":                     {Culprit: run.CulpritOverload},
		"cpu on n1":                    {Culprit: run.CulpritCPU, Node: "n1"},
		"cpu on proxy":                 {Culprit: run.CulpritCPU, Node: "proxy", Role: "proxy"},
		"disk on the host":             {Culprit: run.CulpritDisk, Node: "n1", Shared: true},
		"downstream on n1":             {Culprit: run.CulpritDownstream, Node: "n1"},
		"downstream on n1, calling db": {Culprit: run.CulpritDownstream, Node: "n1", Peer: "db"},
		"network on n1, link to proxy": {Culprit: run.CulpritNetwork, Node: "n1", Peer: "proxy"},
	} {
		assertEqual(t, "text", s.Describe(), want)
	}
	assertEqual(t, "no evidence", firstEvidence(run.Suspect{}), "")
}

func TestClientImpactIsSummarizedByWorstMetric(t *testing.T) {
	metrics := []run.Felt{
		{What: "p50(get)", Before: 1e6, Now: 3e6, Unit: "ns"},
		{What: "p99(get)", Before: 4e6, Now: 8e6, Unit: "ns"},
		{What: "p50(put)", Before: 2e6, Now: 3e6, Unit: "ns"},
		{What: "throughput", Before: 16e6, Now: 4e6, Unit: "per_s"},
	}
	assertEqual(t, "strongest", formatStrongestImpact(metrics), "throughput 16000000/s → 4000000/s")
	assertEqual(t, "strongest of none", formatStrongestImpact(nil), "too few operations")
	assertEqual(t, "highest median", formatHighestMedian(metrics), "p50(get) 3ms")
}

func TestDescriptionOfACauseNamesTheFirstKnownFunctionUnlessItIsOnTheHost(t *testing.T) {
	s := run.Suspect{Culprit: run.CulpritDisk, Node: "n1", Signals: []run.Signal{
		{}, {Place: &run.Place{}}, {Place: &run.Place{Function: "save"}}, {Place: &run.Place{Function: "load"}},
	}}
	assertEqual(t, "on a node", s.Describe(), "disk on n1, in save")
	s.Shared = true
	assertEqual(t, "on the host", s.Describe(), "disk on the host")
}
