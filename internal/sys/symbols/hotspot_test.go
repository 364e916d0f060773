package symbols

import "testing"

func TestHotSpotNumbersAreDecodedInBothEncodings(t *testing.T) {
	for _, tt := range []struct {
		encoded       byteView
		excludedBytes uint64
		want          uint64
	}{
		{byteView{191}, 0, 191},
		{byteView{192, 1}, 0, 256},
		{byteView{1}, 1, 0},
		{byteView{193, 2}, 1, 256},
	} {
		got, next := readCompressedUint(tt.encoded.uint, 0, tt.excludedBytes)
		if got != tt.want || next != uint64(len(tt.encoded)) {
			t.Errorf("%v: got %d from %d bytes, want %d", tt.encoded, got, next, tt.want)
		}
	}
}

// FuzzHotSpotMemory checks that any contents of a JVM's memory are read without a panic or an endless loop.
func FuzzHotSpotMemory(f *testing.F) {
	f.Add([]byte("\x08\x00\x00\x00\x00\x00\x00\x00\x01nmethod\x00"), uint64(8))
	h := &hotSpot{fields: map[string]uint64{
		"PcDesc": 16, "CodeBlob::_code_begin": 0, "nmethod::_scopes_pcs_offset": 8, "nmethod::_dependencies_offset": 12,
		"CompiledMethod::_scopes_data_begin": 16, "nmethod::_metadata_offset": 24, "VirtualSpace::_high": 8,
	}}
	f.Fuzz(func(t *testing.T, memory []byte, addr uint64) {
		read := byteView(memory).uint
		readHotSpot(read, 0, 8)
		h.inlinedAt(read, 0, addr)
		if code, ok := h.codeAt(read, addr); ok && (addr < code.start || addr >= code.end) {
			t.Errorf("%#x is not in %+v", addr, code)
		}
	})
}
