package judge

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// fakeStoreTelemetry returns telemetry for [newHealthyRun]. During the fault, n2 is the leader and has slow fsyncs, and
// n1 has one fsync that hangs for 3 s. n2 catches up 2 s after the heal, and n3 never does.
func fakeStoreTelemetry(t *testing.T) *fstest.MapFile {
	var file bytes.Buffer
	for i := range int64(120) {
		at := i*100*ms + 50*ms
		add := func(node, source string, values map[string]float64) {
			sample := run.Sample{T: at, Node: node, Source: source, Values: values}
			if err := json.NewEncoder(&file).Encode(sample); err != nil {
				t.Fatal(err)
			}
		}
		fast, faulty := run.FsyncBucketName(1*ms, 2*ms), at > 5*s && at < 8*s
		switch {
		case faulty:
			add("n2", run.DeviceSource, map[string]float64{run.FsyncBucketName(20*ms, 22*ms): 5})
		case i == 80:
			add("n1", run.DeviceSource, map[string]float64{run.FsyncBucketName(2900*ms, 3100*ms): 1})
		default:
			add("n2", run.DeviceSource, map[string]float64{fast: 50})
		}
		for node, behind := range map[string]bool{"n1": false, "n2": at > 5*s && at < 10*s, "n3": at > 5*s} {
			lag := map[bool]float64{false: 3, true: 500}[behind]
			add(node, run.ReplicationSource, map[string]float64{
				run.ReplicationLeaderPosition: float64(1000 + 10*i), run.ReplicationPosition: float64(1000+10*i) - lag,
				run.ReplicationLag: lag,
			})
			// This counter resets to 0 every 50 samples.
			add(node, run.RuntimeSource, map[string]float64{run.KVCommands: float64(i % 50 * 10)})
		}
		if i%10 == 0 {
			n := float64(i)
			values := map[string]float64{
				run.ScrapeUp: 1, `wal_seconds_bucket{le="0.008"}`: 9 * n, `wal_seconds_bucket{le="0.016"}`: 10 * n,
				`wal_seconds_bucket{le="+Inf"}`: 10 * n, "wal_seconds_count": 10 * n, "wal_seconds_sum": 0.05 * n,
				`rpc_total{code="OK"}`: n, `gc_seconds{quantile="0.5"}`: 0.002,
			}
			if i >= 70 {
				values[`rpc_total{code="Unavailable"}`] = 4
			}
			add("n1", run.PrometheusSource, values)
		}
	}
	return &fstest.MapFile{Data: file.Bytes()}
}

func TestExpectationsOnNodeMetricsAreEvaluatedFromTelemetryFile(t *testing.T) {
	cases := []struct {
		text string
		want run.Verdict
		why  string
	}{
		{"p99(fsync) in baseline < 10ms", run.Pass, "1950 fsyncs"},
		{"p99(fsync) of leader < 10ms", run.Fail, "on n2"},
		{"p99(fsync) of n2 < 21ms", run.Inconclusive, "between 20"},
		{"p50(fsync) of n2 > 5x baseline", run.Pass, ""},
		{"max(fsync) < 1s", run.Fail, "on n1"},
		{"max(fsync) in recovery < 10ms", run.Pass, ""},
		{"mean(fsync) of n3 < 1s", run.Inconclusive, "no fsync"},
		{"max(lag) in baseline < 100", run.Pass, ""},
		{"max(lag) in recovery < 100", run.Fail, "500"},
		{"min(lag) of followers = 3", run.Pass, "on n1"},
		{"last(lag) of n2 in recovery = 3", run.Pass, ""},
		{"rate(commands) in recovery > 280/s", run.Pass, ""},
		{"rate(commands) of leader in recovery < 110/s", run.Pass, ""},
		{"max(goroutines) < 1000", run.Inconclusive, "no data"},
		{"time_to_catch_up(n1) < 100ms", run.Pass, ""},
		{"time_to_catch_up(n2) < 3s", run.Pass, "2.05"},
		{"time_to_catch_up(f1) < 3s", run.Fail, "n3 was still behind"},
		{"time_to_catch_up(n2) < 1s", run.Fail, ""},
		{"time_to_catch_up(n3) < 3s", run.Fail, "still behind"},
		{"time_to_catch_up(n3) < 10s", run.Inconclusive, "more than"},
		{"p99(wal_seconds) < 20ms", run.Pass, "histogram"},
		{"p99(wal_seconds_bucket) < 10ms", run.Inconclusive, "between 8"},
		{"mean(wal_seconds) < 0.004", run.Fail, ""},
		{"p50(gc_seconds) < 3ms", run.Pass, "summary"},
		{`increase(rpc_total{code!="OK"}) = 4`, run.Pass, ""},
		{`rate(rpc_total{code="OK"}) in baseline < 11/s`, run.Pass, ""},
		{"max(wal_secnds) < 1", run.Inconclusive, "no such metric"},
	}
	st := newHealthyRun()
	st.plan.Expect = nil
	for _, c := range cases {
		st.plan.Expect = append(st.plan.Expect, plan.Expectation{Text: c.text})
	}
	files := st.files(t)
	files[run.TelemetryFile] = fakeStoreTelemetry(t)
	for i, e := range mustJudge(t, files).Expectations {
		if c := cases[i]; e.Verdict != c.want || !strings.Contains(e.Why, c.why) {
			t.Errorf("%s: %s, %s; want %s, %q", c.text, e.Verdict, e.Why, c.want, c.why)
		}
	}
}
