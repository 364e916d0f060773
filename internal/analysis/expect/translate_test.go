package expect

import (
	"strings"
	"testing"
)

func TestTranslateRewritesSLOsAndThresholdsOfOtherTools(t *testing.T) {
	for text, want := range map[string]string{
		"availability > 99.9%":            "errors < 0.1%",
		"success_rate >= 0.99":            "errors <= 1%",
		"availability: 99.95":             "errors <= 0.05%",
		"error_rate < 0.01":               "errors < 1%",
		"error rate < 5":                  "errors < 5%",
		"failed requests < 5":             "errors < 5",
		"http_req_failed: rate<0.01":      "errors < 1%",
		"http_req_duration: p(95)<200":    "p95 < 200ms",
		"write p99 latency under 50ms":    "p99(put) < 50ms",
		"99.9% of reads within 1s":        "p99.9(get) < 1s",
		"recovers within 5s":              "time_to_recover(f2) < 5s",
		"MTTR < 30":                       "time_to_recover(f2) < 30s",
		"rps at least 100":                "throughput >= 100/s",
		"no elections":                    "leader_changes = 0",
		"no data loss":                    "no acknowledged write is lost",
		"p99 < 100ms during disk.delay":   "p99 during disk.delay < 100ms",
		"p99 < 2x and errors in run < 1%": "p99 < 2x baseline; errors in run < 1%",
		// A translation never drops a word that it does not know, and never changes the metric.
		"checkout latency < 1s": "",
		"p99 error rate < 1%":   "",
		"availability > 5ms":    "",
		"max(memory) < 5":       "",
		"the system is fine":    "",
	} {
		if got := strings.Join(Translate(text, "f2", "get", "put"), "; "); got != want {
			t.Errorf("Translate(%q) = %q, want %q", text, got, want)
		}
	}
}
