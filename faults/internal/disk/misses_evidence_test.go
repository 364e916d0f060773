package disk

import (
	"slices"
	"testing"
	"testing/fstest"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/run"
)

func TestPatternThatSelectsNothingListsTheNodesCalls(t *testing.T) {
	misses := []faultfs.Miss{{Name: "write", File: "a/1"}, {Name: "fsync", File: "a/2"}}
	s := impactSamples{Probe: verified, Kind: "disk.hang", Op: "fsync", Nodes: []impactNode{{Misses: misses}}}
	checkFault(t, judgeImpact, fault.Dose{"file": "b/", "op": "fsync"}, []row[impactSamples]{
		{"the fault's class first", s, noEffect(run.CauseNoAffectedCall, "calls were fsync of a/2, write of a/1")},
	})
}

func TestDamageSelectsADirectoryAndCanListTheOtherFiles(t *testing.T) {
	full := &fstest.MapFile{Data: []byte("x")}
	data := fstest.MapFS{"a/b/1": full, "c": full, "empty": {}, ".layer/a/2": full, ".bo-probe-1": full}
	for glob, want := range map[string]string{"a": "a/b/1", ".layer": ".layer/a/2"} {
		if got, err := readSnapshot(data, glob); len(got) != 1 || got[want] == nil {
			t.Errorf("%s selects %v (%v), want %s", glob, got, err, want)
		}
	}

	if got := listDataFiles(data); !slices.Equal(got, []string{"a/b/1", "c"}) {
		t.Errorf("data files: %v", got)
	}
}
