package sweep

import (
	"strings"
	"testing"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
)

func TestScenarioFieldPathsGetReadableNames(t *testing.T) {
	d := mustDesign(t, varyThreeDelays)
	for path, want := range map[string]string{
		"timeline.faults[0].disk.delay.add":      "added fsync latency",
		"timeline.faults[1].disk.delay.add":      "added disk latency",
		"timeline.faults[0].disk.delay.on":       "fault location",
		"timeline.faults[0].net.delay.jitter":    "network delay jitter",
		"timeline.faults[0].cpu.quota.percent":   "CPU quota",
		"timeline.faults[0].cpu.quota.of_demand": "CPU quota of demand",
		"timeline.faults[0].memory.limit.limit":  "memory limit",
		"timeline.faults[0].gc.pause.every":      "GC pause interval",
		"timeline.faults[0].for":                 "fault duration",
		"timeline.faults[0]":                     "fault",
		"timeline.fixes[0].at":                   "fix start time",
		"timeline.baseline":                      "baseline duration",
		"target.config.rpc_timeout":              "RPC timeout",
		"workload.load.rate":                     "offered load",
		"seed":                                   "seed",
	} {
		if got, _ := d.fieldName(path); got != want {
			t.Errorf("%s is named %q, want %q", path, got, want)
		}
	}
	for _, k := range plan.Kinds {
		for _, p := range k.Params {
			if got, _ := d.fieldName("timeline.faults[0]." + k.Name + "." + p.Name); got == "" ||
				strings.ContainsAny(got, "._[{") {
				t.Errorf("%s.%s is named %q", k.Name, p.Name, got)
			}
		}
	}
	d = mustDesign(t, varyThreeDelays+"  timeline.faults[0].disk.delay.op: [fsync, write]\n")
	got := d.Legend(Setting{Levels: []string{"1ms", "write"}})
	if want := "Added disk latency: 1ms, disk delay operation: write"; got != want {
		t.Errorf("with two classes of operation: %q, want %q", got, want)
	}
}

func TestAxisLabelShowsMetricNameAndUnit(t *testing.T) {
	for _, tt := range []struct {
		metric    Metric
		low, high float64
		want      string
		size      float64
	}{
		{Metric{Query: metric.Query{Metric: metric.Metric{Name: "p99", Op: "put"}}}, 1e5, 2e9, "p99 latency of put (ms)", 1e6},
		{Metric{Query: metric.Query{Metric: metric.Metric{Name: "p999", Service: true}}}, 1e5, 1e6, "p99.9 service time (µs)", 1e3},
		{
			Metric{Query: metric.Query{Metric: metric.Metric{Name: "max"}, Period: metric.Phase("recovery")}},
			2e9, 9e9,
			"Maximum latency in recovery (s)", 1e9,
		},
		{Metric{Query: metric.Query{Metric: metric.Metric{Name: "throughput", Op: "all"}}}, 0, 5e4, "Throughput (ops/s)", 1},
		{Metric{Query: metric.Query{Metric: metric.Metric{Name: "p50"}}, Relative: true}, 1, 9, "p50 latency (× baseline)", 1},
		{Metric{Query: metric.Query{Metric: metric.Metric{Name: "leader_changes"}}}, 0, 0, "Leader changes (count)", 1},
	} {
		if got, size := AxisLabel(tt.metric.Title(), tt.metric.Unit(), tt.low, tt.high); got != tt.want ||
			size != tt.size {
			t.Errorf("%s: %q in units of %v, want %q and %v", tt.metric, got, size, tt.want, tt.size)
		}
	}
	for _, s := range numberFormats[1:] {
		if displayUnits[s.Unit] == nil {
			t.Errorf("a factor in %s has no unit on its axis", s.Unit)
		}
	}
}
