package cgroup

import (
	"maps"
	"testing"
	"time"
)

func TestOnlyAFullJobIsBlamedForMemoryStalls(t *testing.T) {
	type files = map[string]string
	for _, tt := range []struct {
		name  string
		files files
		want  time.Duration
	}{
		{"the job is full", files{"memory.current": "900"}, 2 * time.Millisecond},
		{"the job has headroom", files{"memory.current": "899"}, 0},
		{"v1", files{"memory.usage_in_bytes": "1000"}, 2 * time.Millisecond},
		{
			"a node has headroom at its own limit",
			files{"memory.current": "1000", "n1/memory.max": "500", "n1/memory.current": "400"},
			2 * time.Millisecond,
		},
		{
			"a node is at its own limit",
			files{"memory.current": "1000", "n1/memory.high": "500", "n1/memory.current": "500"},
			0,
		},
	} {
		job := files{
			"memory.max":      "1000",
			"memory.pressure": "some avg10=0.00 avg60=0.00 avg300=0.00 total=3000",
		}
		maps.Copy(job, tt.files)
		limit := AncestorMemoryLimit{Dir: writeCgroupFiles(t, job), Bytes: 1000}

		if got := limit.ReadStall().Since(MemoryStall{Total: time.Millisecond}); got != tt.want {
			t.Errorf("%s: stalled for %v, want %v", tt.name, got, tt.want)
		}
	}
}
