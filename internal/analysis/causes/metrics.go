package causes

import (
	"io/fs"
	"math"
	"sort"
	"strings"

	"brownout/internal/run"
)

// Names of the counters that the detectors read, in the form source.name.
const (
	clientBytesMetric    = run.TCPSource + ".client_received_bytes"
	interfaceBytesMetric = run.TCPSource + "." + run.TCPInterfaceReceived
	writtenBytesMetric   = run.IOSource + "." + run.IOWriteChars
	nodeCPUMetric        = run.CgroupSource + "." + run.CgroupCPU
	hostCPUMetric        = run.HostSource + "." + run.HostTotalTime
)

// nodeMetrics holds the telemetry that the detectors need.
type nodeMetrics struct {
	counters      map[string][]*counter // by counter name, with one counter for each node
	minLinkDelays []*float64            // the lowest one-way delay seen on each link, in ns
}

func readMetrics(fsys fs.FS) *nodeMetrics {
	m := &nodeMetrics{counters: map[string][]*counter{}}
	// The error is ignored, because package diagnose reports a damaged telemetry file.
	_ = run.ReadSeries(fsys, func(s run.Series) run.Sink {
		switch name := s.Source + "." + s.Name; {
		case s.Source == run.LinkSource && strings.HasSuffix(name, "_ns"):
			lowest := new(math.Inf(1))
			m.minLinkDelays = append(m.minLinkDelays, lowest)
			return func(_ int64, v float64) { *lowest = min(*lowest, v) }
		case s.Node == "client":
		case name == clientBytesMetric, name == interfaceBytesMetric, name == writtenBytesMetric,
			name == nodeCPUMetric, name == hostCPUMetric:
			c := &counter{}
			m.counters[name] = append(m.counters[name], c)
			return c.add
		}
		return nil
	})
	return m
}

// counterIncrease returns the increase of a counter in some periods, summed over the nodes.
func (m *nodeMetrics) counterIncrease(name string, spans ...run.Span) (sum float64) {
	for _, c := range m.counters[name] {
		for _, s := range spans {
			sum += c.totalAt(s.End) - c.totalAt(s.Start)
		}
	}
	return sum
}

// nodesCPU returns how many CPUs the nodes used during s. busy is true if one node used nearly a whole CPU, or if the
// nodes together used a third of the host, which is about what the load generator leaves for a store.
func (m *nodeMetrics) nodesCPU(s run.Span) (cpus float64, busy bool) {
	for _, c := range m.counters[nodeCPUMetric] {
		used := (c.totalAt(s.End) - c.totalAt(s.Start)) / float64(s.Length())
		cpus += used
		busy = busy || used >= 0.7
	}
	host := m.counterIncrease(hostCPUMetric, s) / float64(s.Length())
	return cpus, busy || (host > 0 && cpus >= host/3)
}

// linkDelay returns the one-way delay of the slowest link when it was idle, in ns.
func (m *nodeMetrics) linkDelay() (delay float64) {
	for _, lowest := range m.minLinkDelays {
		delay = max(delay, *lowest)
	}
	return delay
}

// A counter is a cumulative metric, downsampled to a few samples per second and corrected for resets at restarts.
type counter struct {
	times       []int64
	totals      []float64
	last, total float64
}

func (c *counter) add(t int64, v float64) {
	if len(c.times) > 0 && v >= c.last {
		c.total += v - c.last
	}
	c.last = v
	if n := len(c.times); n == 0 || t-c.times[n-1] >= second/6 {
		c.times = append(c.times, t)
		c.totals = append(c.totals, c.total)
	}
}

// totalAt returns the total at time t, interpolated between samples.
func (c *counter) totalAt(t int64) float64 {
	i := sort.Search(len(c.times), func(i int) bool { return c.times[i] > t })
	switch i {
	case 0:
		return 0
	case len(c.times):
		return c.total
	}
	part := float64(t-c.times[i-1]) / float64(c.times[i]-c.times[i-1])
	return c.totals[i-1] + part*(c.totals[i]-c.totals[i-1])
}
