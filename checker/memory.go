package checker

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"
)

// maxSearchMemoryBytes is the default memory limit of a search on a host with plenty of memory.
const maxSearchMemoryBytes = 2 << 30

// A memoryAllowance is an amount of memory, with a description of the limit that it results from.
type memoryAllowance struct {
	bytes     int64
	limitedBy string
}

// searchMemoryAllowance returns half of the memory that the kernel reports as available to this process, but at most
// [maxSearchMemoryBytes]. The other half is left for the garbage collector and for other processes. If the kernel
// reports no limit, the result is maxSearchMemoryBytes.
func searchMemoryAllowance(root fs.FS) memoryAllowance {
	if r := availableMemory(root); r.bytes/2 < maxSearchMemoryBytes {
		return memoryAllowance{r.bytes / 2, r.limitedBy}
	}
	return memoryAllowance{maxSearchMemoryBytes, ""}
}

// LimitMemory sets the GC's soft memory limit near the available memory. Otherwise the heap can grow to twice its live
// size and cause an OOM kill. A limit from the environment is kept.
func LimitMemory() {
	if r := availableMemory(os.DirFS("/")); r.limitedBy != "" && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(r.bytes / 10 * 9)
	}
}

// availableMemory returns how much more memory this process can allocate. It takes the minimum of the host's available
// memory, the address space limit and the cgroup limits.
func availableMemory(root fs.FS) memoryAllowance {
	r := memoryAllowance{math.MaxInt64, ""}
	lowerTo := func(free int64, why string) {
		free = max(free, 0)
		if free < r.bytes {
			r = memoryAllowance{free, why}
		}
	}
	if free, ok := parseNumberAfter(readFileOrEmpty(root, "proc/meminfo"), "MemAvailable:"); ok {
		lowerTo(free<<10, "the free memory")
	}
	if limitBytes, ok := parseNumberAfter(readFileOrEmpty(root, "proc/self/limits"), "Max address space"); ok {
		pages, _ := parseNumberAfter(readFileOrEmpty(root, "proc/self/statm"), "")
		lowerTo(limitBytes-pages*int64(os.Getpagesize()), "what the address space limit (ulimit -v) leaves")
	}
	for _, g := range memoryCgroups(root) {
		for dir := g.dir; ; dir = path.Dir(dir) {
			if limitBytes, ok := parseNumberAfter(readFileOrEmpty(root, path.Join(dir, g.limitFile)), ""); ok {
				used, _ := parseNumberAfter(readFileOrEmpty(root, path.Join(dir, g.usageFile)), "")
				cached, _ := parseNumberAfter(readFileOrEmpty(root, path.Join(dir, "memory.stat")), g.cacheStatName)
				lowerTo(limitBytes-used+cached, "what the cgroup memory limit leaves")
			}
			if len(dir) <= len(g.mountPoint) {
				break
			}
		}
	}
	return r
}

func readFileOrEmpty(root fs.FS, name string) string {
	b, err := fs.ReadFile(root, name)
	if err != nil {
		return "" // this kernel has no such file, or the process may not read it
	}
	return string(b)
}

// parseNumberAfter returns the number that follows name at the start of a line. It returns false if there is no such
// number, for example if the value is "max" or "unlimited".
func parseNumberAfter(text, name string) (int64, bool) {
	for line := range strings.Lines(text) {
		rest, ok := strings.CutPrefix(line, name)
		if !ok {
			continue
		}
		if f := strings.Fields(rest); len(f) > 0 {
			n, err := strconv.ParseUint(f[0], 10, 64)
			return int64(min(n, math.MaxInt64/2)), err == nil
		}
	}
	return 0, false
}

// A memoryCgroup locates the files in which one cgroup hierarchy reports this process's memory limit and usage.
type memoryCgroup struct {
	mountPoint, dir                     string // the hierarchy's mount point, and the directory of this process's cgroup
	limitFile, usageFile, cacheStatName string
}

// memoryCgroups returns the mounted cgroup v1 and v2 hierarchies that can limit memory.
func memoryCgroups(root fs.FS) (out []memoryCgroup) {
	ownPath := map[bool]string{} // this process's cgroup path: key true for cgroup v2, false for v1
	for line := range strings.Lines(readFileOrEmpty(root, "proc/self/cgroup")) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) == 3 && (f[1] == "" || strings.Contains(","+f[1]+",", ",memory,")) {
			ownPath[f[1] == ""] = f[2]
		}
	}
	for line := range strings.Lines(readFileOrEmpty(root, "proc/self/mountinfo")) {
		before, after, _ := strings.Cut(line, " - ")
		f := strings.Fields(before)
		kind := strings.Fields(after)
		if len(f) < 5 || len(kind) < 3 {
			continue
		}
		g := memoryCgroup{
			mountPoint: strings.TrimPrefix(f[4], "/"), limitFile: "memory.max",
			usageFile: "memory.current", cacheStatName: "inactive_file",
		}
		switch {
		case kind[0] == "cgroup2":
		case kind[0] == "cgroup" && strings.Contains(","+kind[2]+",", ",memory,"):
			g.limitFile = "memory.limit_in_bytes"
			g.usageFile = "memory.usage_in_bytes"
			g.cacheStatName = "total_inactive_file"
		default:
			continue
		}
		below, inside := strings.CutPrefix(ownPath[kind[0] == "cgroup2"], strings.TrimSuffix(f[3], "/"))
		if !inside { // a container mounts only its own cgroup
			below = ""
		}
		g.dir = path.Join(g.mountPoint, below)
		out = append(out, g)
	}
	return out
}

// memoryLimit returns the memory limit of a check.
func (o Options) memoryLimit() memoryAllowance {
	if o.Memory > 0 {
		return memoryAllowance{o.Memory, ""}
	}
	return searchMemoryAllowance(os.DirFS("/"))
}

func (a memoryAllowance) String() string {
	s := fmt.Sprintf("limit %d MB", a.bytes>>20)
	if a.limitedBy != "" {
		s += ", half of " + a.limitedBy
	}
	return s
}
