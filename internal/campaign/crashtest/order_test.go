package crashtest

import (
	"testing"

	"brownout/internal/campaign/search"
)

// However a search is cut short, it has tried each kind of file operation before it tries one again. The only exception
// is the first point of each fault variant.
func TestEachKindAndFaultIsTriedBeforeAnySecondPoint(t *testing.T) {
	c := &Tester{variants: faultVariants}
	for _, k := range []Kind{
		{Key: Key{PhaseLoad, "fsync", "log", "write"}, Calls: 9, Wait: minTriggerWait},
		{Key: Key{PhaseLoad, "write", "log", "fsync"}, Calls: 9, Wait: minTriggerWait, TearableShare: 1, Appends: true},
		{Key: Key{PhaseLoad, "write", "index", "write"}, Calls: 2, Wait: minTriggerWait, TearableShare: 0.1},
		{Key: Key{PhaseLoad, "rename", "archive", "fsync"}, Calls: 1, Wait: maxTriggerWait / 2},
		{Key: Key{PhaseRecovery, "truncate", "log", "read"}, Setup: []search.Fault{powerLoss}},
		{Key: Key{PhaseRecovery, "write", "log", "truncate"}, Setup: []search.Fault{powerLoss}, TearableShare: 1},
		{Key: Key{PhaseFirstStart, "open", "log", "create"}, Setup: wipeFaults(search.NumberedLayout(1))},
	} {
		c.addPoints(c.Report.addKind(k))
	}
	faults := map[string]bool{}
	for c.Report.updateTotals(); c.Report.Coverage.KindsTried < len(c.Report.Kinds); c.Report.updateTotals() {
		p := c.candidatePoints()[0]
		if p.kind.totalCount().attempts() > 0 && faults[p.name] {
			t.Errorf("%s comes after %s", p, c.Report.Coverage)
		}
		faults[p.name] = true
		p.add(AttemptCounts{Passed: 1})
	}
	faults[killAfter] = true // It waits for the power loss at the same call, which may leave the same disk.
	if len(faults) != len(faultVariants) {
		t.Errorf("only these faults were tried: %v", faults)
	}
}
