package judge

import (
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// offered returns for how long the load had been offered at a time of the run. That is
// the time itself, unless the load took turns with that of another cluster: what
// happened between its turns says nothing about the target.
func (rec *record) offered(t int64) int64 {
	if turns := rec.plan.Load.Turns; turns != nil {
		return int64(turns.Offered(time.Duration(t)))
	}
	return t
}

// numbers is [Numbers] of the run, with rates for the time in which its load was offered.
func (rec *record) numbers(start, end int64) (kinds map[string]run.Ops, shards []run.Ops) {
	kinds, shards = Numbers(rec.ops, rec.plan.Target.Shards(), start, end)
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

// length is how much time of spans there is to count operations in.
func (rec *record) length(spans []expect.Span) int64 {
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

// recovery is how long after its heal a fault's effect was gone; -1 if that was not seen.
func (rec *record) recovery(samples []stats.Sample, base run.Phase, heal int64) int64 {
	from := rec.offered(heal)
	took := stats.Recovery(samples, rec.offered(base.Start), rec.offered(base.End), from, rec.offered(rec.end()))
	if turns := rec.plan.Load.Turns; turns != nil && took > 0 {
		return int64(turns.When(time.Duration(from+took))) - heal
	}
	return took
}
