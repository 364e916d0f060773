package judge

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// offeredTime returns for how long the load had been offered at run time t. That is t itself, unless the load
// alternated in time slices with the load of another cluster. The other cluster's slices do not count, because they
// show nothing about this target.
func (rec *record) offeredTime(t int64) int64 {
	if turns := rec.plan.Load.Turns; turns != nil {
		return int64(turns.Offered(time.Duration(t)))
	}
	return t
}

// measurableTime returns the time by which a count in spans is divided to give a rate. It excludes the time slices of
// another load, and the time that rec.correction attributes to disturbances.
func (rec *record) measurableTime(spans []run.Span) int64 {
	var all, offered int64
	for _, s := range spans {
		all += s.End - s.Start
		offered += rec.offeredTime(s.End) - rec.offeredTime(s.Start)
	}
	length := rec.correction.MeasurableTime(spans)
	if offered == all {
		return length
	}
	return int64(float64(length) * float64(offered) / float64(all))
}

// latencySamples yields the measured operations in [from, to], as a [stats.Samples] function. Its arguments and the
// times that it yields count only the time in which the load was offered; see [record.offeredTime].
func (rec *record) latencySamples(from, to int64) iter.Seq[stats.Sample] {
	if turns := rec.plan.Load.Turns; turns != nil {
		to = int64(turns.When(time.Duration(max(to, 0))))
		if from > 0 {
			from = int64(turns.When(time.Duration(from - 1)))
		} else {
			from = allTime.Start
		}
	}
	return func(yield func(stats.Sample) bool) {
		for o := range rec.corrected(rec.opsDuring)(from, to) {
			if o.DroppedByTool() { // it has no latency, and shows as missing throughput
				continue
			}
			if !yield(stats.Sample{
				Due: rec.offeredTime(opstats.TimeOf(o)), Done: rec.offeredTime(o.Return),
				Latency: o.Return - o.Due, OK: o.Outcome == history.OK,
			}) {
				return
			}
		}
	}
}

// coveredSpan returns s without the summaries of a load tool that span its edges. The result may be empty.
func (rec *record) coveredSpan(s run.Span) run.Span {
	if covered := rec.index().summaries().Trim([]run.Span{s}); len(covered) > 0 {
		return covered[0]
	}
	return run.Span{Start: s.Start, End: s.Start}
}

// baselineBand returns the range of latency and throughput that counts as normal, as measured in the baseline. The
// result is cached, unless the record has been modified to correct for disturbances.
func (rec *record) baselineBand(base run.Span) stats.BaselineBand {
	measured := rec.correction == nil
	band, known := rec.index().baselineBands[base]
	if !known || !measured {
		covered := rec.coveredSpan(base)
		band = stats.NewBaselineBand(rec.latencySamples, rec.offeredTime(covered.Start), rec.offeredTime(covered.End))
	}
	if measured {
		rec.index().baselineBands[base] = band
	}
	return band
}

// maxHealsSearched bounds the search for the recovery from a fault: the search stops after this many later heals. If
// the clients have not recovered by then, their recovery from the last of those heals is used. This keeps the search
// linear in a run with many repeated faults.
const maxHealsSearched = 32

// A pendingRecoveryTime holds the end of a fault or load entry, and a pointer to the field that receives its recovery
// time.
type pendingRecoveryTime struct {
	end          int64
	recoveryTime *int64
}

// setRecoveryTimes stores, for each element of all, the time from its end until the clients were back at the baseline,
// or -1 if no recovery was observed.
func (rec *record) setRecoveryTimes(all []pendingRecoveryTime, phases []run.Phase) {
	base, ok := findPhase(phases, "baseline")
	if !ok || all == nil {
		return
	}
	band := rec.baselineBand(run.Span{Start: base.Start, End: base.End})
	slices.SortStableFunc(all, func(a, b pendingRecoveryTime) int { return cmp.Compare(b.end, a.end) })
	for i, r := range all {
		from := rec.offeredTime(r.end)
		until := rec.offeredTime(rec.loadEnd())
		var later pendingRecoveryTime
		if i >= maxHealsSearched {
			later = all[i-maxHealsSearched]
			until = min(until, rec.offeredTime(later.end)+stats.RecoveryDetectionTime)
		}
		*r.recoveryTime = band.Recovery(rec.latencySamples, from, until)
		if turns := rec.plan.Load.Turns; turns != nil && *r.recoveryTime > 0 {
			*r.recoveryTime = int64(turns.When(time.Duration(from+*r.recoveryTime))) - r.end
		}
		if *r.recoveryTime < 0 && later.recoveryTime != nil && *later.recoveryTime >= 0 {
			*r.recoveryTime = later.end + *later.recoveryTime - r.end
		}
	}
}
