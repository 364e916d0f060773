package whatif

import (
	"fmt"
	"io/fs"
	"slices"
	"sort"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
	"brownout/internal/stats"
	"brownout/internal/workload/catalog"
)

// settle is the start of a slice that does not count: earlier requests are still in flight.
const settle = 80 * time.Millisecond

// A record is what a run recorded of its experiment.
type record struct {
	plan    plan.Plan
	slices  []slice              // those that ended
	leaders []run.Event          // in order
	faults  map[string]run.Event // by id: the verdict of its probe
	limits  []run.Event          // the verdicts on the scenario's resources and delays
	series  map[seriesKey][]point
	steal   float64 // share of the demanded CPU time, in the phase of the slices
}

// A slice is one time slice as it happened.
type slice struct {
	plan.TimeSlice
	run.SliceData
	from, to  int64    // the part that counts: from the change plus [settle] until the next change
	suspended []string // where
	failure   string
	value     float64 // of the metric; see [slice.measure]
	measured  bool
	typical   float64 // the median latency, unless the metric is throughput
	ops       []op    // those that were due, sent or completed since the change
}

// An op has the times of an operation. One that did not succeed ends no earlier than its timeout.
type op struct {
	due, call, end int64
	ok, covered    bool // it succeeded; the metric is about its kind
}

type seriesKey struct{ node, source, name string }

type point struct {
	t int64
	v float64
}

func (r *record) readEvents(fsys fs.FS) error {
	events, err := run.ReadEvents(fsys)
	if err != nil {
		return err
	}
	planned := r.plan.WhatIf.Slices()
	r.faults = map[string]run.Event{}
	for _, e := range events {
		switch e.Type {
		case run.LeaderChanged:
			r.leaders = append(r.leaders, e)
		case run.FaultMeasured, run.FaultFailed:
			r.faults[e.Fault] = e
		case run.HostNoise:
			if d, err := run.Unpack[run.HostData](e); err == nil && d.StolenCPU != nil && len(r.slices) > 0 {
				r.steal = max(r.steal, *d.StolenCPU)
			}
		case run.ResourceMeasured:
			r.limits = append(r.limits, e)
		case run.SliceStarted:
			d, err := run.Unpack[run.SliceData](e)
			if err != nil {
				return err
			}
			if d.Index != len(r.slices) || d.Index > len(planned) {
				return fmt.Errorf("%s: slice %d is out of order", run.EventsFile, d.Index)
			}
			s := slice{SliceData: d, from: e.T + int64(settle), suspended: e.Nodes, failure: e.Text}
			if d.Index < len(planned) {
				s.TimeSlice = planned[d.Index]
			}
			if d.Index > 0 {
				r.slices[d.Index-1].to = d.Began
			}
			r.slices = append(r.slices, s)
		}
	}
	r.slices = r.slices[:max(len(r.slices)-1, 0)]
	return nil
}

func (r *record) readOps(fsys fs.FS, m metric) error {
	row, _ := catalog.Named(r.plan.Load.Kind)
	_, err := history.Scan(fsys, func(o *history.Op) {
		if o.Phase != "" || slices.Contains(row.Background, string(o.Kind)) {
			return
		}
		x := op{o.Due, o.Call, o.Return, o.Outcome == history.OK, m.covers(string(o.Kind))}
		if !x.ok {
			x.end = max(x.end, x.call+int64(r.plan.Load.Timeout))
		}
		last := -1
		for _, t := range []int64{x.due, x.call, x.end} {
			i := sort.Search(len(r.slices), func(i int) bool { return r.slices[i].to > t })
			if i < len(r.slices) && i != last && t >= r.slices[i].Began {
				r.slices[i].ops = append(r.slices[i].ops, x)
				last = i
			}
		}
	}, run.HistoryFile, run.SpoolFile)
	return err
}

func (r *record) readTelemetry(fsys fs.FS) error {
	r.series = map[seriesKey][]point{}
	names := []string{
		run.KernelSyncs, run.KernelSync, run.DeviceSyncs, run.DeviceSync, run.CgroupCPU, run.CgroupThrottledTime,
	}
	for _, s := range r.plan.WhatIf.Resources {
		if s.Node == selector.Client { // these links reach every endpoint
			for _, l := range s.Links {
				names = append(names, run.MetricName(run.LinkTime, l[1]))
			}
		}
	}
	return run.ReadSeries(fsys, func(s run.Series) run.Sink {
		if !slices.Contains(names, s.Name) {
			return nil
		}
		key := seriesKey{s.Node, s.Source, s.Name}
		return func(t int64, v float64) { r.series[key] = append(r.series[key], point{t, v}) }
	})
}

// samples returns those of a series that lie between two times.
func (r *record) samples(key seriesKey, from, to int64) []point {
	all := r.series[key]
	at := func(t int64) int { return sort.Search(len(all), func(i int) bool { return all[i].t >= t }) }
	return all[at(from):max(at(from), at(to))]
}

// completed returns the number of operations that succeeded between two times.
func (s *slice) completed(from, to int64, onlyCovered bool) (n int) {
	for _, o := range s.ops {
		if o.ok && o.end >= from && o.end < to && (o.covered || !onlyCovered) {
			n++
		}
	}
	return n
}

// measure returns the metric of a slice in nanoseconds; for throughput, the time for each operation. ok is false if
// the slice has too few operations.
func (s *slice) measure(m metric) (v float64, ok bool) {
	if m.Name == throughput {
		n := s.completed(s.from, s.to, true)
		return float64(s.to-s.from) / float64(max(n, 1)), n >= m.needs()
	}
	latencies := func(until int64) (all []float64) {
		for _, o := range s.ops {
			start := o.due
			if m.Service {
				start = o.call
			}
			if o.covered && start >= s.from && start < until {
				all = append(all, float64(o.end-start))
			}
		}
		return all
	}
	// Operations that begin too late end in the next slice. Choosing by their own end would favour fast ones.
	middle := (s.from + s.to) / 2
	all := latencies(max(middle, s.to-int64(stats.Median(latencies(middle)))))
	s.typical = stats.Median(all)
	if q, ok := m.Quantile(); ok {
		return stats.Quantile(all, q), len(all) >= m.needs()
	}
	return stats.NewMean(all).Mean, len(all) >= m.needs()
}

// baselines returns the metric of each baseline slice between two times.
func (r *record) baselines(from, to int64) (all []float64) {
	for _, s := range r.slices {
		if s.measured && s.Treatment == plan.Unchanged && s.from >= from && s.to <= to {
			all = append(all, s.value)
		}
	}
	return all
}

// backlogged reports whether requests wait for a free client so long that one slice affects the next.
func (r *record) backlogged() bool {
	var waits stats.Hist
	for _, s := range r.slices {
		for _, o := range s.ops {
			if s.Treatment == plan.Unchanged && o.due >= s.from && o.due < s.to {
				waits.Record(max(o.call-o.due, 0))
			}
		}
	}
	return waits.N() > 0 && waits.Quantile(0.75) > int64(settle)
}

// stableLeader returns the longest span of the experiment without a leader change, and the number of changes.
func (r *record) stableLeader() (from, to int64, changes int) {
	if len(r.slices) == 0 {
		return 0, 0, 0
	}
	start, end := r.slices[0].from, r.slices[len(r.slices)-1].to
	last := start
	for _, e := range append(slices.Clip(r.leaders), run.Event{T: end}) {
		if e.T <= start || e.T > end {
			continue
		}
		if e.T-last > to-from {
			from, to = last, e.T
		}
		last = e.T
		if e.Node != "" {
			changes++
		}
	}
	return from, to, changes
}

// leaderAt returns the leader at a time, or "" if there is none or each shard has its own.
func (r *record) leaderAt(t int64) (node string) {
	for _, e := range r.leaders {
		if e.T <= t && r.plan.Target.Shards() == 1 {
			node = e.Node
		}
	}
	return node
}
