package metric

import (
	"strings"
	"testing"
)

func TestParseGateRoundTripsValidLimitsAndRejectsInvalidOnes(t *testing.T) {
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

func TestParseGateKeepsSignAndMagnitudeOfLimit(t *testing.T) {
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
