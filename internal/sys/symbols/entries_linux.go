package symbols

import (
	"debug/elf"
	"fmt"
	"iter"
	"os"
	"slices"
	"sort"
	"strings"
	"sync"
)

// ProgramCache finds the executables and libraries that processes have mapped, and reads each file once. The zero value
// is ready for use. It is not safe for concurrent use.
type ProgramCache struct {
	byID map[string]*Program // programs by device and inode; the value is nil if the file cannot be read
}

// A Program is an executable or a library. It keeps the file open, so it remains usable after the processes that ran it
// have exited.
type Program struct {
	*elfImage
	file    *os.File
	id      string // see [Site.File]
	machine elf.Machine

	goFunctions []goFunction
	goErr       error                     // the error from reading goFunctions, if any
	goRuntime   func() (GoRuntime, error) // returns link-time addresses
}

// An Entry is a place at which a uprobe can count a function's calls. Offset is the file offset of an instruction that
// each call of the function executes exactly once.
type Entry struct {
	Name   string
	Offset uint64
}

// MappedBy returns the programs that a process has mapped.
func (ps *ProgramCache) MappedBy(pid int) (out []*Program) {
	if ps.byID == nil {
		ps.byID = map[string]*Program{}
	}
	p := &Process{dir: fmt.Sprintf("/proc/%d", pid)}
	p.readMaps()
	for _, m := range p.maps {
		if _, known := ps.byID[m.id]; !known && strings.HasPrefix(m.file, "/") {
			ps.byID[m.id] = loadGoFunctions(p.openMappedFile(&m))
		}
		if program := ps.byID[m.id]; program != nil && !slices.Contains(out, program) {
			out = append(out, program)
		}
	}
	return out
}

// loadGoFunctions loads the Go functions of p, which may be nil, and returns p.
func loadGoFunctions(p *Program) *Program {
	if p == nil {
		return nil
	}
	f, err := elf.NewFile(p.file)
	if err == nil {
		p.machine = f.Machine
		p.goFunctions, err = readGoFunctions(f)
		p.goRuntime = sync.OnceValues(func() (GoRuntime, error) { return readGoRuntime(f, p.goFunctions) })
	}
	p.goErr = err
	return p
}

// Path returns a path of the file that is valid in this process.
func (p *Program) Path() string { return fmt.Sprintf("/proc/self/fd/%d", p.file.Fd()) }

// Names returns the names of all functions.
func (p *Program) Names() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, e := range p.functions.entries {
			if !yield(p.nameOf(e)) {
				return
			}
		}
	}
}

func (p *Program) nameOf(e tableEntry) string {
	name := p.functions.names[e.nameStart:e.nameEnd]
	if strings.HasPrefix(name, "_Z") || strings.HasPrefix(name, "_R") {
		return demangleName(name)
	}
	return name
}

// Entries returns an [Entry] for each function whose name ends with suffix. The suffix must be the whole name, or
// follow a ".", "/" or ":". The parentheses and the star of a Go method's receiver are optional, and type arguments are
// ignored. Entries returns an error if probes at those entries would miss some calls.
func (p *Program) Entries(suffix string) ([]Entry, error) { return p.entries(newNamePattern(suffix)) }

func (p *Program) entries(pattern namePattern) (out []Entry, err error) {
	found, err := goProbePoints(p.goFunctions, pattern.matches)
	if err != nil {
		return nil, err
	}
	found = append(found, p.nativeFunctions(pattern)...)
	if p.goErr != nil && (found != nil || len(p.functions.entries) == 0) {
		return nil, fmt.Errorf("the program is not supported: %w", p.goErr)
	}

	for _, fn := range found {
		for _, l := range p.execSegments {
			at := fn.start - l.Vaddr + l.Off
			if fn.start-l.Vaddr < l.Filesz && !slices.ContainsFunc(out, func(o Entry) bool { return o.Offset == at }) {
				out = append(out, Entry{fn.name, at})
			}
		}
	}
	return out, nil
}

// nativeFunctions returns the matching functions that are not written in Go.
func (p *Program) nativeFunctions(pattern namePattern) []function {
	var whole, parts []function
	for _, e := range p.functions.entries {
		raw := p.functions.names[e.nameStart:e.nameEnd]
		// Skip NAME.cold: the compiler moves the rare branches of a function there, so it is not an entry.
		if !strings.Contains(raw, pattern.lastWord) || strings.Contains(raw, ".cold") {
			continue
		}
		fn := function{start: e.start, name: p.nameOf(e)}
		if !pattern.matches(fn.name) || p.goFunctionAt(e.start) != nil {
			continue
		}

		// NAME.part.0 is the rest of a function, so a call of that function may pass both.
		if strings.Contains(raw, ".part.") {
			parts = append(parts, fn)
		} else {
			whole = append(whole, fn)
		}
	}

	if whole == nil {
		return parts
	}
	return whole
}

// goFunctionAt returns the Go function that contains a link-time address, or nil.
func (p *Program) goFunctionAt(addr uint64) *goFunction {
	i := sort.Search(len(p.goFunctions), func(i int) bool { return p.goFunctions[i].end > addr })
	if i == len(p.goFunctions) || addr < p.goFunctions[i].start {
		return nil
	}
	return &p.goFunctions[i]
}
