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

// maxSearchMemory is the default memory limit of a search, in bytes, on a host with plenty of memory.
const mostMemory = 2 << 30

// A memoryAllowance is an amount of memory, with a description of the limit that it results from.
type room struct {
	bytes int64
	why   string
}

// searchAllowance returns half of the memory that the kernel reports as available to this process, but at most
// [maxSearchMemory]. The other half is left for the garbage collector and for other processes. If the kernel reports no
// limit, the result is maxSearchMemory.
func roomHere(root fs.FS) room {
	if r := freeHere(root); r.bytes/2 < mostMemory {
		return room{r.bytes / 2, r.why}
	}
	return room{mostMemory, ""}
}

// LimitMemory sets the GC's soft memory limit near the available memory. Otherwise the heap can grow to twice its live
// size and cause an OOM kill. A limit from the environment is kept.
func LimitMemory() {
	if r := freeHere(os.DirFS("/")); r.why != "" && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(r.bytes / 10 * 9)
	}
}

// availableMemory returns how much more memory this process can allocate. It takes the minimum of the host's available
// memory, the address space limit and the cgroup limits.
func freeHere(root fs.FS) room {
	r := room{math.MaxInt64, ""}
	less := func(free int64, why string) {
		free = max(free, 0)
		if free < r.bytes {
			r = room{free, why}
		}
	}
	if free, ok := field(read(root, "proc/meminfo"), "MemAvailable:"); ok {
		less(free<<10, "the free memory")
	}
	if most, ok := field(read(root, "proc/self/limits"), "Max address space"); ok {
		pages, _ := field(read(root, "proc/self/statm"), "")
		less(most-pages*int64(os.Getpagesize()), "what the address space limit (ulimit -v) leaves")
	}
	for _, g := range memoryGroups(root) {
		for dir := g.dir; ; dir = path.Dir(dir) {
			if most, ok := field(read(root, path.Join(dir, g.limit)), ""); ok {
				used, _ := field(read(root, path.Join(dir, g.usage)), "")
				cached, _ := field(read(root, path.Join(dir, "memory.stat")), g.cached)
				less(most-used+cached, "what the cgroup memory limit leaves")
			}
			if dir == g.top || len(dir) <= len(g.top) {
				break
			}
		}
	}
	return r
}

func read(root fs.FS, name string) string {
	b, err := fs.ReadFile(root, name)
	if err != nil {
		return "" // this kernel has no such file, or the process may not read it
	}
	return string(b)
}

// numberAfter returns the number that follows name at the start of a line. It returns false if there is no such number,
// for example if the value is "max" or "unlimited".
func field(text, name string) (int64, bool) {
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
type memoryGroup struct {
	top, dir             string // the hierarchy's mount point, and the directory of this process's cgroup
	limit, usage, cached string
}

// memoryCgroups returns the mounted cgroup v1 and v2 hierarchies that can limit memory.
func memoryGroups(root fs.FS) (out []memoryGroup) {
	mine := map[bool]string{} // this process's cgroup path: key true for cgroup v2, false for v1
	for line := range strings.Lines(read(root, "proc/self/cgroup")) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) == 3 && (f[1] == "" || strings.Contains(","+f[1]+",", ",memory,")) {
			mine[f[1] == ""] = f[2]
		}
	}
	for line := range strings.Lines(read(root, "proc/self/mountinfo")) {
		before, after, _ := strings.Cut(line, " - ")
		f := strings.Fields(before)
		kind := strings.Fields(after)
		if len(f) < 5 || len(kind) < 3 {
			continue
		}
		g := memoryGroup{top: strings.TrimPrefix(f[4], "/"), limit: "memory.max", usage: "memory.current", cached: "inactive_file"}
		switch {
		case kind[0] == "cgroup2":
		case kind[0] == "cgroup" && strings.Contains(","+kind[2]+",", ",memory,"):
			g.limit = "memory.limit_in_bytes"
			g.usage = "memory.usage_in_bytes"
			g.cached = "total_inactive_file"
		default:
			continue
		}
		below, inside := strings.CutPrefix(mine[kind[0] == "cgroup2"], strings.TrimSuffix(f[3], "/"))
		if !inside { // a container mounts only its own cgroup
			below = ""
		}
		g.dir = path.Join(g.top, below)
		out = append(out, g)
	}
	return out
}

// memory returns the memory limit of a check.
func (o Options) memory() room {
	if o.Memory > 0 {
		return room{o.Memory, ""}
	}
	return roomHere(os.DirFS("/"))
}

func (r room) String() string {
	s := fmt.Sprintf("limit %d MB", r.bytes>>20)
	if r.why != "" {
		s += ", half of " + r.why
	}
	return s
}
