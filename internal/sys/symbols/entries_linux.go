package symbols

import (
	"bytes"
	"fmt"
	"iter"
	"os"
	"slices"
	"strings"
)

// Programs finds the files that processes run, and reads each once. The zero value is ready for one goroutine.
type Programs struct {
	byID map[string]*Program // nil for those that cannot be read
}

// A Program is an executable or a library. It keeps the file open, so it outlasts the processes that ran it.
type Program struct {
	*binary
	file *os.File
}

// An Entry is the place in a file at which each call of a function passes once.
type Entry struct {
	Name   string
	Offset uint64
}

// Of returns the programs that a process has mapped.
func (ps *Programs) Of(pid int) (out []*Program) {
	if ps.byID == nil {
		ps.byID = map[string]*Program{}
	}
	p := &Process{dir: fmt.Sprintf("/proc/%d", pid)}
	p.readMaps()
	for _, m := range p.maps {
		if _, known := ps.byID[m.id]; !known && strings.HasPrefix(m.file, "/") {
			ps.byID[m.id] = p.open(&m)
		}
		if program := ps.byID[m.id]; program != nil && !slices.Contains(out, program) {
			out = append(out, program)
		}
	}
	return out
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

func (p *Program) nameOf(e entry) string {
	name := p.functions.names[e.from:e.to]
	if strings.HasPrefix(name, "_Z") || strings.HasPrefix(name, "_R") {
		return demangled(name)
	}
	return name
}

// Entries returns the functions whose names end with suffix, from the start of a word on. The parentheses and the
// star of a Go method's receiver are optional.
func (p *Program) Entries(suffix string) (out []Entry) {
	plain := strings.NewReplacer("(", "", "*", "", ")", "")
	word, suffix := suffix[strings.LastIndexAny(suffix, ".:")+1:], plain.Replace(suffix)
	for _, e := range p.functions.entries {
		if !strings.Contains(p.functions.names[e.from:e.to], word) {
			continue
		}
		name := p.nameOf(e)
		rest, ok := strings.CutSuffix(plain.Replace(name), suffix)
		if !ok || rest != "" && !strings.ContainsAny(rest[len(rest)-1:], "./:") {
			continue
		}
		for _, l := range p.loads {
			if e.start < l.Vaddr || e.start >= l.Vaddr+l.Filesz {
				continue
			}
			at := e.start - l.Vaddr + l.Off
			if at += p.stackCheck(at); !slices.ContainsFunc(out, func(o Entry) bool { return o.Offset == at }) {
				out = append(out, Entry{name, at})
			}
		}
	}
	return out
}

// stackCheck returns the length of the stack check at the start of a Go function on amd64, or 0. The function starts
// again after its stack has grown or its goroutine was preempted, so a probe there would count one call twice.
func (p *Program) stackCheck(offset uint64) uint64 {
	var code [17]byte
	_, _ = p.file.ReadAt(code[:], int64(offset))
	for _, check := range []struct {
		start   string // CMP SP, or LEA of the frame's end into R12
		skip    int    // bytes of the frame's size
		compare string // with the goroutine's stack guard at 16(R14)
	}{
		{"", 0, "\x49\x3b\x66\x10"},
		{"\x4c\x8d\x64\x24", 1, "\x4d\x3b\x66\x10"},
		{"\x4c\x8d\xa4\x24", 4, "\x4d\x3b\x66\x10"},
	} {
		n := len(check.start) + check.skip
		if !bytes.HasPrefix(code[:], []byte(check.start)) || !bytes.HasPrefix(code[n:], []byte(check.compare)) {
			continue
		}
		switch n += len(check.compare); code[n] {
		case 0x76: // JBE, short
			return uint64(n + 2)
		case 0x0f:
			return uint64(n + 6)
		}
	}
	return 0
}
