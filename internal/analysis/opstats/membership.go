package opstats

import (
	"sort"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
)

// TimeOf returns the time that places an operation on the timeline, which is its due time. A request of a load tool's
// summary is placed at its return instead, because only that lies in the summary's interval.
func TimeOf(o *history.Op) int64 {
	if o.Kind == history.IntervalMean {
		return o.Return
	}
	return o.Due
}

// SetLatency changes an operation's latency and service time, without moving it on the timeline.
func SetLatency(o *history.Op, latency int64) {
	if o.Kind == history.IntervalMean {
		o.Due = o.Return - latency
	} else {
		o.Return = o.Due + latency
	}
	o.Call = o.Due
}

// maxScannedGap is the gap in ns below which two spans, such as those of a repeated fault, are read in one scan.
const maxScannedGap = int64(time.Second)

// visit calls f once for each operation that was due in the period, or that counts toward its throughput.
func (l *Load) visit(scan Scan, period []run.Span, f func(o *history.Op, due, completed bool)) {
	reach := period
	if l.CountEdgeErrors {
		reach = l.Summaries.Widen(period)
	}

	for len(reach) > 0 {
		n := 1
		for n < len(reach) && reach[n].Start-reach[n-1].End < maxScannedGap {
			n++
		}
		scanned := run.Span{Start: reach[0].Start, End: reach[n-1].End}
		reach = reach[n:]
		allBelong := n == 1 && l.Summaries == nil

		// A slow operation may appear in several scans, so each scan counts only its own times.
		for o := range scan(scanned.Start, scanned.End) {
			at := TimeOf(o)
			due := scanned.Contains(at) && (allBelong || l.belongs(o, at, period))
			succeeded := o.Outcome == history.OK && !o.Aborted()
			completed := succeeded && scanned.Contains(o.Return) && (allBelong || l.belongs(o, o.Return, period))
			if due || completed {
				f(o, due, completed)
			}
		}
	}
}

// visitDue calls f for each operation that was due in the period.
func (l *Load) visitDue(scan Scan, period []run.Span, f func(*history.Op)) {
	l.visit(scan, period, func(o *history.Op, due, _ bool) {
		if due {
			f(o)
		}
	})
}

// belongs reports whether what happened to an operation at the given time counts in the period.
func (l *Load) belongs(o *history.Op, at int64, period []run.Span) bool {
	if l.Summaries == nil || o.Kind != history.IntervalMean {
		return spanAtOrAfter(period, at).Contains(at)
	}

	interval := l.Summaries[o.Client]
	span := spanAtOrAfter(period, interval.Start)
	if l.CountEdgeErrors && o.Outcome != history.OK {
		return span.Overlap(interval) > 0
	}
	return encloses(span, interval)
}

// spanAtOrAfter returns the first span that ends after t, or else the last one.
func spanAtOrAfter(period []run.Span, t int64) run.Span {
	return period[sort.Search(len(period)-1, func(i int) bool { return period[i].End > t })]
}

func encloses(outer, inner run.Span) bool {
	return outer.Start <= inner.Start && inner.End <= outer.End
}
