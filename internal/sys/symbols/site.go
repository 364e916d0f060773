package symbols

import (
	"fmt"
	"os"
)

// A Site is a place for a breakpoint: an instruction that each call of a function executes once.
type Site struct {
	Function string
	File     string // device and inode number of the executable or library
	Offset   uint64 // in the file
	// Go is the zero value unless the function is Go code in which a goroutine may block.
	Go GoRuntime
}

// NewestGoRelease is the latest release whose runtime brownout is known to read and to delay correctly.
const NewestGoRelease = "go1.27"

// A GoRuntime locates the code with which a tracer blocks a goroutine. Its addresses are relative to a [Site].
type GoRuntime struct {
	EnterSyscall, ExitSyscall int64
	Trap                      int64  // an INT3 instruction in runtime.debugCallV2
	TrapFrameBytes            uint64 // the size of that function's stack frame
}

// MappedCode lists the executable memory of a process.
type MappedCode []mapping

// ReadMappedCode returns the executable memory of a process or thread, which is empty after its exit.
func ReadMappedCode(pid int) MappedCode {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	return parseMaps(string(text))
}

// AddressOf returns the address of a site, and reports whether the process has mapped it.
func (c MappedCode) AddressOf(s Site) (addr uint64, isMapped bool) {
	for _, m := range c {
		if m.id == s.File && s.Offset >= m.offset && s.Offset-m.offset < m.end-m.start {
			return m.start + s.Offset - m.offset, true
		}
	}
	return 0, false
}

// SiteAt returns the file and offset of an address, or the zero value if it holds no code.
func (c MappedCode) SiteAt(addr uint64) Site {
	for _, m := range c {
		if addr >= m.start && addr < m.end {
			return Site{File: m.id, Offset: addr - m.start + m.offset}
		}
	}
	return Site{}
}
