package wallclock

import (
	"encoding/binary"
	"fmt"
	"os"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Constants of x86-64. They are defined here instead of imported, so that the package also compiles on the
// architectures that [Probe] rejects.
const (
	ptraceGetRegs = 12
	ptraceSetRegs = 13
	sysTime       = 201
	codeSegment64 = 0x33
	redZone       = 128 // bytes below the stack pointer that a function may use
)

// registers is struct user_regs_struct.
type registers struct {
	_                  [4]uint64
	rbp                uint64
	_                  [2]uint64
	r10, r9, r8        uint64
	result             int64 // rax: the result of a system call
	_, rdx, rsi, rdi   uint64
	syscallNr          int64 // orig_rax: the number of the system call, or -1
	pc, segment, _, sp uint64
	_                  [7]uint64
}

// arg returns the register that holds an argument of a system call.
func (r *registers) arg(i int) *uint64 {
	return [...]*uint64{&r.rdi, &r.rsi, &r.rdx, &r.r10, &r.r8, &r.r9}[i]
}

// scratchAddr returns the address of six unused words on the stack, below the red zone.
func (r *registers) scratchAddr() uint64 { return (r.sp - redZone - 6*8) &^ 15 }

// rewoundToRepeatSyscall returns a copy of the registers that makes the thread repeat the system call that it is
// entering.
func (r *registers) rewoundToRepeatSyscall() *registers {
	again := *r
	again.pc -= 2
	again.result = r.syscallNr
	again.syscallNr = -1
	return &again
}

// getOrSet gets or sets the registers of a stopped thread, depending on the ptrace request, and reports whether it
// succeeded.
func (r *registers) getOrSet(request, tid int) bool {
	_, _, errno := unix.Syscall6(unix.SYS_PTRACE, uintptr(request), uintptr(tid), 0, uintptr(unsafe.Pointer(r)), 0, 0)
	return errno == 0
}

func ptrace(request, tid, data int) error {
	_, _, errno := unix.Syscall6(unix.SYS_PTRACE, uintptr(request), uintptr(tid), 0, uintptr(data), 0, 0)
	if errno != 0 {
		return errno
	}
	return nil
}

// isStillStopped reports whether the thread is still in the stop that the event reported. If another thread has called
// exec since then, the thread ID belongs to that other thread.
func (e ptraceEvent) isStillStopped() bool {
	var info unix.Siginfo
	_, _, errno := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_GETSIGINFO, uintptr(e.tid), 0,
		uintptr(unsafe.Pointer(&info)), 0, 0)
	return errno == 0 && (info.Code>>8 != unix.PTRACE_EVENT_EXEC || e.status>>16 == unix.PTRACE_EVENT_EXEC)
}

// peekWords reads n words of a stopped thread's memory, or returns nil.
func peekWords(tid int, addr uint64, n int) []int64 {
	raw := make([]byte, 8*n)
	if _, err := unix.PtracePeekData(tid, uintptr(addr), raw); err != nil {
		return nil
	}
	words := make([]int64, n)
	_, _ = binary.Decode(raw, littleEndian, words) // cannot fail, since the sizes match
	return words
}

// pokeWords writes words to a stopped thread's memory, and reports whether it could.
func pokeWords(tid int, addr uint64, words ...int64) bool {
	raw, _ := binary.Append(nil, littleEndian, words) // cannot fail for fixed-size values
	_, err := unix.PtracePokeData(tid, uintptr(addr), raw)
	return err == nil
}

// threadPC returns the address at which a blocked or stopped thread will continue, or 0 if it has exited. running
// reports whether the thread is running instead.
func threadPC(tid int) (pc uint64, running bool) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/syscall", tid))
	fields := strings.Fields(string(text))
	if len(fields) == 0 {
		return 0, false
	}
	pc, err := strconv.ParseUint(fields[len(fields)-1], 0, 64)
	return pc, err != nil
}

// readProcInt reads a number from a file in /proc/TID, and returns -1 on failure. It finds each of the labels in turn
// at the start of a line, and parses the number after the last one.
func readProcInt(tid int, file string, labels ...string) int {
	raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", tid, file))
	text := "\n" + string(raw)
	for _, label := range labels {
		_, text, _ = strings.Cut(text, "\n"+label)
	}
	n := -1
	_, _ = fmt.Sscan(text, &n)
	return n
}
