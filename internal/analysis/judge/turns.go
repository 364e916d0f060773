package judge

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// offeredTime returns how long the load had been offered at run time t. That is t itself, unless the load alternated in
// time slices with the load of another cluster. The other cluster's slices do not count, since they show nothing about
// this target.
func (rec *record) offered(t int64) int64 {
	if turns := rec.plan.Load.Turns; turns != nil {
		return int64(turns.Offered(time.Duration(t)))
	}
	return t
}

// opMetrics is like [Numbers] for this run, with rates relative to the time in which its load was offered.
func (rec *record) numbers(start, end int64) (kinds map[string]run.Ops, shards []run.Ops) {
	kinds, shards = numbersIn(rec.table, rec.index().deadline, &rec.plan.Target, start, end)
	kinds[allKinds] = rec.withRoundTrips(kinds[allKinds], []metric.Span{{Start: start, End: end}})
	offered := rec.offered(end) - rec.offered(start)
	if offered == end-start || offered == 0 {
		return kinds, shards
	}
	more := float64(end-start) / float64(offered)
	for kind, n := range kinds {
		n.Rate *= more
		kinds[kind] = n
	}
	for i := range shards {
		shards[i].Rate *= more
	}
	return kinds, shards
}

// measurableTime returns the time in spans that counts toward a rate. It excludes the time slices of another load, and
// time that rec.correction removes.
func (rec *record) length(spans []metric.Span) int64 {
	var all, offered int64
	for _, s := range spans {
		all += s.End - s.Start
		offered += rec.offered(s.End) - rec.offered(s.Start)
	}
	length := rec.lens.length(spans)
	if offered == all {
		return length
	}
	return int64(float64(length) * float64(offered) / float64(all))
}

// samples is a [stats.Samples] of the measured operations. All its times are on the scale of [record.offeredTime].
func (rec *record) samples(from, to int64) iter.Seq[stats.Sample] {
	if turns := rec.plan.Load.Turns; turns != nil {
		to = int64(turns.When(time.Duration(max(to, 0))))
		if from > 0 {
			from = int64(turns.When(time.Duration(from - 1)))
		} else {
			from = always.start
		}
	}
	return func(yield func(stats.Sample) bool) {
		for o := range rec.during(from, to) {
			done := rec.lens.returned(o)
			ok := rec.lens.outcome(o) == history.OK
			if !yield(stats.Sample{Due: rec.offered(o.Due), Done: rec.offered(done), Latency: done - o.Due, OK: ok}) {
				return
			}
		}
	}
}

// baselineBand returns the performance band of a baseline. The band is cached unless the record has been modified to
// discount disturbances.
func (rec *record) band(base span) stats.Band {
	measured := rec.lens == nil && rec.served == nil
	band, known := rec.index().bands[base]
	if !known || !measured {
		band = stats.NewBand(rec.samples, rec.offered(base.start), rec.offered(base.end))
	}
	if measured {
		rec.index().bands[base] = band
	}
	return band
}

// maxHealsSearched is the number of later heals across which a recovery is searched for. If the clients have not
// recovered by then, their recovery from that later fault is used, which keeps the search linear in a run of repeated
// faults.
const followedFaults = 32

// A recoveryTime holds the end of a fault or load entry, and a pointer to the field that receives its recovery time.
type recoveryTime struct {
	end  int64
	took *int64
}

// setRecoveryTimes stores, for each element of all, the time from its end until the clients were back at the baseline,
// or -1 if no recovery was observed.
func (rec *record) timeRecoveries(all []recoveryTime, phases []run.Phase) {
	base, ok := phase(phases, "baseline")
	if !ok || all == nil {
		return
	}
	band := rec.band(span{base.Start, base.End})
	slices.SortStableFunc(all, func(a, b recoveryTime) int { return cmp.Compare(b.end, a.end) })
	for i, r := range all {
		from := rec.offered(r.end)
		until := rec.offered(rec.end())
		var later recoveryTime
		if i >= followedFaults {
			later = all[i-followedFaults]
			until = min(until, rec.offered(later.end)+stats.RecoveryShown)
		}
		*r.took = band.Recovery(rec.samples, from, until)
		if turns := rec.plan.Load.Turns; turns != nil && *r.took > 0 {
			*r.took = int64(turns.When(time.Duration(from+*r.took))) - r.end
		}
		if *r.took < 0 && later.took != nil && *later.took >= 0 {
			*r.took = later.end + *later.took - r.end
		}
	}
}
