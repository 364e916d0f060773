package perf

import (
	"encoding/binary"
	"slices"
	"testing"
)

// FuzzDecode checks that a decoded stack is never longer than its record, for any input.
func FuzzDecode(f *testing.F) {
	var b []byte
	for _, x := range []uint64{
		recordSample | 152<<48, 7, 12 | 34<<32, 99, 3, 5,
		kernelContextMarker, 0xffffffff81000000, userContextMarker, 0x400000, 0x400100,
		2, 0x7010, 0x7000, 0x400000, 16, 1, 2, 8, // the registers, and 16 bytes of stack of which 8 are valid
	} {
		b = binary.NativeEndian.AppendUint64(b, x)
	}
	f.Add(b)
	r, ok := decodeRecord(b, map[uint64]bool{7: true})
	if !ok || r.Kind != Running || r.PID != 12 || r.TID != 34 || r.N != 1 {
		f.Fatalf("decode = %+v, %v", r, ok)
	}
	if u := r.User; r.Time != 99 || u.BP != 0x7010 || u.SP != 0x7000 || u.PC != 0x400000 || len(u.Memory) != 8 {
		f.Fatalf("time %d and user state %+v", r.Time, u)
	}
	if got := r.Stack.WithUserAddresses([]uint64{1, 2, 3}).UserAddresses(); !slices.Equal(got, []uint64{1, 2, 3}) {
		f.Fatalf("replaced user addresses = %v", got)
	}
	kernel, user := 0, 0
	r.Stack.Each(func(_ uint64, k bool) {
		if k {
			kernel++
		} else {
			user++
		}
	})
	if kernel != 1 || user != 2 {
		f.Fatalf("%d kernel and %d user addresses, want 1 and 2", kernel, user)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, ok := decodeRecord(b, map[uint64]bool{7: true}); ok && len(r.Stack)+len(r.User.Memory) > len(b) {
			t.Errorf("a stack of %d bytes in a record of %d", len(r.Stack), len(b))
		}
	})
}
