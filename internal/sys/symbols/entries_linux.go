package symbols

import (
	"debug/elf"
	"fmt"
	"iter"
	"os"
	"slices"
	"strings"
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
	file *os.File

	goFunctions []goFunction
	goErr       error // the error from reading goFunctions, if any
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
		p.goFunctions, err = readGoFunctions(f)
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
func (p *Program) Entries(suffix string) (out []Entry, err error) {
	suffix = simplifyGoName(suffix)
	word := suffix[strings.LastIndexAny(suffix, ".:")+1:]
	matches := func(name string) bool {
		if !strings.Contains(name, word) {
			return false
		}
		rest, ok := strings.CutSuffix(simplifyGoName(name), suffix)
		return ok && (rest == "" || strings.ContainsAny(rest[len(rest)-1:], "./:"))
	}
	found, err := goProbePoints(p.goFunctions, matches)
	if err != nil {
		return nil, err
	}
	for _, e := range p.functions.entries {
		raw := p.functions.names[e.nameStart:e.nameEnd]
		// Skip NAME.cold: the compiler moves the rare branches of a function there, so it is not an entry.
		if strings.Contains(raw, word) && !strings.Contains(raw, ".cold") && matches(p.nameOf(e)) &&
			!p.isGoFunctionStart(e.start) {
			found = append(found, function{start: e.start, name: p.nameOf(e)})
		}
	}
	if p.goErr != nil && (found != nil || len(p.functions.entries) == 0) {
		return nil, fmt.Errorf("the program is not supported: %w; use a trigger on a file or a log line", p.goErr)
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

func (p *Program) isGoFunctionStart(addr uint64) bool {
	return slices.ContainsFunc(p.goFunctions, func(fn goFunction) bool { return fn.start == addr })
}

// simplifyGoName removes the type arguments and the receiver's punctuation from a Go function name. For example, it
// turns pkg.(*T[int]).M into pkg.T.M.
func simplifyGoName(name string) string {
	if from, to := strings.Index(name, "["), strings.LastIndex(name, "]"); from >= 0 && to > from+1 {
		name = name[:from] + name[to+1:]
	}
	return receiverPunctuation.Replace(name)
}

var receiverPunctuation = strings.NewReplacer("(", "", "*", "", ")", "")
