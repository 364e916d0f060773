// Package symbols finds the names of functions by their addresses in running
// programs: from the symbols of ELF files, the table that every Go program
// carries, also a stripped one, the map that a JVM writes of the code it
// compiled, and those of the kernel. Programs may live in namespaces of their own.
package symbols

import (
	"bufio"
	"cmp"
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/ianlancetaylor/demangle"
)

// A function is where its code lies: [start, end), or up to the next one if end is 0.
type function struct {
	start, end uint64
	name       string
}

// A table holds functions, sorted by start. It has no pointer for each, because the garbage collector would follow
// more than 100 000 of them in every cycle.
type table struct {
	entries []entry
	names   string
}

// An entry is a function whose name is names[from:to].
type entry struct {
	start, end uint64
	from, to   uint32
}

func newTable(functions []function) table {
	slices.SortStableFunc(functions, func(a, b function) int { return cmp.Compare(a.start, b.start) })
	size := 0
	for _, f := range functions {
		size += len(f.name)
	}
	var names strings.Builder
	names.Grow(size)
	entries := make([]entry, len(functions))
	for i, f := range functions {
		entries[i] = entry{f.start, f.end, uint32(names.Len()), uint32(names.Len() + len(f.name))}
		names.WriteString(f.name)
	}
	return table{entries, names.String()}
}

// find returns the name of the function at an address, or "".
func (t table) find(addr uint64) string {
	i, found := slices.BinarySearchFunc(t.entries, addr, func(e entry, a uint64) int { return cmp.Compare(e.start, a) })
	if !found {
		i--
	}
	if i < 0 || t.entries[i].end != 0 && addr >= t.entries[i].end {
		return ""
	}
	return t.names[t.entries[i].from:t.entries[i].to]
}

// A binary is an ELF file's functions by the file's own addresses.
type binary struct {
	functions table
	loads     []elf.ProgHeader // executable segments
	frames    *frames          // nil until a stack is unwound
}

// address turns a place in the file into an address of the file's own.
func (b *binary) address(offset uint64) (uint64, bool) {
	for _, p := range b.loads {
		if offset >= p.Off && offset < p.Off+p.Filesz {
			return offset - p.Off + p.Vaddr, true
		}
	}
	return 0, false
}

// readBinary reads an ELF file. Missing or damaged symbol tables are no error.
func readBinary(r io.ReaderAt) (*binary, error) {
	f, err := elf.NewFile(r)
	if err != nil {
		return nil, fmt.Errorf("read ELF file: %w", err)
	}
	b := &binary{}
	var functions []function
	for _, p := range f.Progs {
		if p.Type == elf.PT_LOAD && p.Flags&elf.PF_X != 0 {
			b.loads = append(b.loads, p.ProgHeader)
		}
	}
	stripped := false // or its symbol table is damaged
	for i, read := range []func() ([]elf.Symbol, error){f.Symbols, f.DynamicSymbols} {
		syms, err := read()
		if i == 0 {
			stripped = err != nil
		}
		for _, s := range syms {
			if t := elf.ST_TYPE(s.Info); (t == elf.STT_FUNC || t == elf.STT_GNU_IFUNC) && s.Section != elf.SHN_UNDEF && s.Value != 0 {
				fn := function{s.Value, s.Value + s.Size, clean(s.Name)}
				if s.Size == 0 { // assembly
					fn.end = 0
				}
				functions = append(functions, fn)
			}
		}
		if len(functions) > 0 {
			break
		}
	}
	if stripped {
		if t, _ := readGoTable(f); t != nil { // no names are better than wrong ones
			for i := range t.count {
				functions = append(functions, t.function(i))
			}
		}
	}
	b.functions = newTable(functions)
	return b, nil
}

// readPerfMap reads what a JVM or another compiler at run time wrote of its code:
// lines of start, size and name.
func readPerfMap(r io.Reader) table {
	var t []function
	for sc := bufio.NewScanner(r); sc.Scan(); {
		start, rest, _ := strings.Cut(sc.Text(), " ")
		size, name, ok := strings.Cut(rest, " ")
		a, err1 := strconv.ParseUint(strings.TrimPrefix(start, "0x"), 16, 64)
		n, err2 := strconv.ParseUint(strings.TrimPrefix(size, "0x"), 16, 64)
		if ok && err1 == nil && err2 == nil { // the last line may be half written
			t = append(t, function{a, a + n, cleanJava(name)})
		}
	}
	return newTable(t)
}

// readKernel reads /proc/kallsyms; none if the kernel hides the addresses.
func readKernel(r io.Reader) table {
	var t []function
	for sc := bufio.NewScanner(r); sc.Scan(); {
		addr, rest, _ := strings.Cut(sc.Text(), " ")
		if len(rest) < 3 || rest[0]|0x20 != 't' && rest[0]|0x20 != 'w' {
			continue
		}
		name, _, _ := strings.Cut(rest[2:], "\t") // a module's name follows
		if a, err := strconv.ParseUint(addr, 16, 64); err == nil && a != 0 {
			name, _, _ = strings.Cut(name, ".") // .isra.0, .constprop.0
			t = append(t, function{a, 0, name})
		}
	}
	return newTable(t)
}

// clean makes a name fit between semicolons, and one of Go the same in every table.
func clean(name string) string {
	return strings.ReplaceAll(strings.TrimSuffix(name, ".abi0"), ";", ":")
}

// demangled is a function of C++ or Rust as its source names it, without the types of its parameters.
// Other names stay as they are.
func demangled(name string) string {
	const longest = 10 // 2^10 bytes: a few bytes of a symbol can stand for gigabytes
	return clean(demangle.Filter(name, demangle.NoParams, demangle.NoTemplateParams, demangle.NoClones, demangle.MaxLength(longest)))
}

// cleanJava leaves class and method of "void java.util.ArrayList.add(java.lang.Object)"
// and of "Ljava/util/ArrayList;::add": the two forms in which maps have them.
func cleanJava(name string) string {
	if class, method, ok := strings.Cut(name, ";::"); ok {
		return clean(strings.ReplaceAll(strings.TrimPrefix(class, "L"), "/", ".") + "." + method)
	}
	if head, _, ok := strings.Cut(name, "("); ok && strings.Contains(head, ".") {
		return clean(head[strings.LastIndexByte(head, ' ')+1:])
	}
	return clean(name)
}

// A mapping is a part of a program's memory that holds code.
type mapping struct {
	start, end, offset uint64
	file               string // as /proc/PID/maps names it; "" for memory without one
	id                 string // device and inode
}

// parseMaps reads the executable lines of /proc/PID/maps.
func parseMaps(s string) (ms []mapping) {
	for line := range strings.Lines(s) {
		f := strings.Fields(line)
		if len(f) < 5 || !strings.Contains(f[1], "x") {
			continue
		}
		from, to, _ := strings.Cut(f[0], "-")
		m := mapping{id: f[3] + " " + f[4]}
		var errs [3]error
		m.start, errs[0] = strconv.ParseUint(from, 16, 64)
		m.end, errs[1] = strconv.ParseUint(to, 16, 64)
		m.offset, errs[2] = strconv.ParseUint(f[2], 16, 64)
		if errors.Join(errs[:]...) != nil {
			continue
		}
		if len(f) > 5 {
			m.file = strings.TrimSuffix(strings.Join(f[5:], " "), " (deleted)")
		}
		ms = append(ms, m)
	}
	return ms
}
