package symbols

import (
	"bytes"
	"debug/elf"
	bin "encoding/binary"
	"iter"
	"slices"
)

// A staticProbe is a USDT probe, which a program describes in its section .note.stapsdt. The description remains when
// the program is stripped.
type staticProbe struct {
	name      string // provider and name, as in "python:gc__start"
	addr      uint64 // address of the probe's instruction
	semaphore uint64 // address of the counter that the program tests before it reaches the probe; may be 0
}

// functionsByProbe holds the function that contains a probe, for the functions that a diagnosis must recognize even in
// a stripped program. Distributions strip CPython, whose garbage collector is not exported.
var functionsByProbe = map[string]string{"python:gc__start": "gc_collect_main"}

// findFunctionsByProbes returns the code of the functions in functionsByProbe, in an amd64 program.
func findFunctionsByProbes(f *elf.File) (found []function) {
	notes, text, frames := f.Section(".note.stapsdt"), f.Section(".text"), f.Section(".eh_frame")
	if notes == nil || text == nil || frames == nil || f.Machine != elf.EM_X86_64 {
		return nil
	}
	for probe := range parseStaticProbes(loadSection(f, notes)) {
		name := functionsByProbe[probe.name]
		if name == "" {
			continue
		}
		// An optimizing compiler moves the probe to a separate, cold part of the function. The test of the semaphore
		// stays in the hot part.
		addrs := append(findSemaphoreTests(loadSection(f, text), text.Addr, probe.semaphore), probe.addr)
		for _, entry := range parseFrames(loadSection(f, frames), frames.Addr) {
			if slices.ContainsFunc(addrs, func(addr uint64) bool { return entry.start <= addr && addr < entry.end }) {
				found = append(found, function{entry.start, entry.end, name})
			}
		}
	}
	return found
}

// parseStaticProbes parses the section .note.stapsdt of a 64-bit program. It stops at a damaged note.
func parseStaticProbes(notes byteView) iter.Seq[staticProbe] {
	const headerBytes, addressBytes = 12, 24 // the addresses are those of the probe, of a base and of the semaphore
	padded := func(size uint64) uint64 { return (size + 3) &^ 3 }
	return func(yield func(staticProbe) bool) {
		for len(notes) > headerBytes {
			ownerSize := notes.uint(0, 4)
			size := notes.uint(4, 4)
			rest := notes.sliceFrom(headerBytes + padded(ownerSize))
			if size < addressBytes || size > uint64(len(rest)) {
				return
			}
			provider, names, _ := bytes.Cut(rest[addressBytes:size], []byte{0})
			name, _, _ := bytes.Cut(names, []byte{0})
			if !yield(staticProbe{string(provider) + ":" + string(name), rest.uint(0, 8), rest.uint(16, 8)}) {
				return
			}
			notes = rest.sliceFrom(padded(size))
		}
	}
}

// findSemaphoreTests returns the addresses of the instructions `cmpw $0, semaphore(%rip)` in code, which is loaded at
// start.
func findSemaphoreTests(code []byte, start, semaphore uint64) (addrs []uint64) {
	const opcode, instructionBytes = "\x66\x83\x3d", 8 // a 32-bit displacement and the constant follow the opcode
	for at := 0; ; at += len(opcode) {
		next := bytes.Index(code[at:], []byte(opcode))
		at += next
		if next < 0 || at+instructionBytes > len(code) {
			return addrs
		}
		displacement := int32(bin.LittleEndian.Uint32(code[at+len(opcode):]))
		if start+uint64(at+instructionBytes)+uint64(displacement) == semaphore {
			addrs = append(addrs, start+uint64(at))
		}
	}
}
