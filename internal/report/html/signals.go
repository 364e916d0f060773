package html

import (
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"

	"brownout/internal/run"
)

// A signal is a per-node health metric that the page charts, such as CPU usage or fsync latency.
type signal struct {
	id, title, help string
	unit            string
	source          string
	form            form
	of, per         string  // telemetry metric names; "*" in metric matches any text
	quiet           float64 // the signal gets no chart if it never exceeds this value
}

// A derivation is the way in which a signal is computed from telemetry metrics.
type form int

const (
	rate    form = iota // a counter's increase per ns; for a counter of time, this is a share of wall time
	ratio               // a counter's increase divided by the increase of otherMetric
	highest             // the maximum of the matching gauges
	behind              // the distance to the highest value of otherMetric on any node
)

var signals = []signal{
	{"cpu", "CPU usage", "100 % is one core", "share", run.CgroupSource, rate, run.CgroupCPU, "", 0.02},
	{
		"queue", "Run queue", "mean number of threads waiting for a CPU", "count", run.SchedSource, rate, run.SchedWait,
		"", 0.15,
	},
	{
		"throttled", "CPU throttling", "share of time throttled by the CPU quota", "share", run.CgroupSource, rate,
		run.CgroupThrottledTime, "", 0.01,
	},
	{
		"fsync", "fsync latency", "mean duration of one fsync call, without queueing", "ns", run.DeviceSource, ratio,
		run.DeviceSync, run.DeviceSyncs, 1e5,
	},
	{
		"way", "Link latency", "one-way delay of probe packets on the slowest link", "ns", run.LinkSource, highest,
		"to_*_ns", "", 1e5,
	},
	{
		"trip", "TCP round-trip time", "of the slowest peer connection; a slow peer process raises it too", "ns",
		run.TCPSource, highest, "peer_rtt_max_ns", "", 1e5,
	},
	{"collector", "GC CPU time", "100 % is one core", "share", run.RuntimeSource, rate, run.KVGCCPU, "", 0.02},
	{
		"pauses", "GC pauses", "share of time in stop-the-world pauses", "share", run.RuntimeSource, rate, run.KVGCPause,
		"", 0.01,
	},
	{
		"lock", "Lock contention", "mean number of goroutines blocked on a lock", "count", run.RuntimeSource, rate,
		run.KVMutexWait, "", 0.2,
	},
	{
		"lag", "Replication lag", "applied log entries behind the most advanced node", "count", run.RuntimeSource, behind,
		"raft_applied_index", "raft_applied_index", 60,
	},
	{
		"behind", "Replication lag", "behind the leader, in the store's own unit", "count", run.ReplicationSource,
		highest, run.ReplicationLag, "", 60,
	},
	{
		"memory", "Memory pressure", "share of time in which some threads stalled on memory", "share", run.CgroupSource,
		rate, run.MemorySome, "", 0.01,
	},
}

// A Row shows one metric as a small chart for each node.
type Row struct {
	Title, Help string
	Cells       []Cell
}

// A Cell is the placeholder for one node's chart in a [Row].
type Cell struct{ ID, Node string }

// A metricSeries holds one reading of a node's metric for each time slice.
type track []reading

type reading struct {
	t int64 // time of the reading in ns; 0 if the slice has no reading
	v float64
}

type trackKey struct{ node, source, name string }

// nodeMetrics holds the series of all metrics from which signals are derived.
type tracks struct {
	width int64
	of    map[trackKey]track
	nodes []string
}

// maxSignalSlices is the maximum number of time slices in the chart of a signal.
const smallCharts = 120

func readTracks(fsys fs.FS, end int64) (*tracks, error) {
	t := &tracks{width: max(end/smallCharts, 2e8), of: map[trackKey]track{}}
	err := run.ReadSeries(fsys, func(id run.Series) run.Sink {
		how := howTaken(id.Source, id.Name)
		if how < 0 || id.Node == run.HostSource || id.Node == "client" {
			return nil
		}
		var line track
		return func(at int64, v float64) {
			if at < 0 || at > end+t.width {
				return
			}
			if line == nil {
				line = make(track, end/t.width+2)
				t.of[trackKey{id.Node, id.Source, id.Name}] = line
			}
			if r := &line[at/t.width]; how == 1 || r.t == 0 || v > r.v {
				*r = reading{max(at, 1), v}
			}
		}
	})
	for k := range t.of {
		if !slices.Contains(t.nodes, k.node) {
			t.nodes = append(t.nodes, k.node)
		}
	}
	slices.SortFunc(t.nodes, naturally)
	return t, err
}

// sliceAggregation returns how a time slice aggregates a metric's samples: 1 for the last value and 2 for the highest.
// It returns -1 if no signal uses the metric.
func howTaken(source, name string) int {
	for _, s := range signals {
		if s.source == source && (matches(s.of, name) || s.per != "" && s.per == name) {
			if s.form == highest {
				return 2
			}
			return 1
		}
	}
	return -1
}

// matchesMetric reports whether name matches pattern, in which one "*" stands for any non-empty text.
func matches(pattern, name string) bool {
	before, after, any := strings.Cut(pattern, "*")
	return pattern == name || any && len(name) > len(before)+len(after) && strings.HasPrefix(name, before) && strings.HasSuffix(name, after)
}

// rows returns a row for each signal, with a chart for each node. The charts of a row share one scale. Two kinds of
// signal get no row, and only their titles are returned: quiet ones stayed negligible, and unknown ones were not
// measured for this target.
func (t *tracks) rows() (rows []Row, charts []Chart, quiet, unknown []string) {
	x := make(Numbers, 0, smallCharts)
	n := 0
	for _, line := range t.of {
		n = len(line) - 1
	}
	for i := range n {
		x = append(x, seconds(int64(i)*t.width+t.width/2))
	}
	measured := map[string]bool{} // by title; if two signals share a title, the first with data is used
	for _, s := range signals {
		if measured[s.title] {
			continue
		}
		unknown = slices.DeleteFunc(unknown, func(title string) bool { return title == s.title })
		row := Row{Title: s.title, Help: s.help}
		var of []Chart
		top := 0.0
		known := false
		for _, node := range t.nodes {
			values := t.values(s, node, n)
			for _, v := range values {
				if !math.IsNaN(v) {
					top = max(top, v)
					known = true
				}
			}
			id := fmt.Sprintf("node-%s-%s", s.id, node)
			row.Cells = append(row.Cells, Cell{id, node})
			lines := []Line{{Text: s.title, Colour: ink, Values: values}}
			of = append(of, Chart{ID: id, Unit: s.unit, Over: "time", Small: true, X: x, Lines: lines})
		}
		measured[s.title] = known
		switch {
		case !known:
			unknown = append(unknown, s.title)
			continue
		case top <= s.quiet:
			quiet = append(quiet, s.title)
			continue
		}
		for i := range of {
			of[i].Top = top
		}
		rows = append(rows, row)
		charts = append(charts, of...)
	}
	return rows, charts, quiet, unknown
}

// signalValues returns a signal's value on one node in each of n time slices, with NaN where there is no data.
func (t *tracks) values(s signal, node string, n int) Numbers {
	out := make(Numbers, n)
	for i := range out {
		out[i] = math.NaN()
	}
	switch s.form {
	case highest:
		for k, line := range t.of {
			if k.node != node || k.source != s.source || !matches(s.of, k.name) {
				continue
			}
			for i := range out {
				if line[i].t > 0 && !(out[i] > line[i].v) {
					out[i] = line[i].v
				}
			}
		}
	case behind:
		own := t.of[trackKey{node, s.source, s.of}]
		if own == nil {
			return out
		}
		for i := range out {
			for k, line := range t.of {
				if k.source == s.source && k.name == s.per && line[i].t > 0 && own[i].t > 0 && !(out[i] > line[i].v-own[i].v) {
					out[i] = max(line[i].v-own[i].v, 0)
				}
			}
		}
	default:
		grown := grow(t.of[trackKey{node, s.source, s.of}], n)
		var per []step
		if s.form == ratio {
			per = grow(t.of[trackKey{node, s.source, s.per}], n)
		}
		for i, g := range grown {
			switch {
			case g.over == 0:
			case s.form == rate:
				out[i] = g.by / float64(g.over)
			case i < len(per) && per[i].by > 0:
				out[i] = g.by / per[i].by
			case g.by > 0:
				out[i] = g.by // a call is still in progress and not yet counted, so show its time so far
			}
		}
	}
	return out
}

// A counterDelta is a counter's increase and the time in ns over which it occurred. elapsed is 0 if the increase is
// unknown.
type step struct {
	by   float64
	over int64
}

// counterDeltas returns a counter's increase in each of n time slices. A decrease means that the counter restarted from
// zero.
func grow(line track, n int) []step {
	if line == nil {
		return nil
	}
	out := make([]step, n)
	var last reading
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
			out[i] = step{by, now.t - last.t}
		}
		last = now
	}
	return out
}
