package loadmetrics

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// OfferedTime returns for how long the load had been offered at run time t. That is t itself, unless the load
// alternated in time slices with the load of another cluster. The other cluster's slices do not count, because they
// show nothing about this target.
func OfferedTime(rec *record.Record, t int64) int64 {
	if turns := rec.Plan.Load.Turns; turns != nil {
		return int64(turns.Offered(time.Duration(t)))
	}
	return t
}

// MeasurableTime returns the time by which a count in spans is divided to give a rate. It excludes the time slices of
// another load, and the time that rec.correction attributes to disturbances.
func MeasurableTime(rec *record.Record, spans []run.Span) int64 {
	var all, offered int64
	for _, s := range spans {
		all += s.End - s.Start
		offered += OfferedTime(rec, s.End) - OfferedTime(rec, s.Start)
	}
	length := rec.Correction.MeasurableTime(spans)
	if offered == all {
		return length
	}
	return int64(float64(length) * float64(offered) / float64(all))
}

// LatencySamples yields the measured operations in [from, to], as a [stats.Samples] function. Its arguments and the
// times that it yields count only the time in which the load was offered; see [OfferedTime].
func LatencySamples(rec *record.Record, from, to int64) iter.Seq[stats.Sample] {
	if turns := rec.Plan.Load.Turns; turns != nil {
		to = int64(turns.When(time.Duration(max(to, 0))))
		if from > 0 {
			from = int64(turns.When(time.Duration(from - 1)))
		} else {
			from = record.AllTime.Start
		}
	}
	return func(yield func(stats.Sample) bool) {
		for o := range corrected(rec, rec.OpsDuring)(from, to) {
			if o.DroppedByTool() { // it has no latency, and shows as missing throughput
				continue
			}
			if !yield(stats.Sample{
				Due:     OfferedTime(rec, opstats.TimeOf(o)),
				Done:    OfferedTime(rec, o.Return),
				Latency: o.Return - o.Due,
				OK:      o.Outcome == history.OK,
				IsRead:  o.Kind.IsRead(),
			}) {
				return
			}
		}
	}
}

// CoveredSpan returns s without the summaries of a load tool that span its edges. The result may be empty.
func CoveredSpan(rec *record.Record, s run.Span) run.Span {
	if covered := rec.Index().Summaries().Trim([]run.Span{s}); len(covered) > 0 {
		return covered[0]
	}
	return run.Span{Start: s.Start, End: s.Start}
}

// baselineBand returns the range of latency and throughput that counts as normal, as measured in the baseline. The
// result is cached, unless the record has been modified to correct for disturbances.
func baselineBand(rec *record.Record, base run.Span) stats.BaselineBand {
	measured := rec.Correction == nil
	band, known := rec.Index().BaselineBands[base]
	if !known || !measured {
		covered := CoveredSpan(rec, base)
		band = stats.NewBaselineBand(func(from, to int64) iter.Seq[stats.Sample] {
			return LatencySamples(rec,
				from, to)
		}, OfferedTime(rec, covered.Start), OfferedTime(rec, covered.End))
	}
	if measured {
		rec.Index().BaselineBands[base] = band
	}
	return band
}

// maxHealsSearched bounds the search for the recovery from a fault: the search stops after this many later heals. If
// the clients have not recovered by then, their recovery from the last of those heals is used. This keeps the search
// linear in a run with many repeated faults.
const maxHealsSearched = 32

// A PendingRecoveryTime holds the end of a fault or load entry, and a pointer to the field that receives its recovery
// time.
type PendingRecoveryTime struct {
	End          int64
	RecoveryTime *int64
}

// SetRecoveryTimes stores, for each element of all, the time from its end until the clients were back at the baseline,
// or -1 if no recovery was observed.
func SetRecoveryTimes(rec *record.Record, all []PendingRecoveryTime, phases []run.Phase) {
	base, ok := record.FindPhase(phases, "baseline")
	if !ok || all == nil {
		return
	}
	band := baselineBand(rec, run.Span{Start: base.Start, End: base.End})
	slices.SortStableFunc(all, func(a, b PendingRecoveryTime) int { return cmp.Compare(b.End, a.End) })
	for i, r := range all {
		from := OfferedTime(rec, r.End)
		until := OfferedTime(rec, rec.LoadEnd())
		var later PendingRecoveryTime
		if i >= maxHealsSearched {
			later = all[i-maxHealsSearched]
			until = min(until, OfferedTime(rec, later.End)+stats.RecoveryDetectionTime)
		}
		*r.RecoveryTime = band.Recovery(func(from int64,
			to int64,
		) iter.Seq[stats.Sample] {
			return LatencySamples(rec, from, to)
		}, from, until)
		if turns := rec.Plan.Load.Turns; turns != nil && *r.RecoveryTime > 0 {
			*r.RecoveryTime = int64(turns.When(time.Duration(from+*r.RecoveryTime))) - r.End
		}
		if *r.RecoveryTime < 0 && later.RecoveryTime != nil && *later.RecoveryTime >= 0 {
			*r.RecoveryTime = later.End + *later.RecoveryTime - r.End
		}
	}
}

// ownTimeSlices returns the parts of spans that lie in this load's time slices, when no other cluster was under load.
// It returns spans unchanged if the load did not alternate with another load.
func ownTimeSlices(rec *record.Record, spans []run.Span) (own []run.Span) {
	turns := rec.Plan.Load.Turns
	if turns == nil {
		return spans
	}
	slice := int64(turns.Slice)
	handover := min(timeSliceHandoverNanos, slice/4)
	for _, s := range spans {
		for at := s.Start / slice * slice; at < s.End; at += slice {
			part := run.Span{Start: max(at+handover, s.Start), End: min(at+slice, s.End)}
			if turns.Has(time.Duration(at)) && part.Start < part.End {
				own = append(own, part)
			}
		}
	}
	return own
}

// timeSliceHandoverNanos is the time, in ns, that is not measured at the start of a time slice when two clusters take
// turns. The other cluster's last operations may still be in flight then.
const timeSliceHandoverNanos = int64(50 * time.Millisecond)
