package tui

import (
	"fmt"
	"strings"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A node holds the latest metrics of one node.
type node struct {
	name                         string
	down, frozen                 bool
	cpu, runQueueWait, throttled counterRate
	gcPauses, retransmits        counterRate
	fsyncs                       meanLatency
	memory                       float64
	// position is the node's replication position, keyed by a metric name from positionMetrics.
	position map[string]float64
	delayTo  map[string]linkDelay
	baseline map[string]float64 // values at the end of the baseline phase, keyed by column title
}

func newNode(name string) *node {
	return &node{
		name: name, position: map[string]float64{}, delayTo: map[string]linkDelay{},
		baseline: map[string]float64{},
	}
}

// A linkDelay is the latest one-way delay measured from one node to another.
type linkDelay struct {
	at int64 // time of the latest sample in which a packet arrived
	ns float64
}

// minRateWindow is the shortest time, in ns, over which a rate or mean is computed from counters.
const minRateWindow = int64(time.Second)

// A counterRate tracks a counter's increase per second.
type counterRate struct {
	lastTime  int64
	lastValue float64
	perS      float64
	known     bool
}

func (r *counterRate) add(t int64, v float64) {
	switch d := t - r.lastTime; {
	case r.lastTime == 0 || v < r.lastValue:
		// This is the first sample, or a restart of the process has reset the counter.
		r.lastTime = t
		r.lastValue = v
	case d >= minRateWindow:
		r.perS = (v - r.lastValue) / float64(d) * 1e9
		r.known = true
		r.lastTime = t
		r.lastValue = v
	}
}

// A meanLatency tracks the recent mean duration of a call, from a counter of calls and a counter of their total time.
type meanLatency struct {
	lastTime   int64
	count, sum float64
	ns         float64
	known      bool
}

func (m *meanLatency) add(t int64, count, sum float64) {
	switch {
	case m.lastTime == 0 || count < m.count:
		m.lastTime = t
		m.count = count
		m.sum = sum
	case t-m.lastTime >= minRateWindow && sum > m.sum:
		// If a call hangs, the count does not grow. The mean is then the time that the call has spent since the last
		// update.
		m.ns = (sum - m.sum) / max(count-m.count, 1)
		m.known = true
		m.lastTime = t
		m.count = count
		m.sum = sum
	}
}

// positionMetrics lists the metrics that give a node's replication position, each with a formatter for the lag. The
// first metric that the target reports is used.
var positionMetrics = []struct {
	name string
	unit func(float64) string
}{
	{run.MetricName(run.KVRaftAppliedIndex, "raft"), func(v float64) string { return fmt.Sprintf("%.0f", v) }},
	{run.RedisReplicationOffset, func(v float64) string { return fmt.Sprintf("%.0fKiB", v/1024) }},
	{run.ZKTransactions, func(v float64) string { return fmt.Sprintf("%.0f", v) }},
}

// addSample updates the node's metrics from one of its telemetry samples.
func (n *node) addSample(s run.Sample) {
	count := func(r *counterRate, name string) {
		if v, ok := s.Values[name]; ok {
			r.add(s.T, v)
		}
	}
	switch s.Source {
	case run.CgroupSource:
		count(&n.cpu, run.CgroupCPU)
		count(&n.throttled, run.CgroupThrottledTime)
		if v, ok := s.Values[run.CgroupMemory]; ok {
			n.memory = v
			n.frozen = s.Values[run.CgroupFrozen] > 0
		}
	case run.SchedSource:
		count(&n.runQueueWait, run.SchedRunQueueWait)
	case run.DeviceSource:
		if v, ok := s.Values[run.DeviceFsyncCount]; ok {
			n.fsyncs.add(s.T, v, s.Values[run.DeviceFsyncTime])
		}
	case run.TCPSource:
		count(&n.retransmits, run.MetricName(run.TCPRetrans, "peer"))
	case run.RuntimeSource:
		count(&n.gcPauses, run.KVGCPause)
		for _, metric := range positionMetrics {
			if v, ok := s.Values[metric.name]; ok {
				n.position[metric.name] = v
			}
		}
	case run.LinkSource:
		for name, v := range s.Values {
			if peer, ok := strings.CutPrefix(name, "to_"); ok {
				if peer, ok := strings.CutSuffix(peer, "_ns"); ok {
					n.delayTo[peer] = linkDelay{s.T, v}
				}
			}
		}
	}
}

// A column is one metric in the table of nodes.
type column struct {
	title            string
	doc              string
	value            func(m *Model, n *node) (v float64, known bool)
	format           func(v float64) string
	anomalyThreshold float64 // values up to this are never flagged as anomalous
}

// nodeColumns lists the table's columns in order of priority. A column is shown if the target reports its metric and
// the screen is wide enough.
var nodeColumns = []column{
	{
		"cpu", "CPU usage, in percent of one CPU", timeShareValue(func(n *node) *counterRate { return &n.cpu }),
		formatPercent, 0.5,
	},
	{"fsync", "mean fsync latency, as seen by the node", func(_ *Model, n *node) (float64, bool) {
		return n.fsyncs.ns, n.fsyncs.known
	}, formatDuration, 5e6},
	{"rtt", "round-trip time to the leader", (*Model).roundTripToLeader, formatDuration, 2e6},
	{"lag", "replication lag behind the most advanced node, in entries or bytes", (*Model).replicationLag, nil, 100},
	{
		"cpu wait", "run-queue time per second, summed over threads",
		timeShareValue(func(n *node) *counterRate { return &n.runQueueWait }),
		formatPercent, 0.5,
	},
	{
		"throttled", "share of time throttled by the CPU quota",
		timeShareValue(func(n *node) *counterRate { return &n.throttled }),
		formatPercent, 0.05,
	},
	{
		"gc pause", "share of time in GC pauses", timeShareValue(func(n *node) *counterRate { return &n.gcPauses }),
		formatPercent, 0.02,
	},
	{"retrans", "TCP retransmissions to other nodes per second", func(_ *Model, n *node) (float64, bool) {
		return n.retransmits.perS, n.retransmits.known
	}, func(v float64) string { return fmt.Sprintf("%.0f/s", v) }, 5},
	{"memory", "memory usage, including page cache", func(_ *Model, n *node) (float64, bool) {
		return n.memory, n.memory > 0
	}, func(v float64) string { return fmt.Sprintf("%.0fMiB", v/(1<<20)) }, 1 << 30},
}

// timeShareValue returns a column's value function that converts the rate of a nanosecond counter to a share of wall
// time.
func timeShareValue(counter func(*node) *counterRate) func(*Model, *node) (float64, bool) {
	return func(_ *Model, n *node) (float64, bool) {
		r := counter(n)
		return r.perS / 1e9, r.known
	}
}

func formatPercent(v float64) string { return fmt.Sprintf("%.0f%%", v*100) }

// rttLost is the special round-trip time of a link on which no packets arrive.
const rttLost = -1

func formatDuration(ns float64) string {
	if ns == rttLost {
		return "lost"
	}
	return quantity.Time(int64(ns))
}

// leader returns the node that leads shard 0; "" if none does.
func (m *Model) leader() string { return m.leaders[0] }

// roundTripToLeader returns the round-trip time between a node and the leader, or [rttLost] if no packet has arrived
// recently in either one of the directions.
func (m *Model) roundTripToLeader(n *node) (ns float64, known bool) {
	for _, l := range m.nodes {
		if l.name != m.leader() || l == n {
			continue
		}
		there := n.delayTo[l.name]
		back := l.delayTo[n.name]
		if there.at == 0 && back.at == 0 {
			return 0, false
		}
		if m.latestSampleTime-min(there.at, back.at) > minRateWindow {
			return rttLost, true
		}
		return there.ns + back.ns, true
	}
	return 0, false
}

// replicationLag returns how far a node's replication position is behind that of the most advanced node.
func (m *Model) replicationLag(n *node) (v float64, known bool) {
	for _, metric := range positionMetrics {
		own, ok := n.position[metric.name]
		if !ok {
			continue
		}
		maxPosition := own
		for _, o := range m.nodes {
			maxPosition = max(maxPosition, o.position[metric.name])
		}
		return maxPosition - own, true
	}
	return 0, false
}

// role returns a node's role or state, such as "leader", "follower" or "down".
func (m *Model) role(n *node) string {
	led := 0
	for _, leader := range m.leaders {
		if leader == n.name {
			led++
		}
	}
	switch {
	case n.down:
		return "down"
	case n.frozen:
		return "frozen"
	case led > 1:
		return fmt.Sprintf("leads %d", led)
	case led == 1:
		return "leader"
	case len(m.leaders) == 0:
		return "-"
	}
	return "follower"
}

// formatCell formats a node's value in column c. anomalous reports whether the value is far above the node's baseline.
func (m *Model) formatCell(c *column, n *node) (text string, anomalous bool) {
	v, known := c.value(m, n)
	if !known {
		return "-", false
	}
	baseline, hasBaseline := n.baseline[c.title]
	anomalous = hasBaseline && ((v == rttLost && baseline != rttLost) || (v > c.anomalyThreshold && v > 3*baseline))
	if c.format == nil {
		for _, metric := range positionMetrics {
			if _, ok := n.position[metric.name]; ok {
				return metric.unit(v), anomalous
			}
		}
	}
	return c.format(v), anomalous
}

// saveNodeBaselines saves each node's current metrics as its baseline.
func (m *Model) saveNodeBaselines() {
	for _, n := range m.nodes {
		for i := range nodeColumns {
			if v, known := nodeColumns[i].value(m, n); known {
				n.baseline[nodeColumns[i].title] = v
			}
		}
	}
}
