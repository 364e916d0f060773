package expect

import (
	"strings"
	"testing"

	"brownout/internal/analysis/metric"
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
		// Checks.
		"Strong  Consistency": "linearizable",
		"durable: true":       "no acknowledged write is lost",
		// A colon states an objective, whose direction depends on the metric.
		"throughput: 100": "throughput >= 100/s",
		"latency: 100":    "p99 <= 100ms",
		// Percentages, fractions and counts.
		"availability >= 1":     "errors <= 0%",
		"availability > 1%":     "errors < 99%",
		"availability >= 100":   "errors <= 0%",
		"availability < 90%":    "errors > 10%",
		"availability > 101":    "",
		"error rate < 1.0":      "errors < 1%",
		"failed operations < 5": "errors < 5",
		"error rate < 1":        "errors < 1%",
		"error rate < 0.5%":     "errors < 0.5%",
		"failures < 0.02":       "errors < 2%",
		"error rate < 2x":       "",
		// Subjects and limits.
		"write availability > 99%":    "errors(put) < 1%",
		"service p99(put) under 50ms": "service p99(put) < 50ms",
		"95th percentile < 10":        "p95 < 10ms",
		"latency.p95 < 10":            "p95 < 10ms",
		"average read latency < 1.5":  "mean(get) < 1.5ms",
		"latency median < 10":         "p50 < 10ms",
		"throughput > 80%":            "throughput > 80% baseline",
		"no errors && rps > 5":        "errors = 0; throughput > 5/s",
		"requests < 5":                "",
		"no errors and all is well":   "",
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

func TestTranslateRejectsTextAboveTheSizeLimit(t *testing.T) {
	const objective = "availability > 99%"
	longest := objective + strings.Repeat(" ", metric.MaxTextBytes-len(objective))
	if got := Translate(longest, "f1"); len(got) != 1 || got[0] != "errors < 1%" {
		t.Errorf("text at the limit is translated to %q, want errors < 1%%", got)
	}
	if got := Translate(longest+" ", "f1"); got != nil {
		t.Errorf("text above the limit is translated to %q, want nothing", got)
	}
}

func TestPhraseWithTwoKindsOfOperationIsNotTranslated(t *testing.T) {
	if got := Translate("read write latency < 5ms", "f1"); len(got) != 0 {
		t.Errorf("got %q, want no translation", got)
	}
}
