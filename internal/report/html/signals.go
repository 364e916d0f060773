package html

import (
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"

	"brownout/internal/run"
)

// A signal is a number that an engineer would look at on each node.
type signal struct {
	id, title, help string
	unit            string
	source          string
	form            form
	of, per         string  // names of metrics; an asterisk stands for any word
	quiet           float64 // highest value that is nothing to speak of
}

// A form is how a signal follows from metrics.
type form int

const (
	rate    form = iota // how fast a counter grows, per second; of a time, the share of it
	ratio               // by how much a counter grows for each step of another one
	highest             // the highest of some gauges
	behind              // how far a number is behind the highest of any node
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

// A Cell is the place of one node's chart in a [Row].
type Cell struct{ ID, Node string }

// A track is what a metric of a node was at the end of each slice of time.
type track []reading

type reading struct {
	t int64 // 0: there is none in the slice
	v float64
}

type trackKey struct{ node, source, name string }

// tracks hold the metrics that signals are made of.
type tracks struct {
	width int64
	of    map[trackKey]track
	nodes []string
}

// smallCharts is how many slices a small chart has at most.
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

// howTaken returns 1 if a slice takes a metric's last value, 2 for its highest, and -1 if no signal uses it.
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

// matches reports whether a name is that of a signal's metric.
func matches(pattern, name string) bool {
	before, after, any := strings.Cut(pattern, "*")
	return pattern == name || any && len(name) > len(before)+len(after) && strings.HasPrefix(name, before) && strings.HasSuffix(name, after)
}

// rows makes the charts of the nodes, a row for each signal, in which all have one scale.
// Signals in which nothing moved, and those that this target does not have, are only named.
func (t *tracks) rows() (rows []Row, charts []Chart, quiet, unknown []string) {
	x := make(Numbers, 0, smallCharts)
	n := 0
	for _, line := range t.of {
		n = len(line) - 1
	}
	for i := range n {
		x = append(x, seconds(int64(i)*t.width+t.width/2))
	}
	measured := map[string]bool{} // by title; of two sources of a signal, the first one counts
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

// values are those of a signal on one node, slice by slice.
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
				out[i] = g.by // it goes on, and has not been counted yet
			}
		}
	}
	return out
}

// A step is by how much a counter grew, and in what time; over is 0 where that is not known.
type step struct {
	by   float64
	over int64
}

// grow returns the steps of a counter. One that is lower than before began anew.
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
