package perf

import (
	"encoding/binary"
	"testing"
)

// FuzzDecode checks that a decoded stack is never longer than its record, for any input.
func FuzzDecode(f *testing.F) {
	var b []byte
	for _, x := range []uint64{recordSample | 80<<48, 7, 12 | 34<<32, 3, 5, kernelContextMarker, 0xffffffff81000000, userContextMarker, 0x400000, 0x400100} {
		b = binary.NativeEndian.AppendUint64(b, x)
	}
	f.Add(b)
	r, ok := decodeRecord(b, map[uint64]bool{7: true})
	if !ok || r.Kind != Running || r.PID != 12 || r.TID != 34 || r.N != 1 {
		f.Fatalf("decode = %+v, %v", r, ok)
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
		if r, ok := decodeRecord(b, nil); ok && len(r.Stack) > len(b) {
			t.Errorf("a stack of %d bytes in a record of %d", len(r.Stack), len(b))
		}
	})
}
