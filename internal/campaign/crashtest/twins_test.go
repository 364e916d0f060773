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

func TestAKillWaitsForThePowerLossAtTheSameCall(t *testing.T) {
	for _, lostChanges := range []float64{0, 1} {
		c := &Tester{variants: faultVariants}
		busy := c.Report.addKind(Kind{Key: Key{PhaseLoad, "write", "log", "fsync"}, Calls: 9, Wait: minTriggerWait})
		rare := c.Report.addKind(Kind{Key: Key{PhaseLoad, "write", "index", "fsync"}, Calls: 1, Wait: minTriggerWait})
		c.addPoints(busy)
		c.addPoints(rare)
		waiting := findWaitingPoints(c.Report.Kinds, c.variants)
		if waiting[pointID{busy.Key, killAfter}] || !waiting[pointID{rare.Key, killAfter}] {
			t.Errorf("waiting points: %v, want the kill at the rare write, but not the first kill", waiting)
		}
		probe := run.Event{Measured: map[string]any{"strict_only_n": 0.0, "node_lost_n": lostChanges}}
		c.passEquivalentPoints(crashPoint{rare, variantNamed(strictPowerLossAfter)}, probe, nil)
		if skipped := rare.Points[killAfter].Identical == 1; skipped != (lostChanges == 0) {
			t.Errorf("the power loss dropped %v changes, and the kill has %+v", lostChanges, rare.Points[killAfter])
		}
	}
}
