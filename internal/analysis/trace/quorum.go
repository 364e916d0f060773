package trace

import (
	"cmp"
	"slices"

	"brownout/internal/stats"
	"brownout/kvserver/stages/stagefile"
)

// entriesLooked is about how many entries of one time are looked at: those whose mixed index has
// enough zeros at its end, which halves them until there are no more than that.
const entriesLooked = 20_000

// Quorums finds who completed the quorum of entries, from the leaders' notes of their own logs
// and of their followers' answers.
type quorums struct {
	spans   []Span
	entries map[entry]*acks
	zeros   uint64 // entries are kept whose mixed index has no bit of it
	most    int
}

// acks are when members had an entry, as its leader saw it.
type acks struct {
	members []string
	at      []int64 // by member, 0 if it did not tell
}

func newQuorums(spans []Span) *quorums {
	return &quorums{spans: spans, entries: map[entry]*acks{}, most: entriesLooked * max(1, min(len(spans), 4))}
}

// mix spreads indexes, so that a sample of them has no rhythm.
func mix(index uint64) uint64 { return index * 0x9e3779b97f4a7c15 >> 20 }

// add takes in a note.
func (q *quorums) add(nd *node, r *stagefile.Record) {
	member := int(r.Peer)
	at := int64(0)
	switch r.Kind {
	case stagefile.Send:
		at = r.T[stagefile.SendAcked]
	case stagefile.Store:
		member = slices.Index(nd.members, nd.name)
		at = r.T[stagefile.StoreDone]
	}
	if at == 0 || member < 0 || member >= len(nd.members) || !slices.ContainsFunc(q.spans, func(s Span) bool { return s.has(at) }) {
		return
	}
	for i := r.A; i <= r.B; i++ {
		if mix(i)&q.zeros != 0 {
			continue
		}
		e := entry{nd.name, position{r.Group, i}}
		a := q.entries[e]
		if a == nil {
			a = &acks{nd.members, make([]int64, len(nd.members))}
			q.entries[e] = a
		}
		if a.at[member] == 0 || at < a.at[member] {
			a.at[member] = at
		}
	}
	for len(q.entries) > q.most {
		q.zeros = q.zeros<<1 | 1
		for e := range q.entries {
			if mix(e.index)&q.zeros != 0 {
				delete(q.entries, e)
			}
		}
	}
}

// closed says for each time how often each node completed the quorum.
func (q *quorums) closed() []map[string]Closed {
	waited := make([]map[string][]int64, len(q.spans))
	of := make([]int, len(q.spans))
	for i := range waited {
		waited[i] = map[string][]int64{}
	}
	type ack struct {
		member int
		at     int64
	}
	var had []ack
	for e, a := range q.entries {
		had = had[:0]
		for m, at := range a.at {
			if at != 0 {
				had = append(had, ack{m, at})
			}
		}
		own := slices.Index(a.members, e.node)
		quorum := len(a.members)/2 + 1
		// A follower's own log has only itself, and so has an entry whose quorum nobody noted.
		if len(had) < quorum || quorum < 2 || a.at[own] == 0 {
			continue
		}
		// The leader's log is always waited for: see [Notes.replicate].
		slices.SortFunc(had, func(x, y ack) int {
			if (x.member == own) != (y.member == own) {
				if x.member == own {
					return -1
				}
				return 1
			}
			return cmp.Compare(x.at, y.at)
		})
		had = had[:quorum]
		slices.SortFunc(had, func(x, y ack) int { return cmp.Compare(x.at, y.at) })
		last := had[quorum-1]
		for i, s := range q.spans {
			if s.has(last.at) {
				name := a.members[last.member]
				waited[i][name] = append(waited[i][name], last.at-had[quorum-2].at)
				of[i]++
			}
		}
	}
	out := make([]map[string]Closed, len(q.spans))
	for i := range out {
		out[i] = map[string]Closed{}
		for _, byNode := range waited {
			for name := range byNode {
				out[i][name] = Closed{Of: of[i]}
			}
		}
		for name, times := range waited[i] {
			out[i][name] = Closed{
				Share: float64(len(times)) / float64(of[i]), Waited: stats.UpperQuantile(times, 0.5),
				Of: of[i],
			}
		}
	}
	return out
}
