package stream

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"brownout/checker"
	"brownout/checker/internal/checktest"
	"brownout/internal/history"
)

func newChecker() checker.Checker { return New(Options{}) }

// A streamHistory builds the history of one stream for a test. Times are in ms.
type streamHistory []history.Op

// publish adds a publish of the value "v<n>", which takes 1 ms.
func (s *streamHistory) publish(at, n int64, outcome history.Outcome, offset int64) *history.Op {
	var reply any
	if outcome == history.OK {
		reply = Message{Offset: offset}
	}
	op := checktest.AppendOp(s, Publish, at, at+1, outcome, nil, reply)
	op.Value = new(fmt.Sprint("v", n))
	return op
}

// consume adds a batch. pairs holds two numbers for each message: its offset, and the n of its value "v<n>".
func (s *streamHistory) consume(at, from int64, pairs ...int64) *history.Op {
	var b Batch
	for pair := range slices.Chunk(pairs, 2) {
		b.Messages = append(b.Messages, Message{Offset: pair[0], Value: fmt.Sprint("v", pair[1])})
	}
	return checktest.AppendOp(s, Consume, at, at+1, history.OK, Fetch{From: from}, b)
}

// finalRead publishes an end marker at the given offset, and adds a final read that returns pairs and then the marker.
func (s *streamHistory) finalRead(at, offset int64, pairs ...int64) {
	s.publish(at, history.PreloadIDBase, history.OK, offset).Phase = history.Final
	s.consume(at+2, 0, append(pairs, offset, history.PreloadIDBase)...).Phase = history.Final
}

func TestStreamCheckerDetectsLostDuplicateReorderedAndPhantomMessages(t *testing.T) {
	for _, tt := range []struct {
		name, want string
		addOps     func(s *streamHistory) // adds the operations after v1 and v2 were acknowledged at offsets 1 and 2
	}{
		{"all messages are delivered", "", func(s *streamHistory) {
			s.consume(30, 0, 1, 1)
			s.consume(40, 2, 2, 2)
			s.finalRead(90, 9, 1, 1, 2, 2)
		}},
		{"timeouts may or may not appear", "", func(s *streamHistory) {
			s.publish(5, 3, history.Unknown, 0)
			s.publish(6, 4, history.Unknown, 0)
			s.finalRead(90, 9, 1, 1, 2, 2, 3, 4)
		}},
		{"preloaded message", "", func(s *streamHistory) {
			s.publish(0, 3, history.OK, 0).Phase = history.Preload
			s.finalRead(90, 9, 0, 3, 1, 1, 2, 2)
		}},
		{"final read lacks a message", "lost message", func(s *streamHistory) { s.finalRead(90, 9, 2, 2) }},
		{"one of two final reads lacks a message", "lost message", func(s *streamHistory) {
			s.finalRead(90, 9, 1, 1, 2, 2)
			s.publish(90, 99, history.OK, 10).Phase = history.Final
			s.consume(92, 0, 2, 2, 9, history.PreloadIDBase, 10, 99).Phase = history.Final
			(*s)[4].Client, (*s)[5].Client = 1, 1
		}},
		{"an empty stream", "lost message, reused offset", func(s *streamHistory) { s.finalRead(90, 1) }},
		{"delivered message is missing from the final read", "lost message", func(s *streamHistory) {
			s.publish(30, 3, history.Unknown, 0)
			s.consume(40, 3, 3, 3)
			s.finalRead(90, 9, 1, 1, 2, 2)
		}},
		{"timed out, delivered late, and not in the final read", "lost message", func(s *streamHistory) {
			s.publish(30, 3, history.Unknown, 0)
			s.finalRead(90, 9, 1, 1, 2, 2)
			s.consume(95, 3, 3, 3, 9, history.PreloadIDBase)
		}},
		{"final read never reaches the last message", "undecided, stalled consumer", func(s *streamHistory) {
			s.publish(90, 99, history.OK, 3).Phase = history.Final
			s.consume(92, 0, 1, 1).Phase = history.Final
			s.consume(40_000, 2).Phase = history.Final
		}},
		{"a final read that is cut short", "undecided", func(s *streamHistory) {
			s.publish(90, 99, history.OK, 3).Phase = history.Final
			s.consume(92, 0, 1, 1).Phase = history.Final
			checktest.AppendOp(s, Consume, 95, 4000, history.Fail, Fetch{From: 2}, nil).Phase = history.Final
			s.consume(4001, 2).Phase = history.Final
		}},
		{"a final read that may be stale", "undecided", func(s *streamHistory) {
			s.consume(92, 0, 1, 1).Phase = history.Final
			s.consume(4000, 2).Phase = history.Final
		}},
		{"no final read", "undecided", func(*streamHistory) {}},
		{"a consumer skips the second message", "skipped message", func(s *streamHistory) {
			s.publish(25, 3, history.OK, 3)
			s.consume(30, 0, 1, 1, 3, 3)
			s.finalRead(90, 9, 1, 1, 2, 2, 3, 3)
		}},
		{"a consumer skips the first message", "skipped message", func(s *streamHistory) {
			s.consume(30, 0, 2, 2)
			s.finalRead(90, 9, 1, 1, 2, 2)
		}},
		{"message is stored at two offsets", "duplicate message", func(s *streamHistory) { s.finalRead(90, 9, 1, 1, 2, 2, 3, 1) }},
		{"delivered twice", "duplicate delivery", func(s *streamHistory) {
			s.consume(30, 0, 1, 1)
			s.consume(40, 2, 1, 1, 2, 2)
			s.finalRead(90, 9, 1, 1, 2, 2)
		}},
		{"a batch out of order", "reordered delivery", func(s *streamHistory) { s.finalRead(90, 9, 2, 2, 1, 1) }},
		{"two messages swap offsets", "changed offset", func(s *streamHistory) { s.finalRead(90, 9, 1, 2, 2, 1) }},
		{"later publish gets a lower offset", "reordered message", func(s *streamHistory) {
			s.publish(30, 3, history.OK, 0)
			s.finalRead(90, 9, 0, 3, 1, 1, 2, 2)
		}},
		{"message is delivered although its publish failed", "refused message", func(s *streamHistory) {
			s.publish(30, 3, history.Fail, 0)
			s.finalRead(90, 9, 1, 1, 2, 2, 3, 3)
		}},
		{"never published", "phantom message", func(s *streamHistory) { s.finalRead(90, 9, 1, 1, 2, 2, 3, 7) }},
		{"delivered value is corrupted", "phantom message", func(s *streamHistory) { s.finalRead(90, 9, 1, 1, 2, 2, 3, -1) }},
		{"message is delivered before its publish", "phantom message", func(s *streamHistory) {
			s.consume(12, 0, 1, 1, 2, 2)
			s.finalRead(90, 9, 1, 1, 2, 2)
		}},
		{"consume reply has no message list", "undecided", func(s *streamHistory) {
			checktest.AppendOp(s, Consume, 30, 31, history.OK, Fetch{}, nil)
			s.finalRead(90, 9)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var s streamHistory
			s.publish(10, 1, history.OK, 1)
			s.publish(20, 2, history.OK, 2)
			tt.addOps(&s)
			if report, got := checktest.RunChecker(t, s, newChecker()); got != tt.want {
				t.Errorf("found %q, want %q: %+v", got, tt.want, report)
			}
		})
	}
}

// simulateCorrectStream simulates a correct store. Messages take effect at any time between their call and return, or
// later after a timeout, and consumers lag. It returns the history without a final read, and the stream's content as
// pairs of offset and message number.
func simulateCorrectStream(random *rand.Rand, messages int) (s streamHistory, log []int64) {
	var from [2]int64
	for n := range int64(messages) {
		now, offset := 1000+10*n, 3*n
		outcome := []history.Outcome{history.Fail, history.Unknown, history.OK}[min(random.IntN(20), 2)]
		op := s.publish(now-random.Int64N(50), n, outcome, offset)
		if op.Return = (now + random.Int64N(50)) * 1e6; outcome == history.Unknown {
			op.Call, op.Return = (now-900)*1e6, (now-800)*1e6
		}
		if outcome == history.OK || (outcome == history.Unknown && random.IntN(2) == 0) {
			log = append(log, offset, n)
		}
		if c := random.IntN(4 * len(from)); c < len(from) && from[c] < int64(len(log)) {
			batch := log[from[c]:min(from[c]+2+2*random.Int64N(30), int64(len(log)))]
			s.consume(now, batch[0], batch...).Client = c
			from[c] += int64(len(batch))
		}
	}
	return s, log
}

func TestGeneratedStreamsPassUnlessAMessageIsRemoved(t *testing.T) {
	for n := range uint64(100) {
		random := rand.New(rand.NewPCG(n, 0))
		s, log := simulateCorrectStream(random, 100)
		whole, lossy := slices.Clone(s), slices.Clone(s)
		whole.finalRead(9000, 9000, slices.Clone(log)...)
		c := newChecker()
		report, got := checktest.RunChecker(t, whole, c)
		if got != "" {
			t.Fatalf("seed %d: a correct store has %q: %+v", n, got, report)
		}
		lags := slices.Collect(c.(checker.Deriver).Derived)
		if len(lags) == 0 || lags[0].Return < lags[0].Due {
			t.Fatalf("seed %d: %d delivery latencies", n, len(lags))
		}
		at := 2 * random.IntN(len(log)/2)
		victim := fmt.Sprint("v", log[at+1])
		i := slices.IndexFunc(s, func(o history.Op) bool { return o.Value != nil && *o.Value == victim })
		if s[i].Outcome != history.OK {
			continue
		}
		lossy.finalRead(9000, 9000, slices.Delete(log, at, at+2)...)
		report, got = checktest.RunChecker(t, lossy, newChecker())
		if got != "lost message" || !strings.Contains(report[0].Why, victim+" ") {
			t.Fatalf("seed %d: without %s: %+v", n, victim, report)
		}
	}
}

// BenchmarkStreamCheck checks a history in which each message is published once and delivered three times.
func BenchmarkStreamCheck(b *testing.B) {
	s, log := simulateCorrectStream(rand.New(rand.NewPCG(1, 0)), 250_000)
	s.finalRead(1e8, 1e8, log...)
	checktest.Benchmark(b, s, newChecker, 250_000+3*len(log)/2)
}
