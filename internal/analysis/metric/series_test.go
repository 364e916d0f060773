package metric

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestSourceAndUnitOfATelemetryMetricAreInferredFromItsName(t *testing.T) {
	const prometheus = run.PrometheusSource
	for _, tt := range []struct {
		stat, text, source, name string
		unit                     run.Unit
		scale                    float64
		counter                  bool
	}{
		{"p99", "fsync", run.DeviceSource, Fsync, run.Nanoseconds, 1, false},
		{Mean, "memory", run.CgroupSource, run.CgroupMemory, run.Bytes, 1, false},
		{Last, "replication.lag", run.ReplicationSource, run.ReplicationLag, run.Count, 1, false},
		{SeriesRate, "cgroup.cpu", run.CgroupSource, run.CgroupCPU, run.Nanoseconds, 1, true},
		{Max, "io.write_bytes", run.IOSource, run.WriteBytes, run.Bytes, 1, true},
		{Min, "io.write_bytes", run.IOSource, run.WriteBytes, run.Bytes, 1, true},
		{Max, "prometheus.depth", prometheus, "depth", run.Count, 1, false},
		{Max, `Depth{Queue="A"}`, prometheus, `Depth{Queue="A"}`, run.Count, 1, false},
		{Max, "hit_ratio", prometheus, "hit_ratio", run.Share, 1, false},
		{Increase, "x_sent_bytes_total", prometheus, "x_sent_bytes_total", run.Bytes, 1, true},
		{SeriesRate, "x_seconds_sum", prometheus, "x_seconds_sum", run.Nanoseconds, 1e9, true},
		{"p99", "x_seconds_bucket", prometheus, "x_seconds_bucket", run.Nanoseconds, 1e9, false},
		{SeriesRate, "x_seconds_bucket", prometheus, "x_seconds_bucket", run.Count, 1, true},
		{Max, "x_milliseconds", prometheus, "x_milliseconds", run.Nanoseconds, 1e6, false},
		{Max, "x_ms", prometheus, "x_ms", run.Nanoseconds, 1e6, false},
		{Max, "x_microseconds", prometheus, "x_microseconds", run.Nanoseconds, 1e3, false},
		{Max, "x_nanoseconds", prometheus, "x_nanoseconds", run.Nanoseconds, 1, false},
	} {
		want := Series{
			Stat: tt.stat, Text: tt.text, Source: tt.source, Name: tt.name, Unit: tt.unit, Scale: tt.scale,
			Counter: tt.counter,
		}
		if got := mustParse(t, tt.stat+"("+tt.text+")"); got != (Query{Series: want}) {
			t.Errorf("%#v, want %#v", got.Series, want)
		}
	}
}

func TestTelemetryQueryCanBeRestrictedToGivenNodesAndAFault(t *testing.T) {
	for _, tt := range []struct{ text, nodes, entry, printed string }{
		{"max(lag)", "", "", "max(lag)"},
		{"max(lag of n1, n2)", "n1,n2", "", "max(lag) of n1,n2"},
		{"max(lag) on leader in run", "leader", "", "max(lag) of leader in run"},
		{"max(lag) of followers during f1", "followers", "f1", "max(lag) of followers during f1"},
		{"time_to_catch_up(n3)", "n3", "", "time_to_catch_up(n3)"},
		{"time_to_catch_up(f1)", "", "f1", "time_to_catch_up(f1)"},
		{"time_to_catch_up(net.loss)", "", "net.loss", "time_to_catch_up(net.loss)"},
		{"time_to_catch_up(n3) after fault f2", "n3", "f2", "time_to_catch_up(n3) after f2"},
	} {
		if q := mustParse(t, tt.text); q.Series.Nodes != tt.nodes || q.EntryName() != tt.entry ||
			q.String() != tt.printed {
			t.Errorf("%s: %#v, printed as %s", tt.text, q, q)
		}
	}
	s := mustParse(t, "time_to_catch_up(n3)").Series
	if s.Source != run.ReplicationSource || s.Unit != run.Nanoseconds {
		t.Errorf("the time to catch up comes from %s in %s", s.Source, s.Unit)
	}
}

// A name that is only similar does not shadow the series.
func TestNameSharedByAnOperationAndATelemetryMetricMeansTheOperation(t *testing.T) {
	for _, tt := range []struct {
		text, op string
		isSeries bool
	}{
		{"max(lag)", "lag", false},
		{"max(replication.lag)", "lag", true},
		{"max(lag)", "tag", true},
		{"last(lag)", "lag", true},
	} {
		if q, err := Parse(tt.text, tt.op); err != nil || q.IsSeries() != tt.isSeries {
			t.Errorf("%s with the operation %s: %#v, %v", tt.text, tt.op, q, err)
		}
	}
}

func TestErrorInATelemetryQueryPointsAtTheOffendingWord(t *testing.T) {
	const (
		aSeries    = "; expected a telemetry series, such as fsync, lag or memory_bytes"
		nodes      = "; expected nodes, as in n3, leader or followers"
		theEnd     = "; expected the end of the metric"
		isALatency = "fsync is a latency; for the number of fsyncs, write "
		isACounter = "io.write_bytes is a counter; write rate(io.write_bytes) or increase(io.write_bytes)"
	)
	checkSyntaxErrors(t, Parse, []syntaxCase{
		{"rate lag", "lag", `unexpected "lag"; expected ( and a series…`, ""},
		{"rate(", "$", "the metric is incomplete" + aSeries, ""},
		{"max(lag", "$", "the metric is incomplete; expected )", ""},
		{"max(lag of)", ")", `unexpected ")"` + nodes, ""},
		{"max(lag) of 5", "5", `unexpected "5"` + nodes, ""},
		{"max(lag of n1) of n2", "of", `unexpected "of"; expected during, in or the end of the metric`, ""},
		{"rate(fsync)", "fsync", isALatency + "rate(device.fsync_count)", ""},
		{"increase(fsync)", "fsync", isALatency + "increase(device.fsync_count)", ""},
		{"last(fsync)", "fsync", isALatency + "last(device.fsync_count)", ""},
		{"max(rate(lag))", "rate", "statistics cannot be nested; write rate(SERIES) with a period", ""},
		{
			"rate(put)", "put",
			"rate applies to telemetry; for an operation, write throughput(put) or a percentile such as p50(put)", "",
		},
		{"mean(io.write_bytes)", "io.write_bytes", isACounter, ""},
		{"p99(io.write_bytes)", "io.write_bytes", isACounter, ""},
		{"max(write_bytes)", "write_bytes", "several sources have write_bytes; write cgroup.write_bytes…", ""},
		{"mean(write_bytes)", "write_bytes", "several sources have write_bytes; write rate(cgroup.write_bytes)…", ""},
		{"max(memroy)", "memroy", `unexpected "memroy"` + aSeries, `did you mean "memory"?`},
		{"max(9_zzzzzz)", "9_zzzzzz", `unexpected "9_zzzzzz"` + aSeries, ""},
		{"max(host.lag_zzzzzzzzz)", "host.lag_zzzzzzzzz", `unexpected "host.lag_zzzzzzzzz"` + aSeries, ""},
		{"max(x{a=1})", "x{a=1}", `invalid labels; write them as {code="200",method!="GET"}`, ""},
		{"time_to_catch_up()", ")", `unexpected ")"` + nodes, ""},
		{"time_to_catch_up(n3 after f1)", "after", `unexpected "after"; expected )`, ""},
		{"time_to_catch_up(f1) after f2", "after", `unexpected "after"` + theEnd, ""},
		{"time_to_catch_up(n3) after 5 in run", "5", `unexpected "5"; expected a fault's kind…`, ""},
		{
			"time_to_catch_up(n3) during f1", "during",
			"time_to_catch_up counts from the heal; it takes no period, only after f1", "",
		},
	})
}

func TestListOfTelemetryMetricNamesIsSortedAndHasNoPlaceholders(t *testing.T) {
	names := SeriesNames()
	for _, name := range []string{Fsync, "lag", "replication.lag"} {
		if !slices.Contains(names, name) {
			t.Errorf("%s is not listed", name)
		}
	}
	if !slices.IsSorted(names) || len(slices.Compact(slices.Clone(names))) != len(names) {
		t.Error("the names are not sorted and distinct")
	}
	for _, m := range run.AllMetrics() {
		pattern := m.Source + "." + m.Names()[0]
		if !strings.Contains(pattern, "#") {
			continue
		}
		// In the name of a metric, # stands for any number.
		example := strings.ReplaceAll(pattern, "#", "1")
		if findBuiltinSeries(pattern) != nil || len(findBuiltinSeries(example)) != 1 ||
			!slices.Contains(names, example) {
			t.Fatalf("%s is a series, or %s is not", pattern, example)
		}
		if got := findBuiltinSeries(example)[0]; got.Source+"."+got.Name != example {
			t.Errorf("%s refers to %s", example, got.Name)
		}
	}
}

func TestMinMaxAndPercentilesAreQuantilesButMeanIsNot(t *testing.T) {
	for stat, want := range map[string]float64{Min: 0, "p25": 0.25, Max: 1} {
		if got, ok := (Series{Stat: stat}).Quantile(); !ok || got != want {
			t.Errorf("%s: %v, %v; want %v", stat, got, ok, want)
		}
	}
	if got, ok := (Series{Stat: Mean}).Quantile(); ok || got != 0 {
		t.Errorf("mean is the quantile %v", got)
	}
}
