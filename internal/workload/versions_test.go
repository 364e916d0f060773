package workload

import (
	"testing"

	"brownout/internal/history"
)

func TestAbsentKeyIsCurrentAfterADeleteThatMayHaveRemovedIt(t *testing.T) {
	for outcome, want := range map[history.Outcome][2]bool{ // whether the absent key and the old value are current
		history.OK: {true, false}, history.Unknown: {true, true}, history.Fail: {false, true},
	} {
		v := &versionTracker{keys: map[string]*keyVersions{}}
		v.begin("k", "v1")
		v.noteOutcome(&history.Op{Key: "k", Kind: history.Put, Value: new("v1"), Outcome: history.OK, Call: 1, Return: 2})
		v.noteOutcome(&history.Op{Key: "k", Kind: history.Delete, Outcome: outcome, Call: 3, Return: 4})
		for i, found := range []*string{nil, new("v1")} {
			if got := v.isCurrent(&history.Op{Key: "k", Result: found, Call: 5, Return: 6}); got != want[i] {
				t.Errorf("after a delete with the outcome %s, read %d is current: %v", outcome, i, got)
			}
		}
	}
}
