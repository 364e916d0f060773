package diagnose

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/run"
)

// nodeWithConstantMetrics returns one second of a node that serves 100 requests. Each metric is constant, and a gauge
// has ten samples.
func nodeWithConstantMetrics(rates metricRates) nodePeriod {
	metrics := nodeMetrics{}
	for key, v := range rates {
		source, name, _ := strings.Cut(key, ".")
		if m, _ := run.LookupMetric(source, name); m.Kind != run.Counter {
			metrics[key] = seriesEvery(sampleInterval, slices.Repeat([]float64{v}, 10)...)
			continue
		}
		totals := make([]float64, 11)
		for i := range totals {
			totals[i] = v * float64(i) / 10
		}
		metrics[key] = seriesEvery(sampleInterval, totals...)
	}
	o := &Observations{nodes: map[string]nodeMetrics{"n1": metrics}}
	return nodePeriod{&period{observed: o, Span: secs(0, 1), requestRate: 100e-9, classRequestRate: 100e-9}, "n1"}
}

// timeShareMeasurement returns the measurement of a state in which one thread spends a share of its time.
func timeShareMeasurement(share, wait float64) measurement {
	return measurement{known: true, value: share, threadTime: share, utilization: share, wait: wait}
}

// sampledMeasurement returns the measurement of a sampled mean whose lower confidence bound is lowerBound.
func sampledMeasurement(mean, lowerBound, wait float64) measurement {
	return measurement{known: true, sampled: true, value: mean, threadTime: mean, utilization: lowerBound, wait: wait}
}

func stallOf(how run.StallKind, s run.Span) run.StallData {
	return run.StallData{Kind: how, Span: s}
}

func TestBlackBoxModeHidesOnlyMetricsThatTheStoreExports(t *testing.T) {
	w := nodeWithConstantMetrics(metricRates{"runtime.gc_cpu_ns": 1, "cgroup.cpu_ns": 1})
	visible := func() [2]bool { return [2]bool{w.series("runtime.gc_cpu_ns") != nil, w.series("cgroup.cpu_ns") != nil} }
	assertEqual(t, "white box", visible(), [2]bool{true, true})
	w.observed.blackbox = true
	assertEqual(t, "black box", visible(), [2]bool{false, true})
}

// A request waits for a whole call, unless calls are rare.
func TestFsyncDelayPerRequestIsSmallerIfFsyncsAreRare(t *testing.T) {
	for _, tt := range []struct {
		name  string
		rates metricRates
		want  measurement
	}{
		{"no count", metricRates{"device.fsync_ns": 2e8}, measurement{}},
		{"no time", metricRates{"device.fsync_count": 100}, measurement{}},
		{
			"a call for each request",
			metricRates{"device.fsync_ns": 2e8, "device.fsync_count": 100},
			measurement{known: true, value: 2e6, threadTime: 0.2, utilization: 0.2, wait: 2.2e6, length: 2e6},
		},
		{
			"one request in ten makes a call, and one in fifty arrives during a call",
			metricRates{"device.fsync_ns": 2e7, "device.fsync_count": 10},
			measurement{known: true, value: 2e6, threadTime: 0.02, utilization: 0.02, wait: 0.13 * 2e6, length: 2e6},
		},
		{
			"a call that hangs",
			metricRates{"device.fsync_ns": 1e9, "device.fsync_count": 0},
			measurement{known: true, value: 1e9, threadTime: 1, utilization: 1, wait: 1.5e9, length: 1e9},
		},
	} {
		assertEqual(t, tt.name, nodeWithConstantMetrics(tt.rates).readTimedCalls("device.fsync"), tt.want)
	}
}

func TestRequestDuringOutageIsAssumedToWaitHalfItsDuration(t *testing.T) {
	type stalls = map[string][]run.StallData
	half := stallOf(run.NodeDown, secs(0.5, 2.5))
	whole := stallOf(run.NodeDown, secs(0, 1))
	for _, tt := range []struct {
		name   string
		stalls stalls
		want   measurement
	}{
		{"stalls were not recorded", nil, measurement{}},
		{"another kind", stalls{"n1": {stallOf(run.NodeFrozen, secs(0, 1))}}, timeShareMeasurement(0, 0)},
		{"half of the requests meet a stall of 2 s", stalls{"n1": {half}}, timeShareMeasurement(0.5, 5e8).withLength(2e9)},
		{"stalls overlap", stalls{"n1": {half, whole}}, timeShareMeasurement(1, 1e9).withLength(2e9)},
	} {
		w := nodeWithConstantMetrics(nil)
		w.observed.stalls = tt.stalls
		assertEqual(t, tt.name, w.readRecordedStalls(run.NodeDown), tt.want)
	}
}

// The lower bound of a mean of n samples is mean - 2·√(mean/n).
func TestDelayEstimatedFromThreadSamplesUsesLowerConfidenceBound(t *testing.T) {
	w := nodeWithConstantMetrics(metricRates{"threads.in_file": 0.9})
	same := func(busy float64) float64 { return busy }
	assertEqual(t, "10 thread states", w.readSampledThreads("threads.in_file"), sampledMeasurement(0.9, 0.3, 7.5e6))

	tenSeconds := nodeWithConstantMetrics(nil)
	tenSeconds.Span = secs(0.5, 10.5)
	for kind, busy := range map[string]float64{"off.lock": 0.5, "on.lock": 0.4} {
		tenSeconds.observed.nodes["n1"][kind] = seriesEvery(1e9, slices.Repeat([]float64{busy}, 11)...)
	}
	assertEqual(t, "50 waiting stacks", tenSeconds.readStacks("off.lock", same), sampledMeasurement(0.5, 0.3, 0.3))
	assertEqual(t, "490 running stacks", tenSeconds.readStacks("on.lock", same),
		sampledMeasurement(0.4, 0.4-4.0/70, 0.4-4.0/70))
	assertEqual(t, "no thread states", w.readSampledThreads("threads.in_fsync"), measurement{})
	assertEqual(t, "no stacks", w.readStacks("on.gc", same), measurement{})
}

func TestCombiningDelayEstimatesSkipsTheUnknownOnes(t *testing.T) {
	unknown := measurement{wait: 9}
	idle := timeShareMeasurement(0, 0)
	short := timeShareMeasurement(0.25, 1)
	long := sampledMeasurement(0.5, 0.125, 2)
	sum := measurement{known: true, sampled: true, value: 0.75, threadTime: 0.75, utilization: 0.25, wait: 3}
	assertEqual(t, "first known", firstKnown(unknown, short, long), short)
	assertEqual(t, "largest", largestWait(short, long, unknown, short), long)
	assertEqual(t, "largest of equals", largestWait(short, timeShareMeasurement(1, 1)), short)
	assertEqual(t, "largest without a wait", largestWait(unknown, idle), idle)
	assertEqual(t, "sum", addMeasurements(short, long), sum)
	assertEqual(t, "sum in the other order", addMeasurements(long, short), sum)
	assertEqual(t, "unknown plus known", addMeasurements(measurement{}, short), short)
	assertEqual(t, "known plus unknown", addMeasurements(short, measurement{}), short)
}

func (r measurement) withLength(ns float64) measurement {
	r.length = ns
	return r
}

func TestRequestsQueueBehindRareSlowFsyncs(t *testing.T) {
	// 100 calls take 200 ms in all. A histogram's bucket can overstate a call, but none is longer than √Σd².
	for squares, length := range map[float64]float64{1e14: 2e6, 1e16: 50e6, 9e16: 300e6} {
		w := nodeWithConstantMetrics(metricRates{"device.fsync_ns": 2e8, "device.fsync_count": 100})
		w.observed.nodes["n1"]["device.fsync"+squaresSuffix] = gaugeFrom(5e8, squares)
		got := w.readTimedCalls("device.fsync")
		assertEqual(t, "length", got.length, length)
		assertEqual(t, "wait", got.wait, 2e6+0.2*length/2)
	}
}

func TestStackSampleCountsAsMuchAsItOverlapsThePeriod(t *testing.T) {
	busy, seconds := seriesEvery(1e9, 0, 0, 1).meanOfSeconds(secs(0.75, 1.75))
	assertEqual(t, "mean and seconds", [2]float64{busy, seconds}, [2]float64{0.25, 1})
}
