package history

import (
	"bytes"
	"compress/flate"
	"strconv"
	"strings"
	"testing"
)

func TestPaddingCompressesByTheRequestedRatio(t *testing.T) {
	const huffmanRatio = 8.0 / 6 // the ratio that DEFLATE's Huffman coder achieves on 64 distinct symbols
	const storedRatio = 0.99     // of blocks that it leaves uncompressed, with their headers
	for _, tt := range []struct {
		padding     Padding
		least, most float64
	}{
		{Padding{256, 1}, storedRatio, huffmanRatio * 1.03},
		{Padding{8 << 10, 1}, storedRatio, huffmanRatio * 1.01},
		{Padding{8 << 10, 3}, 3, 3 * huffmanRatio * 1.01},
		{Padding{8 << 10, 10}, 10, 10 * huffmanRatio * 1.01},
		{Padding{8 << 10, 0}, 100, 1000},
	} {
		var packed bytes.Buffer
		w, _ := flate.NewWriter(&packed, flate.DefaultCompression) // the level is valid
		const values = 100
		for i := range values {
			_, _ = w.Write([]byte(tt.padding.Pad("v" + strconv.Itoa(i+1)))) // writing to a bytes.Buffer cannot fail
		}
		_ = w.Close()
		if got := float64(values*tt.padding.Size) / float64(packed.Len()); got < tt.least || got > tt.most {
			t.Errorf("%+v compresses %.2fx, want %.2fx to %.2fx", tt.padding, got, tt.least, tt.most)
		}
	}
}

func TestPaddingMatchesGoldenValues(t *testing.T) {
	for p, want := range map[Padding]string{
		{24, 0}: "v17~~~~~~~~~~~~~~~~~~~~~",
		{24, 1}: "v17~8WstGYKyI23UgSEODLgM",
		{24, 2}: "v17~8WstGYKyI2~~~~~~~~~~",
	} {
		if got := p.Pad("v17"); got != want {
			t.Errorf("%+v: %q, want %q", p, got, want)
		}
	}
}

func TestCorruptionAnywhereInAPaddedValueIsDetected(t *testing.T) {
	for _, p := range []Padding{{4, 1}, {5, 1}, {200, 1}, {200, 2.5}, {200, 0}} {
		raw := p.PadForKind(Put, "v17") + p.PadForKind(Append, "+a1")
		if got := p.Strip(raw); got != "v17+a1" {
			t.Fatalf("%+v: Short(%q) = %q", p, raw, got)
		}
		for i := range raw {
			for _, bad := range []string{raw[:i] + string(raw[i]^1) + raw[i+1:], raw[:i] + raw[i+1:]} {
				if got := p.Strip(bad); got == "v17+a1" {
					t.Errorf("%+v: %q passes as %q", p, bad, got)
				}
			}
		}
	}
	// Simulate a torn write, which leaves the start of one value and the end of another.
	p := Padding{200, 1}
	if torn := p.Pad("v17")[:100] + p.Pad("v18")[100:]; !strings.Contains(p.Strip(torn), "~") {
		t.Errorf("a torn value passes as %q", p.Strip(torn))
	}
}

func BenchmarkPad(b *testing.B) {
	p := Padding{8 << 10, 1}
	b.SetBytes(int64(p.Size))
	for b.Loop() {
		p.Pad("v123456")
	}
}
