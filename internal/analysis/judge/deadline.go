package judge

import (
	"math"
	"sort"
	"sync"

	"brownout/internal/history"
	"brownout/internal/plan"
)

// A Deadline counts errors as an application would, which sends each operation when it is due and gives it up after the
// timeout. It changes no outcome in the history.
type Deadline struct {
	timeout int64
	shardOf func(key string) int
	outages func() map[service][]outage // no key if no such operation was sent
}

// A service is a part of the store that can be down by itself: the reads or the writes of a shard.
type service struct {
	shard int
	reads bool
}

// An outage is a period in which operations did not succeed, and their outcome. Outages are in order and apart.
type outage struct {
	span
	outcome history.Outcome
}

// NewDeadline returns the deadline of the measured operations in ops. With a timeout of 0, none is late.
func NewDeadline(ops *history.Table, p *plan.Plan) Deadline {
	d := Deadline{timeout: int64(p.Load.Timeout), shardOf: func(key string) int { return shardOf(&p.Target, key) }}
	d.outages = sync.OnceValue(func() map[service][]outage { return d.findOutages(ops) })
	return d
}

// Late reports whether an operation succeeded, but not within the timeout of its due time.
func (d Deadline) Late(o *history.Op) bool {
	return d.timeout > 0 && o.Return-o.Due > d.timeout && o.Outcome == history.OK && o.Kind != history.IntervalMean
}

// Queued reports whether an operation is an error only because it waited for one of brownout's clients.
func (d Deadline) Queued(o *history.Op) bool { return d.heldBack(o) && d.ifSent(o) == history.OK }

// heldBack reports whether an operation was never sent, or sent too late to be answered in time.
func (d Deadline) heldBack(o *history.Op) bool {
	if o.Kind == history.ToolRequest {
		return false
	}
	return unsent(o) || d.Late(o) && o.ID < history.Again && o.Return-o.Call <= d.timeout
}

// ifSent returns the outcome that an operation would have had if it had been sent when it was due.
func (d Deadline) ifSent(o *history.Op) history.Outcome {
	outcome := history.OK
	for _, reads := range []bool{true, false} {
		all, sent := d.outages()[service{d.shardOf(o.Key), reads}]
		if !sent || o.Kind != "" && o.Kind.IsRead() != reads { // a dropped operation may have been either
			continue
		}
		i := sort.Search(len(all), func(i int) bool { return all[i].end > o.Due })
		if i == len(all) || !all[i].has(o.Due) {
			return history.OK
		}
		outcome = all[i].outcome
	}
	return outcome
}

// findOutages takes the operations that were sent as samples of the store. A time is in an outage if the sample before
// it failed, and the one after it failed too or was still unanswered a timeout after that time.
func (d Deadline) findOutages(ops *history.Table) map[service][]outage {
	out := map[service][]outage{}
	open := map[service]outage{} // from the latest sample on, if it failed
	keep := func(of service, o outage) {
		all := out[of]
		if n := len(all) - 1; n >= 0 && all[n].end == o.start && all[n].outcome == o.outcome {
			all[n].end = o.end
		} else if o.outcome != "" && o.start < o.end {
			all = append(all, o)
		}
		out[of] = all
	}
	for o := range (&record{table: ops, history: recorded{unsorted: true}}).byCall() {
		if unsent(o) {
			continue
		}
		of := service{d.shardOf(o.Key), o.Kind.IsRead()}
		before := open[of]
		before.end = o.Call
		if o.Outcome == history.OK {
			before.start = max(before.start, o.Call-d.timeout)
			before.end = max(before.start, min(o.Call, o.Return-d.timeout))
			delete(open, of)
		} else {
			open[of] = outage{span{o.Call, math.MaxInt64}, o.Outcome}
		}
		keep(of, before)
	}
	for of, o := range open {
		keep(of, o)
	}
	return out
}
