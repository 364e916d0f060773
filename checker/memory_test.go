package checker

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestSearchMayUseHalfOfTheMemoryLeftByHostUlimitAndCgroup(t *testing.T) {
	machine := map[string]string{
		"proc/meminfo":     "MemTotal: 9000000 kB\nMemAvailable:    8388608 kB\n",
		"proc/self/limits": "Limit                     Soft Limit           Hard Limit           Units     \nMax address space         unlimited            unlimited            bytes     \n",
		"proc/self/statm":  "1000 100 10 1 0 1 0\n",
	}
	for _, tt := range []struct {
		name string
		with map[string]string
		want int64 // the expected allowance, in MB
		why  string
	}{
		{"plenty of free memory", nil, 2048, ""},
		{"little free memory", map[string]string{"proc/meminfo": "MemAvailable: 1048576 kB\n"}, 512, "free memory"},
		{"ulimit -v", map[string]string{"proc/self/limits": "Max address space 3221225472 3221225472 bytes\n", "proc/self/statm": "262144 9 9\n"}, 1024, "ulimit"},
		{"cgroup v2 limit on a parent cgroup", map[string]string{
			"proc/self/cgroup":             "0::/a/b\n",
			"proc/self/mountinfo":          "30 23 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n",
			"sys/fs/cgroup/a/b/memory.max": "max\n", "sys/fs/cgroup/a/b/memory.current": "1\n",
			"sys/fs/cgroup/a/memory.max": "1073741824\n", "sys/fs/cgroup/a/memory.current": "536870912\n",
			"sys/fs/cgroup/a/memory.stat": "anon 5\ninactive_file 268435456\n",
		}, 384, "cgroup"},
		{"cgroup v1 limit", map[string]string{
			"proc/self/cgroup":                               "5:cpu,cpuacct:/x\n4:memory:/job\n0::/\n",
			"proc/self/mountinfo":                            "30 23 0:26 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n31 23 0:27 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes":     "9223372036854771712\n",
			"sys/fs/cgroup/memory/job/memory.limit_in_bytes": "1073741824\n",
			"sys/fs/cgroup/memory/job/memory.usage_in_bytes": "0\n",
		}, 512, "cgroup"},
		{"container that mounts only its own cgroup", map[string]string{
			"proc/self/cgroup":         "0::/docker/1\n",
			"proc/self/mountinfo":      "30 23 0:26 /docker/1 /sys/fs/cgroup ro - cgroup2 cgroup2 rw\n",
			"sys/fs/cgroup/memory.max": "209715200\n", "sys/fs/cgroup/memory.current": "0\n",
		}, 100, "cgroup"},
		{"usage exceeds the address space limit", map[string]string{"proc/self/limits": "Max address space 4096 4096 bytes\n", "proc/self/statm": "262144 9 9\n"}, 0, "ulimit"},
	} {
		root := fstest.MapFS{}
		for _, files := range []map[string]string{machine, tt.with} {
			for name, text := range files {
				root[name] = &fstest.MapFile{Data: []byte(text)}
			}
		}
		got := searchMemoryAllowance(root)
		if got.bytes>>20 != tt.want || !strings.Contains(got.limitedBy, tt.why) {
			t.Errorf("%s: %v, as %q; want %d MB, as %q", tt.name, got, got.limitedBy, tt.want, tt.why)
		}
	}
	if got := searchMemoryAllowance(fstest.MapFS{}); got.bytes != maxSearchMemoryBytes {
		t.Errorf("where no kernel says: %v", got)
	}
}
