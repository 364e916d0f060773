package causes

import (
	"testing"

	"brownout/internal/run"
)

func TestCounterIsInterpolatedDownsampledAndCorrectedForResets(t *testing.T) {
	var c counter
	// The samples at 2.1 s and 3.1 s come too soon to be kept, and the one at 3 s follows a reset.
	for _, s := range [][2]int64{{1000, 100}, {2000, 140}, {2100, 200}, {3000, 10}, {3100, 30}, {4000, 70}} {
		c.add(s[0]*millisecond, float64(s[1]))
	}
	for ms, want := range map[int64]float64{
		0: 0, 1000: 0, 1250: 10, 2000: 40, 2500: 70, 3500: 130, 4000: 160, 9000: 160,
	} {
		if got := c.totalAt(ms * millisecond); got != want {
			t.Errorf("at %d ms: %v, want %v", ms, got, want)
		}
	}
	c.add(4*second+second/6, 70)
	if len(c.times) != 5 {
		t.Errorf("the samples at %v were kept, want also the one after a sixth of a second", c.times)
	}
}

// Counters are summed over the nodes. The link delay is the idle delay of the slowest link.
func TestCounterTotalsAndNetworkDelayAreReadFromNodeTelemetry(t *testing.T) {
	var samples []run.Sample
	add := func(node, source, name string, values ...float64) {
		for i, v := range values {
			samples = append(samples, run.Sample{
				T: int64(i) * second, Node: node, Source: source, Values: map[string]float64{name: v},
			})
		}
	}
	add("n1", run.IOSource, run.IOWriteChars, 0, 1, 3, 7)
	add("n2", run.IOSource, run.IOWriteChars, 0, 10, 30, 70)
	add("client", run.IOSource, run.IOWriteChars, 0, 100, 300, 700)
	add("host", run.HostSource, run.HostTotalTime, 0, 5)
	add("n1", run.IOSource, run.IOReadChars, 0, 5)
	add("n1", run.LinkSource, "n2_ns", 9, 4, 8)
	add("n2", run.LinkSource, "n1_ns", 2, 20)
	add("n1", run.LinkSource, "n2_sent", 50)
	add("n1", run.SchedSource, run.SchedOnCPUTime, 60)
	m := readMetrics(jsonLinesFile(t, run.TelemetryFile, samples...))
	if got := m.counterIncrease(writtenBytesMetric, msSpan(0, 1000), msSpan(2000, 3000)); got != 55 {
		t.Errorf("the nodes wrote %v bytes, want 55", got)
	}
	if got := m.counterIncrease(hostCPUMetric, wholeRun); got != 5 || len(m.counters) != 2 {
		t.Errorf("the host has %v ns among %d counters, want 5 among 2", got, len(m.counters))
	}
	if got := m.linkDelay(); got != 4 {
		t.Errorf("the link delay is %v, want 4", got)
	}
}

// The nodes are busy if one of them uses nearly a whole CPU, or if together they use a third of the host.
func TestNodesCountAsBusyAtHighCPUUse(t *testing.T) {
	using := func(cpus float64) *counter { return linearCounter(0, 1e9, 1e9, 1e9+cpus*2e9) }
	for _, tt := range []struct {
		n1, n2, host float64
		busy         bool
	}{
		{0.7, 0, 0, true},
		{0.69, 0, 0, false},
		{0.5, 0.5, 3, true},
		{0.5, 0.5, 3.01, false},
		{0.25, 0.125, 1, true},
	} {
		m := nodeMetrics{counters: map[string][]*counter{
			nodeCPUMetric: {using(tt.n1), using(tt.n2)}, hostCPUMetric: {using(tt.host)},
		}}
		if cpus, busy := m.nodesCPU(slowWindow); cpus != tt.n1+tt.n2 || busy != tt.busy {
			t.Errorf("%+v: %v CPUs, busy is %v", tt, cpus, busy)
		}
	}
}
