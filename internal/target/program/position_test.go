package program

import (
	"fmt"
	"testing"

	"brownout/internal/plan"
)

func TestPositionIsExtractedFromAResponse(t *testing.T) {
	field := func(name string) plan.Position { return plan.Position{Question: plan.Question{Field: name}} }
	match := func(expr string) plan.Position { return plan.Position{Question: plan.Question{Match: expr}} }
	const metrics = "applied_total 1\napplied{log=\"a\",id=\"1\"} 1.5e+06\napplied{log=\"b\",id=\"1\"} 7\n"
	for _, tt := range []struct {
		response string
		probe    plan.Position
		want     string // the position, or the error
	}{
		{" 42\r\n", plan.Position{}, "42"},
		{"0", plan.Position{}, "0"},
		{"010", plan.Position{}, "10"},
		{"0x1f", plan.Position{}, "31"},
		{"1/A", plan.Position{}, "4294967306"},
		{"", plan.Position{}, `"" is not a position`},
		{"-1", plan.Position{}, `"-1" is not a position`},
		{"NaN", plan.Position{}, `"NaN" is not a position`},
		{"1e30", plan.Position{}, `"1e30" is not a position`},
		{"n/a", plan.Position{}, `"n/a" is not a position`},
		{`{"raft": [{"applied": 9007199254740993}]}`, field("raft.0.applied"), "9007199254740993"},
		{`{"applied": "12"}`, field("applied"), "12"},
		{`{"a":null}`, field("a"), `"{\"a\":null}" has no field a`},
		{`busy`, field("a"), `"busy" is not JSON`},
		{"term:3\noffset:17\n", match(`^offset:(\d+)`), "17"},
		{"at 17", match(`\d+`), "17"},
		{"loading", match(`\d+`), `"loading" does not match \d+`},
		{metrics, plan.Position{Metric: `applied{log="a"}`}, "1500000"},
		{metrics, plan.Position{Metric: `applied`}, `applied matches 2 series; select one, such as applied{id="1",log="a"}`},
		{metrics, plan.Position{Metric: `index`}, "the metrics have no series index"},
	} {
		position, err := extractPosition([]byte(tt.response), tt.probe)
		got := fmt.Sprint(position)
		if err != nil {
			got = err.Error()
		}
		if got != tt.want {
			t.Errorf("%q: %s, want %s", tt.response, got, tt.want)
		}
	}
}

// FuzzParsePosition checks that all spellings of a position have the same value, and that no text panics.
func FuzzParsePosition(f *testing.F) {
	f.Add(uint64(1<<40+5), "/")
	f.Fuzz(func(t *testing.T, want uint64, other string) {
		_, _ = parsePosition(other)
		for _, text := range []string{fmt.Sprint(want), fmt.Sprintf("%#x", want), fmt.Sprintf("%X/%X", want>>32, uint32(want))} {
			if got, err := parsePosition(text); got != want || err != nil {
				t.Errorf("%s: %d, %v", text, got, err)
			}
		}
	})
}
