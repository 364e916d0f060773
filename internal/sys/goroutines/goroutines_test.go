package goroutines

import (
	"errors"
	"strings"
	"testing"
)

func TestCheckVersionRefusesUnknownReleases(t *testing.T) {
	for version, isKnown := range map[string]bool{
		"go1.19": true, "go1.19.8": true, "go1.24.4 X:boringcrypto": true, "go1.26.8-X:nodwarf5": true,
		"go1.27rc1": true, "go1.27.5": true,
		"go1.18.10": false, "go1.9": false, "go1.99.0": false, "devel go1.28-0123abcd": false, "": false,
	} {
		err := checkVersion(version)
		unsupported, isRefused := errors.AsType[*UnsupportedError](err)
		if isRefused == isKnown || (isRefused && !strings.Contains(unsupported.Error(), version)) {
			t.Errorf("checkVersion(%q) = %v, want known = %v", version, err, isKnown)
		}
	}
}

// FuzzUpdate treats the input as the memory of a damaged process. Every frame must have a checksum, and the number of
// frames must be bounded.
func FuzzUpdate(f *testing.F) {
	cycle := make([]byte, 128) // a parked goroutine whose frame pointer points to itself
	for offset, value := range map[int]byte{0: 1, 8: 64, 24: 80, 32: 128, 40: statusWaiting, 56: 8, 80: 80} {
		cycle[offset] = value
	}
	f.Add(cycle)
	f.Fuzz(func(t *testing.T, data []byte) {
		m := func(regions ...region) error {
			for _, r := range regions {
				if r.addr > uint64(len(data)) || copy(r.data, data[r.addr:]) < len(r.data) {
					return errors.New("not mapped")
				}
			}
			return nil
		}
		if l, err := findLayout(m, referencedAddrs(data, 0)); err == nil && l.size > 1<<14 {
			t.Errorf("the layout has %d bytes", l.size)
		}
		p := &Process{
			memory: m, stacks: map[string]*Stack{},
			layout:      layout{sp: 8, pc: 16, bp: 24, stackEnd: 32, status: 40, switches: 48, waiting: 56, size: 64},
			functionsAt: func(uint64) ([]string, bool) { return []string{"f"}, true },
		}
		g := &Goroutine{}
		if p.Update([]*Goroutine{g}) != nil || g.Stack == nil {
			return
		}
		if len(g.Stack.Frames) > maxFrames || len(g.checksums) != len(g.Stack.Frames) {
			t.Errorf("%d frames have %d checksums", len(g.Stack.Frames), len(g.checksums))
		}
	})
}
