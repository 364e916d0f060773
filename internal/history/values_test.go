package history

import (
	"strings"
	"testing"
)

func TestPaddingIsStrippedOnlyFromValuesThatAreNotCorrupted(t *testing.T) {
	pad := strings.Repeat
	for _, tt := range []struct {
		name string
		raw  string
		size int
		want string
	}{
		{"a padded value", "v17" + pad("~", 29), 32, "v17"},
		{"a tombstone", "x17" + pad("~", 29), 32, "x17"},
		{"a value with two elements", "v17" + pad("~", 29) + "+a18" + pad("~", 12) + "+a19" + pad("~", 12), 32, "v17+a18+a19"},
		{"appended elements without a base value", "+a18" + pad("~", 12), 32, "+a18"},
		{"a token longer than the size", "v12345", 3, "v12345"},
		{"an appended element with a small padding size", "v1~~+a2~", 4, "v1+a2"},
		{"a value cut short", "v17" + pad("~", 28), 32, "v17" + pad("~", 28)},
		{"a value without its padding", "v17", 32, "damaged:v17"},
		{"a value too long", "v17" + pad("~", 30), 32, "v17" + pad("~", 30)},
		{"an appended element without its padding", "v17" + pad("~", 29) + "+a18", 32, "v17" + pad("~", 29) + "+a18"},
		{"a corrupted padding character", "v17" + pad("~", 28) + "}", 32, "v17" + pad("~", 28) + "}"},
		{"an empty value", "", 32, "damaged:"},
		{"an empty value of size 0", "", 0, "damaged:"},
		{"a lone plus", "+", 32, "damaged:+"},
		{"a number with a leading zero", "v07" + pad("~", 29), 32, "v07" + pad("~", 29)},
		{"a value that brownout did not write", "hello", 32, "damaged:hello"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := (Padding{Size: tt.size}).Strip(tt.raw); got != tt.want {
				t.Errorf("Short(%q, %d) = %q, want %q", tt.raw, tt.size, got, tt.want)
			}
		})
	}
}

// FuzzStripPadding checks that, for any input, either the input is exactly the padded form of the result of
// [Padding.Strip], or that result is not a token.
func FuzzStripPadding(f *testing.F) {
	f.Add("v1~~~~~~", 8, uint8(0))
	f.Add("v1~~~~~~+a22~~~~+a23~~~~", 8, uint8(0))
	f.Add("+a1", 0, uint8(0))
	f.Add(Padding{8, 1}.Pad("v1")+Padding{8, 1}.Pad("+a2"), 8, uint8(1))
	f.Fuzz(func(t *testing.T, raw string, size int, ratio uint8) {
		if size < 0 || size > 1<<12 {
			return
		}
		padding := Padding{Size: size, Compression: float64(ratio)}
		got := padding.Strip(raw)
		if got == "" {
			t.Fatalf("Short(%q) is empty", raw)
		}
		parts := strings.Split(got, "+")
		var again strings.Builder
		if parts[0] != "" {
			if !isToken(parts[0], "vx") {
				return
			}
			again.WriteString(padding.Pad(parts[0]))
		}
		for _, p := range parts[1:] {
			if !isToken(p, "a") {
				return
			}
			again.WriteString(padding.PadForKind(Append, "+"+p))
		}
		if again.String() != raw {
			t.Fatalf("Short(%q, %d) = %q looks right, but pads to %q", raw, size, got, again.String())
		}
	})
}

func TestLongCorruptValuesAreShortenedButStayDistinct(t *testing.T) {
	long := strings.Repeat("z", 1<<20)
	a := Padding{Size: 32}.Strip(long + "a")
	b := Padding{Size: 32}.Strip(long + "b")
	if len(a) > 1100 || a == b {
		t.Errorf("%d bytes; equal: %v", len(a), a == b)
	}
}
