package cgroup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"brownout/internal/sys/proc"
	"brownout/internal/sys/unsupported"
)

// A Memory holds a group's memory usage and the counts of its memory limit events.
type Memory struct {
	Usage int64 // total usage in bytes, including the page cache
	Anon  int64 // bytes of anonymous memory, which only swapping can reclaim
	File  int64 // bytes of reclaimable page cache, which leaves out shared memory and tmpfs
	// Hits is the number of times that the usage has reached the limit.
	Hits     uint64
	OOMKills uint64
	UnderOOM bool // true if a task is currently waiting for memory; set only on v1
}

// NoMemoryLimit is the value of a memory limit that means unlimited.
const NoMemoryLimit = int64(-1)

// memoryDir returns the group's directory for the memory controller, and the cgroup version.
func (g *Group) memoryDir() (dir string, version int, err error) { return g.Dir("memory") }

// Memory reads the group's memory usage and limit events. [Memory.Hits] is memory.failcnt on v1, and the sum of the max
// and high events on v2.
func (g *Group) Memory() (Memory, error) {
	dir, version, err := g.memoryDir()
	if err != nil {
		return Memory{}, err
	}
	var m Memory
	used := "memory.usage_in_bytes"
	anon := "total_rss"
	file := "total_cache"
	shared := "total_shmem"
	if version == 2 {
		used = "memory.current"
		anon = "anon"
		file = "file"
		shared = "shmem"
	}
	if m.Usage, err = readInt(filepath.Join(dir, used)); err != nil {
		return m, fmt.Errorf("read memory of group %s: %w", g.name, err)
	}
	kv, err := readFlatFile(nil, filepath.Join(dir, "memory.stat"))
	if err != nil {
		return m, fmt.Errorf("read memory of group %s: %w", g.name, err)
	}
	m.Anon = int64(kv[anon])
	m.File = max(int64(kv[file])-int64(kv[shared]), 0)
	if version == 2 {
		kv, err = readFlatFile(nil, filepath.Join(dir, "memory.events"))
		m.Hits = kv["max"] + kv["high"]
		m.OOMKills = kv["oom_kill"]
		return m, err
	}
	hits, err := readInt(filepath.Join(dir, "memory.failcnt"))
	if err != nil {
		return m, err
	}
	kv, err = readFlatFile(nil, filepath.Join(dir, "memory.oom_control"))
	m.Hits = uint64(hits)
	m.OOMKills = kv["oom_kill"]
	m.UnderOOM = kv["under_oom"] == 1
	return m, err
}

// SetMemoryLimit limits the group's memory to the given number of bytes and keeps the group from swapping.
// [NoMemoryLimit] removes the limit. If the kernel cannot reclaim enough memory, v1 returns EBUSY and v2 kills
// processes. The limit never exceeds that of the [Baseline].
func (g *Group) SetMemoryLimit(bytes int64) error {
	defer g.beginChange()()
	if g.baseMemory > 0 && (bytes == NoMemoryLimit || bytes > g.baseMemory) {
		bytes = g.baseMemory
	}
	dir, version, err := g.memoryDir()
	if err != nil {
		return err
	}
	if version == 2 {
		err = setMemoryLimitV2(dir, bytes)
	} else {
		err = setMemoryLimitV1(dir, bytes)
	}
	if err != nil {
		return fmt.Errorf("limit memory of group %s to %d bytes: %w", g.name, bytes, err)
	}
	got, err := g.MemoryLimit()
	if err != nil {
		return err
	}
	if page := int64(os.Getpagesize()); got/page != bytes/page {
		return fmt.Errorf("limit memory of group %s to %d bytes: read back %d", g.name, bytes, got)
	}
	return nil
}

func setMemoryLimitV2(dir string, bytes int64) error {
	value := strconv.FormatInt(bytes, 10)
	swap := "0"
	if bytes == NoMemoryLimit {
		value = "max"
		swap = "max"
	}
	if err := write(filepath.Join(dir, "memory.swap.max"), swap); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return write(filepath.Join(dir, "memory.max"), value)
}

// setMemoryLimitV1 sets a v1 memory limit, and keeps the group out of swap by setting its swappiness to 0. A combined
// memory and swap limit would also prevent swapping, but its counter is charged first, and since Linux 6.14 it does not
// count failed charges.
func setMemoryLimitV1(dir string, bytes int64) error {
	swappiness := []byte("0")
	if bytes == NoMemoryLimit {
		var err error
		if swappiness, err = proc.ReadFile(filepath.Join(filepath.Dir(dir), "memory.swappiness")); err != nil {
			return err
		}
	}
	if err := write(filepath.Join(dir, "memory.swappiness"), strings.TrimSpace(string(swappiness))); err != nil &&
		!errors.Is(err, os.ErrNotExist) {
		return err
	}
	return write(filepath.Join(dir, "memory.limit_in_bytes"), strconv.FormatInt(bytes, 10))
}

// MemoryLimit reads the group's own limit, or [NoMemoryLimit].
func (g *Group) MemoryLimit() (int64, error) { return g.memoryLimit(nil) }

func (g *Group) memoryLimit(files *proc.Reader) (int64, error) {
	dir, version, err := g.memoryDir()
	if err != nil {
		return 0, err
	}
	if version == 2 {
		b, err := files.Read(dir + "/memory.max")
		if err != nil {
			return 0, err
		}
		if string(b) == "max\n" {
			return NoMemoryLimit, nil
		}
		return readIntWith(files, dir+"/memory.max")
	}
	n, err := readIntWith(files, dir+"/memory.limit_in_bytes")
	if n >= unlimitedMemoryThreshold {
		n = NoMemoryLimit
	}
	return n, err
}

// SetOOMPause sets whether processes that reach the memory limit wait instead of being killed. It requires cgroup v1.
func (g *Group) SetOOMPause(on bool) error {
	dir, version, err := g.memoryDir()
	if err != nil {
		return err
	}
	if version == 2 {
		return &unsupported.Error{
			What: "OOM pause", Why: "cgroup v2 has no memory.oom_control",
			Cure: "use memory.high, which makes processes sleep when they allocate",
		}
	}
	value := "0"
	if on {
		value = "1"
	}
	if err := write(filepath.Join(dir, "memory.oom_control"), value); err != nil {
		return fmt.Errorf("pause group %s when it is out of memory: %w", g.name, err)
	}
	return nil
}

// SetMemoryHigh throttles the group's processes when their memory usage exceeds the given number of bytes.
// [NoMemoryLimit] removes the threshold. It requires cgroup v2.
func (g *Group) SetMemoryHigh(bytes int64) error {
	defer g.beginChange()()
	dir, version, err := g.memoryDir()
	if err != nil {
		return err
	}
	if version == 1 {
		return &unsupported.Error{
			What: "memory.high", Why: "not available on cgroup v1",
			Cure: "use the OOM pause of v1",
		}
	}
	value := strconv.FormatInt(bytes, 10)
	if bytes == NoMemoryLimit {
		value = "max"
	}
	if err := write(filepath.Join(dir, "memory.high"), value); err != nil {
		return fmt.Errorf("set memory.high of group %s: %w", g.name, err)
	}
	return nil
}
