package blindtest

import (
	"io/fs"
	"maps"
	"slices"
	"strings"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// A series is one metric of one node over time. For a counter, the values are rates per second.
type series struct {
	times  []int64
	values []float64
}

type seriesKey struct{ node, source, name string }

// A BARO implements BARO (Pham et al., FSE 2024), the best published simple rule for root cause analysis, with which
// brownout's diagnosis is compared. BARO blames the metric that rose most, in interquartile ranges of its baseline.
// Unlike the diagnosis, it is given the fault's start time.
type BARO map[seriesKey]*series

// NewBARO reads a run's telemetry, without brownout's own metrics.
func NewBARO(fsys fs.FS) (BARO, error) {
	r := BARO{}
	last := map[seriesKey][2]float64{}
	for s, err := range run.Samples(fsys) {
		if err != nil {
			return nil, err
		}
		for name, v := range s.Observed().Values {
			k := seriesKey{s.Node, s.Source, name}
			if m, _ := run.LookupMetric(s.Source, name); m.Kind == run.Counter {
				was, seen := last[k]
				last[k] = [2]float64{float64(s.T), v}
				if !seen || v < was[1] || float64(s.T) <= was[0] {
					continue
				}
				v = (v - was[1]) / (float64(s.T) - was[0]) * 1e9
			}
			if r[k] == nil {
				r[k] = &series{}
			}
			r[k].times, r[k].values = append(r[k].times, s.T), append(r[k].values, v)
		}
	}
	return r, nil
}

func (s *series) valuesIn(start, end int64) []float64 {
	from, _ := slices.BinarySearch(s.times, start)
	to, _ := slices.BinarySearch(s.times, end)
	return s.values[from:max(from, to)]
}

// Blame finds the metric whose peak in an interval rose most over the preceding baseline. It returns the cause of
// slowness that the metric suggests, and the metric's node.
func (baro BARO) Blame(start, end int64) (culprit, node string) {
	highest := 0.0
	for _, k := range slices.SortedFunc(maps.Keys(baro), func(a, b seriesKey) int {
		return strings.Compare(a.node+" "+a.source+" "+a.name, b.node+" "+b.source+" "+b.name)
	}) {
		before := baro[k].valuesIn(start-faultFreeIntervalNanos, start)
		now := baro[k].valuesIn(start, end)
		if len(before) < 4 || len(now) == 0 || k.node == "host" {
			continue
		}
		sorted := slices.Sorted(slices.Values(before))
		spread := sorted[len(sorted)*3/4] - sorted[len(sorted)/4]
		// The published BARO code divides by 1 if the spread is 0, but its metrics are not in units as small as
		// nanoseconds or bytes.
		if spread == 0 {
			spread = unitScale(k)
		}
		if score := (slices.Max(now) - stats.Median(before)) / spread; score > highest {
			highest = score
			culprit = culpritOfMetric(k)
			node = k.node
		}
	}
	return culprit, node
}

// unitScale returns the size of one second or one MiB in a metric's own unit, and 1 for other metrics.
func unitScale(k seriesKey) float64 {
	switch {
	case strings.HasSuffix(k.name, "_ns"):
		return 1e9
	case strings.HasSuffix(k.name, "_bytes"):
		return 1 << 20
	}
	return 1
}

// culpritOfMetric returns the cause of slowness that a metric's node, source and name suggest, or "" if they suggest
// none.
func culpritOfMetric(k seriesKey) string {
	if k.node == "cache" {
		return run.CulpritDownstream
	}
	for _, m := range []struct{ source, begins, culprit string }{
		{run.CgroupSource, "throttled", run.CulpritThrottling},
		{run.CgroupSource, "periods", run.CulpritThrottling},
		{run.CgroupSource, "cpu_", run.CulpritCPU},
		{run.CgroupSource, "memory_", run.CulpritMemory},
		{run.CgroupSource, "oom_", run.CulpritMemory},
		{run.CgroupSource, "", run.CulpritDisk},
		{run.IOSource, "", run.CulpritDisk},
		{run.SchedSource, "stopped", run.CulpritPause},
		{run.SchedSource, "", run.CulpritCPU},
		{run.TCPSource, "", run.CulpritNetwork},
		{run.RuntimeSource, "gc_", run.CulpritGC},
		{run.RuntimeSource, "heap_", run.CulpritGC},
		{run.RuntimeSource, "alloc_", run.CulpritGC},
		{run.RuntimeSource, "mutex_", run.CulpritLocks},
		{run.RuntimeSource, "lock_", run.CulpritLocks},
		{run.RuntimeSource, "codec_", run.CulpritSerialization},
		{run.RuntimeSource, "downstream_", run.CulpritDownstream},
		{run.RuntimeSource, "sched_", run.CulpritCPU},
	} {
		if k.source == m.source && strings.HasPrefix(k.name, m.begins) {
			return m.culprit
		}
	}
	return ""
}
