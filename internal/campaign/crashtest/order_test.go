package crashtest

import (
	"slices"
	"testing"
	"time"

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
	if len(faults) != len(faultVariants) {
		t.Errorf("only these faults were tried: %v", faults)
	}
}

func TestAFaultVariantMovesToAnotherKindUntilItHasAVerdict(t *testing.T) {
	passed := AttemptCounts{Passed: 1}
	expired := AttemptCounts{TriggerExpired: 1}
	unverified := AttemptCounts{Unverified: 1}
	type results = map[string]AttemptCounts
	for _, tt := range []struct {
		name       string
		busy, rare results // the results at two kinds under load
		want       string
	}{
		{"no attempt", nil, nil, "busy"},
		{"passed", results{killAfter: passed}, nil, "busy"},
		{"passed after a miss", results{killAfter: passed.plus(expired)}, nil, "busy"},
		{"unverified", results{killAfter: unverified}, nil, "rare"},
		{"another variant was unverified", results{tornToZeros: unverified}, nil, "busy"},
		{"the kind never fired", results{tornToZeros: expired}, nil, "rare"},
		{"missed at each kind under load", results{killAfter: expired}, results{killAfter: expired}, "early"},
	} {
		write := func(phase Phase, file string, wait time.Duration, points results) *Kind {
			return &Kind{Key: Key{phase, "write", file, "none"}, Calls: 1, Wait: wait, Points: points}
		}
		kinds := []*Kind{
			write(PhaseFirstStart, "first start", 0, nil),
			write(PhaseRecovery, "late", 3*time.Second, nil),
			write(PhaseRecovery, "early", time.Second, nil),
			write(PhaseLoad, "rare", 8*time.Second, tt.rare),
			write(PhaseLoad, "busy", 2*time.Second, tt.busy),
		}
		if got := firstKindFor(kinds, variantNamed(killAfter)).File; got != tt.want {
			t.Errorf("%s: the variant is tried at %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestAKindThatAChainHasMissedWaitsForTheOtherKinds(t *testing.T) {
	c := &Tester{variants: []faultVariant{variantNamed(killAfter)}}
	for _, file := range []string{"first", "missed", "other"} {
		c.addPoints(c.Report.addKind(*recoveryKind("write", file)))
	}
	c.Report.Kinds[1].MissedInChain = true
	var files []string
	for _, p := range c.candidatePoints() {
		files = append(files, p.kind.File)
	}
	if want := []string{"first", "other", "missed"}; !slices.Equal(files, want) {
		t.Errorf("the order is %v, want %v", files, want)
	}
}
