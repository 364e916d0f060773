package cgroup

import (
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"brownout/internal/sys/proc"
)

func TestLimitChangesByOtherProgramsAreDetected(t *testing.T) {
	g := testGroup(t, testHost(t))
	before, own := g.Settings("cpu")
	if len(before) == 0 {
		t.Fatal("no settings of the cpu controller")
	}
	if err := g.SetCPUQuota(50, 100*time.Millisecond); err != nil {
		t.Fatal(err)
	}
	set, now := g.Settings("cpu")
	if now == own {
		t.Error("a change of our own was not counted")
	}
	dir, version, err := g.Dir("cpu")
	if err != nil {
		t.Fatal(err)
	}
	file, value := "cpu.cfs_quota_us", "-1"
	if version == 2 {
		file, value = "cpu.max", "max"
	}
	if err := write(filepath.Join(dir, file), value); err != nil {
		t.Fatal(err)
	}
	if got, same := g.Settings("cpu"); same != now || got[file] == set[file] {
		t.Errorf("%s is %q after somebody else changed it, %q before; %d changes of our own, %d before", file,
			got[file], set[file], same, now)
	}
}

func TestThreadIsNotListedAfterLeavingTheCgroup(t *testing.T) {
	g := testGroup(t, testHost(t))
	cmd, _ := startHelper(t, g, "spin")
	pid := cmd.Process.Pid
	all, err := proc.Threads(pid)
	if err != nil {
		t.Fatal(err)
	}
	inside, ok := g.Threads("cpu")
	dir := g.v1Path("cpu")
	if ok != (dir != "") {
		t.Fatalf("ok = %v, directory %q", ok, dir)
	}
	if !ok {
		t.Skip("this host's cpu controller belongs to cgroup v2")
	}
	for _, tid := range all {
		if !slices.Contains(inside, tid) {
			t.Errorf("thread %d of %v is not among %v", tid, all, inside)
		}
	}
	tid := all[len(all)-1]
	if tid == pid {
		t.Skip("it has one thread")
	}
	if err := write(filepath.Join(filepath.Dir(dir), "tasks"), strconv.Itoa(tid)); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = write(filepath.Join(dir, "tasks"), strconv.Itoa(tid)) }()
	if inside, _ := g.Threads("cpu"); slices.Contains(inside, tid) || !slices.Contains(inside, pid) {
		t.Errorf("after thread %d left: %v", tid, inside)
	}
}
