package whatif

import (
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// sampleGrace is how long after the end of a time slice a telemetry sample still counts as the slice's last sample.
// Counters are sampled every 200 ms, and the shortest slice must have two samples even if the ticks fall on its ends.
const sampleGrace = 20 * time.Millisecond

// resourceCost returns the time that a resource added to an operation in the given time slices, in nanoseconds, as the
// telemetry measured it. That is the latency of an fsync, the one-way latency of a link, or the CPU time or throttled
// time per request. ok is false if there was nothing to measure.
func (r *recordedRun) resourceCost(subject plan.Subject, timeSlices []*recordedSlice) (ns float64, ok bool) {
	var costs []float64
	add := func(v float64, ok bool) {
		if ok {
			costs = append(costs, v)
		}
	}
	for _, l := range subject.Links {
		add(r.linkLatency(l[0], l[1], timeSlices))
	}
	for _, node := range subject.Nodes {
		switch subject.Culprit {
		case run.CulpritDisk:
			add(r.fsyncLatency(node, timeSlices))
		case run.CulpritCPU:
			add(r.counterPerRequest(node, run.CgroupCPU, timeSlices))
		case run.CulpritThrottling:
			add(r.counterPerRequest(node, run.CgroupThrottledTime, timeSlices))
		}
	}
	mean := stats.NewMean(costs)
	if subject.Delay == plan.DeviceDisk || subject.Delay == plan.DeviceNetwork {
		return mean.Mean, mean.N > 0
	}
	return mean.Mean * float64(mean.N), mean.N > 0
}

func (r *recordedRun) linkLatency(from, to string, timeSlices []*recordedSlice) (float64, bool) {
	var all []float64
	for _, s := range timeSlices {
		for _, p := range r.samples(seriesKey{from, run.LinkSource, run.MetricName(run.LinkProbeLatency, to)},
			s.from, s.to) {
			// A sample holds the latency of a probe packet that was sent one tick earlier. Skip it if that may have
			// been in the previous time slice.
			if p.t-int64(p.v) >= s.from+int64(settleTime)/2 {
				all = append(all, p.v)
			}
		}
	}
	return stats.Median(all), len(all) > 0
}

// fsyncLatency returns the median, over the slices, of a node's mean fsync latency in each. It prefers kernel
// tracepoints, which time the whole call. The fallback is slowfs, which does not see the time in which the kernel
// flushes pages to it and wakes the caller.
func (r *recordedRun) fsyncLatency(node string, timeSlices []*recordedSlice) (float64, bool) {
	calls := seriesKey{node, run.KernelSource, run.KernelFsyncCount}
	total := seriesKey{node, run.KernelSource, run.KernelFsyncTime}
	if all := r.series[calls]; len(all) == 0 || all[len(all)-1].v == 0 {
		calls = seriesKey{node, run.DeviceSource, run.DeviceFsyncCount}
		total = seriesKey{node, run.DeviceSource, run.DeviceFsyncTime}
	}
	var all []float64
	for _, s := range timeSlices {
		n, _, _ := r.counterIncrease(calls, s)
		took, _, _ := r.counterIncrease(total, s)
		if n > 0 {
			all = append(all, took/n)
		}
	}
	return stats.Median(all), len(all) > 0
}

// counterPerRequest returns the increase of a node's cgroup counter in the time slices, divided by the number of
// completed requests.
func (r *recordedRun) counterPerRequest(node, counter string, timeSlices []*recordedSlice) (float64, bool) {
	sum := 0.0
	requests := 0
	for _, s := range timeSlices {
		used, from, to := r.counterIncrease(seriesKey{node, run.CgroupSource, counter}, s)
		sum += used
		requests = requests + int(r.countCompleted(from, to))
	}
	return sum / float64(max(requests, 1)), requests > 0
}

// counterIncrease returns the increase of a counter from its first sample in a slice to its last, and the times of
// those two samples.
func (r *recordedRun) counterIncrease(key seriesKey, s *recordedSlice) (delta float64, from, to int64) {
	all := r.samples(key, s.from-int64(settleTime), s.to+int64(sampleGrace))
	if len(all) == 0 {
		return 0, 0, 0
	}
	first, last := all[0], all[len(all)-1]
	return max(last.v-first.v, 0), first.t, last.t
}
