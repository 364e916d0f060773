package record

import (
	"math"
	"sort"
	"sync"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A Deadline decides which operations count as errors from the point of view of an application that sends each
// operation when it is due, and gives up after the timeout. It does not change any outcome in the history.
type Deadline struct {
	timeout int64
	shardOf func(key string) int
	// outages returns the outages of each shard's reads and writes. A key is missing if no such operation was sent.
	outages func() map[shardReadsOrWrites][]outage
}

// A shardReadsOrWrites identifies either the reads or the writes of one shard. Each can be unavailable independently of
// the others.
type shardReadsOrWrites struct {
	shard int
	reads bool
}

// An outage is a period in which operations did not succeed, together with the outcome that they had instead. Slices of
// outages are sorted and disjoint.
type outage struct {
	run.Span
	Outcome history.Outcome
	Took    int64 // the shortest time until that outcome
}

// NewDeadline returns the Deadline for the measured operations in ops. If the plan's timeout is 0, no operation is
// late.
func NewDeadline(ops *history.Table, p *plan.Plan) Deadline {
	d := Deadline{timeout: int64(p.Load.Timeout), shardOf: func(key string) int { return ShardOf(&p.Target, key) }}
	d.outages = sync.OnceValue(func() map[shardReadsOrWrites][]outage { return d.findOutages(ops) })
	return d
}

// Late reports whether an operation succeeded, but not within the timeout of its due time.
func (d Deadline) Late(o *history.Op) bool {
	return opstats.IsLate(o, d.timeout)
}

// FailedOnlyByClientWait reports whether an operation is an error only because it waited for one of brownout's clients.
func (d Deadline) FailedOnlyByClientWait(o *history.Op) bool {
	return d.WasSentLateOrNever(o) && d.OutageIfSentOnTime(o).Outcome == history.OK
}

// WasSentLateOrNever reports whether an operation was never sent, or was sent too late to get its reply within the
// timeout.
func (d Deadline) WasSentLateOrNever(o *history.Op) bool {
	if o.Kind == history.ToolRequest {
		return false
	}
	return opstats.IsUnsent(o) || (d.Late(o) && o.ID < history.RetryIDStep && o.Return-o.Call <= d.timeout)
}

// OutageIfSentOnTime returns the outage that an operation would have met if it had been sent when it was due. Without
// one, the outcome is OK.
func (d Deadline) OutageIfSentOnTime(o *history.Op) outage {
	none := outage{Outcome: history.OK}
	met := none
	for _, reads := range []bool{true, false} {
		all, sent := d.outages()[shardReadsOrWrites{d.shardOf(o.Key), reads}]
		// A dropped operation has no kind, so it may have been a read or a write.
		if !sent || (o.Kind != "" && o.Kind.IsRead() != reads) {
			continue
		}
		i := sort.Search(len(all), func(i int) bool { return all[i].End > o.Due })
		if i == len(all) || !all[i].Contains(o.Due) {
			return none
		}
		met = all[i]
	}
	return met
}

// findOutages returns the outages of each shard's reads and writes. It treats the sent operations as samples of the
// store's availability. A time t is in an outage if the last operation before t failed, and the next operation either
// failed too or still had no reply one timeout after t.
func (d Deadline) findOutages(ops *history.Table) map[shardReadsOrWrites][]outage {
	out := map[shardReadsOrWrites][]outage{}
	open := map[shardReadsOrWrites]outage{} // the outage that starts at the latest sample, if that sample failed
	addOutage := func(service shardReadsOrWrites, o outage) {
		all := out[service]
		if n := len(all) - 1; n >= 0 && all[n].End == o.Start && all[n].Outcome == o.Outcome {
			all[n].End = o.End
			all[n].Took = min(all[n].Took, o.Took)
		} else if o.Outcome != "" && o.Start < o.End {
			all = append(all, o)
		}
		out[service] = all
	}
	for o := range (&Record{MeasuredOps: ops, History: HistorySummary{Unsorted: true}}).OpsByCallTime() {
		if opstats.IsUnsent(o) {
			continue
		}
		service := shardReadsOrWrites{d.shardOf(o.Key), o.Kind.IsRead()}
		before := open[service]
		before.End = o.Call
		if o.Outcome == history.OK {
			before.Start = max(before.Start, o.Call-d.timeout)
			before.End = max(before.Start, min(o.Call, o.Return-d.timeout))
			delete(open, service)
		} else {
			open[service] = outage{run.Span{Start: o.Call, End: math.MaxInt64}, o.Outcome, o.Return - o.Call}
		}
		addOutage(service, before)
	}
	for service, o := range open {
		addOutage(service, o)
	}
	return out
}
