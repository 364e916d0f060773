package trace

import (
	"cmp"
	"slices"

	"brownout/internal/history"
	"brownout/kvserver/stages/stagefile"
)

// spans are the times from call to return of operations with the same hash.
type spans struct {
	calls, returns []int64 // by call; returns has the latest of all up to there
}

// has reports whether a request that was received and answered then can be of one of them.
func (s *spans) has(received, answered int64) bool {
	i, _ := slices.BinarySearch(s.calls, received+1)
	return i > 0 && s.returns[i-1] >= answered
}

// hash is the one under which nodes note an operation.
func (n *Notes) hash(op *history.Op) uint64 {
	value := ""
	if op.Value != nil {
		value = n.padding.OnWire(op.Kind, *op.Value)
	}
	return stagefile.Hash(op.Key, value)
}

// neededRequests says which notes of requests can be of the chosen operations, and when those were in flight.
func (n *Notes) neededRequests() (needed func(*stagefile.Record) bool, near periods) {
	const margin = 10e6 // ns, for the log entry before and the slower followers
	byHash := map[uint64]*spans{}
	order := make([]int, len(n.Ops))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(n.Ops[a].Call, n.Ops[b].Call) })
	for _, i := range order {
		op := &n.Ops[i]
		near = near.with(Span{op.Call - margin, op.Return + margin})
		h := n.hash(op)
		s := byHash[h]
		if s == nil {
			s = &spans{}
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
		return s != nil && s.has(r.T[stagefile.Received], r.T[stagefile.Encoding])
	}, near
}

// neededEntries says which notes are of the log entries that the found requests are in, or
// of those right before, which requests wait for.
func (n *Notes) neededEntries() func(*stagefile.Record) bool {
	indexes := map[uint8][]uint64{}
	for _, rs := range n.byHash {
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
