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
	lastAdvance anomaly.Ref // the latest consume that raised nextOffset, or else the client's first consume
	lastRequest anomaly.Wait
	batches     []int // the client's batches, as indexes into streamLog.batches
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
func (s *streamLog) addBatch(op *history.Op, b fetchedBatch) {
	cur := s.cursor(b.client, b.final)
	if cur == nil {
		cur = &cursor{client: b.client, final: b.final, first: b.from, next: b.from, lastAdvance: b.Ref}
		s.cursors = append(s.cursors, cur)
	}
	cur.lastRequest = anomaly.WaitOf(op)
	if next := s.lastOffset(&b) + 1; next > cur.next {
		cur.next = next
		cur.lastAdvance = b.Ref
	}
	if b.final || b.end > b.start {
		cur.batches = append(cur.batches, len(s.batches))
		s.batches = append(s.batches, b)
	}
}

// markReceived sets lastBatch to a new sentinel in every message that the cursor received, and returns the sentinel.
func (s *streamLog) markReceived(cur *cursor, byValueID map[int64]*publishedMessage) *fetchedBatch {
	sentinel := new(fetchedBatch)
	for _, i := range cur.batches {
		s.markBatch(&s.batches[i], byValueID, sentinel)
	}
	return sentinel
}

// isExpectedFrom reports whether a consumer that starts at offset must receive m. That is the case if the workload
// published m, the publish took effect, and m's offset is unknown or not lower.
func (m *publishedMessage) expectedFrom(offset int64) bool {
	applied := m.outcome == history.OK || m.firstBatch != nil
	return applied && !m.isMarker && (m.position() < 0 || m.position() >= offset)
}

// checkStalls checks that readers reach the marker, a message that is published after the workload has ended. Each
// consumer must reach its marker from its own offset, and each final read from the start of the stream.
func (c *streamChecker) checkStalls(s *streamLog, byValueID map[int64]*publishedMessage) {
	for _, cur := range s.cursors {
		reader := "a consumer"
		if cur.final {
			reader = "a final read"
		}
		since := cur.lastAdvance.Returned
		text := fmt.Sprintf("%s of %s (client %d) stopped at offset %d, and its requests made no progress for %v "+
			"from %s on%s", reader, s.key, cur.client, cur.next, cur.lastRequest.Length(since), quantity.At(since),
			anomaly.LastError(cur.lastRequest.Error))
		number, marked := s.markers[cur.client]
		marker := byValueID[number]
		switch {
		case !marked:
			behind := slices.ContainsFunc(s.messages,
				func(m publishedMessage) bool { return !m.lost && m.expectedFrom(cur.next) })
			if behind && !cur.final && s.cursor(cur.client, true) != nil {
				c.behindReason = cmp.Or(c.behindReason, text)
			}
		case cur.lastRequest.Sent < marker.Returned && s.cursor(cur.client, true) != nil:
			// The consumer sent its last request before the marker was acknowledged, so it need not reach the marker.
		case marker.position() >= 0 && marker.position() < cur.next:
			if !cur.final {
				c.decidedCursors++
			}
		case cur.lastRequest.Stalled(max(since, marker.Returned)):
			c.decidedCursors++
			c.stalled.Add("stalled consumer", func() (string, []checker.Step) {
				return text, marker.steps(cur.lastAdvance.Step(since, "client %d reached offset %d",
					cur.client, cur.next),
					cur.lastRequest.Step(cur.lastRequest.Returned, "client %d still received nothing new", cur.client))
			})
		case !cur.final: // for an unfinished final read, the loss check is undecided instead
			c.behindReason = cmp.Or(c.behindReason, text)
		}
	}
}

// yieldDeliveryLatencies yields the time from each publish of the workload to its delivery at each consumer. For a
// message that a consumer never received, it yields the message's age at the consumer's last request, with an unknown
// outcome.
func (s *streamLog) yieldLags(yield func(*history.Op) bool) bool {
	byValueID := s.messagesByValueID()
	var op history.Op
	emit := func(m *publishedMessage, client int, end anomaly.Ref, outcome history.Outcome) bool {
		if m.isMarker || m.Sent > end.Returned {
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
			if m := byValueID[d.valueID]; !b.final && m != nil && !emit(m, b.client, b.Ref, history.OK) {
				return false
			}
		}
	}
	for _, cur := range s.cursors {
		if cur.final {
			continue
		}
		received := s.markReceived(cur, byValueID)
		for i := range s.messages {
			m := &s.messages[i]
			if m.lastBatch != received && m.expectedFrom(cur.first) &&
				!emit(m, cur.client, cur.lastRequest.Ref, history.Unknown) {
				return false
			}
		}
	}
	return true
}
