package whatif

import (
	"fmt"
	"io/fs"
	"iter"
	"slices"
	"sort"
	"time"

	"brownout/internal/analysis/judge"
	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/analysis/traffic"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
	"brownout/internal/stats"
)

// settleTime is the period at the start of a time slice that is not measured, because earlier requests are still in
// flight.
const settleTime = 80 * time.Millisecond

// A recordedRun holds the plan, operations, events and telemetry of an experiment's run.
type recordedRun struct {
	plan              plan.Plan
	ops               *judge.Recording // the recorded operations; nil if no slice ended
	slices            []recordedSlice  // the slices that ended, in order
	leaders           run.Leadership
	faultMeasurements map[string]run.Event // the result of each fault's probe, by fault ID
	limitProbes       []run.Event          // the probe results for the scenario's resource limits and delays
	series            map[seriesKey][]seriesPoint
	splits            []traffic.Split // the replica sets that formed no cluster
}

// A recordedSlice is one time slice of the experiment, as the run recorded it.
type recordedSlice struct {
	plan.TimeSlice
	run.SliceData
	from, to      int64    // the measured period, from [settleTime] after the slice begins until the next slice begins
	suspendedOn   run.Site // nodes and links on which faults were suspended
	errorText     string
	value         float64 // the metric's value in this slice, as computed by measureSlice
	hasValue      bool
	isLowerBound  bool    // the metric falls on unanswered requests, so the slice has no value
	medianLatency float64 // the median latency, unless the metric is throughput
}

type seriesKey struct{ node, source, name string }

type seriesPoint struct {
	t int64
	v float64
}

func (r *recordedRun) readEvents(fsys fs.FS) error {
	events, err := run.ReadEvents(fsys)
	if err != nil {
		return err
	}
	planned := r.plan.WhatIf.Slices()
	r.leaders = run.LeadershipOf(events)
	r.faultMeasurements = map[string]run.Event{}
	for _, e := range events {
		switch e.Type {
		case run.FaultMeasured, run.FaultFailed:
			r.faultMeasurements[e.Fault] = e
		case run.ResourceMeasured:
			r.limitProbes = append(r.limitProbes, e)
		case run.TrafficReport:
			d, err := run.Unpack[run.TrafficData](e)
			if err != nil {
				return err
			}
			r.splits = traffic.Graph{Target: r.plan.Target, Nodes: r.plan.Target.Layout(), TrafficData: d}.Splits()
		case run.SliceStarted:
			d, err := run.Unpack[run.SliceData](e)
			if err != nil {
				return err
			}
			if d.Index != len(r.slices) || d.Index > len(planned) {
				return fmt.Errorf("%s: slice %d is out of order", run.EventsFile, d.Index)
			}
			s := recordedSlice{SliceData: d, from: e.T + int64(settleTime), suspendedOn: e.Site(), errorText: e.Text}
			if d.Index < len(planned) {
				s.TimeSlice = planned[d.Index]
			}
			if d.Index > 0 {
				r.slices[d.Index-1].to = d.StartNS
			}
			r.slices = append(r.slices, s)
		}
	}
	r.slices = r.slices[:max(len(r.slices)-1, 0)]
	return nil
}

func (r *recordedRun) readTelemetry(fsys fs.FS) error {
	r.series = map[seriesKey][]seriesPoint{}
	names := []string{
		run.KernelFsyncCount, run.KernelFsyncTime, run.DeviceFsyncCount, run.DeviceFsyncTime, run.CgroupCPU,
		run.CgroupThrottledTime,
	}
	for _, s := range r.plan.WhatIf.Resources {
		// The clients' links reach every endpoint, so they yield the names of all link metrics.
		if s.Node == selector.Client {
			for _, l := range s.Links {
				names = append(names, run.MetricName(run.LinkProbeLatency, l[1]))
			}
		}
	}
	return run.ReadSeries(fsys, func(s run.Series) run.Sink {
		if !slices.Contains(names, s.Name) {
			return nil
		}
		key := seriesKey{s.Node, s.Source, s.Name}
		return func(t int64, v float64) { r.series[key] = append(r.series[key], seriesPoint{t, v}) }
	})
}

// samples returns the samples of a series in the period [from, to).
func (r *recordedRun) samples(key seriesKey, from, to int64) []seriesPoint {
	all := r.series[key]
	at := func(t int64) int { return sort.Search(len(all), func(i int) bool { return all[i].t >= t }) }
	return all[at(from):max(at(from), at(to))]
}

// countCompleted returns the number of scheduled operations that succeeded between two times.
func (r *recordedRun) countCompleted(from, to int64) int64 {
	return r.ops.Completed(metric.Ops{Kind: metric.AllOps}, []run.Span{{Start: from, End: to}})
}

// measureSlice returns the metric's value in a time slice, in nanoseconds. For throughput, that is the time per
// operation. ok is false if the slice has too few operations, or only a lower bound.
func (r *recordedRun) measureSlice(s *recordedSlice, m rankingMetric) (v float64, ok bool) {
	src := r.ops.Source
	src.Latencies = r.latencies
	spans := func(until int64) []run.Span { return []run.Span{{Start: s.from, End: until}} }
	over := func(until int64) metric.Measurement {
		return metric.Query{Metric: m.Metric}.MeasureOver(src, metric.SamplePolicy{Exact: true}, spans(until), "")
	}
	median := func(until int64) int64 {
		var all []int64
		for l := range r.latencies(m.Ops(), m.Service, spans(until)) {
			all = append(all, l.NS)
		}
		return stats.Median(all)
	}
	if m.Name == throughput {
		n := over(s.to).N
		return float64(src.MeasurableTime(spans(s.to))) / float64(max(n, 1)), int(n) >= m.requiredOps()
	}
	// Omit operations that begin so late that they would end in the next slice. Filtering by each operation's own end
	// would favour fast ones.
	middle := (s.from + s.to) / 2
	until := max(middle, s.to-median(middle))
	s.medianLatency = float64(median(until))
	got := over(until)
	s.isLowerBound = got.IsLowerBound
	return got.Value, int(got.N) >= m.requiredOps() && !got.IsLowerBound
}

// latencies returns the latencies of the operations that start within spans. For service times, an operation starts
// when it is sent, because with a backlog it may have been due in an earlier time slice.
func (r *recordedRun) latencies(ops metric.Ops, service bool, spans []run.Span) iter.Seq[opstats.Latency] {
	return func(yield func(opstats.Latency) bool) {
		for _, s := range spans {
			for o := range r.ops.Operations(ops, s) {
				if start, latency := r.ops.Latency(o, service); s.Contains(start) && !yield(latency) {
					return
				}
			}
		}
	}
}

// baselineValues returns the metric's value in each baseline slice between two times.
func (r *recordedRun) baselineValues(from, to int64) (all []float64) {
	for _, s := range r.slices {
		if s.hasValue && s.Treatment == plan.TreatmentBaseline && s.from >= from && s.to <= to {
			all = append(all, s.value)
		}
	}
	return all
}

// isBacklogged reports whether requests wait for a free client so long that one time slice affects the next.
func (r *recordedRun) isBacklogged() bool {
	var waits stats.Hist
	for _, s := range r.slices {
		for o := range r.ops.ScheduledOps().During(s.from, s.to) {
			if s.Treatment == plan.TreatmentBaseline && o.Due >= s.from && o.Due < s.to {
				waits.Record(max(o.Call-o.Due, 0))
			}
		}
	}
	return waits.N() > 0 && waits.Quantile(0.75) > int64(settleTime)
}

// longestLeaderTerm returns the longest span of the experiment without a leader change, and the number of changes.
func (r *recordedRun) longestLeaderTerm() (from, to int64, changes int) {
	if len(r.slices) == 0 {
		return 0, 0, 0
	}
	start, end := r.slices[0].from, r.slices[len(r.slices)-1].to
	last := start
	for _, e := range append(slices.Clip(r.leaders), run.LeaderEvent{At: end}) {
		if e.At <= start || e.At > end || e.IsOfRivals {
			continue
		}
		if e.At-last > to-from {
			from, to = last, e.At
		}
		last = e.At
		if e.Node != "" {
			changes++
		}
	}
	return from, to, changes
}
