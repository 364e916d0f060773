package goroutines

import (
	"encoding/binary"
	"errors"
	"slices"
)

// A region is a range of a process's memory, and the buffer into which it is read.
type region struct {
	addr uint64
	data []byte
}

// A memory fills the regions from a process's memory, in order. It fails if any of them is not mapped.
type memory func(regions ...region) error

// bytes returns size bytes at addr. It returns zeros if they cannot be read, which no search below accepts.
func (m memory) bytes(addr, size uint64) []byte {
	data := make([]byte, size)
	if m(region{addr, data}) != nil {
		clear(data)
	}
	return data
}

func (m memory) word(addr uint64) uint64 { return wordAt(m.bytes(addr, 8), 0) }

func wordAt(data []byte, offset uint64) uint64 { return binary.LittleEndian.Uint64(data[offset:]) }

// A layout holds the offsets of the fields of [header] in runtime.g.
type layout struct {
	id, sp, pc, bp, stackEnd, status, switches, waiting uint64

	parentID uint64 // 0 if the release has no such field
	size     uint64 // number of bytes that contain all of these fields

	sudogChannel, sudogNext uint64 // offsets of the fields c and waitlink in runtime.sudog
}

func (l *layout) parseHeader(g []byte) header {
	h := header{
		id: wordAt(g, l.id), sp: wordAt(g, l.sp), pc: wordAt(g, l.pc), bp: wordAt(g, l.bp),
		stackEnd: wordAt(g, l.stackEnd), status: uint32(wordAt(g, l.status)) &^ statusScanBit, switches: g[l.switches],
		waiting: wordAt(g, l.waiting),
	}
	if l.parentID != 0 {
		h.parentID = wordAt(g, l.parentID)
	}
	return h
}

var errUnknownLayout = errors.New("its runtime's list of goroutines was not found")

// findLayout returns the layout of runtime.g. addrs are candidates for the address of that type's descriptor.
func findLayout(m memory, addrs []uint64) (layout, error) {
	for _, addr := range addrs {
		g := readStructFields(m, addr)
		sched := readStructFields(m, g["sched"].typeAddr)
		stack := readStructFields(m, g["stack"].typeAddr)
		const elemOffset = 48 // of the element type in the descriptor of a pointer type
		sudog := readStructFields(m, m.word(g["waiting"].typeAddr+elemOffset))
		required := []structField{
			g["goid"], g["atomicstatus"], g["trackingSeq"], sched["sp"], sched["pc"], sched["bp"], stack["hi"],
			sudog["c"], sudog["waitlink"],
		}
		if slices.Contains(required, structField{}) {
			continue
		}
		l := layout{
			id: g["goid"].offset, parentID: g["parentGoid"].offset,
			status: g["atomicstatus"].offset, switches: g["trackingSeq"].offset,
			sp: g["sched"].offset + sched["sp"].offset, pc: g["sched"].offset + sched["pc"].offset,
			bp: g["sched"].offset + sched["bp"].offset, stackEnd: g["stack"].offset + stack["hi"].offset,
			waiting: g["waiting"].offset, sudogChannel: sudog["c"].offset, sudogNext: sudog["waitlink"].offset,
		}
		l.size = max(l.id, l.parentID, l.status, l.switches, l.sp, l.pc, l.bp, l.stackEnd, l.waiting) + 8
		return l, nil
	}
	return layout{}, errUnknownLayout
}

// A structField is a field in the descriptor of a struct type.
type structField struct{ typeAddr, offset uint64 }

// readStructFields returns the fields of the type whose descriptor is at addr, by name; see StructType in
// internal/abi/type.go. It returns nil unless addr holds the descriptor of a small struct.
func readStructFields(m memory, addr uint64) map[string]structField {
	const (
		kindOffset, fieldsOffset, countOffset, descriptorBytes = 23, 56, 64, 72
		kindMask, kindStruct                                   = 31, 25
		fieldBytes                                             = 24 // the addresses of name and type, and the offset
		maxFields, maxOffset                                   = 200, 4096
	)
	descriptor := m.bytes(addr, descriptorBytes)
	count := wordAt(descriptor, countOffset)
	if descriptor[kindOffset]&kindMask != kindStruct || count > maxFields {
		return nil
	}
	fields := map[string]structField{}
	for field := range slices.Chunk(m.bytes(wordAt(descriptor, fieldsOffset), count*fieldBytes), fieldBytes) {
		if wordAt(field, 16) > maxOffset {
			return nil
		}
		nameAddr := wordAt(field, 0) // a byte of flags, the length, and the text
		name := m.bytes(nameAddr+2, uint64(m.bytes(nameAddr+1, 1)[0]))
		fields[string(name)] = structField{typeAddr: wordAt(field, 8), offset: wordAt(field, 16)}
	}
	return fields
}

// findList returns the address of runtime.allgs, the slice of all g structures. addrs are the addresses that
// runtime.allgadd refers to. That function appends to the slice, so it refers to the pointer, the length and the
// capacity. The first element is the main goroutine, whose ID is 1.
func findList(m memory, l layout, addrs []uint64) (uint64, error) {
	for _, addr := range addrs {
		if !slices.Contains(addrs, addr+8) || !slices.Contains(addrs, addr+16) {
			continue
		}
		length := m.word(addr + 8)
		if length > 0 && length <= m.word(addr+16) && m.word(m.word(m.word(addr))+l.id) == 1 {
			return addr, nil
		}
	}
	return 0, errUnknownLayout
}

// referencedAddrs returns the addresses that the amd64 code at start may refer to relative to the instruction pointer.
// It does not decode instructions, so some of the results are false and the caller must verify them.
func referencedAddrs(code []byte, start uint64) (addrs []uint64) {
	const modRMMask, ripRelative = 0xc7, 0x05 // the ModRM byte that precedes a 32-bit displacement
	for i := 0; i+5 <= len(code); i++ {
		if code[i]&modRMMask == ripRelative {
			displacement := int32(binary.LittleEndian.Uint32(code[i+1:]))
			addrs = append(addrs, start+uint64(i+5)+uint64(displacement))
		}
	}
	return addrs
}
