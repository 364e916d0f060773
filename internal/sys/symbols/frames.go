package symbols

import (
	"bytes"
	"cmp"
	bin "encoding/binary"
	"slices"
	"sort"
)

// A frameTable is the parsed .eh_frame section of an amd64 program, which describes each function's stack frame.
// Distributions build without frame pointers, but keep this section. The format is in the LSB and in DWARF 4, section
// 6.4.
type frameTable []frameEntry // sorted by start address

// A frameEntry is a DWARF frame description entry (FDE). It holds a function's address range and the instructions that
// compute its frame rules: first those of its common information entry (CIE), then its own.
type frameEntry struct {
	start, end       uint64
	cieCode, fdeCode byteView
}

// A frameRule describes how to find the caller's stack pointer at one code address: it is the value of register plus
// offset. The return address is stored just below the caller's stack pointer.
type frameRule struct {
	register, offset uint64
	savedBP          uint64 // offset of the saved frame pointer below the caller's stack pointer; 0 if it is unchanged
}

// A cachedRule holds the results of [frameTable.ruleAt].
type cachedRule struct {
	frameRule
	found bool
}

// DWARF register numbers on amd64.
const (
	registerBP     = 6
	registerSP     = 7
	registerReturn = 16
)

func (b *byteView) readUint(size uint64) uint64 {
	v := b.uint(0, size)
	*b = b.sliceFrom(size)
	return v
}

func (b *byteView) readUvarint() uint64 {
	v, n := bin.Uvarint(*b)
	*b = b.sliceFrom(uint64(max(n, 1)))
	return v
}

// parseFrames reads a section that is loaded at addr. It skips entries in encodings that gcc and clang do not use.
func parseFrames(section byteView, addr uint64) (all frameTable) {
	commons := map[uint64]byteView{}
	for at := uint64(0); ; {
		size := section.uint(at, 4)
		if size < 4 || size > uint64(len(section.sliceFrom(at+4))) {
			break
		}
		entry := section[at+4:][:size]
		if back := entry.readUint(4); back == 0 {
			commons[at] = parseCIE(entry)
		} else if common := commons[at+4-back]; common != nil {
			start := addr + at + 8 + uint64(int32(entry.readUint(4)))
			end := start + entry.readUint(4)
			extra := entry.readUvarint()
			all = append(all, frameEntry{start, end, common, entry.sliceFrom(extra)})
		}
		at += 4 + size
	}
	slices.SortFunc(all, func(a, b frameEntry) int { return cmp.Compare(a.start, b.start) })
	return all
}

// parseCIE returns the initial instructions of a common information entry, or nil if its encoding is unsupported.
func parseCIE(entry byteView) byteView {
	const relative32 = 0x1b
	augmentation, rest, _ := bytes.Cut(entry.sliceFrom(1), []byte{0})
	// The standard header has a code alignment factor of 1 and a data alignment factor of -8.
	entry, standardHeader := bytes.CutPrefix(rest, []byte{1, 0x78, registerReturn})
	extra := entry.readUvarint()
	if !standardHeader || !bytes.HasSuffix(augmentation, []byte("R")) || entry.uint(extra-1, 1) != relative32 {
		return nil
	}
	return entry.sliceFrom(extra)
}

// ruleAt returns the frame rule at an address. The rule's register is 0 in the outermost frame, and if the rule needs
// an unsupported instruction.
func (f frameTable) ruleAt(addr uint64) (r frameRule, found bool) {
	i := sort.Search(len(f), func(i int) bool { return f[i].start > addr }) - 1
	if i < 0 || addr >= f[i].end {
		return r, false
	}
	var remembered []frameRule
	code := slices.Concat(f[i].cieCode, f[i].fdeCode)
	for at := f[i].start; len(code) > 0 && at <= addr; {
		op := code.readUint(1)
		operand := op & 0x3f
		if op != operand {
			op -= operand
		}
		switch op {
		case 0x00: // DW_CFA_nop
		case 0x40: // DW_CFA_advance_loc
			at += operand
		case 0x02, 0x03, 0x04: // DW_CFA_advance_loc1, DW_CFA_advance_loc2, DW_CFA_advance_loc4
			at += code.readUint(1 << (op - 2))
		case 0x80: // DW_CFA_offset
			if words := code.readUvarint(); operand == registerBP {
				r.savedBP = 8 * words
			}
		case 0xc0: // DW_CFA_restore
			if operand == registerBP {
				r.savedBP = 0
			}
		case 0x0a: // DW_CFA_remember_state
			remembered = append(remembered, r)
		case 0x0b: // DW_CFA_restore_state
			if n := len(remembered); n > 0 {
				r = remembered[n-1]
				remembered = remembered[:n-1]
			}
		case 0x0c: // DW_CFA_def_cfa
			r.register = code.readUvarint()
			r.offset = code.readUvarint()
		case 0x0d: // DW_CFA_def_cfa_register
			r.register = code.readUvarint()
		case 0x0e: // DW_CFA_def_cfa_offset
			r.offset = code.readUvarint()
		case 0x2e: // DW_CFA_GNU_args_size
			code.readUvarint()
		default:
			return frameRule{}, true
		}
	}
	return r, true
}
