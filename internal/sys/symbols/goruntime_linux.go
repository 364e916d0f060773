package symbols

import (
	"debug/elf"
	"errors"
	"slices"
	"strings"
)

// nonBlockingPrefixes begin the names of the Go functions that may run while the scheduler must not switch goroutines.
var nonBlockingPrefixes = []string{
	"runtime.", "runtime/internal/", "internal/runtime/", "internal/abi.", "internal/bytealg.", "internal/chacha8rand.",
	"sync.(*Pool).", "sync.(*pool", "sync.pool", "sync/atomic.", "type:", "type..",
	"syscall.RawSyscall", "syscall.rawSyscall", // also run between a fork and its exec
}

// mayBlock reports whether a goroutine may block at the start of the function.
func (fn *goFunction) mayBlock() bool {
	isLentByRuntime := strings.Contains(fn.name, ".runtime_")
	// Go's linker also lists the C functions that it has linked. Their names have no package.
	isCompiledGo := !fn.isAssembly && strings.Contains(fn.name, ".")
	return isCompiledGo && !isLentByRuntime && !hasAnyPrefix(fn.name, nonBlockingPrefixes)
}

var errUnknownGoRuntime = errors.New("unknown Go runtime")

// readGoRuntime returns the link-time addresses of a [GoRuntime]. all are the program's functions.
func readGoRuntime(f *elf.File, all []goFunction) (GoRuntime, error) {
	indexOf := func(name string) int {
		return slices.IndexFunc(all, func(fn goFunction) bool { return fn.name == name && !fn.isWrapper })
	}
	enter, exit := indexOf("runtime.entersyscallblock"), indexOf("runtime.exitsyscall")
	if enter < 0 { // the linker has dropped it; the runtime then notices a little later that the goroutine blocks
		enter = indexOf("runtime.entersyscall")
	}
	debugCall := indexOf("runtime.debugCallV2")

	t, _ := readGoTable(f) // nil after an error
	text := f.Section(".text")
	isRecent := t != nil && t.callBytes != 0
	if !isRecent || text == nil || min(enter, exit, debugCall) < 0 {
		return GoRuntime{}, errUnknownGoRuntime
	}

	const (
		int3                         = 0xcc
		maxCodeBytes                 = 4096
		minFrameBytes, maxFrameBytes = 88, 256 // ten registers and the frame pointer must fit
	)
	fn := all[debugCall]
	code := make([]byte, min(fn.end-fn.start, maxCodeBytes))
	if _, err := text.ReadAt(code, int64(fn.start-text.Addr)); err != nil {
		return GoRuntime{}, err
	}
	for offset, opcode := range code {
		frameBytes := t.pcValueAt(t.frameSizes(uint64(debugCall)), uint64(offset))
		if opcode == int3 && frameBytes >= minFrameBytes && frameBytes <= maxFrameBytes {
			return GoRuntime{
				EnterSyscall: int64(all[enter].start), ExitSyscall: int64(all[exit].start),
				Trap: int64(fn.start) + int64(offset), TrapFrameBytes: uint64(frameBytes),
			}, nil
		}
	}
	return GoRuntime{}, errUnknownGoRuntime
}
