package faultfs

import (
	"path"
	"slices"
	"syscall"
	"testing"
	"time"
)

func TestFilterMatchesCallsByNameAndPathGlob(t *testing.T) {
	rename := Call{Name: "rename", File: "a/1.tmp", To: "a/b/1.snap"}
	for _, tt := range []struct {
		Filter
		call Call
		want bool
	}{
		{Filter{}, rename, true},
		{Filter{"rename", "*.tmp"}, rename, true},
		{Filter{"rename", "*.snap"}, rename, true},
		{Filter{"", "a/*/*.snap"}, rename, true},
		{Filter{"", "b/*.snap"}, rename, false},
		{Filter{"fsync", "*.snap"}, rename, false},
		{Filter{"open", "./log"}, Call{Name: "create", File: "log"}, true},
		{Filter{"open", "./log"}, Call{Name: "open", File: "a/log"}, false},
		{Filter{"create", ""}, Call{Name: "open", File: "log"}, false},
	} {
		if got := tt.matches(tt.call); got != tt.want {
			t.Errorf("%+v matches %+v = %t", tt.Filter, tt.call, got)
		}
	}
}

func TestRulesWithAFilterApplyOnlyToMatchingCalls(t *testing.T) {
	e := mustNewEngine(t, Rules{Scoped: []Scoped{
		{ID: 1, Filter: Filter{File: "*.wal"}, Rules: Rules{Hang: []Op{Fsync}}},
		{ID: 2, Share: 0.25, Rules: Rules{Delay: map[Op][]Delay{Write: {{Add: time.Second}}}}},
		{ID: 3, Filter: Filter{Name: "unlink"}, Rules: Rules{Error: []Error{{Op: Meta, Errno: syscall.EIO}}}},
	}}, nil)
	if !e.decide(Call{Op: Fsync, File: "a/0.wal"}, 0).Hang || e.decide(Call{Op: Fsync, File: "db"}, 0).Hang {
		t.Error("the hang is not limited to its files")
	}
	if e.decide(Call{Op: Meta, Name: "unlink"}, 0).Errno == 0 || e.decide(Call{Op: Meta, Name: "mkdir"}, 0).Errno != 0 {
		t.Error("the error is not limited to its operation")
	}
	delayed := 0
	for range 4000 {
		delayed += int(e.decide(Call{Op: Write}, 0).Delay / time.Second)
	}
	if delayed < 900 || delayed > 1100 {
		t.Errorf("%d of 4000 writes were delayed, want a quarter", delayed)
	}
}

func TestFileOperationsAreCountedSeparatelyForEachProcessStart(t *testing.T) {
	var w Watcher
	w.Arm(1, Trigger{Filter: Filter{Name: "fsync"}, Previous: "rename", Nth: 2}, nil)
	var selected []string
	for _, number := range []string{"00a1", "17"} {
		w.Started()
		tmp, snap := "d/"+number+".tmp", "d/s"+number[len(number)-1:]+".snap"
		for _, c := range []Call{
			{Name: "write", File: tmp},
			{Name: "write", File: tmp, Part: true},
			{Name: "fsync", File: tmp},
			{Name: "rename", File: tmp, To: snap},
			{Name: "fsync", File: snap},
		} {
			if triggers, _ := w.observe(c, 7); triggers != nil {
				selected = append(selected, c.File)
			}
		}
	}
	if !slices.Equal(selected, []string{"d/s7.snap"}) {
		t.Errorf("the trigger selected calls on %v", selected)
	}
	all := w.Tallies()
	for _, k := range []Kind{
		{2, "write", "d/*.tmp", "", "none"},
		{2, "rename", "d/*.tmp", "d/s*.snap", "fsync"},
		{1, "fsync", "d/s*.snap", "", "rename"},
	} {
		if len(all) != 8 || !slices.ContainsFunc(all, func(t Tally) bool { return t.Kind == k && t.Count == 1 }) {
			t.Errorf("%+v is not once among 8 kinds: %+v", k, all)
		}
	}
}

func TestTriggerSelectsCallsByWhatPrecedesThemAndByWhetherTheyCanTear(t *testing.T) {
	calls := []Call{
		0: {Name: "rename", File: "d/new", To: "d/manifest"},
		1: {Name: "fsync", File: "d"},
		2: {Name: "unlink", File: "d/log"},
		3: {Name: "fsync", File: "d"},
		4: {Name: "fsync", File: "d"},
		5: {Name: "write", File: "d/table"},
		6: {Name: "write", File: "d/table", tearable: true},
	}
	for _, tt := range []struct {
		trigger Trigger
		want    int
	}{
		{Trigger{Filter: Filter{Name: "fsync"}, Previous: "rename"}, 1},
		{Trigger{Filter: Filter{Name: "fsync"}, Previous: "unlink"}, 3},
		{Trigger{Filter: Filter{Name: "fsync"}, Previous: "fsync"}, 3}, // as in the findings of older crashtests
		{Trigger{Filter: Filter{Name: "write"}}, 5},
		{Trigger{Filter: Filter{Name: "write"}, Tearable: true}, 6},
	} {
		var w Watcher
		tt.trigger.Nth = 1
		w.Arm(1, tt.trigger, nil)
		got := slices.IndexFunc(calls, func(c Call) bool {
			selected, _ := w.observe(c, 7)
			return selected != nil
		})
		if got != tt.want {
			t.Errorf("%+v selects call %d, want %d", tt.trigger, got, tt.want)
		}
	}
}

// A tally stores a limited number of call times, with a minimum gap between them.
func TestNumberOfStoredCallTimestampsIsBounded(t *testing.T) {
	var tally Tally
	for at := int64(0); at < 100*minRepeatGapNanos; at += minRepeatGapNanos / 5 {
		tally.add(Call{}, at)
	}
	if n := len(tally.Again); n != maxRepeatSamples || tally.Again[0] != minRepeatGapNanos ||
		tally.Again[n-1] != maxRepeatSamples*minRepeatGapNanos {
		t.Errorf("later calls %v, want %d that are %d ns apart", tally.Again, maxRepeatSamples, minRepeatGapNanos)
	}
}

func FuzzAMaskedPathMatchesItself(f *testing.F) {
	for _, file := range []string{"wal/0000a1-00ff.wal", "temp-12.rdb", `a[1]*\?`, "db"} {
		f.Add(file)
	}
	f.Fuzz(func(t *testing.T, file string) {
		if file = path.Clean(file); !MatchGlob(maskPath(file), file) {
			t.Errorf("%q does not match %q", maskPath(file), file)
		}
	})
}

// If the kernel splits a write into several requests, the trigger blocks all of them but fires only once.
func TestFaultTriggerFiresOnceForAWriteThatTheKernelSplits(t *testing.T) {
	var w Watcher
	fired, held := 0, 0
	w.Arm(1, Trigger{Nth: 1}, func(Call) { fired++ })
	for _, part := range []bool{false, true, true} {
		c := Call{Name: "write", File: "db", Part: part}
		selected, _ := w.observe(c, 7)
		for _, trigger := range selected {
			held++
			trigger.fireOnce(c)
		}
	}
	if fired != 1 || held != 3 {
		t.Errorf("fired %d times and held %d requests, want 1 and 3", fired, held)
	}
}
