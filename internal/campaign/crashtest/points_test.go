package crashtest

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestFaultTargetsTheNodesThatPerformTheFileOperation(t *testing.T) {
	failedCall := faultVariants[slices.IndexFunc(faultVariants, func(v faultVariant) bool { return v.kind == "disk.error" })]
	for nodes, want := range map[string]string{
		"db": "on: all,", "log-1 log-2": `on: "log-1,log-2",`, "log-1 db": "on: all,", "db log-1": "on: all,",
	} {
		var r Report
		for _, n := range strings.Fields(nodes) {
			r.addKind(Kind{Key: Key{PhaseLoad, "write", "log", "none"}, Nodes: []string{n}, Calls: 1, NonReplica: n != "db"})
		}
		entries := crashPoint{r.Kinds[0], failedCall}.newSlot(1).entries
		for _, params := range []string{entries[0].When, entries[0].Params, entries[1].Params} {
			if !strings.HasPrefix(params, want) {
				t.Errorf("performed by %s: %s, want %s", nodes, params, want)
			}
		}
	}
}

func TestFrequentFileOperationsAreTestedFirst(t *testing.T) {
	kind := func(file string, wait time.Duration) *Kind {
		return &Kind{Key: Key{PhaseLoad, "write", file, "none"}, Wait: wait, Points: map[string]AttemptCounts{killAfter: {}, defaultPowerLossAfter: {}}}
	}
	var got []string
	for _, p := range prioritizedPoints([]*Kind{kind("archive", maxTriggerWait), kind("log", minTriggerWait)},
		faultVariants) {
		got = append(got, p.kind.File)
	}
	if want := []string{"log", "log", "archive", "archive"}; !slices.Equal(got, want) {
		t.Errorf("order %v, want %v", got, want)
	}
}
