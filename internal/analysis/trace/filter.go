package trace

import (
	"cmp"
	"slices"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/kvserver/stages/stagefile"
)

// callIntervals holds the intervals from call to return of the operations that have the same hash.
type callIntervals struct {
	calls, returns []int64 // calls is ascending; returns[i] is the latest return among operations 0 to i
}

// covers reports whether some operation was in flight for the whole time from received to answered.
func (c *callIntervals) covers(received, answered int64) bool {
	i, _ := slices.BinarySearch(c.calls, received+1)
	return i > 0 && c.returns[i-1] >= answered
}

// requestHash returns the hash by which the nodes' request records identify op.
func (n *Records) requestHash(op *history.Op) uint64 {
	value := ""
	if op.Value != nil {
		value = n.padding.PadForKind(op.Kind, *op.Value)
	}
	return stagefile.Hash(op.Key, value)
}

// newRequestFilter returns a filter that accepts the request records that may belong to n.Ops. near is the time in
// which those operations were in flight, plus a margin.
func (n *Records) newRequestFilter() (needed func(*stagefile.Record) bool, near spanSet) {
	const margin = 10e6 // in ns; covers the previous log entry and the slower followers
	byHash := map[uint64]*callIntervals{}
	order := make([]int, len(n.Ops))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(n.Ops[a].Call, n.Ops[b].Call) })
	for _, i := range order {
		op := &n.Ops[i]
		near = near.withSpan(run.Span{Start: op.Call - margin, End: op.Return + margin})
		h := n.requestHash(op)
		s := byHash[h]
		if s == nil {
			s = &callIntervals{}
			byHash[h] = s
		}
		latest := op.Return
		if k := len(s.returns); k > 0 {
			latest = max(latest, s.returns[k-1])
		}
		s.calls = append(s.calls, op.Call)
		s.returns = append(s.returns, latest)
	}
	return func(r *stagefile.Record) bool {
		s := byHash[r.A]
		return s != nil && s.covers(r.T[stagefile.Received], r.T[stagefile.Encoding])
	}, near
}

// newLogEntryFilter returns a filter that accepts the records of the log entries that hold the requests found so far.
// The filter also accepts the entry before each of them, because requests queue behind that entry.
func (n *Records) newLogEntryFilter() func(*stagefile.Record) bool {
	indexes := map[uint8][]uint64{}
	for _, rs := range n.requestsByHash {
		for i := range rs {
			if r := &rs[i]; r.B != 0 {
				indexes[r.Group] = append(indexes[r.Group], r.B-1, r.B)
			}
		}
	}
	for g, is := range indexes {
		slices.Sort(is)
		indexes[g] = slices.Compact(is)
	}
	return func(r *stagefile.Record) bool {
		is := indexes[r.Group]
		i, _ := slices.BinarySearch(is, r.A)
		return i < len(is) && is[i] <= r.B
	}
}
