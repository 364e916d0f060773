package crashtest

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/campaign/hunt"
	"brownout/internal/run"
)

func TestReproductionCandidatesIncludeCrashAtTheEndOfADiskError(t *testing.T) {
	failedCall := faultVariants[slices.IndexFunc(faultVariants, func(v faultVariant) bool { return v.kind == "disk.error" })]
	k := &Kind{Key: Key{Load, "fsync", "log", "write"}, Nodes: []string{"n1"}, Calls: 1, Wait: 4 * time.Second}
	b := newBatch(hunt.Case{}, []slot{crashPoint{k, failedCall}.newSlot(1)}, time.Second)
	const healed = 400 * time.Millisecond
	o := hunt.Played{Events: []run.Event{{T: int64(b.slotStarts[0] + healed), Type: run.FaultHealed, Fault: "f1"}}}
	if all := b.reproductionCandidates(0, o); !slices.ContainsFunc(all[1:], func(slots []slot) bool {
		crash := slots[len(slots)-1].entries[1]
		return crash.At < healed && healed < crash.At+crash.For
	}) {
		t.Errorf("no candidate has the nodes down when the error ends: %v", all)
	}
}
