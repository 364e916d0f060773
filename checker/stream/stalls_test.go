package stream

import (
	"testing"

	"brownout/checker"
	"brownout/checker/internal/checktest"
	"brownout/internal/history"
)

func TestConsumerThatNeverReceivesTheLastMessageIsReportedAsStalled(t *testing.T) {
	fail := func(text string) func(*streamHistory) {
		return func(s *streamHistory) {
			checktest.Add(s, Consume, 40_019, 40_020, history.Fail, Fetch{From: 2}, nil).Error = text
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
		report, got := checktest.Judge(t, s, c)
		var lag int64
		for op := range c.(checker.Deriver).Derived {
			lag = max(lag, (op.Return-op.Due)/1e6)
		}
		if got != tt.want || lag != tt.lagMS {
			t.Errorf("%s: %q and a lag of %d ms, want %q and %d: %+v", tt.name, got, lag, tt.want, tt.lagMS, report)
		}
	}
}

func TestStreamWithFreeFormValuesIsCheckedFromConsumerReadsAlone(t *testing.T) {
	all := []Message{{Offset: 0, Value: `<"a">`}, {Offset: 1, Value: "v1"}, {Offset: 2, Value: "v01"}}
	for want, received := range map[string][]Message{"": all, "skipped message": all[1:], "undecided": all[:2]} {
		var s streamHistory
		for _, m := range all {
			s.publish(10*m.Offset, 0, history.OK, m.Offset).Value = &m.Value
		}
		checktest.Add(&s, Consume, 50, 51, history.OK, Fetch{}, Batch{Messages: received})
		if report, got := checktest.Judge(t, s, newChecker()); got != want {
			t.Errorf("found %q, want %q: %+v", got, want, report)
		}
	}
}
