package checker

import (
	"math"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// The available memory is the least of what the host, the ulimit and the cgroup leave.
func TestLinearizationSearchMayUseHalfOfTheAvailableMemory(t *testing.T) {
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

func memoryFiles(files map[string]string) fstest.MapFS {
	root := fstest.MapFS{}
	for name, text := range files {
		root[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return root
}

func TestAvailableMemoryIsTheLowestOfHostProcessAndCgroupLimits(t *testing.T) {
	const mount = "30 23 0:26 / /cg rw - cgroup2 cgroup2 rw\n"
	for _, tt := range []struct {
		name  string
		files map[string]string
		want  memoryAllowance
	}{
		{"no limit", nil, memoryAllowance{math.MaxInt64, ""}},
		{
			"of two equal limits, the first is named",
			map[string]string{"proc/meminfo": "MemAvailable: 1 kB\n", "proc/self/limits": "Max address space 1024\n"},
			memoryAllowance{1024, "the free memory"},
		},
		{
			"usage exceeds the limit",
			map[string]string{"proc/self/mountinfo": mount, "cg/memory.max": "5\n", "cg/memory.current": "9\n"},
			memoryAllowance{0, "what the cgroup memory limit leaves"},
		},
		{
			"file above the mount point is not a limit",
			map[string]string{"proc/self/cgroup": "0::/a\n", "proc/self/mountinfo": mount, "memory.max": "5\n"},
			memoryAllowance{math.MaxInt64, ""},
		},
		{
			"cgroup lies outside the cgroup namespace",
			map[string]string{"proc/self/cgroup": "0::/..\n", "proc/self/mountinfo": mount},
			memoryAllowance{math.MaxInt64, ""},
		},
	} {
		if got := availableMemory(memoryFiles(tt.files)); got != tt.want {
			t.Errorf("%s: got %#v, want %#v", tt.name, got, tt.want)
		}
	}
}

// The message names the host's free memory only if that lowers the limit below the default.
func TestMemoryLimitMessageNamesItsCause(t *testing.T) {
	for meminfo, want := range map[string]string{
		"MemAvailable: 4194304 kB\n": "limit 2048 MB",
		"MemAvailable: 4194303 kB\n": "limit 2047 MB, half of the free memory",
	} {
		if got := searchMemoryAllowance(memoryFiles(map[string]string{"proc/meminfo": meminfo})).String(); got != want {
			t.Errorf("%q: got %q, want %q", meminfo, got, want)
		}
	}
}

func TestNumberIsParsedAfterItsFieldNameInAProcFile(t *testing.T) {
	for _, tt := range []struct {
		text string
		want int64
		ok   bool
	}{
		{"total_size 1\nsize 23 kB\nsize 4\n", 23, true},
		{"size\nsize 4\n", 4, true},
		{"size 18446744073709551615\n", math.MaxInt64 / 2, true}, // capped, so that sums cannot overflow
		{"size max\n", 0, false},
		{"other 1\n", 0, false},
	} {
		if got, ok := parseNumberAfter(tt.text, "size"); got != tt.want || ok != tt.ok {
			t.Errorf("%q: got %d, %t, want %d, %t", tt.text, got, ok, tt.want, tt.ok)
		}
	}
}

func TestMemoryCgroupsAreTheMountsWithAMemoryController(t *testing.T) {
	const cgroups = "malformed\n4:blkio,memory:/job/one:1\n3:cpu:/other\n0::/unified\n"
	v1 := func(dir string) []memoryCgroup {
		return []memoryCgroup{{"cg", dir, "memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file"}}
	}
	for _, tt := range []struct {
		name, mount string
		want        []memoryCgroup
	}{
		{
			"cgroup v2", "1 1 0:1 / /cg - cgroup2 none rw",
			[]memoryCgroup{{"cg", "cg/unified", "memory.max", "memory.current", "inactive_file"}},
		},
		{"cgroup v1", "1 1 0:1 / /cg rw - cgroup none rw,memory", v1("cg/job/one:1")},
		{"mount of a parent cgroup", "1 1 0:1 /job /cg rw - cgroup none memory", v1("cg/one:1")},
		{"mount of an unrelated cgroup", "1 1 0:1 /else /cg rw - cgroup none memory", v1("cg")},
		{"other controller", "1 1 0:1 / /cg rw - cgroup none rw,cpu", nil},
		{"other file system", "1 1 0:1 / /cg rw - tmpfs none rw,memory", nil},
		{"no mount point", "1 1 0:1 / - cgroup2 none rw", nil},
		{"no options", "1 1 0:1 / /cg rw - cgroup2 none", nil},
	} {
		root := memoryFiles(map[string]string{"proc/self/cgroup": cgroups, "proc/self/mountinfo": tt.mount + "\n"})
		if got := memoryCgroups(root); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestConfiguredMemoryLimitOverridesTheDefault(t *testing.T) {
	if got := (Options{Memory: 1}).memoryLimit(); got != (memoryAllowance{bytes: 1}) {
		t.Errorf("limit of 1 byte: got %#v", got)
	}
	if got := (Options{}).memoryLimit(); got.bytes != maxSearchMemoryBytes && got.limitedBy == "" {
		t.Errorf("no limit: got %#v, want the default or a limit of the host", got)
	}
}

func TestGoMemoryLimitIsLeftUnchangedIfGOMEMLIMITIsSet(t *testing.T) {
	const before = 1 << 60
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(before))
	t.Setenv("GOMEMLIMIT", "1TiB")
	LimitMemory()
	if got := debug.SetMemoryLimit(-1); got != before {
		t.Errorf("with GOMEMLIMIT: limit = %d, want it unchanged", got)
	}
	t.Setenv("GOMEMLIMIT", "")
	LimitMemory()
	hostHasLimit := availableMemory(os.DirFS("/")).limitedBy != ""
	if got := debug.SetMemoryLimit(-1); (got < before) != hostHasLimit {
		t.Errorf("without GOMEMLIMIT: limit = %d, want it lowered = %t", got, hostHasLimit)
	}
}
