package bpf

import (
	"errors"
	"fmt"
	"time"
	"unsafe"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"
)

const (
	// slowdownPeriod is the interval of the timer interrupts. It is shorter than the CPU time of most requests, and is
	// not a divisor of a kernel tick.
	slowdownPeriod   = 240 * time.Microsecond
	maxSlowedCgroups = 64
	maxBusyWaitLoops = 4000 // limits the iterations of the busy wait, because the BPF verifier simulates each iteration
)

// A CPUSlowdown makes the CPU slower for the tasks of some cgroups. A timer interrupts each CPU every 240 µs. If the
// running task is in such a cgroup, the handler busy-waits for a fixed part of the period. The task is thus delayed in
// proportion to its CPU time, and never while it sleeps. The kernel stops the timers when this process exits.
type CPUSlowdown struct {
	slowedCgroups *ebpf.Map
	timerFDs      []int
}

// NewCPUSlowdown starts the timers on the given CPUs. The CPU time of an added cgroup rises by the given fraction, from
// 0 to 1.
func NewCPUSlowdown(cpus []int, fraction float64) (_ *CPUSlowdown, err error) {
	s := &CPUSlowdown{}
	defer func() {
		if err != nil {
			s.Close()
		}
	}()
	s.slowedCgroups, err = ebpf.NewMap(&ebpf.MapSpec{
		Name: "bo_slow", Type: ebpf.Hash, KeySize: 8, ValueSize: 4, MaxEntries: maxSlowedCgroups,
	})
	if err != nil {
		return nil, fmt.Errorf("create a BPF map: %w", err)
	}
	p, err := ebpf.NewProgram(&ebpf.ProgramSpec{
		Name: "bo_slow", Type: ebpf.PerfEvent, License: "Dual MIT/GPL",
		Instructions: busyWaitCode(s.slowedCgroups, time.Duration(float64(slowdownPeriod)*fraction/(1+fraction))),
	})
	if err != nil {
		return nil, fmt.Errorf("load program bo_slow: %w", err)
	}
	defer p.Close() // the timers keep their own references to the program
	attr := unix.PerfEventAttr{
		Type: unix.PERF_TYPE_SOFTWARE, Config: unix.PERF_COUNT_SW_CPU_CLOCK, Sample: uint64(slowdownPeriod),
		Size: uint32(unsafe.Sizeof(unix.PerfEventAttr{})), Bits: unix.PerfBitExcludeIdle,
	}
	for _, cpu := range cpus {
		fd, err := unix.PerfEventOpen(&attr, -1, cpu, -1, unix.PERF_FLAG_FD_CLOEXEC)
		if err != nil {
			return nil, fmt.Errorf("perf_event_open: %w", err)
		}
		s.timerFDs = append(s.timerFDs, fd)
		if err := unix.IoctlSetInt(fd, unix.PERF_EVENT_IOC_SET_BPF, p.FD()); err != nil {
			return nil, fmt.Errorf("attach program bo_slow: %w", err)
		}
	}
	return s, nil
}

// Add slows down the cgroup with this id, which is the inode number of its directory in the v2 hierarchy.
func (c *CPUSlowdown) Add(cgroup uint64) error { return c.slowedCgroups.Put(cgroup, uint32(1)) }

// Remove returns a cgroup to full speed.
func (c *CPUSlowdown) Remove(cgroup uint64) error {
	if err := c.slowedCgroups.Delete(cgroup); !errors.Is(err, ebpf.ErrKeyNotExist) {
		return err
	}
	return nil
}

// Close stops the timers.
func (c *CPUSlowdown) Close() {
	for _, fd := range c.timerFDs {
		unix.Close(fd)
	}
	c.timerFDs = nil
	c.slowedCgroups.Close()
}

// busyWaitCode returns the timer handler, which spins for the duration wait if the current task's cgroup is in groups.
func busyWaitCode(groups *ebpf.Map, wait time.Duration) asm.Instructions {
	return asm.Instructions{
		asm.FnGetCurrentCgroupId.Call(),
		asm.StoreMem(asm.RFP, -8, asm.R0, asm.DWord),
		asm.LoadMapPtr(asm.R1, groups.FD()),
		asm.Mov.Reg(asm.R2, asm.RFP),
		asm.Add.Imm(asm.R2, -8),
		asm.FnMapLookupElem.Call(),
		asm.JEq.Imm(asm.R0, 0, "return"),
		asm.FnKtimeGetNs.Call(),
		asm.Mov.Reg(asm.R6, asm.R0),
		asm.Add.Imm(asm.R6, int32(wait)),
		asm.Mov.Imm(asm.R7, maxBusyWaitLoops),
		asm.Sub.Imm(asm.R7, 1).WithSymbol("wait"),
		asm.JEq.Imm(asm.R7, 0, "return"),
		asm.FnKtimeGetNs.Call(), // three clock reads make an iteration long enough on a fast host
		asm.FnKtimeGetNs.Call(),
		asm.FnKtimeGetNs.Call(),
		asm.JLT.Reg(asm.R0, asm.R6, "wait"),
		asm.Mov.Imm(asm.R0, 0).WithSymbol("return"), // 0 discards the sample
		asm.Return(),
	}
}
