package program

import (
	"bytes"
	"debug/elf"
	"io"
	"strings"
)

// Limits on how much is read from an ELF file, which may be damaged.
const (
	maxDynamicBytes = 64 << 10
	maxStringBytes  = 64 << 10
)

// An elfObject holds the parts of an ELF file that the kernel and the dynamic loader read. Neither reads section
// headers, which packers and tools such as patchelf remove or damage.
type elfObject struct {
	machine elf.Machine
	class   elf.Class
	loader  string // the path of the dynamic loader (PT_INTERP), or "" for a static program
	// dynamic holds the values of DT_NEEDED, DT_RPATH and DT_RUNPATH, as far as they can be read.
	dynamic map[elf.DynTag][]string
}

func readELFObject(r io.ReaderAt) (*elfObject, error) {
	f, err := elf.NewFile(sectionlessReader{r})
	if err != nil {
		return nil, err
	}
	o := &elfObject{machine: f.Machine, class: f.Class}
	for _, p := range f.Progs {
		if p.Type == elf.PT_INTERP && o.loader == "" {
			o.loader = stringAt(p, 0)
		}
		if p.Type == elf.PT_DYNAMIC {
			o.dynamic = dynamicStrings(f, p)
		}
	}
	return o, nil
}

// A sectionlessReader reads an ELF file as if its header listed no sections.
type sectionlessReader struct{ file io.ReaderAt }

func (r sectionlessReader) ReadAt(b []byte, offset int64) (int, error) {
	n, err := r.file.ReadAt(b, offset)
	fields := [][2]int64{{40, 48}, {58, 64}} // the byte ranges of e_shoff, and of e_shentsize through e_shstrndx
	var class [1]byte
	if _, err := r.file.ReadAt(class[:], elf.EI_CLASS); err == nil && elf.Class(class[0]) == elf.ELFCLASS32 {
		fields = [][2]int64{{32, 36}, {46, 52}}
	}
	for _, field := range fields {
		from := max(field[0]-offset, 0)
		to := min(field[1]-offset, int64(n))
		if from < to {
			clear(b[from:to])
		}
	}
	return n, err
}

// dynamicStrings returns the libraries and search paths that a PT_DYNAMIC segment names.
func dynamicStrings(f *elf.File, segment *elf.Prog) map[elf.DynTag][]string {
	size := 8
	word := f.ByteOrder.Uint64
	if f.Class == elf.ELFCLASS32 {
		size = 4
		word = func(b []byte) uint64 { return uint64(f.ByteOrder.Uint32(b)) }
	}
	entries := map[elf.DynTag][]uint64{}
	// After an error, use the part that was read.
	data, _ := io.ReadAll(io.LimitReader(segment.Open(), maxDynamicBytes))
	for ; len(data) >= 2*size && elf.DynTag(word(data)) != elf.DT_NULL; data = data[2*size:] {
		tag := elf.DynTag(word(data))
		entries[tag] = append(entries[tag], word(data[size:]))
	}
	if entries[elf.DT_STRTAB] == nil {
		return nil
	}
	values := map[elf.DynTag][]string{}
	for _, tag := range []elf.DynTag{elf.DT_NEEDED, elf.DT_RPATH, elf.DT_RUNPATH} {
		for _, offset := range entries[tag] {
			if s := stringAtVirtualAddr(f, entries[elf.DT_STRTAB][0]+offset); s != "" {
				values[tag] = append(values[tag], s)
			}
		}
	}
	return values
}

// stringAtVirtualAddr returns the string at a virtual address, or "".
func stringAtVirtualAddr(f *elf.File, addr uint64) string {
	for _, p := range f.Progs {
		if p.Type == elf.PT_LOAD && addr-p.Vaddr < p.Filesz {
			return stringAt(p, int64(addr-p.Vaddr))
		}
	}
	return ""
}

// stringAt returns the NUL-terminated string at an offset, or "".
func stringAt(r io.ReaderAt, offset int64) string {
	var s strings.Builder
	chunk := make([]byte, 256)
	for s.Len() < maxStringBytes {
		n, err := r.ReadAt(chunk, offset+int64(s.Len()))
		part, _, ended := bytes.Cut(chunk[:n], []byte{0})
		s.Write(part)
		if ended {
			return s.String()
		}
		if err != nil {
			break
		}
	}
	return ""
}
