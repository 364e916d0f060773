package cgroup

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
	"time"
)

func TestCPUQuotaOfAncestorCgroupIsFoundOnV1AndV2(t *testing.T) {
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text + "\n")} }
	for _, tt := range []struct {
		mount, own string
		files      fstest.MapFS
	}{
		{"cgroup cgroup rw,cpu,cpuacct", "1:cpu,cpuacct:/pod/job/step\n0::/", fstest.MapFS{
			"job/cpu.cfs_quota_us": file("50000"), "job/cpu.cfs_period_us": file("100000"),
			"job/cpu.stat": file("nr_throttled 3\nthrottled_time 2000000"),
		}},
		{"cgroup2 cgroup2 rw", "0::/pod/job/step", fstest.MapFS{
			"job/cpu.max": file("50000 100000"), "job/step/cpu.max": file("max 100000"),
			"job/cpu.stat": file("nr_throttled 3\nthrottled_usec 2000"), "other/cpu.max": file("1000 100000"),
		}},
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, tt.files); err != nil {
			t.Fatal(err)
		}
		got := findAncestorQuotas("1 1 0:1 /pod "+dir+" rw - "+tt.mount, tt.own)
		if len(got) != 1 || got[0].Dir != filepath.Join(dir, "job") || got[0].Quota.Percent() != 50 {
			t.Fatalf("%s: %v, want half a CPU on job", tt.mount, got)
		}
		if sum, periods := got[0].ThrottledTime(); sum != 2*time.Millisecond || periods != 300*time.Millisecond {
			t.Errorf("%s: throttled for %v in %v", tt.mount, sum, periods)
		}
	}
}
