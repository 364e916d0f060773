package cgroup

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"brownout/internal/sys/proc"
)

// fullShare is the share of its limit from which a cgroup's memory counts as full. Reclaim keeps it just below the
// limit.
const fullShare = 0.9

// An AncestorMemoryLimit is a memory limit that applies to brownout itself, such as that of a container or a CI job. It
// is set on this process's cgroup or on an ancestor.
type AncestorMemoryLimit struct {
	Dir   string
	Bytes float64
}

func (l AncestorMemoryLimit) String() string {
	return fmt.Sprintf("an outer memory limit of %.0f MiB (%s)", l.Bytes/(1<<20), l.Dir)
}

// AncestorMemoryLimits returns the limits that apply to this process and that it can read, the innermost first.
func AncestorMemoryLimits() (limits []AncestorMemoryLimit) {
	host, err := Discover()
	if err != nil {
		return nil
	}

	for _, h := range host.hierarchies {
		for dir := h.dirOf(os.Getpid()); isAtOrBelow(dir, h.dir); dir = filepath.Dir(dir) {
			if bytes := ownMemoryLimit(dir); !math.IsInf(bytes, 1) {
				limits = append(limits, AncestorMemoryLimit{Dir: dir, Bytes: bytes})
			}
		}
	}
	return limits
}

// ownMemoryLimit returns the lowest memory limit that is set on the cgroup at dir, or +Inf.
func ownMemoryLimit(dir string) float64 {
	lowest := math.Inf(1)
	for _, file := range []string{"memory.limit_in_bytes", "memory.max", "memory.high"} {
		lowest = min(lowest, numberSize(readValue(filepath.Join(dir, file))))
	}
	return lowest
}

func isMemoryFull(dir string) bool {
	used, err := readInt(filepath.Join(dir, "memory.current"))
	if err != nil {
		used, _ = readInt(filepath.Join(dir, "memory.usage_in_bytes"))
	}
	return float64(used) >= fullShare*ownMemoryLimit(dir)
}

// A MemoryStall is a reading of the waits for memory under an [AncestorMemoryLimit].
type MemoryStall struct {
	Total          time.Duration // cumulative time in which some task waited for memory (PSI); 0 without PSI
	IsFull         bool          // the cgroup is at the limit
	IsInnerAtLimit bool          // so is a cgroup below it at a limit of its own, such as a node under a memory fault
}

// ReadStall reads the waits for memory. v1 has no figure for one cgroup, so that of the host stands in.
func (l AncestorMemoryLimit) ReadStall() MemoryStall {
	pressure, err := proc.ReadPressure(filepath.Join(l.Dir, "memory.pressure"))
	if err != nil {
		pressure, _ = proc.ReadPressure("/proc/pressure/memory")
	}

	stall := MemoryStall{Total: pressure.Some.Total, IsFull: isMemoryFull(l.Dir)}
	if stall.IsFull {
		stall.IsInnerAtLimit = slices.ContainsFunc(subtreeDirs(l.Dir), func(dir string) bool {
			return ownMemoryLimit(dir) < l.Bytes && isMemoryFull(dir)
		})
	}
	return stall
}

// Since returns for how long the limit stalled its cgroup after an earlier reading. Waits that an inner limit explains
// do not count.
func (s MemoryStall) Since(earlier MemoryStall) time.Duration {
	if !s.IsFull || s.IsInnerAtLimit || earlier.IsInnerAtLimit {
		return 0
	}
	return s.Total - earlier.Total
}
