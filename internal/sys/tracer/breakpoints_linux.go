package tracer

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/symbols"
)

const (
	hardwareBreakpointCode = 4 // TRAP_HWBKPT, the si_code of a stop at a breakpoint
	// resumeFlag lets a thread execute one instruction despite its breakpoint. The kernel sets it at each such stop.
	resumeFlag = 1 << 16

	debugRegistersOffset = 848 // in struct user
	debugControlRegister = 7
)

// A breakpointSet holds the address for each debug register, or 0 if the register is unused.
type breakpointSet [MaxBreakpoints]uint64

// placeBreakpoints decides on the breakpoints of a thread's process, from the files that it has mapped. Each thread
// gets them at its next stop.
func (t *server) placeBreakpoints(th *tracedThread) {
	p := th.process
	p.sites = map[uint64]symbols.Site{}
	p.breakpoints = breakpointSet{}
	clear(p.repeatsBreakpoint)
	if len(t.delays) == 0 || p.isCommand {
		return
	}

	mapped := symbols.ReadMappedCode(th.tid)
	awaitsLibrary := false
	for _, d := range t.delays {
		for _, site := range d.Sites {
			addr, isMapped := mapped.AddressOf(site)
			if isMapped {
				p.sites[addr] = site
			}
			awaitsLibrary = awaitsLibrary || !isMapped
		}
	}
	addrs := slices.Sorted(maps.Keys(p.sites))
	p.holdsOnlyThreads = addrs != nil && stopsWorldForGC(th.tid)

	// The dynamic linker's hook gets the register of a site that is not loaded yet.
	for _, hook := range t.loaderHooks {
		addr, isMapped := mapped.AddressOf(hook)
		if isMapped && awaitsLibrary {
			addrs = append(addrs, addr)
		}
	}
	copy(p.breakpoints[:], addrs)
}

// interruptOutdatedThreads stops the threads that need other breakpoints, or no tracer.
func (t *server) interruptOutdatedThreads() {
	for _, th := range t.threads {
		if th.breakpoints != th.process.breakpoints || !t.needsTracing(th.process) {
			_ = unix.PtraceInterrupt(th.tid) // the thread may have exited
		}
	}
}

// writeDebugRegisters gives a stopped thread the breakpoints of its process.
func (t *server) writeDebugRegisters(th *tracedThread) {
	if th.breakpoints == th.process.breakpoints {
		return
	}
	th.breakpoints = th.process.breakpoints

	var errs []error
	var enabled uint64
	for i, addr := range th.breakpoints {
		if addr != 0 {
			errs = append(errs, setDebugRegister(th.tid, i, addr))
			enabled |= 1 << (2 * i)
		}
	}
	errs = append(errs, setDebugRegister(th.tid, debugControlRegister, enabled))

	for _, err := range errs {
		if err != nil && !errors.Is(err, unix.ESRCH) {
			t.breakpointProblem = fmt.Sprint("set a debug register: ", err)
		}
	}
}

func setDebugRegister(tid, register int, value uint64) error {
	_, err := unix.PtracePokeUser(tid, uintptr(debugRegistersOffset+8*register), littleEndian.AppendUint64(nil, value))
	return err
}
