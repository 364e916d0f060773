package seccomp

import (
	"strings"
	"testing"
)

const exampleMaps = `00001000-00002000 rw-p 00000000 fe:00 11 /data/private
00002000-00004000 rw-s 00000000 fe:00 12 /data/a log
00005000-00006000 r--s 00000000 fe:00 13 /data/index
`

func TestOnlyASharedMappingHasAFileToSync(t *testing.T) {
	const none = 0
	for address, want := range map[uint64]uint64{
		0x1fff: none, 0x2000: 0x2000, 0x3fff: 0x2000, 0x4000: none, 0x5000: 0x5000,
	} {
		start, _, found := sharedMappingAt(strings.NewReader(exampleMaps), address)
		if start != want || found != (want != none) {
			t.Errorf("the mapping of %#x starts at %#x (found: %v), want %#x", address, start, found, want)
		}
	}
}

func FuzzSharedMappingAt(f *testing.F) {
	f.Add(exampleMaps, uint64(0x3000))
	f.Fuzz(func(t *testing.T, maps string, address uint64) {
		start, end, found := sharedMappingAt(strings.NewReader(maps), address)
		if found && (address < start || address >= end) {
			t.Errorf("%#x is not in %#x-%#x", address, start, end)
		}
	})
}
