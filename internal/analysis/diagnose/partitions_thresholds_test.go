package diagnose

import (
	"testing"

	"brownout/internal/run"
)

func TestCutNeedsTenProbesInARowThatMakeUpMostOfTheLoss(t *testing.T) {
	// No probe arrives from 1 s to 2 s.
	for _, tt := range []struct {
		name                  string
		sent, lost, nextDelay float64
		want                  int64
	}{
		{"ten probes", 10, 10, 0, 1e9},
		{"nine probes", 9, 9, 0, 0},
		{"80 % of the loss", 16, 20, 0, 1e9},
		{"less of the loss", 16, 21, 0, 0},
		{"the next probe took half of the gap", 10, 10, 5e8, 1e9},
		{"the next probe took longer", 10, 10, 6e8, 0},
	} {
		path := probePath{
			sent: counterBySecond(10, tt.sent, 10), arrived: counterBySecond(10, 0, 10),
			delay: gaugeFrom(2.1e9, tt.nextDelay, 0),
		}
		assertEqual(t, tt.name, path.cutDuration(secs(0, 3), tt.lost), tt.want)
	}
}

func TestCutIsRecordedForTheDirectionOfTheLostProbes(t *testing.T) {
	p := probedPeriod(func(probe int) int64 { return -int64(btoi(probe >= 20 && probe < 40)) })
	p.observed.nodes = map[string]nodeMetrics{"n3": p.observed.nodes["n1"]}
	assertEqual(t, "from n3 to n2", p.readLinks()[newLinkEnds("n2", "n3")].cutFor, [2]int64{0, 2e9})
}

func TestPartitionDescriptionListsAtMostThreeGroupsOfLinks(t *testing.T) {
	both := linkStats{cutFor: [2]int64{3e9, 3e9}}
	p := &period{links: map[linkEnds]linkStats{{"a", "b"}: both, {"c", "d"}: both, {"e", "f"}: both}}
	const three = "between a and b, between c and d, between e and f"
	assertEqual(t, "three", p.partitionSides(), three)
	p.links[linkEnds{"g", "h"}] = both
	assertEqual(t, "four", p.partitionSides(), three+", and on more links")
}

func TestPartitionEvidenceReplacesMeasurementsOnlyOfSuspectsAtTheCut(t *testing.T) {
	p := &period{links: map[linkEnds]linkStats{
		{"n1", "n2"}: {cutFor: [2]int64{2e9, 3e9}}, {"n1", "n3"}: {}, {"n4", "n5"}: {cutFor: [2]int64{1e9, 0}},
	}}
	network := func(node, peer string) run.Suspect {
		return run.Suspect{
			Culprit: run.CulpritNetwork, Node: node, Peer: peer, Grew: run.FactorCount, Share: new(0.25),
			Signals: []run.Signal{{Name: "packet loss"}},
		}
	}
	const why = "all probe packets were lost, although no node on these links was down"
	want := run.Suspect{
		Culprit: run.CulpritNetwork, Node: "n1", Peer: "n2", Partition: true, Share: new(0.25),
		Signals: []run.Signal{{Name: "time in which no packet passed", Node: "n1", Unit: "ns", Now: 3e9, Why: why}},
		Evidence: []string{
			"partition between n1 and n2, from n4 to n5 (one way): no packet passed for 3s; " + why,
		},
		Remedy: partitionRemedy, Command: partitionCommand,
	}
	assertEqual(t, "suspect", p.withPartitionEvidence(network("n1", "n2")), want)
	for ends, want := range map[linkEnds]bool{{"n1", "n2"}: true, {"n2", ""}: true, {"n1", "n3"}: false, {"n3", ""}: false} {
		assertEqual(t, ends[0]+ends[1], p.isAtPartition(network(ends[0], ends[1])), want)
	}

	p.links[linkEnds{"n1", "n3"}] = linkStats{cutFor: [2]int64{1e9, 1e9}}
	assertEqual(t, "peer if two links are cut", p.withPartitionEvidence(network("n1", "n2")).Peer, "")
}
