package proc

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// Tick is the unit of CPU times and start times in /proc: USER_HZ is 100 on
// every architecture that Go runs on.
const Tick = 10 * time.Millisecond

// A Stat holds selected fields of /proc/PID/stat. Field numbers are those of proc_pid_stat(5).
type Stat struct {
	PID     int
	Comm    string // the program's name, which may contain any character
	State   byte   // scheduler state: R (running), S (sleeping), D (uninterruptible), Z (zombie), T (stopped), ...
	Exiting bool   // PF_EXITING in field 9: the task runs no more user code, but may not be a zombie yet
	PPID    int
	MinFlt  uint64
	MajFlt  uint64
	User    time.Duration // CPU time in user mode, field 14
	System  time.Duration // CPU time in the kernel, field 15
	Reaped  time.Duration // CPU time of the children that the process has waited for, fields 16 and 17
	Threads int
	Start   uint64 // start time in ticks since boot, field 22; distinguishes processes with the same pid
	RSS     int64  // resident set size in pages
	CPU     int    // CPU that the task last ran on, field 39; -1 if unknown
}

const pfExiting = 0x4

// ParseStat parses /proc/PID/stat. The second field is parenthesized and may itself contain parentheses and spaces, so
// it ends at the last closing parenthesis.
func ParseStat(b []byte) (Stat, error) {
	open := bytes.IndexByte(b, '(')
	end := bytes.LastIndexByte(b, ')')
	if open < 0 || end < open {
		return Stat{}, fmt.Errorf("parse process stat %.60q: no name", b)
	}
	s := Stat{Comm: string(b[open+1 : end])}
	f := strings.Fields(string(b[end+1:]))
	const first = 3 // the field number of f[0]
	if len(f) <= 24-first {
		return Stat{}, fmt.Errorf("parse process stat %.60q: %d fields", b, len(f)+2)
	}
	if len(f[0]) != 1 || !isLetter(f[0][0]) {
		return Stat{}, fmt.Errorf("parse process stat %.60q: state %q", b, f[0])
	}
	s.State = f[0][0]
	p := numberParser{}
	s.PID = int(p.int(strings.TrimSpace(string(b[:open]))))
	s.PPID = int(p.int(f[4-first]))
	s.Exiting = p.uint(f[9-first])&pfExiting != 0
	s.MinFlt = p.uint(f[10-first])
	s.MajFlt = p.uint(f[12-first])
	s.User = p.ticks(f[14-first])
	s.System = p.ticks(f[15-first])
	s.Reaped = p.ticks(f[16-first]) + p.ticks(f[17-first])
	s.Threads = int(p.int(f[20-first]))
	s.Start = p.uint(f[22-first])
	s.RSS = p.int(f[24-first])
	s.CPU = -1
	if len(f) > 39-first {
		s.CPU = int(p.int(f[39-first]))
	}
	if p.err != nil {
		return Stat{}, fmt.Errorf("parse process stat %.60q: %w", b, p.err)
	}
	return s, nil
}

func parseState(b []byte) (byte, error) {
	state := bytes.LastIndexByte(b, ')') + 2
	if state < 2 || state >= len(b) || !isLetter(b[state]) {
		return 0, fmt.Errorf("parse process stat %.60q: no state", b)
	}
	return b[state], nil
}

func isLetter(b byte) bool { return b|0x20 >= 'a' && b|0x20 <= 'z' }

// An IO holds the counters of /proc/PID/io, in bytes and system calls.
type IO struct {
	RChar, WChar          uint64 // bytes passed to read and write calls, cached or not
	SyscR, SyscW          uint64
	ReadBytes, WriteBytes uint64 // bytes that the process caused to be read and written at the block layer
	CancelledWriteBytes   uint64 // bytes that were dirtied, but truncated before writeback
}

// ParseIO parses /proc/PID/io, ignoring unknown lines.
func ParseIO(b []byte) (IO, error) {
	var s IO
	err := forEachKeyValue(b, ":", func(key, value string, p *numberParser) {
		switch key {
		case "rchar":
			s.RChar = p.uint(value)
		case "wchar":
			s.WChar = p.uint(value)
		case "syscr":
			s.SyscR = p.uint(value)
		case "syscw":
			s.SyscW = p.uint(value)
		case "read_bytes":
			s.ReadBytes = p.uint(value)
		case "write_bytes":
			s.WriteBytes = p.uint(value)
		case "cancelled_write_bytes":
			s.CancelledWriteBytes = p.uint(value)
		}
	})
	if err != nil {
		return IO{}, fmt.Errorf("parse process io: %w", err)
	}
	return s, nil
}

// A SchedStat holds the counters of /proc/PID/schedstat (Documentation/scheduler/sched-stats.rst). They cover one
// thread; for a process, that is its main thread.
type SchedStat struct {
	Run  time.Duration // time spent running on a CPU
	Wait time.Duration // time spent runnable, but waiting for a CPU
	// Slices is the number of time slices that the thread has run.
	Slices uint64
}

// ParseSchedStat parses /proc/PID/schedstat.
func ParseSchedStat(b []byte) (SchedStat, error) {
	f := strings.Fields(string(b))
	if len(f) != 3 {
		return SchedStat{}, fmt.Errorf("parse schedstat %.60q: %d fields", b, len(f))
	}
	p := numberParser{}
	s := SchedStat{Run: p.nanoseconds(f[0]), Wait: p.nanoseconds(f[1]), Slices: p.uint(f[2])}
	if p.err != nil {
		return SchedStat{}, fmt.Errorf("parse schedstat %.60q: %w", b, p.err)
	}
	return s, nil
}

// ParseClockOffset parses /proc/PID/timens_offsets and returns the offset of the monotonic clock.
func ParseClockOffset(b []byte) (time.Duration, error) {
	for line := range strings.Lines(string(b)) {
		f := strings.Fields(line)
		if len(f) != 3 || f[0] != "monotonic" {
			continue
		}
		var p numberParser
		off := time.Duration(p.int(f[1]))*time.Second + time.Duration(p.int(f[2]))
		return off, p.err
	}
	return 0, errors.New("no offset of the monotonic clock")
}

// A Status holds selected fields of /proc/PID/status.
type Status struct {
	Name                string
	State               byte
	TGID                int
	PPID                int
	TracerPID           int    // 0 unless the thread is traced
	UID, GID            [4]int // real, effective, saved and file system IDs
	Groups              []int
	NSPID               []int  // pid in each PID namespace, from the reader's to the innermost
	SigPending          uint64 // signals pending for the thread; bit n-1 is signal n
	SharedPending       uint64 // signals pending for the whole process
	CapInh, CapPrm      uint64
	CapEff, CapBnd      uint64
	CapAmb              uint64
	NoNewPrivs          bool
	Seccomp             int
	RSSBytes            uint64
	VoluntarySwitches   uint64
	InvoluntarySwitches uint64
}

// ParseStatus parses /proc/PID/status, ignoring unknown lines.
func ParseStatus(b []byte) (Status, error) {
	var s Status
	err := forEachKeyValue(b, ":", func(key, value string, p *numberParser) {
		switch key {
		case "Name":
			s.Name = value
		case "State":
			if value == "" {
				p.recordError(fmt.Errorf("empty State"))
				return
			}
			s.State = value[0]
		case "Tgid":
			s.TGID = int(p.int(value))
		case "PPid":
			s.PPID = int(p.int(value))
		case "TracerPid":
			s.TracerPID = int(p.int(value))
		case "Uid":
			s.UID = p.fourInts(value)
		case "Gid":
			s.GID = p.fourInts(value)
		case "Groups":
			s.Groups = p.ints(value)
		case "NSpid":
			s.NSPID = p.ints(value)
		case "SigPnd":
			s.SigPending = p.hex(value)
		case "ShdPnd":
			s.SharedPending = p.hex(value)
		case "CapInh":
			s.CapInh = p.hex(value)
		case "CapPrm":
			s.CapPrm = p.hex(value)
		case "CapEff":
			s.CapEff = p.hex(value)
		case "CapBnd":
			s.CapBnd = p.hex(value)
		case "CapAmb":
			s.CapAmb = p.hex(value)
		case "NoNewPrivs":
			s.NoNewPrivs = p.uint(value) != 0
		case "Seccomp":
			s.Seccomp = int(p.int(value))
		case "VmRSS":
			kb := p.uint(strings.TrimSuffix(value, " kB"))
			if kb > math.MaxUint64>>10 {
				p.recordError(fmt.Errorf("VmRSS %s is out of range", value))
			}
			s.RSSBytes = kb << 10
		case "voluntary_ctxt_switches":
			s.VoluntarySwitches = p.uint(value)
		case "nonvoluntary_ctxt_switches":
			s.InvoluntarySwitches = p.uint(value)
		}
	})
	if err != nil {
		return Status{}, fmt.Errorf("parse process status: %w", err)
	}
	return s, nil
}

// A MemInfo holds selected fields of /proc/meminfo, in bytes.
type MemInfo struct{ Total, Available, SwapTotal uint64 }

// ParseMemInfo parses /proc/meminfo, ignoring unknown lines.
func ParseMemInfo(b []byte) (MemInfo, error) {
	var m MemInfo
	err := forEachKeyValue(b, ":", func(key, value string, p *numberParser) {
		to := map[string]*uint64{"MemTotal": &m.Total, "MemAvailable": &m.Available, "SwapTotal": &m.SwapTotal}[key]
		if to == nil {
			return
		}
		kb := p.uint(strings.TrimSuffix(value, " kB"))
		if kb > math.MaxUint64>>10 {
			p.recordError(fmt.Errorf("%s %s is out of range", key, value))
		}
		*to = kb << 10
	})
	if err == nil && m.Total == 0 {
		err = fmt.Errorf("no MemTotal")
	}
	if err != nil {
		return MemInfo{}, fmt.Errorf("parse meminfo: %w", err)
	}
	return m, nil
}

// A CPU is the time that one CPU, or all, spent in each mode since boot.
type CPU struct {
	User, Nice, System, Idle, IOWait, IRQ, SoftIRQ, Steal time.Duration
	// Guest and GuestNice are the time spent running virtual machines. That time is also included in User and Nice.
	Guest, GuestNice time.Duration
}

// Busy returns the time in which the CPU ran tasks or interrupts. It excludes steal time.
func (c CPU) Busy() time.Duration {
	return c.User + c.Nice + c.System + c.IRQ + c.SoftIRQ
}

// Total returns the time spent in all modes, including idle and steal time.
func (c CPU) Total() time.Duration { return c.Busy() + c.Idle + c.IOWait + c.Steal }

// StealFraction returns steal time / (busy time + steal time), which is between 0 and 1. The denominator is at least a
// fifth of the total time, because the kernel counts whole ticks and one stolen tick would dominate on an idle CPU.
func (c CPU) StealFraction() float64 {
	return float64(c.Steal) / float64(max(c.Busy()+c.Steal, c.Total()/5, 1))
}

// Sub returns the time spent since an earlier reading.
func (c CPU) Sub(e CPU) CPU {
	return CPU{
		User: c.User - e.User, Nice: c.Nice - e.Nice, System: c.System - e.System, Idle: c.Idle - e.Idle,
		IOWait: c.IOWait - e.IOWait, IRQ: c.IRQ - e.IRQ, SoftIRQ: c.SoftIRQ - e.SoftIRQ, Steal: c.Steal - e.Steal,
		Guest: c.Guest - e.Guest, GuestNice: c.GuestNice - e.GuestNice,
	}
}

func (c CPU) add(o CPU) CPU {
	return CPU{
		User: c.User + o.User, Nice: c.Nice + o.Nice, System: c.System + o.System, Idle: c.Idle + o.Idle,
		IOWait: c.IOWait + o.IOWait, IRQ: c.IRQ + o.IRQ, SoftIRQ: c.SoftIRQ + o.SoftIRQ, Steal: c.Steal + o.Steal,
		Guest: c.Guest + o.Guest, GuestNice: c.GuestNice + o.GuestNice,
	}
}

// A Host holds selected fields of /proc/stat.
type Host struct {
	CPU      CPU         // times summed over all CPUs
	PerCPU   map[int]CPU // times by CPU number; offline CPUs have no entry
	Switches uint64
	Forks    uint64
	Running  uint64
	Blocked  uint64 // tasks blocked on I/O
}

// Since returns the time that the given CPUs have spent in each mode since an earlier reading. It omits CPUs that were
// offline at either reading.
func (h Host) Since(earlier Host, cpus []int) (sum CPU) {
	for _, cpu := range cpus {
		now, online := h.PerCPU[cpu]
		before, wasOnline := earlier.PerCPU[cpu]
		if online && wasOnline {
			sum = sum.add(now.Sub(before))
		}
	}
	return sum
}

// ParseHost parses /proc/stat, ignoring unknown lines.
func ParseHost(b []byte) (Host, error) {
	h := Host{PerCPU: map[int]CPU{}}
	seen := false
	err := forEachKeyValue(b, " ", func(key, value string, p *numberParser) {
		switch {
		case key == "cpu":
			h.CPU = p.cpuTimes(value)
			seen = true
		case strings.HasPrefix(key, "cpu"):
			h.PerCPU[int(p.uint(key[len("cpu"):]))] = p.cpuTimes(value)
		case key == "ctxt":
			h.Switches = p.uint(value)
		case key == "processes":
			h.Forks = p.uint(value)
		case key == "procs_running":
			h.Running = p.uint(value)
		case key == "procs_blocked":
			h.Blocked = p.uint(value)
		}
	})
	if err == nil && !seen {
		err = fmt.Errorf("no cpu line")
	}
	if err != nil {
		return Host{}, fmt.Errorf("parse host stat: %w", err)
	}
	return h, nil
}

// A Pressure holds the contents of a pressure stall information (PSI) file of the host or of a cgroup; see
// Documentation/accounting/psi.rst.
type Pressure struct {
	Some Stall // time in which at least one task was stalled
	Full Stall // time in which all non-idle tasks were stalled
}

// A Stall is one line of a [Pressure].
type Stall struct {
	Avg10, Avg60, Avg300 float64 // percentage of time stalled, averaged over 10, 60 and 300 seconds
	Total                time.Duration
}

// ParsePressure parses a pressure stall file. Older kernels have no "full" line for CPU.
func ParsePressure(b []byte) (Pressure, error) {
	var s Pressure
	seen := false
	err := forEachKeyValue(b, " ", func(key, value string, p *numberParser) {
		switch key {
		case "some":
			s.Some = p.parseStall(value)
			seen = true
		case "full":
			s.Full = p.parseStall(value)
		}
	})
	if err == nil && !seen {
		err = fmt.Errorf("no \"some\" line")
	}
	if err != nil {
		return Pressure{}, fmt.Errorf("parse pressure: %w", err)
	}
	return s, nil
}

// forEachKeyValue splits each line at sep and calls f with the key and the value. It stops with an error if p records a
// parse error in f.
func forEachKeyValue(b []byte, sep string, f func(key, value string, p *numberParser)) error {
	var p numberParser
	for line := range strings.Lines(string(b)) {
		line = strings.TrimRight(line, "\n")
		if line == "" {
			continue
		}
		key, value, ok := strings.Cut(line, sep)
		if !ok {
			return fmt.Errorf("line %.60q has no %q", line, sep)
		}
		f(key, strings.TrimSpace(value), &p)
		if p.err != nil {
			return fmt.Errorf("line %.60q: %w", line, p.err)
		}
	}
	return nil
}

// A numberParser parses numbers and remembers the first error.
type numberParser struct{ err error }

func (p *numberParser) recordError(err error) {
	if p.err == nil {
		p.err = err
	}
}

func (p *numberParser) uint(s string) uint64 {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		p.recordError(err)
	}
	return n
}

func (p *numberParser) int(s string) int64 {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		p.recordError(err)
	}
	return n
}

func (p *numberParser) hex(s string) uint64 {
	n, err := strconv.ParseUint(s, 16, 64)
	if err != nil {
		p.recordError(err)
	}
	return n
}

func (p *numberParser) float(s string) float64 {
	f, err := strconv.ParseFloat(s, 64)
	if err != nil {
		p.recordError(err)
	} else if math.IsNaN(f) || f < 0 {
		p.recordError(fmt.Errorf("%q is not a share", s))
	}
	return f
}

// duration parses a count of units as a duration. It fails if the result exceeds the 292 years that a duration can
// hold.
func (p *numberParser) duration(s string, unit time.Duration) time.Duration {
	n := p.uint(s)
	if n > uint64(math.MaxInt64/unit) {
		p.recordError(fmt.Errorf("%s is out of range", s))
		return 0
	}
	return time.Duration(n) * unit
}

func (p *numberParser) ticks(s string) time.Duration       { return p.duration(s, Tick) }
func (p *numberParser) nanoseconds(s string) time.Duration { return p.duration(s, 1) }

func (p *numberParser) ints(s string) []int {
	var is []int
	for _, f := range strings.Fields(s) {
		is = append(is, int(p.int(f)))
	}
	return is
}

func (p *numberParser) fourInts(s string) (is [4]int) {
	if copy(is[:], p.ints(s)) != 4 {
		p.recordError(fmt.Errorf("%q is not four numbers", s))
	}
	return is
}

func (p *numberParser) cpuTimes(s string) (c CPU) {
	f := strings.Fields(s)
	to := []*time.Duration{
		&c.User, &c.Nice, &c.System, &c.Idle, &c.IOWait, &c.IRQ, &c.SoftIRQ, &c.Steal, &c.Guest,
		&c.GuestNice,
	}
	if len(f) < 4 {
		p.recordError(fmt.Errorf("%d times", len(f)))
	}
	for i := range min(len(f), len(to)) {
		*to[i] = p.ticks(f[i])
	}
	return c
}

func (p *numberParser) parseStall(s string) (st Stall) {
	for _, f := range strings.Fields(s) {
		key, value, ok := strings.Cut(f, "=")
		if !ok {
			p.recordError(fmt.Errorf("%q has no =", f))
		}
		switch key {
		case "avg10":
			st.Avg10 = p.float(value)
		case "avg60":
			st.Avg60 = p.float(value)
		case "avg300":
			st.Avg300 = p.float(value)
		case "total":
			st.Total = p.duration(value, time.Microsecond)
		}
	}
	return st
}
