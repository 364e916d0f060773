package cgroup

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"brownout/internal/sys/proc"
)

// A Stat is the cumulative usage of a group and its descendants. Counters that the host does not provide are zero, and
// the Has field shows which are valid.
type Stat struct {
	Usage, User, System time.Duration // CPU time; the kernel estimates User and System from ticks
	Periods             uint64        // number of CPU quota periods in which a task ran
	Throttled           uint64        // number of CPU quota periods that ended throttled
	// ThrottledTime is the throttled time summed over all CPUs. Divide it by the number of CPUs and the elapsed time to
	// get a fraction.
	ThrottledTime     time.Duration
	MemoryBytes       uint64 // current memory usage, including the page cache
	OOMKills          uint64
	ReadBytes         uint64 // bytes read at the block layer; on v1, the I/O counters exclude writeback
	WriteBytes        uint64
	ReadOps, WriteOps uint64
	// CPU, IO and Memory hold pressure stall information. They require a v2 hierarchy, which hybrid hosts have too, and
	// the boot option psi=1.
	CPU, IO, Memory proc.Pressure
	Has             Has
}

// Has reports which parts of a [Stat] the host provides.
type Has struct{ CPU, Throttling, Memory, IO, Pressure bool }

// Stat reads the group's counters. A missing controller is not an error (see [Has]), but a missing group is.
//
// It reads a dozen small files, which take about 10 µs each. The Stat methods of containerd/cgroups read every file of
// every controller, which is too slow for ten samples per second of each node.
func (g *Group) Stat() (Stat, error) { return g.StatBy(nil) }

// StatBy is like [Group.Stat], but uses the given [proc.Reader], which keeps the files open for frequent polling.
func (g *Group) StatBy(files *proc.Reader) (Stat, error) {
	var s Stat
	if _, err := os.Lstat(g.dirs[0].path); err != nil {
		return Stat{}, fmt.Errorf("read group %s: %w", g.name, err)
	}
	for _, part := range []func(*proc.Reader, *Stat) error{g.statCPU, g.statMemory, g.statIO, g.statPressure} {
		if err := part(files, &s); err != nil && !errors.Is(err, os.ErrNotExist) {
			return Stat{}, fmt.Errorf("read group %s: %w", g.name, err)
		}
	}
	return s, nil
}

// CPUStat is like [Group.Stat], but reads only the counters of CPU time and throttling.
func (g *Group) CPUStat() (Stat, error) {
	var s Stat
	if err := g.statCPU(nil, &s); err != nil && !errors.Is(err, os.ErrNotExist) {
		return Stat{}, fmt.Errorf("read group %s: %w", g.name, err)
	}
	return s, nil
}

func readFlatFile(files *proc.Reader, file string) (map[string]uint64, error) {
	b, err := files.Read(file)
	if err != nil {
		return nil, err
	}
	return parseFlatKeyed(b), nil
}

func (g *Group) statCPU(files *proc.Reader, s *Stat) error {
	const us = time.Microsecond
	if p := g.v2Path(); p != "" { // every v2 group counts CPU usage, even without the cpu controller
		kv, err := readFlatFile(files, p+"/cpu.stat")
		if err != nil {
			return err
		}
		if n, ok := kv["usage_usec"]; ok {
			s.Usage, s.User, s.System = time.Duration(n)*us, time.Duration(kv["user_usec"])*us, time.Duration(kv["system_usec"])*us
			s.Has.CPU = true
		}
		if n, ok := kv["nr_periods"]; ok && g.host.v1Hierarchy("cpu") == nil {
			s.Periods, s.Throttled, s.ThrottledTime = n, kv["nr_throttled"], time.Duration(kv["throttled_usec"])*us
			s.Has.Throttling = true
		}
	}
	if p := g.v1Path("cpuacct"); p != "" {
		n, err := readIntWith(files, p+"/cpuacct.usage")
		if err != nil {
			return err
		}
		// Prefer the v1 counter: it is in nanoseconds, and the v2 counter is in microseconds.
		s.Usage = time.Duration(n)
		s.Has.CPU = true
		if kv, err := readFlatFile(files, p+"/cpuacct.stat"); err == nil {
			s.User, s.System = time.Duration(kv["user"])*proc.Tick, time.Duration(kv["system"])*proc.Tick
		}
	}
	if p := g.v1Path("cpu"); p != "" {
		kv, err := readFlatFile(files, p+"/cpu.stat")
		if err != nil {
			return err
		}
		s.Periods, s.Throttled, s.ThrottledTime = kv["nr_periods"], kv["nr_throttled"], time.Duration(kv["throttled_time"])
		s.Has.Throttling = true
	}
	return nil
}

// CPUUsage reads only the group's CPU time, cheaply enough for hundreds of calls per second.
func (g *Group) CPUUsage() (time.Duration, error) { return g.CPUUsageBy(nil) }

// CPUUsageBy is like [Group.CPUUsage], but uses the given [proc.Reader], which keeps the file open for frequent
// polling.
func (g *Group) CPUUsageBy(files *proc.Reader) (time.Duration, error) {
	if p := g.v1Path("cpuacct"); p != "" {
		n, err := readIntWith(files, p+"/cpuacct.usage")
		return time.Duration(n), err
	}
	p := g.v2Path()
	if p == "" {
		return 0, fmt.Errorf("read CPU time of group %s: %w", g.name, errors.ErrUnsupported)
	}
	kv, err := readFlatFile(files, p+"/cpu.stat")
	return time.Duration(kv["usage_usec"]) * time.Microsecond, err
}

// Throttling returns the group's total throttled time, summed over CPUs.
func (g *Group) Throttling() (time.Duration, error) { return g.ThrottlingBy(nil) }

// ThrottlingBy is like [Group.Throttling], but uses the given [proc.Reader], which keeps the file open for frequent
// polling.
func (g *Group) ThrottlingBy(files *proc.Reader) (time.Duration, error) {
	if p := g.v1Path("cpu"); p != "" {
		kv, err := readFlatFile(files, p+"/cpu.stat")
		return time.Duration(kv["throttled_time"]), err
	}
	p := g.v2Path()
	if p == "" {
		return 0, fmt.Errorf("read throttling of group %s: %w", g.name, errors.ErrUnsupported)
	}
	kv, err := readFlatFile(files, p+"/cpu.stat")
	return time.Duration(kv["throttled_usec"]) * time.Microsecond, err
}

func (g *Group) statMemory(files *proc.Reader, s *Stat) error {
	used := ""
	events := ""
	if p := g.v1Path("memory"); p != "" {
		used = p + "/memory.usage_in_bytes"
		events = p + "/memory.oom_control"
	} else if p := g.v2Path(); p != "" {
		used = p + "/memory.current"
		events = p + "/memory.events"
	} else {
		return nil
	}
	n, err := readIntWith(files, used)
	if err != nil {
		return err
	}
	s.MemoryBytes = uint64(n)
	s.Has.Memory = true
	kv, err := readFlatFile(files, events)
	s.OOMKills = kv["oom_kill"]
	return err
}

func (g *Group) statIO(files *proc.Reader, s *Stat) error {
	if p := g.v1Path("blkio"); p != "" {
		b, err := files.Read(p + "/blkio.throttle.io_service_bytes_recursive")
		if err != nil {
			return err
		}
		s.ReadBytes, s.WriteBytes = parseBlkio(b)
		if b, err = files.Read(p + "/blkio.throttle.io_serviced_recursive"); err != nil {
			return err
		}
		s.ReadOps, s.WriteOps = parseBlkio(b)
		s.Has.IO = true
		return nil
	}
	p := g.v2Path()
	if p == "" {
		return nil
	}
	b, err := files.Read(p + "/io.stat")
	if err != nil {
		return err
	}
	parseIOStat(b, s)
	s.Has.IO = true
	return nil
}

// parseBlkio adds up a v1 file of lines "254:0 Read 4096" over all devices.
func parseBlkio(b []byte) (read, write uint64) {
	for line := range strings.Lines(string(b)) {
		f := strings.Fields(line)
		if len(f) != 3 {
			continue // skip the "Total" line
		}
		n, err := strconv.ParseUint(f[2], 10, 64)
		if err != nil {
			continue
		}
		switch f[1] {
		case "Read":
			read += n
		case "Write":
			write += n
		}
	}
	return read, write
}

// parseIOStat adds up a v2 file of lines "254:0 rbytes=1 wbytes=2 rios=3 wios=4" over all devices.
func parseIOStat(b []byte, s *Stat) {
	for _, f := range bytes.Fields(b) {
		key, value, _ := strings.Cut(string(f), "=")
		n, err := strconv.ParseUint(value, 10, 64)
		if err != nil {
			continue
		}
		switch key {
		case "rbytes":
			s.ReadBytes += n
		case "wbytes":
			s.WriteBytes += n
		case "rios":
			s.ReadOps += n
		case "wios":
			s.WriteOps += n
		}
	}
}

func (g *Group) statPressure(files *proc.Reader, s *Stat) error {
	p := g.v2Path()
	if p == "" {
		return nil
	}
	for name, to := range map[string]*proc.Pressure{
		"cpu.pressure": &s.CPU, "io.pressure": &s.IO,
		"memory.pressure": &s.Memory,
	} {
		b, err := files.Read(filepath.Join(p, name))
		if errors.Is(err, errors.ErrUnsupported) {
			return nil // EOPNOTSUPP means that the kernel was booted without psi=1
		}
		if err != nil {
			return err
		}
		got, err := proc.ParsePressure(b)
		if err != nil {
			return err
		}
		*to = got
	}
	s.Has.Pressure = true
	return nil
}

// OOMKills returns the number of the group's processes that the OOM killer has killed.
func (g *Group) OOMKills() (uint64, error) {
	var s Stat
	if err := g.statMemory(nil, &s); err != nil {
		return 0, fmt.Errorf("read group %s: %w", g.name, err)
	}
	return s.OOMKills, nil
}
