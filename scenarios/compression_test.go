package scenarios

import (
	"strings"
	"testing"
)

func TestCompressionRatioMustBeBetween1xAnd100x(t *testing.T) {
	for text, want := range map[string]float64{
		"": 1, "1x": 1, "2.5x": 2.5, "100x": 100, "0x": 0, "0.5x": 0, "101x": 0, "50%": 0, "NaNx": 0,
	} {
		source := "version: 1\nname: a\ntimeline: {baseline: 2s}\n"
		if text != "" {
			source += "workload: {compression: " + text + "}\n"
		}
		s, err := Parse([]byte(source), "a.yaml")
		if want == 0 {
			if err == nil || !strings.Contains(err.Error(), "a.yaml:4:") ||
				!strings.Contains(err.Error(), "such as 3x") {
				t.Errorf("%q: %v, want an error with its line and an example", text, err)
			}
			continue
		}
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		if p, err := ResolveBrief(s, 1, "test"); err != nil || p.Load.Compression != want {
			t.Errorf("%q: %v, want a plan with the ratio %v", text, err, want)
		}
	}
}
