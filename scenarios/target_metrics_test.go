package scenarios

import (
	"fmt"
	"strings"
	"testing"
)

func TestMetricsEndpointIsParsedIntoPortAndPath(t *testing.T) {
	for text, want := range map[string]string{
		":9100/metrics":                     "9100 /metrics",
		"9100":                              "9100 /metrics",
		"http://localhost:8080/q/m?a=b":     "8080 /q/m?a=b",
		"{ip}:2379/":                        "2379 /",
		"/metrics":                          "is not a port",
		":70000/metrics":                    "is not a port",
		"https://:9100/metrics":             "target.tls turns TLS on",
		"http://prometheus.invalid:9090/me": "at its own address",
	} {
		port, path, err := parseEndpoint(text)
		if got := fmt.Sprint(port, " ", path); got != want && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %s, %v; want %s", text, got, err, want)
		}
	}
}
