package queue

import (
	"fmt"
	"strings"
	"testing"

	"brownout/checker"
	"brownout/checker/internal/checktest"
	"brownout/internal/history"
)

// parseScript returns a history with one operation per second. Each comma-separated step is a verb followed by values.
// A "!" after the verb makes the operation fail, and a "?" makes its outcome unknown. The ack timeout is 500 ms.
func parseScript(script string) (ops []history.Op) {
	var now int64
	for step := range strings.SplitSeq(script, ",") {
		words := strings.Fields(step)
		verb := strings.TrimRight(words[0], "!?")
		outcomes := map[string]history.Outcome{"": history.OK, "!": history.Fail, "?": history.Unknown}
		outcome := outcomes[words[0][len(verb):]]
		now += 1000
		add := func(kind history.Kind, request, reply any) *history.Op {
			return checktest.AppendOp(&ops, kind, now, now+1, outcome, request, reply)
		}
		switch verb {
		case "wait":
			now += 30_000
		case "enq":
			add(Enqueue, nil, nil).Value = &words[1]
		case "first": // an enqueue before the workload starts
			op := add(Enqueue, nil, nil)
			op.Value = &words[1]
			op.Phase = history.Preload
		case "ack", "nack":
			add(history.Kind(verb), Receipt{IDs: words[1:]}, nil)
		case "garbled":
			add(Dequeue, nil, words)
		default: // a dequeue: "deq", "pop" (without message IDs), or "drain", "empty" and "full" at the end of the run
			reply := Pulled{Empty: map[string]*bool{"empty": new(true), "full": new(false)}[verb]}
			for _, value := range words[1:] {
				item := Item{ID: value, Value: value}
				if verb == "pop" {
					item.ID = ""
				}
				reply.Messages = append(reply.Messages, item)
			}
			add(Dequeue, Pull{Max: 1, AckTimeoutMS: 500, Drain: verb != "deq" && verb != "pop"}, reply)
		}
	}
	return ops
}

func TestQueueCheckerDetectsLostAndPhantomMessages(t *testing.T) {
	for _, tt := range []struct{ name, script, want string }{
		{"messages are delivered in any order", "enq a, enq b, deq b a, ack a b, empty, empty", ""},
		{"redelivery after an ack", "enq a, deq a, ack a, deq a, drain a", ""},
		{"unknown enqueues may arrive or not", "enq a, enq? b, enq? c, drain a b, empty, empty", ""},
		{"an unconfirmed message may vanish", "enq a, enq? b, deq a b, ack a, empty, empty", ""},
		{"ack with unknown outcome may have removed the message", "enq a, deq a, ack? a, empty, empty", ""},
		{"delivery without an ID needs no ack", "enq a, pop a, empty, empty", ""},
		{"message arrives after the queue reported being empty", "enq a, empty, empty, drain a", ""},
		{"preloaded message is delivered", "first x, enq a, drain x a, empty, empty", ""},
		{"preloaded message is never delivered", "first x, enq a, drain a, empty, empty", ""},

		{"lost", "enq a, empty, empty", "lost message"},
		{"message is lost when the drain finds nothing for long enough", "enq a, drain, wait, drain", "lost message"},
		{"timed-out dequeue does not excuse a loss if acks are used", "enq a, enq b, deq?, drain b, empty, empty", "lost message"},
		{"more messages lost than a timed-out dequeue could take", "enq a, enq b, pop?, empty, empty", "lost message"},
		{"dropped by a nack", "enq a, deq a, nack a, empty, empty", "missing redelivery"},
		{"dropped after a failed ack", "enq a, deq a, ack! a, empty, empty", "missing redelivery"},
		{"never enqueued", "enq a, drain a x", "phantom message"},
		{"message is delivered before its enqueue", "deq a, ack a, enq a", "phantom message"},
		{"message is delivered although its enqueue failed", "enq a, enq! b, drain a b", "refused message"},

		{"nothing confirmed", "enq? a, drain a", "undecided"},
		{"only a preloaded message", "first x, drain x, empty, empty", "undecided"},
		{"no drain", "enq a, deq, wait, deq", "undecided"},
		{"empty for less than the ack timeout", "enq a, empty", "undecided"},
		{"drain finds nothing for too short a time", "enq a, drain, drain", "undecided"},
		{"store reports undelivered messages", "enq a, full, wait, full", "undecided"},
		{"the drain fails", "enq a, drain, wait, drain!", "undecided"},
		{"dequeue times out near the end of the drain", "enq a, drain, wait, drain?, drain", "undecided"},
		{"the drain is cut short", "enq a, enq b, drain, wait, drain, drain b", "undecided"},
		{"enqueued after the drain", "empty, empty, enq a", "undecided"},
		{"timed-out dequeue without acks may have taken the message", "enq a, pop?, empty, empty", "undecided"},
		{"a repeated value", "enq a, enq a, drain a", "undecided"},
		{"ack of a message that was not delivered", "enq a, deq a, ack b, empty, empty", "undecided"},
		{"a garbled reply", "enq a, garbled a, empty, empty", "undecided"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if report, got := checktest.RunChecker(t, parseScript(tt.script), New()); got != tt.want {
				t.Errorf("%s: got %q, want %q: %+v", tt.script, got, tt.want, report)
			}
		})
	}
}

func TestRedeliveriesAfterANackAreCountedSeparatelyFromOtherRedeliveries(t *testing.T) {
	c := New()
	report, _ := checktest.RunChecker(t, parseScript("enq a, enq b, deq a, nack a, deq a, ack a, drain a b"), c)
	want := "2 confirmed messages delivered, 1 redelivery and 1 more after a nack or a disconnect; " +
		"1 message waited for the drain"
	if report[0].Why != want || report[0].Evidence.N != 2 || report[1].Evidence.N != 4 {
		t.Errorf("got %+v, want %q", report, want)
	}
	var derived string
	for op := range c.(checker.Deriver).Derived {
		derived += fmt.Sprintf("%s %d-%d;", op.Kind, op.Due/1e9, op.Return/1e9)
	}
	if want := "delivery 1-3;delivery 2-7;redelivery 7-7;"; derived != want {
		t.Errorf("derived %s, want %s", derived, want)
	}
}

func TestRedeliveryAfterAConsumerDisconnectsIsCountedAsExpected(t *testing.T) {
	for script, want := range map[string]string{
		"enq a, deq a, deq a, ack a, empty":      "0 redeliveries and 1 more",
		"enq a, deq a, deq a, ack a, deq, empty": "1 redelivery and 0 more", // the first consumer is still active
	} {
		ops := parseScript(script)
		for _, i := range []int{2, 3, len(ops) - 1} {
			ops[i].Client = ops[1].Client + 100
		}
		if report, _ := checktest.RunChecker(t, ops, New()); !strings.Contains(report[0].Why, want) {
			t.Errorf("%s: %s; want %s", script, report[0].Why, want)
		}
	}
}
