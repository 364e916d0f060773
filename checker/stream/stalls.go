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

// A readerCursor tracks the position of one client in a stream, either as a consumer or during its final read.
type readerCursor struct {
	client                  int
	isFinalRead             bool
	startOffset, nextOffset int64         // the offset at which the client began, and the offset that it needs next
	lastAdvance             anomaly.OpRef // the latest consume that raised nextOffset, or else the client's first consume
	lastRequest             anomaly.LatestRequest
	batches                 []int // the client's batches, as indexes into streamLog.batches
}

func (s *streamLog) findCursor(client int, final bool) *readerCursor {
	for _, c := range s.cursors {
		if c.client == client && c.isFinalRead == final {
			return c
		}
	}
	return nil
}

// addBatch advances the client's cursor, and keeps the batch if it has messages or belongs to a final read.
func (s *streamLog) addBatch(op *history.Op, b fetchedBatch) {
	cur := s.findCursor(b.client, b.isFinalRead)
	if cur == nil {
		cur = &readerCursor{
			client: b.client, isFinalRead: b.isFinalRead, startOffset: b.requestedOffset,
			nextOffset: b.requestedOffset, lastAdvance: b.OpRef,
		}
		s.cursors = append(s.cursors, cur)
	}
	cur.lastRequest = anomaly.NewLatestRequest(op)
	if next := s.lastOffset(&b) + 1; next > cur.nextOffset {
		cur.nextOffset = next
		cur.lastAdvance = b.OpRef
	}
	if b.isFinalRead || b.end > b.start {
		cur.batches = append(cur.batches, len(s.batches))
		s.batches = append(s.batches, b)
	}
}

// markReceived sets batchTag to a new sentinel in every message that the cursor received, and returns the sentinel.
func (s *streamLog) markReceived(cur *readerCursor, byValueID map[int64]*publishedMessage) *fetchedBatch {
	sentinel := new(fetchedBatch)
	for _, i := range cur.batches {
		s.markBatch(&s.batches[i], byValueID, sentinel)
	}
	return sentinel
}

// isExpectedFrom reports whether a consumer that starts at offset must receive m. That is the case if the workload
// published m, the publish took effect, and m's offset is unknown or not lower.
func (m *publishedMessage) isExpectedFrom(offset int64) bool {
	applied := m.outcome == history.OK || m.firstBatch != nil
	return applied && !m.isOutsideWorkload && (m.knownOffset() < 0 || m.knownOffset() >= offset)
}

// checkStalls checks that readers reach the marker, a message that is published after the workload has ended. Each
// consumer must reach its marker from its own offset, and each final read from the start of the stream.
func (c *streamChecker) checkStalls(s *streamLog, byValueID map[int64]*publishedMessage) {
	for _, cur := range s.cursors {
		reader := "a consumer"
		if cur.isFinalRead {
			reader = "a final read"
		}
		since := cur.lastAdvance.Returned
		text := fmt.Sprintf("%s of %s (client %d) stopped at offset %d, and its requests made no progress for %v "+
			"from %s on%s", reader, s.key, cur.client, cur.nextOffset, cur.lastRequest.Length(since),
			quantity.TimeOffset(since),
			anomaly.LastErrorSuffix(cur.lastRequest.Error))
		number, marked := s.markerByClient[cur.client]
		marker := byValueID[number]
		switch {
		case !marked:
			behind := slices.ContainsFunc(s.messages,
				func(m publishedMessage) bool { return !m.lost && m.isExpectedFrom(cur.nextOffset) })
			if behind && !cur.isFinalRead && s.findCursor(cur.client, true) != nil {
				c.laggingConsumerReason = cmp.Or(c.laggingConsumerReason, text)
			}
		case cur.lastRequest.Sent < marker.Returned && s.findCursor(cur.client, true) != nil:
			// The consumer sent its last request before the end marker (the last message) was acknowledged, so it need
			// not receive that message.
		case marker.knownOffset() >= 0 && marker.knownOffset() < cur.nextOffset:
			if !cur.isFinalRead {
				c.numCheckedReaders++
			}
		case cur.lastRequest.ProvesStallSince(max(since, marker.Returned)):
			c.numCheckedReaders++
			c.stalledConsumers.Add("stalled consumer", func() (string, []checker.Step) {
				return text, marker.conflictSteps(cur.lastAdvance.Step(since, "client %d reached offset %d",
					cur.client, cur.nextOffset),
					cur.lastRequest.Step(cur.lastRequest.Returned, "client %d still received nothing new", cur.client))
			})
		case !cur.isFinalRead: // an unfinished final read is reported by checkLoss instead
			c.laggingConsumerReason = cmp.Or(c.laggingConsumerReason, text)
		}
	}
}

// yieldDeliveryLatencies yields the time from each publish of the workload to its delivery at each consumer. For a
// message that a consumer never received, it yields the message's age at the consumer's last request, with an unknown
// outcome.
func (s *streamLog) yieldDeliveryLatencies(yield func(*history.Op) bool) bool {
	byValueID := s.messagesByValueID()
	var op history.Op
	emit := func(m *publishedMessage, client int, end anomaly.OpRef, outcome history.Outcome) bool {
		if m.isOutsideWorkload || m.Sent > end.Returned {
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
			if m := byValueID[d.valueID]; !b.isFinalRead && m != nil && !emit(m, b.client, b.OpRef, history.OK) {
				return false
			}
		}
	}
	for _, cur := range s.cursors {
		if cur.isFinalRead {
			continue
		}
		received := s.markReceived(cur, byValueID)
		for i := range s.messages {
			m := &s.messages[i]
			if m.batchTag != received && m.isExpectedFrom(cur.startOffset) &&
				!emit(m, cur.client, cur.lastRequest.OpRef, history.Unknown) {
				return false
			}
		}
	}
	return true
}
