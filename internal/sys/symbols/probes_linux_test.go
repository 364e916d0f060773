package symbols

import (
	bin "encoding/binary"
	"os"
	"runtime"
	"slices"
	"testing"

	"brownout/internal/dev/needs"
)

// probeNote returns the note that describes a probe at addr, whose semaphore is at addr+1.
func probeNote(addr uint64, names string) []byte {
	note := bin.LittleEndian.AppendUint32([]byte{8, 0, 0, 0}, uint32(24+len(names)))
	note = append(note, "\x03\x00\x00\x00stapsdt\x00"...)
	for _, word := range []uint64{addr, 0, addr + 1} {
		note = bin.LittleEndian.AppendUint64(note, word)
	}
	note = append(note, names...)
	return append(note, make([]byte, -len(note)&3)...)
}

func FuzzStaticProbes(f *testing.F) {
	notes := slices.Concat(probeNote(0x10, "python\x00gc__start\x00-4@%eax\x00"), probeNote(0x20, "a\x00b\x00\x00"))
	want := []staticProbe{{"python:gc__start", 0x10, 0x11}, {"a:b", 0x20, 0x21}}
	if got := slices.Collect(parseStaticProbes(notes)); !slices.Equal(got, want) {
		f.Errorf("probes = %v, want %v", got, want)
	}
	f.Add(notes)
	f.Add(notes[:40])
	f.Fuzz(func(t *testing.T, notes []byte) {
		if probes := slices.Collect(parseStaticProbes(notes)); 36*len(probes) > len(notes) {
			t.Errorf("%d probes in %d bytes", len(probes), len(notes))
		}
		findSemaphoreTests(notes, 0, 0)
	})
}

func TestOnlyInstructionsThatTestTheGivenSemaphoreAreFound(t *testing.T) {
	const cmpw = "\x66\x83\x3d"
	code := "\x90" + cmpw + "\xf7\x0f\x00\x00\x00" + // tests 0x2000
		cmpw + "\xf7\x0f\x00\x00\x00" + // tests 0x2008
		cmpw + "\xe7\x0f\x00\x00\x00" + // tests 0x2000
		cmpw + "\xdf\x0f" // is cut off
	got := findSemaphoreTests([]byte(code), 0x1000, 0x2000)
	if want := []uint64{0x1001, 0x1011}; !slices.Equal(got, want) {
		t.Errorf("addresses = %#x, want %#x", got, want)
	}
}

func TestExternalGarbageCollectorOfAStrippedPythonHasAName(t *testing.T) {
	const python = "/usr/bin/python3.11" // Debian 12's, which is stripped and has static probes
	needs.Host(t, needs.Program(python))
	if runtime.GOARCH != "amd64" {
		t.Skip("needs amd64: the code of other architectures is not searched")
	}
	file, err := os.Open(python)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	image, err := readBinary(file)
	if err != nil {
		t.Fatal(err)
	}
	var size uint64
	for _, entry := range image.functions.entries {
		if image.functions.find(entry.start) == "gc_collect_main" {
			size += entry.end - entry.start
		}
	}
	// The cold part alone has under 1 KiB.
	if size < 2<<10 || size > 32<<10 {
		t.Errorf("gc_collect_main has %d bytes of code, want some KiB", size)
	}
}
