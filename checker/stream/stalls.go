package stream

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
	"brownout/internal/history"
	"brownout/internal/quantity"
)

// A cursor tracks the position of one client in a stream, either as a consumer or during its final read.
type cursor struct {
	client      int
	final       bool
	first, next int64       // the offset at which the client began, and the offset that it needs next
	advanced    anomaly.Ref // the latest consume that raised next, or else the client's first consume
	last        anomaly.Wait
	batches     []int // indexes into streamLog.batches
}

func (s *streamLog) cursor(client int, final bool) *cursor {
	for _, c := range s.cursors {
		if c.client == client && c.final == final {
			return c
		}
	}
	return nil
}

// addBatch advances the client's cursor, and keeps the batch if it has messages or belongs to a final read.
func (s *streamLog) addBatch(op *history.Op, b fetched) {
	at := s.cursor(b.client, b.final)
	if at == nil {
		at = &cursor{client: b.client, final: b.final, first: b.from, next: b.from, advanced: b.Ref}
		s.cursors = append(s.cursors, at)
	}
	at.last = anomaly.WaitOf(op)
	if next := s.lastOffset(&b) + 1; next > at.next {
		at.next = next
		at.advanced = b.Ref
	}
	if b.final || b.end > b.start {
		at.batches = append(at.batches, len(s.batches))
		s.batches = append(s.batches, b)
	}
}

// markReceived sets lastBatch to a new sentinel in every message that the cursor received, and returns the sentinel.
func (s *streamLog) markReceived(at *cursor, byNumber map[int64]*published) *fetched {
	id := new(fetched)
	for _, i := range at.batches {
		s.mark(&s.batches[i], byNumber, id)
	}
	return id
}

// expectedFrom reports whether a consumer that starts at offset must receive m. That is the case if m is a message of
// the load that took effect, and its offset is unknown or not lower.
func (m *published) owedFrom(offset int64) bool {
	applied := m.outcome == history.OK || m.first != nil
	return applied && !m.marker && (m.position() < 0 || m.position() >= offset)
}

// checkStalls requires each consumer to reach its marker from its own offset, and each final read to reach it from the
// start of the stream.
func (c *streamChecker) checkStalls(s *streamLog, byNumber map[int64]*published) {
	for _, at := range s.cursors {
		who := "a consumer"
		if at.final {
			who = "a final read"
		}
		since := at.advanced.Returned
		text := fmt.Sprintf("%s of %s (client %d) stopped at offset %d, and its requests made no progress for %v "+
			"from %s on%s", who, s.key, at.client, at.next, at.last.Length(since), quantity.At(since),
			anomaly.LastError(at.last.Error))
		number, marked := s.markers[at.client]
		marker := byNumber[number]
		switch {
		case !marked:
			behind := slices.ContainsFunc(s.messages, func(m published) bool { return !m.lost && m.owedFrom(at.next) })
			if behind && !at.final && s.cursor(at.client, true) != nil {
				c.behind = cmp.Or(c.behind, text)
			}
		case at.last.Sent < marker.Returned && s.cursor(at.client, true) != nil:
			// The consumer was not asked to reach the marker.
		case marker.position() >= 0 && marker.position() < at.next:
			if !at.final {
				c.followed++
			}
		case at.last.Stalled(max(since, marker.Returned)):
			c.followed++
			c.stalled.Add("stalled consumer", func() (string, []checker.Step) {
				return text, marker.steps(at.advanced.Step(since, "client %d reached offset %d", at.client, at.next),
					at.last.Step(at.last.Returned, "client %d still received nothing new", at.client))
			})
		case !at.final: // for an unfinished final read, the loss check is undecided instead
			c.behind = cmp.Or(c.behind, text)
		}
	}
}

// yieldLags yields the time from each publish of the load to its delivery at each consumer. For a message that a
// consumer never received, it yields the age at the consumer's last request, with an unknown outcome.
func (s *streamLog) lags(yield func(*history.Op) bool) bool {
	byNumber := s.index()
	var op history.Op
	emit := func(m *published, client int, end anomaly.Ref, outcome history.Outcome) bool {
		if m.marker || m.Sent > end.Returned {
			return true
		}
		op = history.Op{
			ID: m.ID, Client: client, Key: s.key, Kind: history.Delivery, Phase: history.Background,
			Node: end.Node.Value(), Outcome: outcome, Due: m.Sent, Call: m.Sent, Return: end.Returned,
		}
		return yield(&op)
	}
	for _, b := range s.batches {
		for _, d := range s.deliveries[b.start:b.end] {
			if m := byNumber[d.number]; !b.final && m != nil && !emit(m, b.client, b.Ref, history.OK) {
				return false
			}
		}
	}
	for _, at := range s.cursors {
		if at.final {
			continue
		}
		received := s.markReceived(at, byNumber)
		for i := range s.messages {
			m := &s.messages[i]
			if m.latest != received && m.owedFrom(at.first) && !emit(m, at.client, at.last.Ref, history.Unknown) {
				return false
			}
		}
	}
	return true
}
