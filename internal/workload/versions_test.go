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

func TestReadOfAnUnacknowledgedWriteOutdatesOnlyTheValuesBeforeIt(t *testing.T) {
	v := &versionTracker{keys: map[string]*keyVersions{}}
	read := func(value string, at int64) bool {
		return v.isCurrent(&history.Op{Key: "k", Kind: history.Get, Result: &value, Call: at, Return: at + 1})
	}
	v.begin("k", "old")
	v.noteOutcome(&history.Op{Key: "k", Kind: history.Put, Value: new("old"), Outcome: history.OK, Call: 1, Return: 2})
	v.begin("k", "timed-out")
	v.begin("k", "concurrent")

	got := [...]bool{read("old", 10), read("timed-out", 20), read("old", 30), read("concurrent", 40)}
	if got != [...]bool{true, true, false, true} {
		t.Errorf("current: %v, want all but the second read of the old value", got)
	}
}
