package stacks

import (
	"encoding/binary"
	"testing"
)

func TestFramePointerPointsUpAndPrecedesCode(t *testing.T) {
	const sp, code = 0x1000, 0x400000
	var memory []byte
	for _, word := range []uint64{sp, code, sp + 64, 7, sp + 72, code, sp + 64, code, 0} {
		memory = binary.LittleEndian.AppendUint64(memory, word)
	}

	got := findFramePointer(memory, sp, func(addr uint64) bool { return addr == code })
	if got != sp+48 {
		t.Errorf("got %#x, want %#x", got, sp+48)
	}
}
