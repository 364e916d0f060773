package crashtest

import (
	"fmt"
	"testing"

	"brownout/internal/run"
)

// Power losses that leave identical disk contents need only one run.
func TestEquivalentPowerLossesRunOnlyOnce(t *testing.T) {
	c := &Tester{variants: faultVariants}
	for i, durable := range [][2]uint64{{1, 1}, {1, 2}, {2, 2}, {}} {
		c.addPoints(c.Report.addKind(Kind{Key: Key{PhaseRecovery, "fsync", fmt.Sprint(i), "none"}, DiskVersions: durable}))
	}
	versions := map[Key][2]uint64{}
	for _, k := range c.Report.Kinds {
		versions[k.Key] = k.DiskVersions
	}
	restarts := 0
	for open := c.candidatePoints(); len(open) > 0; open = c.candidatePoints() {
		p := open[0]
		p.add(AttemptCounts{Passed: 1})
		c.passEquivalentPoints(p, run.Event{}, versions)
		if p.faultVariant.kind == "power.loss" && !p.singleNode {
			restarts++
		}
	}
	// The 7 restarts are two disk versions in two power-loss models, and three power losses for the call without a
	// version.
	if got := coverageOf(c.Report.Kinds); restarts != 7 || got.PointsIdentical != 5 || got.PointsTried != got.Points {
		t.Errorf("%d restarts: %#v", restarts, got)
	}
}
