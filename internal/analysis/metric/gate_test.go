package metric

import (
	"strings"
	"testing"
)

func TestValidRegressionLimitsRoundTripAndInvalidOnesAreRejected(t *testing.T) {
	for _, text := range []string{
		"p50(put) during f1 < +10%", "service p99 in baseline < +50%", "throughput > -5%",
		"trimmed_mean(get) during disk.delay < +0.5%", "errors in recovery < +1%",
		"throughput of shard 1 > -50/s", "time_to_recover(f1) < +500ms", "max(memory) of n1 during l1 < +10MiB",
	} {
		q, err := ParseGate(text)
		if err != nil || q.String() != text {
			t.Errorf("%q is read as %q, %v", text, q, err)
		}
	}
	for text, want := range map[string]string{
		"p50(put) during f1 < 10%":           "a change from a to b, as in +10%",
		"p50(put) < +10% of baseline":        "a change from a to b",
		"p50(put) < ":                        "a change from a to b",
		"p50(put) = +10%":                    "< or >",
		"p50(put) durign f1 < +10%":          "during, in",
		"errors < +5":                        "+10% or -5%",
		"max(memory) < +5ms":                 "+10MiB",
		"p50 < +NaN%":                        "a change",
		"linearizable":                       "p50, p95",
		"throughput > -100%":                 "a change from a to b",
		"p50 < +" + strings.Repeat("9", 400): "a change from a to b",
	} {
		if _, err := ParseGate(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestParsedRegressionLimitKeepsItsSignAndMagnitude(t *testing.T) {
	for text, want := range map[string]float64{
		"p50 < +10%":                   10,
		"throughput > -5%":             -5,
		"throughput > -50/s":           -50,
		"time_to_recover(f1) < +500ms": 500e6,
		"max(memory) of n1 < +10MiB":   10 << 20,
	} {
		if g, err := ParseGate(text); err != nil || g.Limit != want {
			t.Errorf("%s: limit %g, error %v; want %g", text, g.Limit, err, want)
		}
	}
}

func TestRegressionLimitCanBeAnAbsoluteAmountOrAPercentage(t *testing.T) {
	for _, tt := range []struct {
		query, cmp, limit, amount string
		want                      float64
	}{
		{"max(lag)", "<", "+2", "+2", 2},
		{"leader_changes", ">", "- 1", "-1", -1},
		{"rate(io.write_bytes)", "<", "+1KiB/s", "+1KiB/s", 1024},
		{"p50", "<", "+1000000%", "", 1e6},
		{"p50", ">", "-99.5 %", "", -99.5},
	} {
		want := Gate{mustParse(t, tt.query), tt.cmp, tt.want, tt.amount}
		if got, err := ParseGate(tt.query + tt.cmp + tt.limit); err != nil || got != want {
			t.Errorf("%#v, %v; want %#v", got, err, want)
		}
	}
	if got := (Gate{Query: mustParse(t, "p50")}).String(); got != "p50" {
		t.Errorf("a gate without a limit is printed as %q", got)
	}
}

// The example is in the unit of the query.
func TestInvalidRegressionLimitShowsAnExample(t *testing.T) {
	const expected = "; expected a change from a to b, as in +10% or "
	checkSyntaxErrors(t, ParseGate, []syntaxCase{
		{"p50 < ", "$", "the gate is incomplete" + expected + "+5ms", ""},
		{"p50 < +", "+", `unexpected "+"` + expected + "+5ms", ""},
		{"p50 < +5 Parsecs ", "+5 Parsecs", `unexpected "+5 Parsecs"` + expected + "+5ms", ""},
		{"p50 < +x%", "+x%", `unexpected "+x%"` + expected + "+5ms", ""},
		{"p50 < +1000001%", "+1000001%", `unexpected "+1000001%"` + expected + "+5ms", ""},
		{"max(lag) < +-1", "+-1", `unexpected "+-1"` + expected + "+1", ""},
		{"max(hit_ratio) < +1", "+1", `unexpected "+1"` + expected + "-5%", ""},
		{"throughput > -1", "-1", `unexpected "-1"` + expected + "-50/s", ""},
		{"rate(io.write_bytes) < +1", "+1", `unexpected "+1"` + expected + "+1MiB/s", ""},
	})
}

func TestGateKeepsTheSpellingOfItsPercentile(t *testing.T) {
	for _, text := range []string{"p99.9(put) < +10%", "p999(put) < +10%", "p99.9(fsync) < +10%"} {
		if g, err := ParseGate(text); err != nil || g.String() != text {
			t.Errorf("ParseGate(%q) = %s, %v", text, g, err)
		}
	}
}
