package stream

import (
	"fmt"
	"testing"

	"brownout/checker"
	"brownout/checker/internal/checktest"
	"brownout/internal/history"
)

func TestConsumerThatNeverReceivesTheLastMessageIsReportedAsStalled(t *testing.T) {
	fail := func(text string) func(*streamHistory) {
		return func(s *streamHistory) {
			checktest.AppendOp(s, Consume, 40_019, 40_020, history.Fail, Fetch{From: 2}, nil).Error = text
		}
	}
	for _, tt := range []struct {
		name, want string
		lagMS      int64
		// addOps adds the requests of a consumer that has received v1, and still needs v2 and the last message (the
		// marker).
		addOps func(*streamHistory)
	}{
		{"consumer is slow but catches up", "", 40_000, func(s *streamHistory) { s.consume(40_019, 2, 2, 2, 3, 99) }},
		{"consumer gets only empty batches", "stalled consumer", 40_000, func(s *streamHistory) { s.consume(40_019, 2) }},
		{"consumer gets only errors", "stalled consumer", 40_000, fail("cursor is broken")},
		{"client program exited", "undecided", 40_000, fail("the client program exited")},
		{"consumer waited too briefly to prove a stall", "undecided", 5000, func(s *streamHistory) { s.consume(5019, 2) }},
		{"consumer sent no request after the last message", "", 21, func(*streamHistory) {}},
	} {
		var s streamHistory
		s.publish(10, 1, history.OK, 1)
		s.publish(20, 2, history.Unknown, 0)
		s.consume(30, 0, 1, 1)
		s.publish(90, 99, history.OK, 3).Phase = history.Final
		tt.addOps(&s)
		s.consume(50_000, 0, 1, 1, 2, 2, 3, 99).Phase = history.Final
		c := newChecker()
		report, got := checktest.RunChecker(t, s, c)
		var lag int64
		for op := range c.(checker.Deriver).Derived {
			lag = max(lag, (op.Return-op.Due)/1e6)
		}
		if got != tt.want || lag != tt.lagMS {
			t.Errorf("%s: %q and a lag of %d ms, want %q and %d: %+v", tt.name, got, lag, tt.want, tt.lagMS, report)
		}
	}
}

// The history has no final read, so the verdict rests on what the consumer received.
func TestSkippedMessageIsDetectedWhateverTheFormatOfItsValue(t *testing.T) {
	all := []Message{{Offset: 0, Value: `<"a">`}, {Offset: 1, Value: "v1"}, {Offset: 2, Value: "v01"}}
	for want, received := range map[string][]Message{"": all, "skipped message": all[1:], "undecided": all[:2]} {
		var s streamHistory
		for _, m := range all {
			s.publish(10*m.Offset, 0, history.OK, m.Offset).Value = &m.Value
		}
		checktest.AppendOp(&s, Consume, 50, 51, history.OK, Fetch{}, Batch{Messages: received})
		if report, got := checktest.RunChecker(t, s, newChecker()); got != want {
			t.Errorf("found %q, want %q: %+v", got, want, report)
		}
	}
}

// Each reader must reach the marker, the last message, which is published after the workload has ended.
func TestStreamCheckerDetectsStalledConsumers(t *testing.T) {
	const stopped = "a consumer of k0 (client 0) stopped at offset 1, and its requests made no progress for "
	// consumeV1 lets client 0 find nothing at first, and then receive v1 at 31 ms.
	consumeV1 := func(s *streamHistory) {
		s.consume(5, 0)
		s.publish(10, 1, history.OK, 0)
		s.consume(30, 0, 0, 1)
	}
	for _, tt := range []struct {
		name        string
		addOps      func(s *streamHistory)
		wantReaders int
		want        []string
	}{
		{"consumer and final read reach the marker at offset 0", func(s *streamHistory) {
			s.publishMarker(0)
			s.consume(100, 0, 0, 99)
			s.finalBatch(110, 0, 0, 99)
		}, 1, nil},
		{"consumer finds nothing new 30 s after the marker was acknowledged", func(s *streamHistory) {
			consumeV1(s)
			s.consume(50, 0, 0, 1)
			s.publishMarker(1)
			s.consume(30_091, 1)
		}, 1, []string{
			"stalled consumer: " + stopped + "30.1s from 0.031s on",
			"31ms n1: client 0 reached offset 1",
			"91ms n1: publish of v99 acknowledged at offset 1",
			"30.092s n1: client 0 still received nothing new",
		}},
		{"consumer gives up just before 30 s", func(s *streamHistory) {
			consumeV1(s)
			s.publishMarker(1)
			s.consume(30_090, 1)
		}, 0, []string{"unknown: " + stopped + "30.1s from 0.031s on"}},
		{"final read stalls", func(s *streamHistory) {
			s.publishMarker(1)
			s.finalBatch(99, 0)
			s.finalBatch(30_100, 0)
		}, 1, []string{
			"stalled consumer: a final read of k0 (client 0) stopped at offset 0, " +
				"and its requests made no progress for 30s from 0.1s on",
			"91ms n1: publish of v99 acknowledged at offset 1",
			"100ms n1: client 0 reached offset 0",
			"30.101s n1: client 0 still received nothing new",
		}},
		{"marker has no offset and never arrives", func(s *streamHistory) {
			consumeV1(s)
			s.publishWithoutOffset(90, 99).Phase = history.Final
			s.consume(1030, 1)
		}, 0, []string{"unknown: " + stopped + "1s from 0.031s on"}},
		{"consumer stops before the marker and makes no final read", func(s *streamHistory) {
			consumeV1(s)
			s.publishMarker(1)
		}, 0, []string{"unknown: " + stopped + "0s from 0.031s on"}},
		{"consumer stops before the marker and makes a final read", func(s *streamHistory) {
			consumeV1(s)
			s.publishMarker(1)
			s.consume(90, 1)
			s.finalBatch(110, 0, 0, 1, 1, 99)
		}, 0, nil},
		{"consumer sends its last request as the marker is acknowledged", func(s *streamHistory) {
			consumeV1(s)
			s.publishMarker(1)
			s.consume(91, 1)
			s.finalBatch(110, 0, 0, 1, 1, 99)
		}, 0, []string{"unknown: " + stopped + "100ms from 0.031s on"}},
		{"consumer without a marker is behind its final read", func(s *streamHistory) {
			consumeV1(s)
			s.publish(40, 2, history.OK, 1)
			s.finalBatch(110, 0, 0, 1, 1, 2)
		}, 0, []string{"unknown: " + stopped + "0s from 0.031s on"}},
		{"consumer without a marker has every message", func(s *streamHistory) {
			consumeV1(s)
			s.finalBatch(110, 0, 0, 1)
		}, 0, nil},
		{"consumer without a marker lacks only a lost message", func(s *streamHistory) {
			consumeV1(s)
			s.publish(40, 2, history.OK, 1)
			s.publish(50, 3, history.OK, 2).Phase = history.Preload
			s.finalBatch(110, 0, 0, 1, 2, 3)
		}, 0, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var s streamHistory
			tt.addOps(&s)
			report, _ := checktest.RunChecker(t, s, newChecker())
			delivered := report[len(report)-1]
			assertLines(t, describeProblems(delivered), tt.want)
			if delivered.Evidence.N != tt.wantReaders {
				t.Errorf("checked %d readers, want %d", delivered.Evidence.N, tt.wantReaders)
			}
		})
	}
}

func TestConsumerMustReceiveMessagesFromItsStartOffset(t *testing.T) {
	const startOffset = 5
	for _, tt := range []struct {
		name string
		m    publishedMessage
		want bool
	}{
		{"acknowledged at the start", publishedMessage{outcome: history.OK, ackedOffset: 5}, true},
		{"acknowledged before the start", publishedMessage{outcome: history.OK, ackedOffset: 0}, false},
		{"acknowledged without an offset", publishedMessage{outcome: history.OK, ackedOffset: -1}, true},
		{"marker", publishedMessage{outcome: history.OK, ackedOffset: 5, isOutsideWorkload: true}, false},
		{"timed out", publishedMessage{outcome: history.Unknown, ackedOffset: -1}, false},
		{"timed out but delivered", publishedMessage{
			outcome: history.Unknown, ackedOffset: -1, firstBatch: new(fetchedBatch), deliveredOffset: 6,
		}, true},
	} {
		if got := tt.m.isExpectedFrom(startOffset); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}

// describeLatencies checks a history, and returns one line for each of its first delivery latencies, up to limit.
func describeLatencies(t *testing.T, s streamHistory, limit int) (lines []string) {
	t.Helper()
	c := newChecker()
	checktest.RunChecker(t, s, c)
	c.(checker.Deriver).Derived(func(op *history.Op) bool {
		lines = append(lines, fmt.Sprintf("%s of op %d to client %d: %d-%d ms, %s", op.Kind, op.ID, op.Client,
			op.Due/ms, op.Return/ms, op.Outcome))
		return len(lines) < limit
	})
	return lines
}

// Only the workload's messages count, and not the preloaded ones or the end marker.
func TestDeliveryLatencyIsReportedPerMessageAndConsumer(t *testing.T) {
	var s streamHistory
	s.publish(0, 0, history.OK, 0).Phase = history.Preload
	s.publish(10, 2, history.OK, 1) // op 2
	s.publish(20, 3, history.Fail, 0)
	s.consume(30, 0, 0, 0, 1, 2)
	s.consume(30, 2).Client = 1
	s.publish(31, 6, history.OK, 2) // op 6, which is sent as the last request of client 1 returns
	s.publish(32, 7, history.OK, 3) // op 7
	s.publishMarker(5)
	s.consume(100, 4, 4, 1234, 5, 99) // a phantom message and the marker
	s.finalBatch(110, 0, 0, 0, 1, 2)
	s.publish(120, 11, history.OK, 0).Key = "k1" // op 11
	s.consume(130, 0, 0, 11).Key = "k1"
	want := []string{
		"delivery of op 2 to client 0: 10-31 ms, ok",
		"delivery of op 6 to client 0: 31-101 ms, unknown",
		"delivery of op 7 to client 0: 32-101 ms, unknown",
		"delivery of op 6 to client 1: 31-31 ms, unknown",
		"delivery of op 11 to client 0: 120-131 ms, ok",
	}
	assertLines(t, describeLatencies(t, s, len(want)+1), want)
	for limit := 1; limit < len(want); limit++ {
		assertLines(t, describeLatencies(t, s, limit), want[:limit])
	}
}
