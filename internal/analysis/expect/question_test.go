package expect

import (
	"strings"
	"testing"
)

func TestGates(t *testing.T) {
	for _, text := range []string{
		"p50(put) during f1 < +10%", "service p99 in baseline < +50%", "throughput > -5%", "trimmed_mean(get) during disk.delay < +0.5%", "errors in recovery < +1%",
	} {
		q, err := ParseGate(text)
		if err != nil || q.String() != text {
			t.Errorf("%q is read as %q, %v", text, q, err)
		}
	}
	for text, want := range map[string]string{
		"p50(put) during f1 < 10%":           "a change from a to b, as in +10%",
		"p50(put) < +10% of baseline":        "the end of the gate",
		"p50(put) < ":                        "a change from a to b",
		"p50(put) = +10%":                    "< or >",
		"p50(put) durign f1 < +10%":          "during, in",
		"max < +10%":                         "cannot use max",
		"service max < +10%":                 "cannot use max",
		"throughput of shard 1 > -5%":        "a single shard",
		"linearizable":                       "p50, p95",
		"throughput > -100%":                 "a change from a to b",
		"p50 < +" + strings.Repeat("9", 400): "a change from a to b",
	} {
		if _, err := ParseGate(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}
