package expect

import (
	"strings"
	"testing"
)

func TestParseAcceptsValidTelemetryExpectationsAndRejectsInvalidOnes(t *testing.T) {
	for text, want := range map[string]string{
		"p99(fsync) < 10ms":                                "p99(fsync) < 10ms",
		"max(lag) in recovery < 100":                       "max(lag) in recovery < 100",
		"time_to_catch_up(n3) < 10s":                       "time_to_catch_up(n3) < 10s",
		"time_to_catch_up(process.kill) < 10s":             "time_to_catch_up(process.kill) < 10s",
		"time_to_catch_up(n2, n3) after f2 < 10s":          "time_to_catch_up(n2,n3) after f2 < 10s",
		"avg(memory on all but leader) during burst < 1Gi": "mean(memory) of all but leader during burst < 1GiB",
		"rate(cgroup.cpu_ns) of leader < 80%":              "rate(cgroup.cpu_ns) of leader < 80%",
		"rate(io.write_bytes) < 10MiB/s":                   "rate(io.write_bytes) < 10MiB/s",
		"p50(fsync) of n1 < 3x baseline":                   "p50(fsync) of n1 < 3x baseline",
		"p99(etcd_disk_wal_fsync_seconds) < 0.5":           "p99(etcd_disk_wal_fsync_seconds) < 0.5",
		`increase(Rpc_total{code!="OK", m="a(}"}) = 0`:     `increase(Rpc_total{code!="OK", m="a(}"}) = 0`,
	} {
		s, err := Parse(text)
		if err != nil || s.Kind != Telemetry || s.String() != want {
			t.Errorf("%s: %s %q, %v; want %q", text, s.Kind, s, err, want)
		}
	}
	for text, want := range map[string]string{
		"p99(fsnyc) < 10ms":                 `did you mean "fsync"`,
		"p99(fsync) < 10":                   "a duration",
		"max(lag) < 10ms":                   "a number",
		"max(memory_bytes) < 100":           "a size",
		"p99(oom_kills) < 1":                "is a counter",
		"rate(read_bytes) < 1MiB/s":         "io.read_bytes",
		"max(http_requests{a=b}) < 1":       "invalid labels",
		"max(queue_length) < 1s":            "a number",
		"lag < 100":                         "max(lag)",
		"time_to_catch_up(n3) in run < 10s": "takes no period",
		"min(":                              "incomplete",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", text, err, want)
		}
	}
}
