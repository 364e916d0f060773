package diagnose

import (
	"testing"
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

// The group of c begins with a link that is new, and ends with one that the group of d has listed.
func TestPartitionDescriptionListsEachGroupThatHasANewLink(t *testing.T) {
	both := linkStats{cutFor: [2]int64{3e9, 3e9}}
	p := &period{links: map[linkEnds]linkStats{
		{"a", "c"}: both, {"c", "d"}: both, {"d", "e"}: both, {"d", "f"}: both,
	}}
	assertEqual(t, "sides", p.partitionSides(), "between d and {c, e, f}, between c and {a, d}")
}
