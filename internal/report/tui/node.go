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
	name                 string
	down, frozen         bool
	cpu, wait, throttled rate
	pauses, resent       rate
	fsyncs               mean
	memory               float64
	position             map[string]float64 // in what is replicated, by the metrics of behindBy
	to                   map[string]trip
	baseline             map[string]float64 // in the baseline, by the titles of columns
}

func newNode(name string) *node {
	return &node{name: name, position: map[string]float64{}, to: map[string]trip{}, baseline: map[string]float64{}}
}

// A trip is how long packets took to another node lately.
type trip struct {
	at int64 // time of the latest that arrived
	ns float64
}

// window is the least time over which counters become rates.
const window = int64(time.Second)

// A rate is how much a counter grows in a second.
type rate struct {
	t     int64
	v     float64
	perS  float64
	known bool
}

func (r *rate) add(t int64, v float64) {
	switch d := t - r.t; {
	case r.t == 0 || v < r.v: // a program that was started anew counts from 0
		r.t = t
		r.v = v
	case d >= window:
		r.perS = (v - r.v) / float64(d) * 1e9
		r.known = true
		r.t = t
		r.v = v
	}
}

// A mean is how long something took lately, of a counter of times and one of their sum.
type mean struct {
	t          int64
	count, sum float64
	ns         float64
	known      bool
}

func (m *mean) add(t int64, count, sum float64) {
	switch {
	case m.t == 0 || count < m.count:
		m.t = t
		m.count = count
		m.sum = sum
	case t-m.t >= window && sum > m.sum:
		// One that hangs counts with its time so far.
		m.ns = (sum - m.sum) / max(count-m.count, 1)
		m.known = true
		m.t = t
		m.count = count
		m.sum = sum
	}
}

// behindBy are the metrics that say how far a node has come with what is replicated: the
// first that a target has counts.
var behindBy = []struct {
	name string
	unit func(float64) string
}{
	{run.MetricName(run.KVRaftAppliedIndex, "raft"), func(v float64) string { return fmt.Sprintf("%.0f", v) }},
	{run.RedisOffset, func(v float64) string { return fmt.Sprintf("%.0fKiB", v/1024) }},
	{run.ZKTransactions, func(v float64) string { return fmt.Sprintf("%.0f", v) }},
}

// sample takes in one of the node's samples.
func (n *node) sample(s run.Sample) {
	count := func(r *rate, name string) {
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
		count(&n.wait, run.SchedWait)
	case run.DeviceSource:
		if v, ok := s.Values[run.DeviceSyncs]; ok {
			n.fsyncs.add(s.T, v, s.Values[run.DeviceSync])
		}
	case run.TCPSource:
		count(&n.resent, run.MetricName(run.TCPRetrans, "peer"))
	case run.RuntimeSource:
		count(&n.pauses, run.KVGCPause)
		for _, by := range behindBy {
			if v, ok := s.Values[by.name]; ok {
				n.position[by.name] = v
			}
		}
	case run.LinkSource:
		for name, v := range s.Values {
			if box, ok := strings.CutPrefix(name, "to_"); ok {
				if box, ok := strings.CutSuffix(box, "_ns"); ok {
					n.to[box] = trip{s.T, v}
				}
			}
		}
	}
}

// A column is one number of each node.
type column struct {
	title string
	doc   string
	value func(m *Model, n *node) (v float64, known bool)
	text  func(v float64) string
	much  float64 // what is never worth a mark below this
}

// columns are shown from the first on, as far as there is room and the target has them.
var columns = []column{
	{"cpu", "CPU usage, in percent of one CPU", of(func(n *node) *rate { return &n.cpu }), share, 0.5},
	{"fsync", "mean fsync latency, as seen by the node", func(_ *Model, n *node) (float64, bool) {
		return n.fsyncs.ns, n.fsyncs.known
	}, duration, 5e6},
	{"rtt", "round-trip time to the leader", (*Model).roundTrip, duration, 2e6},
	{"lag", "replication lag behind the most advanced node, in entries or bytes", (*Model).behind, nil, 100},
	{
		"cpu wait", "run-queue time per second, summed over threads", of(func(n *node) *rate { return &n.wait }),
		share, 0.5,
	},
	{
		"throttled", "share of time throttled by the CPU quota", of(func(n *node) *rate { return &n.throttled }),
		share, 0.05,
	},
	{"gc pause", "share of time in GC pauses", of(func(n *node) *rate { return &n.pauses }), share, 0.02},
	{"retrans", "TCP retransmissions to other nodes per second", func(_ *Model, n *node) (float64, bool) {
		return n.resent.perS, n.resent.known
	}, func(v float64) string { return fmt.Sprintf("%.0f/s", v) }, 5},
	{"memory", "memory usage, including page cache", func(_ *Model, n *node) (float64, bool) {
		return n.memory, n.memory > 0
	}, func(v float64) string { return fmt.Sprintf("%.0fMiB", v/(1<<20)) }, 1 << 30},
}

// of makes a share of a second of a counter of nanoseconds.
func of(counter func(*node) *rate) func(*Model, *node) (float64, bool) {
	return func(_ *Model, n *node) (float64, bool) {
		r := counter(n)
		return r.perS / 1e9, r.known
	}
}

func share(v float64) string { return fmt.Sprintf("%.0f%%", v*100) }

// lost stands for a time that has no end.
const lost = -1

func duration(ns float64) string {
	if ns == lost {
		return "lost"
	}
	return quantity.Time(int64(ns))
}

// leader returns the node that leads shard 0; "" if none does.
func (m *Model) leader() string { return m.leads[0] }

// roundTrip is how long a packet takes from a node to the leader and back, or [lost] if none arrives.
func (m *Model) roundTrip(n *node) (ns float64, known bool) {
	for _, l := range m.nodes {
		if l.name != m.leader() || l == n {
			continue
		}
		there := n.to[l.name]
		back := l.to[n.name]
		if there.at == 0 && back.at == 0 {
			return 0, false
		}
		if m.latest-min(there.at, back.at) > window {
			return lost, true
		}
		return there.ns + back.ns, true
	}
	return 0, false
}

// behind is how far a node is behind the one that has come furthest.
func (m *Model) behind(n *node) (v float64, known bool) {
	for _, by := range behindBy {
		own, ok := n.position[by.name]
		if !ok {
			continue
		}
		most := own
		for _, o := range m.nodes {
			most = max(most, o.position[by.name])
		}
		return most - own, true
	}
	return 0, false
}

// role says in a word what a node is.
func (m *Model) role(n *node) string {
	led := 0
	for _, leader := range m.leads {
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
	case len(m.leads) == 0:
		return "-"
	}
	return "follower"
}

// cell prints a node's number, and says whether it is far from what it was in the baseline.
func (m *Model) cell(c *column, n *node) (text string, odd bool) {
	v, known := c.value(m, n)
	if !known {
		return "-", false
	}
	baseline, had := n.baseline[c.title]
	odd = had && (v == lost && baseline != lost || v > c.much && v > 3*baseline)
	if c.text == nil {
		for _, by := range behindBy {
			if _, ok := n.position[by.name]; ok {
				return by.unit(v), odd
			}
		}
	}
	return c.text(v), odd
}

// remember keeps what is usual of each node.
func (m *Model) remember() {
	for _, n := range m.nodes {
		for i := range columns {
			if v, known := columns[i].value(m, n); known {
				n.baseline[columns[i].title] = v
			}
		}
	}
}
