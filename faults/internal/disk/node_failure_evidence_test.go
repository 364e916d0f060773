package disk

import "testing"

func TestNodesOwnFailureRateIsJudgedOnceItHasEnoughOperations(t *testing.T) {
	node := func(want float64, hits, ops int) nodeFailureSamples {
		return nodeFailureSamples{Probe: verified, Want: want, Nodes: []nodeFailures{{"n1", ops, hits}}}
	}
	byProbe := yes("verified").with(values{"n": nil})
	checkFault(t, judgeNodeFailures, nil, []row[nodeFailureSamples]{
		{"no counters", nodeFailureSamples{Probe: verified}, byProbe},
		{"99 operations", node(1, 0, 99), byProbe},
		{"99 operations that all fail", node(1, 99, 99), byProbe},
		{"100 operations", node(1, 100, 100), yes("of the target").with(values{"n": 100, "hits": 100})},
		{"too few for the rate", node(0.5, 0, 195), byProbe},
		{"enough for the rate", node(0.5, 0, 197), no("only 0 of its 197")},
		{"three quarters of the rate", node(0.5, 375, 1000), byProbe},
		{"less", node(0.5, 374, 1000), no("only 374")},
		{"as requested", node(0.5, 512, 1024), yes("").with(values{"percent": 50.0, "sigma_percent": 1.5625})},
		{"other failures too", node(0.5, 900, 1000), byProbe},
	})
}
