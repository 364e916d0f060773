package callers

import (
	"math"
	"time"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

// A cpuUse value describes the busiest node on the links of a fault.
type cpuUse struct {
	known        bool
	demand       float64 // the CPUs that the node used, plus the share of the time in which it only waited for one
	peakedAtOnce bool    // whether it used about as much CPU at the fault's onset as in the fault's second half
}

const (
	// A fault's onset begins with a delay, because a sample also covers the time before the fault.
	onsetStart = int64(100 * time.Millisecond)
	onsetEnd   = int64(500 * time.Millisecond)
	// minOnsetShare is the share of the later CPU use from which the onset counts as equal to it.
	minOnsetShare = 0.75
)

// A counterRate averages the rate of a counter over the sampled part of a period.
type counterRate struct {
	period            run.Span
	increase, sampled float64
}

func (r *counterRate) add(interval run.Span, increase float64) {
	if overlap := float64(r.period.Overlap(interval)); overlap > 0 {
		r.increase += increase * overlap / float64(interval.Length())
		r.sampled += overlap
	}
}

func (r *counterRate) mean() float64 { return r.increase / max(r.sampled, 1) }

// nodeCPURates holds the CPU use of one node during the fault with an index.
type nodeCPURates struct {
	fault                             int
	whole, onset, secondHalf, waiting counterRate
}

func newNodeCPURates(fault int, s run.Span) *nodeCPURates {
	return &nodeCPURates{
		fault:      fault,
		whole:      counterRate{period: s},
		onset:      counterRate{period: run.Span{Start: s.Start + onsetStart, End: s.Start + onsetEnd}},
		secondHalf: counterRate{period: run.Span{Start: s.Start + s.Length()/2, End: s.End}},
		waiting:    counterRate{period: s},
	}
}

func (r *nodeCPURates) use() cpuUse {
	showsTrend := r.secondHalf.period.Start >= r.onset.period.End && r.secondHalf.increase > 0
	return cpuUse{
		known:        r.whole.sampled > 0,
		demand:       r.whole.mean() + r.waiting.mean(),
		peakedAtOnce: showsTrend && r.onset.mean() >= minOnsetShare*r.secondHalf.mean(),
	}
}

// measureCPUUse returns the CPU use during each fault, in one pass over the telemetry.
func measureCPUUse(rec *record.Record, faults []run.Fault) []cpuUse {
	type counter struct{ node, name string }
	subscribers := map[counter][]*counterRate{}
	var all []*nodeCPURates
	for i, f := range faults {
		for _, node := range f.Site().Endpoints() {
			r := newNodeCPURates(i, spanOfFault(f))
			all = append(all, r)
			used, waited := counter{node, run.CgroupCPU}, counter{node, run.CPUPressureFull}
			subscribers[used] = append(subscribers[used], &r.whole, &r.onset, &r.secondHalf)
			subscribers[waited] = append(subscribers[waited], &r.waiting)
		}
	}

	busiest := make([]cpuUse, len(faults))
	err := run.ReadSeries(rec.Fsys, func(s run.Series) run.Sink {
		if s.Source != run.CgroupSource {
			return nil
		}
		return newCounterSink(subscribers[counter{s.Node, s.Name}])
	})
	if err != nil { // the diagnosis reports corrupt telemetry
		return busiest
	}

	for _, r := range all {
		if use := r.use(); use.known && use.demand >= busiest[r.fault].demand {
			busiest[r.fault] = use
		}
	}
	return busiest
}

// newCounterSink returns a sink that adds each increase of a counter to the rates. It skips a reset of the counter.
func newCounterSink(rates []*counterRate) run.Sink {
	var lastTime int64
	last := math.Inf(1)
	return func(t int64, v float64) {
		if v >= last {
			for _, r := range rates {
				r.add(run.Span{Start: lastTime, End: t}, v-last)
			}
		}
		lastTime, last = t, v
	}
}
