package metric

import (
	"strings"
	"testing"
)

func TestPrecisionGoalIsParsedIntoMetricReferencePhaseAndMarginOfError(t *testing.T) {
	for _, tt := range []struct {
		text, query, reference string
		within                 float64
	}{
		{"p50(put) ±5%", "p50(put)", "", 5},
		{"errors +- 1%", "errors", "", 1},
		{"p50 / Baseline +/-2.5%", "p50", "baseline", 2.5},
		{"p50 in recovery/fault ±5%", "p50 in recovery", "fault", 5},
		{`max(x{path="/a"}) ±5%`, `max(x{path="/a"})`, "", 5},
	} {
		want := Precision{mustParse(t, tt.query), tt.reference, tt.within}
		if got, err := ParsePrecision(tt.text); err != nil || got != want {
			t.Errorf("%s: %#v, %v; want %#v", tt.text, got, err, want)
		}
	}
}

func TestInvalidTargetWidthOfConfidenceIntervalIsRejected(t *testing.T) {
	for text, want := range map[string]string{
		"p50":                             "until needs the width of the confidence interval",
		"p50 ±5ms":                        `"5ms" is not a percentage`,
		"p50 ±0%":                         "a confidence interval of ±0% cannot be reached",
		"p50 / recovery ±5%":              `unexpected "/"`,
		"/baseline ±5%":                   "the metric is incomplete",
		"errors / baseline ±5%":           "errors is not compared with a phase; remove / baseline",
		"leader_changes / fault ±5%":      "leader_changes is not compared with a phase; remove / fault",
		"time_to_recover(f1) / fault ±5%": "time_to_recover(f1) is not compared with a phase; remove / fault",
	} {
		if _, err := ParsePrecision(text); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}
