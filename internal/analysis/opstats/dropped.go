package opstats

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sort"

	"brownout/internal/history"
)

// A DropModel estimates how the requests that a load tool dropped would have ended if the tool had had enough clients.
// It takes the requests that were sent just before and just after a dropped one as samples of the store's state.
type DropModel struct {
	timeout int64
	// bursts holds the runs of requests that were sent between two dropped ones, in time order.
	bursts []burst
}

// A burst is a run of requests with no dropped request between them.
type burst struct{ first, last sample }

type sample struct {
	call, done int64
	outcome    history.Outcome
}

// NewDropModel returns the model for the dropped requests of a load.
func NewDropModel(l Load) DropModel {
	var dueTimes []int64
	for o := range l.Ops(math.MinInt64, math.MaxInt64) {
		if o.DroppedByTool() {
			dueTimes = append(dueTimes, o.Due)
		}
	}
	slices.Sort(dueTimes)

	sent := l.Ops
	if l.RoundTrips != nil {
		sent = l.RoundTrips
	}
	byEarlierDrops := map[int]burst{}
	for o := range sent(math.MinInt64, math.MaxInt64) {
		if o.DroppedByTool() {
			continue
		}
		earlierDrops, _ := slices.BinarySearch(dueTimes, o.Call)
		b, known := byEarlierDrops[earlierDrops]
		if !known || o.Call < b.first.call {
			b.first = sample{o.Call, o.Return, o.Outcome}
		}
		if !known || o.Call >= b.last.call {
			b.last = sample{o.Call, o.Return, o.Outcome}
		}
		byEarlierDrops[earlierDrops] = b
	}

	byTime := func(a, b burst) int { return cmp.Compare(a.first.call, b.first.call) }
	return DropModel{timeout: l.Timeout, bursts: slices.SortedFunc(maps.Values(byEarlierDrops), byTime)}
}

// IfSent returns the best outcome and latency that a request would have had if it had been sent at its due time. It
// would have ended like the request before it, unless the request after it shows that the store had recovered by then.
func (m DropModel) IfSent(due int64) (outcome history.Outcome, latency int64) {
	i := sort.Search(len(m.bursts), func(i int) bool { return m.bursts[i].first.call > due })
	if i == 0 {
		return history.OK, 0
	}
	before := m.bursts[i-1].last
	outcome = before.outcome
	latency = max(before.done-before.call, 1)

	if i < len(m.bursts) && m.bursts[i].first.outcome == history.OK {
		untilNextReply := m.bursts[i].first.done - due
		latency = min(latency, untilNextReply)
		if m.isInTime(untilNextReply) {
			outcome = history.OK
		}
	}

	if !m.isInTime(latency) {
		outcome = history.Unknown
	}
	return outcome, latency
}

func (m DropModel) isInTime(latency int64) bool { return m.timeout == 0 || latency <= m.timeout }
