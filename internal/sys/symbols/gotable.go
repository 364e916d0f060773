package symbols

import (
	"bytes"
	"debug/elf"
	bin "encoding/binary"
	"errors"
	"iter"
	"slices"
)

// A goTable is the pclntab from which Go's runtime builds its stack traces; see runtime/symtab.go. Every Go program has
// one, even if it is stripped. debug/gosym does not expose its frame sizes, wrappers and inlined calls.
type goTable struct {
	goLayout
	section     byteView // the section that holds the table
	sectionAddr uint64

	numFuncs, pcQuantum uint64 // number of functions; unit of PC deltas in bytes
	names, pcTables     byteView
	index, funcInfos    byteView

	textAddr   uint64   // the address that entries are relative to
	moduleData byteView // the runtime's moduledata
}

// A goLayout holds the sizes and offsets that differ between the Go versions of the pclntab format.
type goLayout struct {
	namesField uint64 // offset of the header field that locates the function names; 0 if the table has no such field
	entryBytes uint64 // size of a function's entry: 4 if it is relative to runtime.text, 8 if it is an address
	funcBytes  uint64 // size in bytes of runtime._func without its entry field

	// The size of runtime.inlinedCall, or 0 if inlined calls are not read for this version, and the offsets of its
	// funcID and name fields.
	callBytes, callIDOffset, callNameOffset uint64
}

var goLayouts = map[uint64]goLayout{
	0xfffffffb: {0, 8, 32, 0, 0, 0},    // up to Go 1.15
	0xfffffffa: {24, 8, 36, 0, 0, 0},   // Go 1.16 and 1.17
	0xfffffff0: {32, 4, 36, 20, 2, 12}, // Go 1.18 and 1.19
	0xfffffff1: {32, 4, 40, 16, 0, 4},  // Go 1.20 and later
}

// A byteView is a range of bytes from a little-endian program. Reads beyond its end return zeros, because the file may
// be damaged.
type byteView []byte

func (b byteView) sliceFrom(at uint64) byteView { return b[min(at, uint64(len(b))):] }

func (b byteView) uint(at, size uint64) uint64 {
	var word [8]byte
	copy(word[:size], b.sliceFrom(at))
	return bin.LittleEndian.Uint64(word[:])
}

// loadSection returns a section's contents with relocations applied, as if the file were loaded at its link-time
// addresses. In a position-independent program, the linker may store pointers only in the relocations.
func loadSection(f *elf.File, s *elf.Section) byteView {
	data := readSection(s)
	for _, r := range f.Sections {
		if r.Type != elf.SHT_RELA || r.Flags&elf.SHF_ALLOC == 0 || s.Flags&elf.SHF_WRITE == 0 {
			continue
		}
		list, _ := r.Data()
		for rela := range slices.Chunk(byteView(list), 24) { // an Elf64_Rela: address, type, symbol, addend
			if to := byteView(data).sliceFrom(rela.uint(0, 8) - s.Addr); rela.uint(12, 4) == 0 && len(to) >= 8 {
				copy(to, rela.sliceFrom(16))
			}
		}
	}
	return data
}

// readSection returns a section's contents, or nothing if it is unreadable.
func readSection(s *elf.Section) []byte {
	// Section.Data distrusts the size and grows its buffer in steps, which copies a large section several times.
	if s.ReaderAt != nil && s.Type != elf.SHT_NOBITS {
		if n, _ := s.ReadAt(make([]byte, 1), int64(s.Size)-1); n == 1 {
			data := make([]byte, s.Size)
			n, _ = s.ReadAt(data, 0)
			return data[:n]
		}
	}
	data, _ := s.Data()
	return data
}

// loadSections loads those of the named sections that exist, and yields the address and contents of each.
func loadSections(f *elf.File, names ...string) iter.Seq2[uint64, byteView] {
	return func(yield func(uint64, byteView) bool) {
		for _, name := range names {
			if s := f.Section(name); s != nil && !yield(s.Addr, loadSection(f, s)) {
				return
			}
		}
	}
}

var errUnverifiedGoTable = errors.New("the addresses in its table of Go functions cannot be verified")

// readGoTable returns a program's table with verified addresses, or nil if the program has no Go code.
func readGoTable(f *elf.File) (*goTable, error) {
	if f.Section(".noptrdata") == nil {
		return nil, nil
	}
	// An external linker merges the table of a position-independent program into .data.rel.ro.
	for addr, data := range loadSections(f, ".gopclntab", ".data.rel.ro.gopclntab", ".data.rel.ro") {
		for at := uint64(0); at < uint64(len(data)); at += 8 {
			if t := parseGoTable(data[at:]); t != nil && t.locateText(f, addr+at) {
				t.section, t.sectionAddr = data, addr
				return t, nil
			}
		}
	}
	return nil, errUnverifiedGoTable
}

// parseGoTable returns nil unless data begins with the table of a 64-bit program.
func parseGoTable(data byteView) *goTable {
	layout, ok := goLayouts[data.uint(0, 6)]
	if !ok || data.uint(7, 1) != 8 {
		return nil
	}
	t := &goTable{
		goLayout: layout, numFuncs: data.uint(8, 8), pcQuantum: data.uint(6, 1),
		names: data, pcTables: data, index: data.sliceFrom(16), funcInfos: data,
	}
	if t.namesField != 0 {
		t.names = data.sliceFrom(data.uint(t.namesField, 8))
		t.pcTables = data.sliceFrom(data.uint(t.namesField+24, 8))
		t.index = data.sliceFrom(data.uint(t.namesField+32, 8))
		t.funcInfos = t.index
	}
	if t.numFuncs == 0 || t.numFuncs >= uint64(len(t.index))/(2*t.entryBytes) {
		return nil
	}
	return t
}

// locateText finds the address of runtime.text and reports whether it succeeded. That address is not the start of .text
// if C code comes first. It is stored in the moduledata, which begins with the table's address and repeats the bounds
// of the table's functions.
func (t *goTable) locateText(f *elf.File, table uint64) bool {
	if t.entryBytes == 8 {
		return true
	}
	const minPC, maxPC, text = 20 * 8, 21 * 8, 22 * 8
	for _, data := range loadSections(f, ".go.module", ".noptrdata") {
		for m := data; len(m) > 0; m = m.sliceFrom(8) {
			t.textAddr = m.uint(text, 8)
			if m.uint(0, 8) == table && m.uint(minPC, 8) == t.entry(0) && m.uint(maxPC, 8) == t.entry(t.numFuncs) {
				t.moduleData = m
				return true
			}
		}
	}
	return false
}

// entry returns the address of the ith function. For i equal to numFuncs, it returns the end of the last function.
func (t *goTable) entry(i uint64) uint64 {
	return t.textAddr + t.index.uint(2*i*t.entryBytes, t.entryBytes)
}

// funcInfo returns the runtime._func of the ith function, without its entry field.
func (t *goTable) funcInfo(i uint64) byteView {
	return t.funcInfos.sliceFrom(t.index.uint((2*i+1)*t.entryBytes, t.entryBytes) + t.entryBytes)
}

func (t *goTable) name(at uint64) string {
	name, _, _ := bytes.Cut(t.names.sliceFrom(at), []byte{0})
	return normalizeName(string(name))
}

func (t *goTable) function(i uint64) function {
	return function{t.entry(i), t.entry(i + 1), t.name(t.funcInfo(i).uint(0, 4))}
}

// pcValues decodes the pc-value table at offset at. It yields each offset in the function at which the value changes,
// and the new value.
func (t *goTable) pcValues(at uint64) iter.Seq2[uint64, int64] {
	return func(yield func(uint64, int64) bool) {
		r := bytes.NewReader(t.pcTables.sliceFrom(at))
		for pc, value := uint64(0), int64(-1); at != 0; {
			change, err1 := bin.ReadVarint(r)
			length, err2 := bin.ReadUvarint(r)
			value += change
			if err1 != nil || err2 != nil || (change == 0 && pc > 0) || !yield(pc, value) {
				return
			}
			pc += length * t.pcQuantum
		}
	}
}
