package trace

import (
	"cmp"
	"slices"

	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/kvserver/stages/stagefile"
)

// entriesPerSpan is roughly how many log entries are sampled for each time span. An entry is sampled if the low bits of
// its hashed index are zero. The tracker tests one more bit, which halves the sample, until the sample is small enough.
const entriesPerSpan = 20_000

// A quorumTracker finds the node that completed the quorum of each sampled log entry. It uses the leaders' records of
// their own log writes and of their followers' acknowledgements.
type quorumTracker struct {
	spans      []run.Span
	entries    map[leaderEntry]*ackTimes
	sampleMask uint64 // an entry is sampled if its hashed index has none of these bits set
	maxEntries int
}

// ackTimes holds the time at which each member had stored one entry, as observed by the leader.
type ackTimes struct {
	members []string
	times   []int64 // indexed like members; 0 if no acknowledgement was recorded
}

func newQuorumTracker(spans []run.Span) *quorumTracker {
	return &quorumTracker{
		spans: spans, entries: map[leaderEntry]*ackTimes{},
		maxEntries: entriesPerSpan * max(1, min(len(spans), 4)),
	}
}

// hashIndex scrambles a log index, so that the sampled indexes are not periodic.
func hashIndex(index uint64) uint64 { return index * 0x9e3779b97f4a7c15 >> 20 }

// addRecord records the acknowledgement or log write in r, and ignores other kinds of record.
func (q *quorumTracker) addRecord(nd *nodeRecords, r *stagefile.Record) {
	member := int(r.Peer)
	at := int64(0)
	switch r.Kind {
	case stagefile.Send:
		at = r.T[stagefile.SendAcked]
	case stagefile.Store:
		member = slices.Index(nd.members, nd.name)
		at = r.T[stagefile.StoreDone]
	}
	if at == 0 || member < 0 || member >= len(nd.members) ||
		!slices.ContainsFunc(q.spans, func(s run.Span) bool { return s.Contains(at) }) {
		return
	}
	for i := r.A; i <= r.B; i++ {
		if hashIndex(i)&q.sampleMask != 0 {
			continue
		}
		e := leaderEntry{nd.name, logPosition{r.Group, i}}
		a := q.entries[e]
		if a == nil {
			a = &ackTimes{nd.members, make([]int64, len(nd.members))}
			q.entries[e] = a
		}
		if a.times[member] == 0 || at < a.times[member] {
			a.times[member] = at
		}
	}
	for len(q.entries) > q.maxEntries {
		q.sampleMask = q.sampleMask<<1 | 1
		for e := range q.entries {
			if hashIndex(e.index)&q.sampleMask != 0 {
				delete(q.entries, e)
			}
		}
	}
}

// completions returns, for each span, how often each node completed the quorum.
func (q *quorumTracker) completions() []map[string]QuorumCompletions {
	waited := make([]map[string][]int64, len(q.spans))
	totals := make([]int, len(q.spans))
	for i := range waited {
		waited[i] = map[string][]int64{}
	}
	type ack struct {
		member int
		at     int64
	}
	var acked []ack
	for e, a := range q.entries {
		acked = acked[:0]
		for m, at := range a.times {
			if at != 0 {
				acked = append(acked, ack{m, at})
			}
		}
		own := slices.Index(a.members, e.node)
		quorum := len(a.members)/2 + 1
		// Skip entries without a recorded quorum. This includes entries seen in a follower's log, for which only the
		// follower's own write is known.
		if len(acked) < quorum || quorum < 2 || a.times[own] == 0 {
			continue
		}
		// Sort the leader first, because a commit always waits for the leader's log: see [Records.addReplication].
		slices.SortFunc(acked, func(x, y ack) int {
			if (x.member == own) != (y.member == own) {
				if x.member == own {
					return -1
				}
				return 1
			}
			return cmp.Compare(x.at, y.at)
		})
		acked = acked[:quorum]
		slices.SortFunc(acked, func(x, y ack) int { return cmp.Compare(x.at, y.at) })
		last := acked[quorum-1]
		for i, s := range q.spans {
			if s.Contains(last.at) {
				name := a.members[last.member]
				waited[i][name] = append(waited[i][name], last.at-acked[quorum-2].at)
				totals[i]++
			}
		}
	}
	out := make([]map[string]QuorumCompletions, len(q.spans))
	for i := range out {
		out[i] = map[string]QuorumCompletions{}
		for _, byNode := range waited {
			for name := range byNode {
				out[i][name] = QuorumCompletions{Of: totals[i]}
			}
		}
		for name, times := range waited[i] {
			out[i][name] = QuorumCompletions{
				Share: float64(len(times)) / float64(totals[i]), Waited: stats.UpperQuantile(times, 0.5),
				Of: totals[i],
			}
		}
	}
	return out
}
