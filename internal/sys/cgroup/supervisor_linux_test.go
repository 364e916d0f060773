package cgroup

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyALimitBelowTheTopKeepsTheSupervisorInPlace(t *testing.T) {
	for _, tt := range []struct {
		file, value string
		isLimit     bool
	}{
		{"slice/job/cpu.max", "max 100000", false},
		{"slice/job/cpu.max", "50000 100000", true},
		{"slice/cpu.cfs_quota_us", "-1", false},
		{"slice/memory.max", "1048576", true},
		{"slice/cpuset.cpus", "\n", false},
		{"memory.max", "1048576", false},
	} {
		top := t.TempDir()
		own := filepath.Join(top, "slice/job")
		if os.MkdirAll(own, 0o755) != nil || os.WriteFile(filepath.Join(top, tt.file), []byte(tt.value), 0o644) != nil {
			t.Fatal("cannot write", tt.file)
		}
		if got := findLimit(own, top); (got != "") != tt.isLimit {
			t.Errorf("%+v: found %q", tt, got)
		}
	}
}
