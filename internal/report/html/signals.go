package html

import (
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"

	"brownout/internal/run"
)

// A healthSignal is a per-node health metric that the page charts, such as CPU usage or fsync latency.
type healthSignal struct {
	id, title, help     string
	unit                string
	source              string
	derivation          derivation
	metric, otherMetric string  // telemetry metric names; "*" in metric matches any text
	quietThreshold      float64 // the signal gets no chart if it never exceeds this value
}

// A derivation is the way in which a [healthSignal] is computed from telemetry metrics.
type derivation int

const (
	deriveRate  derivation = iota // a counter's increase per ns; for a counter of time, this is a share of wall time
	deriveRatio                   // a counter's increase divided by the increase of otherMetric
	deriveMax                     // the maximum of the matching gauges
	deriveLag                     // the distance to the highest value of otherMetric on any node
)

var healthSignals = []healthSignal{
	{"cpu", "CPU usage", "100 % is one core", "share", run.CgroupSource, deriveRate, run.CgroupCPU, "", 0.02},
	{
		"queue", "Run queue", "mean number of threads waiting for a CPU", "threads", run.SchedSource, deriveRate,
		run.SchedRunQueueWait,
		"", 0.15,
	},
	{
		"throttled", "CPU throttling", "share of time throttled by the CPU quota", "share",
		run.CgroupSource, deriveRate,
		run.CgroupThrottledTime, "", 0.01,
	},
	{
		"fsync", "fsync latency", "mean duration of one fsync call, without queueing", "ns", run.DeviceSource,
		deriveRatio,
		run.DeviceFsyncTime, run.DeviceFsyncCount, 1e5,
	},
	{
		"way", "Link latency", "one-way delay of probe packets on the slowest link", "ns", run.LinkSource, deriveMax,
		"to_*_ns", "", 1e5,
	},
	{
		"trip", "TCP round-trip time", "of the slowest peer connection; a slow peer process raises it too", "ns",
		run.TCPSource, deriveMax, "peer_rtt_max_ns", "", 1e5,
	},
	{"collector", "GC CPU time", "100 % is one core", "share", run.RuntimeSource, deriveRate, run.KVGCCPU, "", 0.02},
	{
		"pauses", "GC pauses", "share of time in stop-the-world pauses", "share", run.RuntimeSource, deriveRate,
		run.KVGCPause,
		"", 0.01,
	},
	{
		"lock", "Lock contention", "mean number of goroutines blocked on a lock", "goroutines",
		run.RuntimeSource, deriveRate,
		run.KVMutexWait, "", 0.2,
	},
	{
		"lag", "Replication lag", "applied log entries behind the most advanced node", "entries",
		run.RuntimeSource, deriveLag,
		"raft_applied_index", "raft_applied_index", 60,
	},
	{
		"behind", "Replication lag", "behind the leader, in the store's own unit", "count", run.ReplicationSource,
		deriveMax, run.ReplicationLag, "", 0,
	},
	{
		"memory", "Memory pressure", "share of time in which some threads stalled on memory", "share", run.CgroupSource,
		deriveRate, run.MemoryPressureSome, "", 0.01,
	},
}

// A MetricRow shows one metric as a small chart for each node.
type MetricRow struct {
	Title, Help string
	Cells       []ChartCell
}

// A ChartCell is the placeholder for one node's chart in a [MetricRow].
type ChartCell struct{ ID, Node string }

// A metricSeries holds one sample of a node's metric for each time slice.
type metricSeries []metricSample

// A metricSample is the value v of a metric at the time t.
type metricSample struct {
	t int64 // time of the sample in ns; 0 if the time slice has no sample
	v float64
}

type seriesKey struct{ node, source, name string }

// nodeMetrics holds the series of all telemetry metrics from which the healthSignals are derived.
type nodeMetrics struct {
	sliceWidth int64
	series     map[seriesKey]metricSeries
	nodes      []string
}

// maxSignalSlices is the maximum number of time slices in the chart of a signal.
const maxSignalSlices = 120

func readNodeMetrics(fsys fs.FS, end int64) (*nodeMetrics, error) {
	t := &nodeMetrics{sliceWidth: max(end/maxSignalSlices, 2e8), series: map[seriesKey]metricSeries{}}
	err := run.ReadSeries(fsys, func(id run.Series) run.Sink {
		aggregation := sliceAggregation(id.Source, id.Name)
		if aggregation < 0 || id.Node == run.HostSource || id.Node == "client" {
			return nil
		}
		var line metricSeries
		return func(at int64, v float64) {
			if at < 0 || at > end+t.sliceWidth {
				return
			}
			if line == nil {
				line = make(metricSeries, end/t.sliceWidth+2)
				t.series[seriesKey{id.Node, id.Source, id.Name}] = line
			}
			if r := &line[at/t.sliceWidth]; aggregation == 1 || r.t == 0 || v > r.v {
				*r = metricSample{max(at, 1), v}
			}
		}
	})
	for k := range t.series {
		if !slices.Contains(t.nodes, k.node) {
			t.nodes = append(t.nodes, k.node)
		}
	}
	slices.SortFunc(t.nodes, compareNatural)
	return t, err
}

// sliceAggregation returns how a time slice aggregates a metric's samples: 1 for the last value and 2 for the highest.
// It returns -1 if no healthSignal uses the metric.
func sliceAggregation(source, name string) int {
	for _, s := range healthSignals {
		if s.source == source && (matchesMetric(s.metric, name) || (s.otherMetric != "" && s.otherMetric == name)) {
			if s.derivation == deriveMax {
				return 2
			}
			return 1
		}
	}
	return -1
}

// matchesMetric reports whether name matches pattern, in which one "*" stands for any non-empty text.
func matchesMetric(pattern, name string) bool {
	before, after, hasWildcard := strings.Cut(pattern, "*")
	return pattern == name || (hasWildcard && len(name) > len(before)+len(after) && strings.HasPrefix(name, before) &&
		strings.HasSuffix(name, after))
}

// signalRows returns a row for each signal, with a chart for each node. The charts of a row share one scale. Some
// signals get no row, and only their titles are returned: quiet lists the signals that stayed negligible, and unknown
// lists those that were not measured for this target.
func (m *nodeMetrics) signalRows() (rows []MetricRow, charts []Chart, quiet, unknown []string) {
	x := make(Numbers, 0, maxSignalSlices)
	n := 0
	for _, line := range m.series {
		n = len(line) - 1
	}
	for i := range n {
		x = append(x, seconds(int64(i)*m.sliceWidth+m.sliceWidth/2))
	}
	// measured is keyed by title. If two signals share a title, the first one with data is used.
	measured := map[string]bool{}
	for _, s := range healthSignals {
		if measured[s.title] {
			continue
		}
		unknown = slices.DeleteFunc(unknown, func(title string) bool { return title == s.title })
		row := MetricRow{Title: s.title, Help: s.help}
		var rowCharts []Chart
		top := 0.0
		known := false
		for _, node := range m.nodes {
			values := m.signalValues(s, node, n)
			for _, v := range values {
				if !math.IsNaN(v) {
					top = max(top, v)
					known = true
				}
			}
			id := fmt.Sprintf("node-%s-%s", s.id, node)
			row.Cells = append(row.Cells, ChartCell{id, node})
			lines := []Line{{Text: s.title, Colour: totalColour, Values: values}}
			rowCharts = append(rowCharts,
				Chart{ID: id, Unit: s.unit, XAxis: "time", HideLegend: true, X: x, Lines: lines})
		}
		measured[s.title] = known
		switch {
		case !known:
			unknown = append(unknown, s.title)
			continue
		case top <= s.quietThreshold:
			quiet = append(quiet, s.title)
			continue
		}
		for i := range rowCharts {
			rowCharts[i].Top = top
		}
		rows = append(rows, row)
		charts = append(charts, rowCharts...)
	}
	return rows, charts, quiet, unknown
}

// signalValues returns a signal's value on one node in each of n time slices, with NaN where there is no data.
func (m *nodeMetrics) signalValues(s healthSignal, node string, n int) Numbers {
	out := make(Numbers, n)
	for i := range out {
		out[i] = math.NaN()
	}
	switch s.derivation {
	case deriveMax:
		for k, line := range m.series {
			if k.node != node || k.source != s.source || !matchesMetric(s.metric, k.name) {
				continue
			}
			for i := range out {
				if line[i].t > 0 && !(out[i] > line[i].v) {
					out[i] = line[i].v
				}
			}
		}
	case deriveLag:
		own := m.series[seriesKey{node, s.source, s.metric}]
		if own == nil {
			return out
		}
		for i := range out {
			for k, line := range m.series {
				if k.source == s.source && k.name == s.otherMetric && line[i].t > 0 && own[i].t > 0 &&
					!(out[i] > line[i].v-own[i].v) {
					out[i] = max(line[i].v-own[i].v, 0)
				}
			}
		}
	default:
		deltas := counterDeltas(m.series[seriesKey{node, s.source, s.metric}], n)
		var per []counterDelta
		if s.derivation == deriveRatio {
			per = counterDeltas(m.series[seriesKey{node, s.source, s.otherMetric}], n)
		}
		for i, g := range deltas {
			switch {
			case g.elapsed == 0:
			case s.derivation == deriveRate:
				out[i] = g.increase / float64(g.elapsed)
			case i < len(per) && per[i].increase > 0:
				out[i] = g.increase / per[i].increase
			case g.increase > 0:
				out[i] = g.increase // No call has completed in this slice, so show the time of the call in progress.
			}
		}
	}
	return out
}

// A counterDelta is a counter's increase and the time in ns over which it occurred. elapsed is 0 if the increase is
// unknown.
type counterDelta struct {
	increase float64
	elapsed  int64
}

// counterDeltas returns a counter's increase in each of n time slices. A decrease means that the counter restarted from
// zero.
func counterDeltas(line metricSeries, n int) []counterDelta {
	if line == nil {
		return nil
	}
	out := make([]counterDelta, n)
	var last metricSample
	for i := range out {
		now := line[i]
		if now.t == 0 {
			continue
		}
		if last.t > 0 {
			by := now.v - last.v
			if by < 0 {
				by = now.v
			}
			out[i] = counterDelta{by, now.t - last.t}
		}
		last = now
	}
	return out
}
