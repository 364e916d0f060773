// Package symbols resolves addresses in running programs to function names. It reads ELF symbol tables, the function
// table that every Go program has even when stripped, a JVM's memory, the perf map in which Node.js or CPython lists
// its program's code, and the kernel's symbols. It also distinguishes the application's own functions from those of
// libraries and runtimes. The programs may run in other namespaces.
package symbols

import (
	"bufio"
	"cmp"
	"debug/buildinfo"
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"github.com/ianlancetaylor/demangle"
)

// A function is a function's name and address range [start, end). If end is 0, it extends to the next function.
type function struct {
	start, end uint64
	name       string
}

// A symbolTable holds functions, sorted by start address. All names share one string, because the garbage collector
// would otherwise follow more than 100 000 pointers in every cycle.
type symbolTable struct {
	entries []tableEntry
	names   string
}

// A tableEntry is a function in a symbolTable. Its name is names[nameStart:nameEnd].
type tableEntry struct {
	start, end         uint64
	nameStart, nameEnd uint32
}

func newSymbolTable(functions []function) symbolTable {
	slices.SortStableFunc(functions, func(a, b function) int { return cmp.Compare(a.start, b.start) })
	size := 0
	for _, f := range functions {
		size += len(f.name)
	}
	var names strings.Builder
	names.Grow(size)
	entries := make([]tableEntry, len(functions))
	for i, f := range functions {
		entries[i] = tableEntry{f.start, f.end, uint32(names.Len()), uint32(names.Len() + len(f.name))}
		names.WriteString(f.name)
	}
	return symbolTable{entries, names.String()}
}

// find returns the name of the function at an address, or "".
func (t symbolTable) find(addr uint64) string {
	i, found := slices.BinarySearchFunc(t.entries, addr,
		func(e tableEntry, a uint64) int { return cmp.Compare(e.start, a) })
	if !found {
		i--
	}
	if i < 0 || (t.entries[i].end != 0 && addr >= t.entries[i].end) {
		return ""
	}
	return t.names[t.entries[i].nameStart:t.entries[i].nameEnd]
}

// An elfImage holds the functions of an ELF executable or library, by their link-time addresses.
type elfImage struct {
	functions    symbolTable
	execSegments []elf.ProgHeader      // executable segments
	frames       *frameTable           // the parsed .eh_frame section; nil until a stack is unwound
	rules        map[uint64]cachedRule // the results of lookups in frames, by address

	runtime    VM               // the runtime that the file implements, or ""
	isStripped bool             // whether only exported functions have names
	goBuild    *debug.BuildInfo // nil unless the file is a Go program

	indirectFunctions []uint64 // the addresses of the resolvers of IFUNC symbols

	vmStructs, vmTypes uint64 // in libjvm.so, the addresses of the variables that [readHotSpot] reads
}

// linkAddress converts a file offset to a link-time address, and reports whether the offset is in an executable
// segment.
func (i *elfImage) linkAddress(offset uint64) (uint64, bool) {
	for _, p := range i.execSegments {
		if offset >= p.Off && offset < p.Off+p.Filesz {
			return offset - p.Off + p.Vaddr, true
		}
	}
	return 0, false
}

// readBinary reads an ELF file. Missing or damaged symbol tables are not an error.
func readBinary(r io.ReaderAt) (*elfImage, error) {
	f, err := elf.NewFile(r)
	if err != nil {
		return nil, fmt.Errorf("read ELF file: %w", err)
	}
	b := &elfImage{}
	var functions []function
	for _, p := range f.Progs {
		if p.Type == elf.PT_LOAD && p.Flags&elf.PF_X != 0 {
			b.execSegments = append(b.execSegments, p.ProgHeader)
		}
	}
	for i, read := range []func() ([]elf.Symbol, error){f.Symbols, f.DynamicSymbols} {
		syms, err := read()
		if i == 0 {
			b.isStripped = err != nil
		}
		for _, s := range syms {
			switch s.Name {
			case "gHotSpotVMStructs":
				b.vmStructs = s.Value
			case "gHotSpotVMTypes":
				b.vmTypes = s.Value
			}
			if t := elf.ST_TYPE(s.Info); (t == elf.STT_FUNC || t == elf.STT_GNU_IFUNC) && s.Section != elf.SHN_UNDEF &&
				s.Value != 0 {
				fn := function{s.Value, s.Value + s.Size, normalizeName(s.Name)}
				if s.Size == 0 { // an assembly function may have no size
					fn.end = 0
				}
				if t == elf.STT_GNU_IFUNC {
					b.indirectFunctions = append(b.indirectFunctions, s.Value)
				}
				functions = append(functions, fn)
				b.runtime = cmp.Or(b.runtime, runtimeBySymbol[s.Name])
			}
		}
		if len(functions) > 0 {
			break
		}
	}
	if b.isStripped {
		functions = append(functions, findFunctionsByProbes(f)...)
		if t, _ := readGoTable(f); t != nil { // skip a table that cannot be verified, to avoid wrong names
			for i := range t.numFuncs {
				functions = append(functions, t.function(i))
			}
		}
	}
	b.functions = newSymbolTable(functions)
	if f.Section(".noptrdata") != nil {
		if b.goBuild, err = buildinfo.Read(r); err != nil {
			b.goBuild = &debug.BuildInfo{} // without modules, only package main counts as the application
		}
	}
	return b, nil
}

// readKallsyms reads /proc/kallsyms. The table is empty if the kernel hides the addresses.
func readKallsyms(r io.Reader) symbolTable {
	const typicalFunctions = 150_000 // growing the slice step by step would allocate five times as much
	t := make([]function, 0, typicalFunctions)
	for sc := bufio.NewScanner(r); sc.Scan(); {
		addr, rest, _ := strings.Cut(sc.Text(), " ")
		if len(rest) < 3 || (rest[0]|0x20 != 't' && rest[0]|0x20 != 'w') {
			continue
		}
		name, _, _ := strings.Cut(rest[2:], "\t") // drop the module name that may follow
		if a, err := strconv.ParseUint(addr, 16, 64); err == nil && a != 0 {
			name, _, _ = strings.Cut(name, ".") // drop compiler suffixes such as .isra.0 and .constprop.0
			t = append(t, function{a, 0, name})
		}
	}
	return newSymbolTable(t)
}

// normalizeName replaces semicolons, so that names can be joined with them. It also removes the ".abi0" suffix, so that
// a Go function has the same name in every table.
func normalizeName(name string) string {
	return strings.ReplaceAll(strings.TrimSuffix(name, ".abi0"), ";", ":")
}

// demangleName returns the source name of a C++ or Rust function, without its parameter types. It does not demangle
// other names.
func demangleName(name string) string {
	const maxLengthLog2 = 10 // limit the result to 2^10 bytes, since a short symbol can expand to gigabytes
	return normalizeName(demangle.Filter(name, demangle.NoParams, demangle.NoTemplateParams, demangle.NoClones,
		demangle.MaxLength(maxLengthLog2)))
}

// A mapping is an executable region of a process's memory, as listed in /proc/PID/maps.
type mapping struct {
	start, end, offset uint64
	file               string // the name in /proc/PID/maps; "" for anonymous memory
	id                 string // device and inode number of the mapped file
}

// isAnonymous reports whether the mapping has no file, like the memory of JIT-compiled code.
func (m *mapping) isAnonymous() bool {
	return m.file == "" || strings.HasPrefix(m.file, "//anon") || strings.HasPrefix(m.file, "[anon")
}

// isFile reports whether the mapping has a file, unlike anonymous memory and special mappings such as [vdso].
func (m *mapping) isFile() bool { return strings.HasPrefix(m.file, "/") && !m.isAnonymous() }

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
