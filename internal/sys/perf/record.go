package perf

import "encoding/binary"

// A Kind is the type of a record.
type Kind uint8

// Kinds of records.
const (
	Running     Kind = iota + 1 // a periodic sample of a thread that was running on a CPU
	SwitchedOut                 // a sample of a thread that was being switched off its CPU
	Lost                        // the ring buffer was full, and Record.N records are missing
)

// A Record is one entry of the kernel's ring buffer.
type Record struct {
	Kind     Kind
	PID, TID int
	N        uint64 // number of events that the record represents; for Lost, number of missing records
	Stack    Stack  // valid until the next record is read
}

// A Stack is a raw call chain, innermost first: addresses, with a marker before the kernel part and the user part.
type Stack []byte

// Context markers in stacks (PERF_CONTEXT_* in include/uapi/linux/perf_event.h). Every value of at least
// minContextMarker is a marker rather than an address.
const (
	kernelContextMarker = ^uint64(128) + 1
	userContextMarker   = ^uint64(512) + 1
	minContextMarker    = ^uint64(4095) + 1
)

// Each calls f with each address, the innermost first.
func (s Stack) Each(f func(addr uint64, kernel bool)) {
	kernel := false
	for ; len(s) >= 8; s = s[8:] {
		a := binary.NativeEndian.Uint64(s)
		if a >= minContextMarker {
			kernel = a == kernelContextMarker
			continue
		}
		f(a, kernel)
	}
}

// Types of records, include/uapi/linux/perf_event.h: PERF_RECORD_*.
const (
	recordLost   = 2
	recordSample = 9
)

// decodeRecord decodes one record, including its header. ok is false for a truncated record or one of an unused type.
// onCPUEvents holds the identifiers of the events that sample running threads.
func decodeRecord(b []byte, onCPUEvents map[uint64]bool) (r Record, ok bool) {
	u64 := binary.NativeEndian.Uint64
	u32 := binary.NativeEndian.Uint32
	if len(b) < 24 {
		return r, false
	}
	switch u32(b) {
	case recordSample: // layout: identifier, pid and tid, period, number of addresses, addresses
		if len(b) < 40 {
			return r, false
		}
		n := u64(b[32:])
		if n > uint64(len(b)-40)/8 {
			return r, false
		}
		r = Record{
			Kind: SwitchedOut, PID: int(int32(u32(b[16:]))), TID: int(int32(u32(b[20:]))), N: u64(b[24:]),
			Stack: b[40 : 40+8*n],
		}
		if onCPUEvents[u64(b[8:])] {
			// The period of an on-CPU sample is a duration rather than a count, so count the record as one sample.
			r.Kind = Running
			r.N = 1
		}
		return r, true
	case recordLost: // layout: identifier, number of lost records
		return Record{Kind: Lost, N: u64(b[16:])}, true
	}
	return r, false
}
