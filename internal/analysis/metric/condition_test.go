package metric

import (
	"math"
	"testing"
)

func mustParseCondition(t *testing.T, text string) Condition {
	t.Helper()
	c, err := ParseCondition(text)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestThresholdInAConditionIsConvertedToTheUnitOfItsMetric(t *testing.T) {
	for _, tt := range []struct {
		text      string
		form      LimitForm
		threshold float64
		reference string
	}{
		{"p99 < 20ms", Time, 20e6, ""},
		{"p99 <= 3x baseline", Ratio, 3, "baseline"},
		{"p99 in recovery < 0.5x fault", Ratio, 0.5, "fault"},
		{"throughput >= 75% of baseline", Ratio, 0.75, "baseline"},
		{"throughput in recovery > 200% of fault", Ratio, 2, "fault"},
		{"throughput > 500/s", Rate, 500, ""},
		{"errors = 3", Count, 3, ""},
		{"errors < 9007199254740992", Count, 1 << 53, ""},
		{"errors = 1.5%", Percent, 1.5, ""},
		{"leader_changes <= 2", Count, 2, ""},
		{"time_to_recover(f1) < 5s", Time, 5e9, ""},
		{"time_to_catch_up(n3) < 5s", Time, 5e9, ""},
		{"max(memory) < 2MiB", Size, 2 << 20, ""},
		{"max(memory) < 2x baseline", Ratio, 2, "baseline"},
		{"rate(io.write_bytes) < 3KiB/s", ByteRate, 3 << 10, ""},
		{"rate(cgroup.cpu_ns) < 80%", Percent, 80, ""},
		{"rate(hits_total) > 5/s", Rate, 5, ""},
		{"max(lag) = 0.5", Number, 0.5, ""},
		{"max(hit_ratio) > 10%", Percent, 10, ""},
		// For a Prometheus series, a bare number is in the series' own unit.
		{"max(hit_ratio) > 0.25", Number, 25, ""},
		{"max(x_seconds) < 0.5", Number, 5e8, ""},
		{"rate(x_seconds_total) < 0.5", Number, 50, ""},
	} {
		c := mustParseCondition(t, tt.text)
		if c.Limit.Form != tt.form || c.Threshold() != tt.threshold || c.Reference() != tt.reference ||
			c.String() != tt.text {
			t.Errorf("%s: %s with the %s %v of %q", tt.text, c, c.Limit.Form, c.Threshold(), c.Reference())
		}
	}
}

func TestOtherSpellingsOfAConditionArePrintedInCanonicalForm(t *testing.T) {
	for text, want := range map[string]string{
		"errors == 0":              "errors = 0",
		"errors is 0":              "errors = 0",
		"errors≤1k":                "errors <= 1000",
		"errors ≥ 1":               "errors >= 1",
		"max(lag) < 10k":           "max(lag) < 10000",
		"p99 in run < 2x   FAULT ": "p99 in run < 2x fault",
	} {
		if got := mustParseCondition(t, text).String(); got != want {
			t.Errorf("%s is printed as %s, want %s", text, got, want)
		}
	}
}

func TestParsingAConditionLeavesNoUnreadInput(t *testing.T) {
	for _, text := range []string{"p99 < 3x baseline", "max(lag) < 3x baseline"} {
		p := mustScan(t, text)
		if _, err := p.ParseCondition(); err != nil || p.End() != nil {
			t.Errorf("%s: %v, with %q left", text, err, p.Rest())
		}
	}
}

func TestErrorForInvalidThresholdInAConditionShowsAValidExample(t *testing.T) {
	const (
		incomplete = "the limit is incomplete; expected "
		orMultiple = ", or a multiple of the baseline"
		count      = "; expected a count or a share, as in 0 or 1%"
	)
	checkSyntaxErrors(t, ParseCondition, []syntaxCase{
		{"p99(put < 1s", "<", `unexpected "<"; expected )`, ""},
		{"p99 != 1s", "!=", `unexpected "!="; expected a comparison (<, <=, >, >=, =)`, ""},
		{"p99 = 20ms", "=", "p99 is never exactly 20ms; compare with < or >", ""},
		{"p99 <", "$", incomplete + "a duration, or a multiple…", ""},
		{"throughput >", "$", incomplete + "a rate, or a share…", ""},
		{"p99 < 20", "20", "20 has no unit; write 20ms or 20s; expected a duration, or a multiple…", ""},
		{"p99 < 3x", "3x", "3x has no reference; write 3x baseline", ""},
		{"throughput > 80%", "80%", "80% has no reference; write 80% of baseline", ""},
		{"throughput > 80 %", "80 %", `"80 %" is not a valid limit for throughput; expected a rate…`, ""},
		{
			"throughput > 50% of max", "50% of max",
			`"50% of max" is not a valid limit for throughput; expected a rate…`, "",
		},
		{"p99 < twice baseline", "twice baseline", `"twice baseline" is not a ratio…`, ""},
		{"errors < 2x baseline", "2x baseline", "errors is not compared with the baseline" + count, ""},
		{"errors < 2x", "2x", `"2x" is not a valid limit for errors` + count, ""},
		{
			"leader_changes < 9007199254740993", "9007199254740993",
			"9007199254740993 is too large; expected a count, as in 0", "",
		},
		{"leader_changes < 1%", "1%", `"1%" is not a count…`, ""},
		{"time_to_recover(f1) < 4", "4", "4 has no unit; write 4s; expected a duration, as in 5s", ""},
		{"time_to_recover(f1) < 2x baseline", "2x baseline", `"2x baseline" is not a duration…`, ""},
		{"max(memory) <", "$", incomplete + "a size, as in 512MiB", ""},
		{
			"max(memory) < 5", "5",
			`"5" is not a valid limit for max(memory); expected a size, as in 512MiB` + orMultiple, "",
		},
		{
			"max(lag) < inf", "inf",
			`"inf" is not a valid limit for max(lag); expected a number, as in 100` + orMultiple, "",
		},
		{"max(lag) > -inf", "-inf", `"-inf" is not a valid limit for max(lag)…`, ""},
		{"max(lag) < nan", "nan", `"nan" is not a valid limit for max(lag)…`, ""},
		{
			"time_to_catch_up(n3) < 2x baseline", "2x baseline",
			`"2x baseline" is not a valid limit for time_to_catch_up(n3); expected a duration, as in 10ms`, "",
		},
	})
}

// The test covers whether a condition needs the baseline, and whether its limit is a percentage of the operations.
func TestDetectsWhetherAConditionNeedsABaselineOrLimitsAShareOfOperations(t *testing.T) {
	for _, tt := range []struct {
		text                   string
		needsBaseline, isShare bool
	}{
		{"p99 < 1s", false, false},
		{"p99 < 2x baseline", true, false},
		{"p99 in recovery < 2x fault", false, false},
		{"p99 in baseline < 1s", true, false},
		{"time_to_recover(f1) < 1s", true, false},
		{"errors < 1%", false, true},
		{"errors < 1", false, false},
		{"max(hit_ratio) < 1%", false, false},
	} {
		if c := mustParseCondition(t, tt.text); c.NeedsBaseline() != tt.needsBaseline || c.IsShare() != tt.isShare {
			t.Errorf("%s: needs the baseline: %v; is a share: %v", tt.text, c.NeedsBaseline(), c.IsShare())
		}
	}
}

func TestComparisonOperatorsOrderNumbersAndAreFalseForNaN(t *testing.T) {
	for comparison, want := range map[string][4]bool{
		"<":  {true, false, false, false},
		"<=": {true, true, false, false},
		"=":  {false, true, false, false},
		">=": {false, true, true, false},
		">":  {false, false, true, false},
	} {
		for i, observed := range []float64{4, 5, 6, math.NaN()} {
			if got := ComparisonHolds(observed, comparison, 5); got != want[i] {
				t.Errorf("%v %s 5 is %v", observed, comparison, got)
			}
		}
	}
}
