package queue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/checker"
	"brownout/checker/internal/checktest"
	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// enqueueOfV1 is the step that describes "enq v1" at the start of a script.
const enqueueOfV1 = "1.001s n1: enqueue of v1 confirmed"

// A queueCase is a history of the queue k0, with the problems that the checker must find in it.
type queueCase struct {
	name   string
	script string                 // see parseScript
	edit   func(ops []history.Op) // makes the changes that a script cannot express; may be nil
	want   []string               // see describeProblems
}

func (c queueCase) history() []history.Op {
	ops := parseScript(c.script)
	if c.edit != nil {
		c.edit(ops)
	}
	return ops
}

func runQueueCases(t *testing.T, cases []queueCase) {
	t.Helper()
	for _, tt := range cases {
		t.Run(tt.name, func(t *testing.T) {
			report, _ := checktest.RunChecker(t, tt.history(), New())
			assertLines(t, describeProblems(report), tt.want)
		})
	}
}

// describeProblems returns a line for each undecided finding, for each violation and for each step of a violation.
func describeProblems(report []checker.Finding) (lines []string) {
	for _, f := range report {
		if f.Verdict == checker.Unknown {
			lines = append(lines, "unknown: "+f.Why)
		}
		for _, c := range f.Conflicts {
			lines = append(lines, c.Label+": "+c.Summary())
			for _, step := range c.Steps {
				lines = append(lines, fmt.Sprint(time.Duration(step.At), " ", step.Text))
			}
		}
	}
	return lines
}

func assertLines(t *testing.T, got, want []string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// replyWith returns an edit that makes ops[i] a dequeue of the workload with the given reply.
func replyWith(i int, reply history.Data) func([]history.Op) {
	return func(ops []history.Op) { ops[i].Data = history.Payload(Dequeue, "", reply) }
}

func TestMessageMissingFromADrainedQueueIsLost(t *testing.T) {
	lostAndEmpty := func(at string) []string {
		return []string{
			"lost message: v1 was confirmed and never delivered, and k0 is empty",
			enqueueOfV1,
			at + " n1: the drain ended: k0 is empty",
		}
	}
	lostAndSilent := []string{
		"lost message: v1 was confirmed and never delivered, and k0 delivered nothing for 30.5s",
		enqueueOfV1,
		"34.001s n1: the drain ended: k0 delivered nothing for 30.5s",
	}
	runQueueCases(t, []queueCase{
		{"store reports an empty queue", "enq v1, empty, empty", nil, lostAndEmpty("3.001s")},
		{"failed dequeue follows the proof", "enq v1, empty, empty, drain!", nil, lostAndEmpty("3.001s")},
		{"failed dequeue delivers nothing", "enq v1, pop! v1, empty, empty", nil, lostAndEmpty("4.001s")},
		{"store only returns nothing", "enq v1, drain, wait, drain", nil, lostAndSilent},
		{"final phase marks the drain", "enq v1, deq, wait, deq", func(ops []history.Op) {
			ops[1].Phase = history.Final
			ops[2].Phase = history.Final
		}, lostAndSilent},
		{"message is delivered but not acknowledged", "enq v1, deq v1, empty, empty", nil, []string{
			"missing redelivery: v1 was delivered, not acknowledged and never delivered again, and k0 is empty",
			enqueueOfV1,
			"2.001s n1: dequeue by client 0 returned v1",
			"4.001s n1: the drain ended: k0 is empty",
		}},
		{"drain receives the redelivery", "enq v1, deq v1, drain v1, empty, empty", nil, nil},
		{"redelivery does not undo an ack", "enq v1, deq v1, ack v1, deq v1, empty, empty", nil, nil},
		{
			"delivery with a null ID needs no ack", "enq v1, deq v1, empty, empty",
			replyWith(1, `{"messages":[{"id":null,"value":"v1"}]}`), nil,
		},
	})
}

// The finding must state why the drain was incomplete.
func TestIncompleteDrainLeavesMessageLossUndecided(t *testing.T) {
	owes := func(why string) []string {
		return []string{
			"unknown: message loss undecided: k0 still owes 1 of its confirmed messages, first v1, but " + why,
		}
	}
	tooEarly := owes("its drain ended too early")
	runQueueCases(t, []queueCase{
		{"no drain", "enq v1, deq", nil, owes("it was not drained")},
		{"drain is short", "enq v1, empty", nil, tooEarly},
		{"delivery follows the drain", "enq v1, empty, empty, deq v1", nil, tooEarly},
		{
			"last dequeue fails", "enq v1, drain!", func(ops []history.Op) { ops[1].Error = "no quorum" },
			owes("the dequeues of its drain did not complete; the last one failed with: no quorum"),
		},
		{
			"store reports messages to the drain", "enq v1, full", nil,
			owes("its drain ended while the store still held messages that it did not deliver"),
		},
		{
			"store reports messages only outside the drain", "enq v1, empty, deq",
			replyWith(2, `{"messages":[],"empty":false}`), tooEarly,
		},
		{
			"dequeue without acks timed out", "enq v1, pop?, empty, empty", nil,
			owes("dequeues without a reply may have removed them"),
		},
	})
}

func TestDeliveredMessageMustHaveBeenEnqueued(t *testing.T) {
	runQueueCases(t, []queueCase{
		{"value was never enqueued", "pop v1", nil, []string{
			"phantom message: k0 delivered v1, which was never enqueued to it",
			"1.001s n1: dequeue by client 0 returned v1",
		}},
		{"enqueue failed", "enq! v1, pop v1", nil, []string{
			"refused message: k0 delivered v1, whose enqueue had failed",
			"1s n1: enqueue of v1 sent; outcome fail",
			"2.001s n1: dequeue by client 0 returned v1",
		}},
		{"dequeue returns before the enqueue is sent", "pop v1, enq v1", nil, []string{
			"phantom message: k0 delivered v1 before it was enqueued",
			"1.001s n1: dequeue by client 0 returned v1",
			"2.001s n1: enqueue of v1 confirmed",
		}},
		{"dequeue returns as the enqueue is sent", "pop v1, enq v1", func(ops []history.Op) {
			ops[0].Return = ops[1].Call
		}, nil},
	})
}

func TestMalformedQueueHistoryIsUndecidedAndNamesItsFirstProblem(t *testing.T) {
	runQueueCases(t, []queueCase{
		{
			"enqueues lack a value", "enq v1, enq v2", func(ops []history.Op) {
				ops[0].Value = nil
				ops[1].Value = nil
			},
			[]string{"unknown: the enqueue (op 1) has no value"},
		},
		{"delivery lacks a value", "deq", replyWith(0, `{"messages":[{"id":"a"}]}`), []string{
			`unknown: the reply to dequeue (op 1) needs "messages", a list of {"id": STRING, "value": STRING} ` +
				`in its data, but has {"messages":[{"id":"a"}]}`,
		}},
		{"ack lacks its IDs", "ack", func(ops []history.Op) { ops[0].Data = "{}" }, []string{
			`unknown: the request of ack (op 1) needs "ids" in its data`,
		}},
	})
}

func TestLastErrorIsReportedIfNoEnqueueSucceeded(t *testing.T) {
	ops := parseScript("enq! v1, enq? v2, first v3")
	ops[0].Error = "no leader"
	ops[1].Error = "timeout"
	report, _ := checktest.RunChecker(t, ops, New())
	const want = "nothing observed: no enqueue was confirmed; the last one failed with: timeout"
	if report[0].Verdict != checker.NotChecked || report[0].Why != want {
		t.Errorf("got %+v, want %q", report[0], want)
	}
}

// A consumer that helped to drain the queue at the end of the run never counts as disconnected.
func TestConsumerCountsAsDisconnectedAfterItsLastDequeue(t *testing.T) {
	// Each script ends with a dequeue that is sent at 2 s.
	for _, tt := range []struct {
		name, script string
		at           time.Duration
		want         bool
	}{
		{"as the last dequeue is sent", "deq v1, deq", 2 * time.Second, false},
		{"after the last dequeue was sent", "deq v1, deq", 2*time.Second + 1, true},
		{"last dequeue was part of the drain", "deq v1, drain", time.Minute, false},
		{"earlier dequeue was part of the drain", "drain, deq v1", time.Minute, false},
	} {
		c := New().(*queueChecker)
		checktest.RunChecker(t, parseScript(tt.script), c)
		if got := c.queues["k0"].deliveries[0].abandonedBefore(int64(tt.at)); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}

// Short numbered values, such as v17, are the exception.
func TestMessageValueIsQuotedWhenPrinted(t *testing.T) {
	digits := strings.Repeat("1", 40)
	for value, want := range map[string]string{
		"v17": "v17", "": `""`, "job 7": `"job 7"`, digits: digits, digits + "2": `"` + digits + `"`,
	} {
		if got := (&message{value: value}).String(); got != want {
			t.Errorf("%q is printed as %s, want %s", value, got, want)
		}
	}
}

func TestUnquoteDecodesValidEscapesAndKeepsOtherText(t *testing.T) {
	for raw, want := range map[payload.Raw]string{`"a\"b"`: `a"b`, `"a\x"`: `a\x`, `null`: `null`} {
		if got := unquote(raw); got != want {
			t.Errorf("unquote(%s) = %q, want %q", raw, got, want)
		}
	}
}
