package tracer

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
// architectures that [ProbeSkew] and [ProbeDelay] reject.
const (
	ptraceGetRegs   = 12
	ptraceSetRegs   = 13
	ptraceGetFPRegs = 14
	ptraceSetFPRegs = 15
	sysTime         = 201
	codeSegment64   = 0x33
	redZone         = 128 // bytes below the stack pointer that a function may use
)

// registers is struct user_regs_struct.
type registers struct {
	_, r14, _, _           uint64
	rbp, rbx               uint64
	r11, r10, r9, r8       uint64
	result                 int64 // rax: the result of a system call
	rcx, rdx, rsi, rdi     uint64
	syscallNr              int64 // orig_rax: the number of the system call, or -1
	pc, segment, flags, sp uint64
	threadLocal            [7]uint64 // the other segment registers, and the address of thread-local storage
}

// floatRegisters is struct user_fpregs_struct.
type floatRegisters [512]byte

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
	return ptraceStruct(request, tid, r)
}

// ptraceStruct makes a request that reads or fills a struct, and reports whether it succeeded.
func ptraceStruct[T any](request, tid int, data *T) bool {
	_, _, errno := unix.Syscall6(unix.SYS_PTRACE, uintptr(request), uintptr(tid), 0, uintptr(unsafe.Pointer(data)), 0, 0)
	return errno == 0
}

func ptrace(request, tid, data int) error {
	_, _, errno := unix.Syscall6(unix.SYS_PTRACE, uintptr(request), uintptr(tid), 0, uintptr(data), 0, 0)
	if errno != 0 {
		return errno
	}
	return nil
}

// signalCode returns the si_code of the stop that the event reported. ok is false if the thread is no longer in that
// stop. If another thread has called exec since then, the thread ID belongs to that other thread.
func (e ptraceEvent) signalCode() (code int32, ok bool) {
	var info unix.Siginfo
	if !ptraceStruct(unix.PTRACE_GETSIGINFO, e.tid, &info) {
		return 0, false
	}
	return info.Code, info.Code>>8 != unix.PTRACE_EVENT_EXEC || e.status>>16 == unix.PTRACE_EVENT_EXEC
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
