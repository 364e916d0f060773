package disk

import (
	"slices"
	"testing"
	"time"
)

func TestDelayMeterSeparatesOperationsThatBeganBeforeTheMeasurement(t *testing.T) {
	start := time.Now().Add(-time.Minute)
	op := func(from, to time.Duration) probeResult { return probeResult{from: start.Add(from), to: start.Add(to)} }
	results := []probeResult{op(-2*sec, -sec), op(-20*ms, 40*ms), op(60*ms, 3060*ms), op(3100*ms, 5*sec)}
	m := &delayMeter{probers: diskProbers{{results: results}}, baselines: []latencyBaseline{{}}}
	m.windows.Extend(start, start.Add(sec), maxMeasurementGap) // the two ranges simulate two calls of Measure
	m.windows.Extend(start.Add(sec+ms), start.Add(4*sec), maxMeasurementGap)

	s, err := m.samplesIn(m.windows)
	if err != nil {
		t.Fatal(err)
	}
	if n := s.Nodes[0]; !slices.Equal(n.Latencies, times(1, 3*sec)) || !slices.Equal(n.BeganEarlier, times(1, 60*ms)) {
		t.Errorf("%v within the measurement and %v from before it, want 3s and 60ms", n.Latencies, n.BeganEarlier)
	}
}
