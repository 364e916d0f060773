package goroutines

import (
	"debug/buildinfo"
	"debug/elf"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/proc"
	"brownout/internal/sys/symbols"
)

// An Opener opens processes, and reads each executable once. The zero value is ready for use. It is not safe for
// concurrent use.
type Opener struct {
	programs []*program
}

// A program holds what was read from an executable.
type program struct {
	file  os.FileInfo
	code  *symbols.GoCode
	entry uint64 // link-time address of the entry point
	err   error  // the reason why code is nil
}

// Open locates the goroutines of a process. The error is [ErrNotGo] for another kind of program, an [UnsupportedError]
// for a Go program that cannot be read, and matches [os.ErrPermission] if the caller may not read the process's memory.
// Open also fails if the program's runtime has not started yet.
func (o *Opener) Open(pid int) (*Process, error) {
	prog, err := o.loadProgram(fmt.Sprintf("/proc/%d/exe", pid))
	if err != nil {
		return nil, err
	}
	entry, err := proc.EntryPoint(pid)
	if err != nil {
		return nil, err
	}
	m := processMemory(pid)
	if err := m(region{entry, make([]byte, 1)}); err != nil {
		return nil, err
	}
	shift := entry - prog.entry // not 0 for a position-independent program
	addrsUsedBy := func(function string) []uint64 {
		const maxCodeBytes = 4096
		start, end := prog.code.FunctionBounds(function)
		return referencedAddrs(m.bytes(start+shift, min(end-start, maxCodeBytes)), start+shift)
	}
	p := &Process{
		memory: m, stacks: map[string]*Stack{},
		functionsAt: func(addr uint64) ([]string, bool) { return prog.code.FunctionsAt(addr - shift) },
	}
	if p.layout, err = findLayout(m, addrsUsedBy("runtime.malg")); err != nil { // malg allocates a g
		return nil, err
	}
	if p.listAddr, err = findList(m, p.layout, addrsUsedBy("runtime.allgadd")); err != nil {
		return nil, err
	}
	return p, nil
}

func (o *Opener) loadProgram(path string) (*program, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	for _, p := range o.programs {
		if os.SameFile(p.file, info) && p.file.ModTime().Equal(info.ModTime()) {
			return p, p.err
		}
	}
	p := &program{file: info}
	p.err = p.read(file)
	o.programs = append(o.programs, p)
	return p, p.err
}

func (p *program) read(file *os.File) error {
	f, err := elf.NewFile(file)
	if err != nil || f.Section(".noptrdata") == nil {
		return ErrNotGo
	}
	info, err := buildinfo.Read(file)
	if err != nil {
		return &UnsupportedError{Version: "a Go version that it does not record"}
	}
	if f.Machine != elf.EM_X86_64 {
		arch := strings.ToLower(strings.TrimPrefix(f.Machine.String(), "EM_"))
		return &UnsupportedError{Version: info.GoVersion, Arch: arch}
	}
	if err := checkVersion(info.GoVersion); err != nil {
		return err
	}
	p.entry = f.Entry
	p.code, err = symbols.ReadGoCode(f)
	return err
}

// processMemory returns the memory of a process, which it reads with process_vm_readv(2).
func processMemory(pid int) memory {
	var local []unix.Iovec
	var remote []unix.RemoteIovec
	return func(regions ...region) error {
		local = local[:0]
		remote = remote[:0]
		size := 0
		for _, r := range regions {
			if len(r.data) == 0 {
				continue
			}
			vector := unix.Iovec{Base: &r.data[0]}
			vector.SetLen(len(r.data))
			local = append(local, vector)
			remote = append(remote, unix.RemoteIovec{Base: uintptr(r.addr), Len: len(r.data)})
			size += len(r.data)
		}
		n, err := unix.ProcessVMReadv(pid, local, remote, 0)
		if err == nil && n < size {
			err = unix.EFAULT
		}
		if err != nil {
			return fmt.Errorf("read its memory: %w", err)
		}
		return nil
	}
}
