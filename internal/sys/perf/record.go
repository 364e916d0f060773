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
	Time     int64  // time of a sample in ns, from an arbitrary zero
	User     UserState
}

// A UserState is a copy of a running thread's state in user space, from which its stack can be unwound without frame
// pointers. It is empty for other records, and on architectures other than amd64.
type UserState struct {
	BP, SP, PC uint64
	Memory     []byte // the stack's memory from SP upwards; valid until the next record is read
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

// UserAddresses returns the addresses in user space, the innermost first.
func (s Stack) UserAddresses() (addrs []uint64) {
	s.Each(func(addr uint64, kernel bool) {
		if !kernel {
			addrs = append(addrs, addr)
		}
	})
	return addrs
}

// WithUserAddresses returns a copy of the stack in which addrs replace the addresses in user space.
func (s Stack) WithUserAddresses(addrs []uint64) Stack {
	out := binary.NativeEndian.AppendUint64(make([]byte, 0, len(s)+8*len(addrs)), kernelContextMarker)
	s.Each(func(addr uint64, kernel bool) {
		if kernel {
			out = binary.NativeEndian.AppendUint64(out, addr)
		}
	})
	out = binary.NativeEndian.AppendUint64(out, userContextMarker)
	for _, addr := range addrs {
		out = binary.NativeEndian.AppendUint64(out, addr)
	}
	return out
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
	case recordSample: // layout: identifier, pid and tid, time, period, number of addresses, addresses, user state
		if len(b) < 48 {
			return r, false
		}
		n := u64(b[40:])
		if n > uint64(len(b)-48)/8 {
			return r, false
		}
		r = Record{
			Kind: SwitchedOut, PID: int(int32(u32(b[16:]))), TID: int(int32(u32(b[20:]))), Time: int64(u64(b[24:])),
			N: u64(b[32:]), Stack: b[48 : 48+8*n],
		}
		if onCPUEvents[u64(b[8:])] {
			// The period of an on-CPU sample is a duration rather than a count, so count the record as one sample.
			r.Kind = Running
			r.N = 1
			r.User = decodeUserState(b[48+8*n:])
		}
		return r, true
	case recordLost: // layout: identifier, number of lost records
		return Record{Kind: Lost, N: u64(b[16:])}, true
	}
	return r, false
}

// decodeUserState decodes the end of a sample. The layout is: ABI, three registers, size of the stack's copy, the copy,
// and the number of its bytes that are valid.
func decodeUserState(b []byte) UserState {
	const abi64, headerBytes = 2, 40 // PERF_SAMPLE_REGS_ABI_64
	u64 := binary.NativeEndian.Uint64
	if len(b) < headerBytes+8 || u64(b) != abi64 {
		return UserState{}
	}
	size := u64(b[32:])
	if size > uint64(len(b)-headerBytes-8) {
		return UserState{}
	}
	valid := min(size, u64(b[headerBytes+size:]))
	return UserState{BP: u64(b[8:]), SP: u64(b[16:]), PC: u64(b[24:]), Memory: b[headerBytes:][:valid]}
}
