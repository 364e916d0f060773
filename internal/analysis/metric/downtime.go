package metric

import (
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// faultEdgeSlack is how far an outage may begin outside the recorded time of its fault. It may begin with the last
// success before the fault, or with the first request after a short one.
const faultEdgeSlack = int64(100 * time.Millisecond)

// NewAvailability returns the finder of a load's outages. Each named request is a class of its own, so that one that
// works does not hide one that is dead.
func NewAvailability(load *plan.Load, found func(opstats.Class, opstats.Outage)) *opstats.Availability {
	nounOf := func(kind history.Kind) string {
		if load.HTTP != nil {
			return string(kind) + " request"
		}
		return ClassNoun(load, kind)
	}
	return &opstats.Availability{NounOf: nounOf, Found: found, BacksOff: load.Tool != nil}
}

// CausesOf returns the indexes of the faults that an outage belongs to. Of those that were active when it began, these
// are the ones that started last.
func CausesOf(outage opstats.Outage, faults []run.Span) (causes []int) {
	// In a light load, the last success may precede the fault by several of the gaps between requests.
	const gaps = 5
	lead := min(gaps*outage.Length()/int64(max(outage.Requests, 1)), outage.Length()/4, int64(time.Second))
	onset := run.Span{Start: outage.Start - faultEdgeSlack, End: min(outage.Start+max(lead, faultEdgeSlack), outage.End)}

	var lastStart int64
	for i, f := range faults {
		if f.Overlap(onset) > 0 {
			causes = append(causes, i)
			lastStart = max(lastStart, f.Start)
		}
	}
	return slices.DeleteFunc(causes, func(i int) bool { return faults[i].Start < lastStart-faultEdgeSlack })
}

// measureDowntime returns the longest outage in spans. One that a fault in spans caused counts whole, and any other
// with the part that lies in them.
func (m Metric) measureDowntime(src Source, spans []run.Span, periodText string) Measurement {
	if src.Outages == nil {
		return newMeasurementWithoutValue(run.NoPercentiles,
			"%s is unknown: the load tool prints only a summary of each interval", m.Name)
	}
	var faults []run.Span
	for _, f := range src.Faults {
		if f.Fired {
			faults = append(faults, run.Span{Start: f.Start, End: src.faultEnd(f)})
		}
	}

	out := Measurement{N: src.Count(m.Ops(), spans).All(), ChangedTimeouts: src.ChangedTimeouts}
	var worstClass string
	src.Outages(m.Ops(), func(class string, o opstats.Outage) {
		if float64(o.Length()) <= out.Low && !o.IsOpenEnded() {
			return
		}

		counted := countedPart(o, spans, faults)
		if o.IsOpenEnded() && counted.Length() > 0 && counted.End+faultEdgeSlack >= o.End {
			out.IsLowerBound = true
		}
		certain := counted.Overlap(run.Span{Start: o.Start, End: o.End - o.Untried})
		out.Low = max(out.Low, float64(certain))
		if float64(counted.Length()) > out.Value {
			out.Value, out.Outage, worstClass = float64(counted.Length()), counted, class
		}
	})

	if worstClass == "" {
		return newMeasurementWithoutValue(run.TooLittleData, "no %soperation%s was due %s", opPrefix(m.Op),
			m.shardSuffix(), periodText)
	}
	if !out.IsLowerBound {
		out.High = out.Value
	}
	out.Text = fmt.Sprintf("%s %s (%s, from %s)", out.formatTime(), periodText, worstClass,
		quantity.TimeOffset(out.Outage.Start))
	out.Text = run.WithTimeouts(out.Text, out.ChangedTimeouts)
	return out
}

// PauseRemedy explains why a downtime or a time to recover has a lower end below its value. It returns "" for any other
// metric.
func (m Metric) PauseRemedy() string {
	if m.Name != Downtime && m.Name != TimeToRecover {
		return ""
	}
	return "the load does not show the moment of the recovery; use an open loop, " +
		"or a load tool that keeps running and prints each request"
}

// countedPart returns the part of an outage that counts in a period.
func countedPart(outage opstats.Outage, period, faults []run.Span) (longest run.Span) {
	for _, part := range Intersect([]run.Span{outage.Span}, period) {
		if part.Length() > longest.Length() {
			longest = part
		}
	}
	if longest.Length() == 0 && outage.Length() < faultEdgeSlack {
		return longest // an ordinary request of another period
	}

	for _, i := range CausesOf(outage, faults) {
		soonAfterStart := faults[i].Start + min(faultEdgeSlack, faults[i].Length()/2)
		if slices.ContainsFunc(period, func(s run.Span) bool { return s.Contains(soonAfterStart) }) {
			return outage.Span
		}
	}
	return longest
}
