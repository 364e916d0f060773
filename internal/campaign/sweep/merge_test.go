package sweep

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// writeShard simulates one shard of a sweep on a host and stores it in folder/name. slower multiplies the host's median
// put latency.
func writeShard(t *testing.T, folder, name, more string, shard Shard, host string, slower float64) {
	t.Helper()
	d, err := loadDesign(t, more, shard)
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(folder, name)
	s, err := Open(dir, State{Name: d.Sweep.Name, Hash: d.Sweep.Hash, Version: "v1", Shard: shard}, d.Sweep.Source)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for _, v := range (fakeStore{noise: 0.02, slowdown: constantSlowdown(2)}).runSweep(t, d) {
		v.Host = host
		for _, p := range v.Phases {
			put := p.Ops["put"]
			put.Response.P50 = int64(float64(put.Response.P50) * slower)
			p.Ops["put"] = put
		}
		run := filepath.Join(dir, RunsDir, v.name())
		if err := os.MkdirAll(run, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := writeJSON(filepath.Join(run, TrialsFile), []Trial{v}); err != nil {
			t.Fatal(err)
		}
	}
}

// Results from different hosts can be merged only for a metric that is relative to each host's baseline.
func TestMergeRejectsAbsoluteMetricsFromDifferentHosts(t *testing.T) {
	const absolute, relative = varyThreeDelays + "repeats: 4\nuntil: p50(put) ±50%\n", varyThreeDelays +
		"repeats: 4\nuntil: p50(put) / baseline ±50%\n"
	for _, tt := range []struct {
		name, more string
		second     string  // host of the second shard
		slower     float64 // latency of the second host, as a multiple of the first host's
		err        string
		how        string
	}{
		{"one host", absolute, "a", 1, "", ""},
		{"ratios of two hosts", relative, "b", 3, "", "2 hosts; p50(put) in baseline is "},
		{"absolute values of two hosts", absolute, "b", 3, "only its ratio to each host's baseline", "times the first)"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			writeShard(t, dir, "1", tt.more, Shard{Index: 1, Count: 2}, "a", 1)
			writeShard(t, dir, "2", tt.more, Shard{Index: 2, Count: 2}, tt.second, tt.slower)
			d, trials, notes, err := Merge([]string{dir})
			if err != nil || len(trials) != 16 || notes != nil {
				t.Fatalf("%d visits, %v; want 16", len(trials), err)
			}
			how, err := d.CheckHostsComparable(trials)
			if (err == nil) != (tt.err == "") || (err != nil && !strings.Contains(err.Error(), tt.err)) ||
				!strings.Contains(how, tt.how) || (how == "") != (tt.how == "") {
				t.Errorf("%q, %v; want %q, %q", how, err, tt.how, tt.err)
			}
		})
	}
}

func TestMergeReportsMissingShards(t *testing.T) {
	dir := t.TempDir()
	writeShard(t, dir, "1", varyThreeDelays, Shard{Index: 1, Count: 3}, "a", 1)
	writeShard(t, dir, "3", varyThreeDelays, Shard{Index: 3, Count: 3}, "a", 1)
	if d, _, notes, err := Merge([]string{filepath.Join(dir, "1"), filepath.Join(dir, "3")}); err != nil || !d.LacksShards ||
		strings.Join(notes, "") != "shard 2 of 3 is missing" {
		t.Errorf("%q, %v", notes, err)
	}
	if _, _, _, err := Merge([]string{t.TempDir()}); err == nil || !strings.Contains(err.Error(), "not a sweep") {
		t.Errorf("an empty folder: %v", err)
	}
}

func TestMergeRefusesADirectoryThatItWouldHaveToLeaveOut(t *testing.T) {
	for _, tt := range []struct {
		source string
		shard  Shard
		want   string
	}{
		{varyThreeDelays + "repeats: 1\n", Shard{}, "its file or its flags, such as --set, differ"},
		{varyThreeDelays, Shard{Index: 1, Count: 3}, "it is shard 1/3, but the others belong to a split into 2"},
		{varyThreeDelays, Shard{Index: 2, Count: 2}, "shard 2/2 was already read from"},
	} {
		dir := t.TempDir()
		writeShard(t, dir, "1", varyThreeDelays, Shard{Index: 1, Count: 2}, "a", 1)
		writeShard(t, dir, "2", varyThreeDelays, Shard{Index: 2, Count: 2}, "a", 1)
		writeShard(t, dir, "odd", tt.source, tt.shard, "a", 1)
		if _, _, _, err := Merge([]string{dir}); err == nil || !strings.Contains(err.Error(), "odd cannot be merged: "+tt.want) {
			t.Errorf("%v, want %q", err, tt.want)
		}
	}
}
