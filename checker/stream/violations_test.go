package stream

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

// ms is a millisecond on a history's clock.
const ms = int64(time.Millisecond)

// ackOfV1 is the step that describes publish(10, 1, history.OK, 0).
const ackOfV1 = "11ms n1: publish of v1 acknowledged at offset 0"

// A streamCase is a history of the stream k0, with the problems that the checker must find in it.
type streamCase struct {
	name   string
	addOps func(s *streamHistory)
	want   []string // see describeProblems
}

func runStreamCases(t *testing.T, opt Options, cases []streamCase) {
	t.Helper()
	for _, tt := range cases {
		t.Run(tt.name, func(t *testing.T) {
			var s streamHistory
			tt.addOps(&s)
			report, _ := checktest.RunChecker(t, s, New(opt))
			assertLines(t, describeProblems(report...), tt.want)
		})
	}
}

// describeProblems returns a line for each undecided finding, for each violation and for each step of a violation.
func describeProblems(report ...checker.Finding) (lines []string) {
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

// publishMarker publishes v99 as the message that marks the end of the stream. It is sent at 90 ms and acknowledged at
// 91 ms.
func (s *streamHistory) publishMarker(offset int64) *history.Op {
	op := s.publish(90, 99, history.OK, offset)
	op.Phase = history.Final
	return op
}

// finalBatch adds a batch of a final read. Its arguments are those of consume.
func (s *streamHistory) finalBatch(at, from int64, pairs ...int64) *history.Op {
	op := s.consume(at, from, pairs...)
	op.Phase = history.Final
	return op
}

// publishWithoutOffset adds a publish of the value "v<n>" whose acknowledgement has no offset.
func (s *streamHistory) publishWithoutOffset(at, n int64) *history.Op {
	op := s.publish(at, n, history.OK, 0)
	op.Data = "{}"
	return op
}

func TestDeliveredMessageMustHaveBeenPublished(t *testing.T) {
	runStreamCases(t, Options{}, []streamCase{
		{"value was never published", func(s *streamHistory) { s.consume(30, 0, 1, 0) }, []string{
			"phantom message: k0 has v0 at offset 1, which was never published to it",
			"31ms n1: consume by client 0 from offset 0 returned v0 at offset 1",
		}},
		{"free-form value was never published", func(s *streamHistory) { s.consume(30, 0, 1, -1) }, []string{
			`phantom message: k0 has "v-1" at offset 1, which was never published to it`,
			`31ms n1: consume by client 0 from offset 0 returned "v-1" at offset 1`,
		}},
		{"failed publish reaches two consumers", func(s *streamHistory) {
			s.publish(10, -1, history.Fail, 0)
			s.consume(30, 0, 0, -1)
			s.consume(40, 0, 0, -1).Client = 1
		}, []string{
			`refused message: k0 has "v-1", whose publish had failed`,
			`10ms n1: publish of "v-1" sent; outcome fail`,
			`31ms n1: consume by client 0 from offset 0 returned "v-1" at offset 0`,
		}},
		{"batch returns as the publish is sent", func(s *streamHistory) {
			s.consume(9, 0, 0, 1)
			s.publish(10, 1, history.OK, 0)
		}, nil},
		{"batch returns before the publish is sent", func(s *streamHistory) {
			s.consume(8, 0, 0, 1)
			s.publish(10, 1, history.OK, 0)
		}, []string{
			"phantom message: k0 had v1 before it was published",
			"9ms n1: consume by client 0 from offset 0 returned v1 at offset 0",
			ackOfV1,
		}},
	})
}

func TestMessageMustBeStoredAndDeliveredOnce(t *testing.T) {
	runStreamCases(t, Options{}, []streamCase{
		{"three copies are one violation", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0)
			s.consume(30, 0, 0, 1, 1, 1, 2, 1)
		}, []string{
			"duplicate message: k0 has v1 at offsets 0 and 1, but it was published once",
			ackOfV1,
			"31ms n1: consume by client 0 from offset 0 returned v1 at offset 0",
			"31ms n1: consume by client 0 from offset 0 returned v1 at offset 1",
		}},
		{"acknowledgement of the second copy is no changed offset", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 1)
			s.consume(30, 0, 0, 1, 1, 1)
		}, []string{
			"duplicate message: k0 has v1 at offsets 0 and 1, but it was published once",
			"11ms n1: publish of v1 acknowledged at offset 1",
			"31ms n1: consume by client 0 from offset 0 returned v1 at offset 0",
			"31ms n1: consume by client 0 from offset 0 returned v1 at offset 1",
		}},
		{"batch repeats a message", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0)
			s.consume(30, 0, 0, 1, 0, 1)
		}, []string{
			"duplicate delivery: a consumer of k0 received v1 again after it had passed offset 0",
			"31ms n1: consume by client 0 from offset 0 returned v1 at offset 0",
			"31ms n1: consume by client 0 from offset 0 returned v1 at offset 0",
		}},
		{"consumer requests the same offset again", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0)
			s.consume(30, 0, 0, 1)
			s.consume(40, 0, 0, 1)
		}, nil},
	})
}

func TestOffsetsMustBeUniqueStableAndInPublishOrder(t *testing.T) {
	reused := []string{
		"reused offset: k0 gave offset 0 to both v1 and v2",
		ackOfV1,
		"21ms n1: publish of v2 acknowledged at offset 0",
	}
	overtaken := []string{
		"reordered message: k0 has v3 at offset 0, but v1 was acknowledged earlier and has offset 2",
		"11ms n1: publish of v1 acknowledged at offset 2",
		"21ms n1: publish of v3 acknowledged at offset 0",
	}
	// publishOutOfOrder publishes v1 and v2 concurrently, and then v3, which gets the lowest offset.
	publishOutOfOrder := func(s *streamHistory, v2Returned int64) {
		s.publish(10, 1, history.OK, 2)
		s.publish(10, 2, history.OK, 1).Return = v2Returned * ms
		s.publish(20, 3, history.OK, 0)
		s.consume(60, 0, 0, 3, 1, 2, 2, 1)
	}
	runStreamCases(t, Options{}, []streamCase{
		{"batch starts below the requested offset", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0)
			s.consume(30, 3, 0, 1)
		}, []string{
			"reordered delivery: a consumer of k0 received offset 0 after it had passed offset 2",
			"31ms n1: consume by client 0 from offset 3 returned v1 at offset 0",
		}},
		{"one batch has two messages at an offset", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0)
			s.publish(20, 2, history.OK, 0)
			s.consume(30, 0, 0, 1, 0, 2)
		}, reused},
		{"two consumers find different messages at an offset and skip nothing", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0)
			s.publish(20, 2, history.OK, 0)
			s.consume(30, 0, 0, 1)
			s.consume(40, 0, 0, 2).Client = 1
		}, reused},
		{"message moves away from its acknowledged offset and is not skipped", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0)
			s.publish(10, 2, history.OK, 1)
			s.consume(30, 0, 1, 2)
			s.consume(40, 2, 2, 1)
		}, []string{
			"changed offset: k0 has v1 at offset 2, but acknowledged it at offset 0",
			ackOfV1,
			"41ms n1: consume by client 0 from offset 2 returned v1 at offset 2",
		}},
		{"publish is sent as the one at a higher offset returns", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 1)
			s.publish(11, 2, history.OK, 0)
			s.consume(30, 0, 0, 2, 1, 1)
		}, nil},
		{"timed-out publish gets a lower offset than an earlier one", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 1)
			s.publish(12, 2, history.Unknown, 0)
			s.consume(30, 0, 0, 2, 1, 1)
		}, []string{
			"reordered message: k0 has v2 at offset 0, but v1 was acknowledged earlier and has offset 1",
			"11ms n1: publish of v1 acknowledged at offset 1",
			"12ms n1: publish of v2 sent; outcome unknown",
			"31ms n1: consume by client 0 from offset 0 returned v2 at offset 0",
		}},
		{"slow publish lies between the reordered ones", func(s *streamHistory) { publishOutOfOrder(s, 50) }, overtaken},
		{"two overtaken publishes returned together", func(s *streamHistory) { publishOutOfOrder(s, 11) }, overtaken},
	})
}

func TestStreamCheckerDetectsSkippedMessages(t *testing.T) {
	runStreamCases(t, Options{}, []streamCase{
		{"batch starts after the message", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 1)
			s.publish(20, 2, history.OK, 2)
			s.consume(30, 1, 2, 2)
		}, []string{
			"skipped message: a consumer of k0 passed offset 1 without receiving v1",
			"11ms n1: publish of v1 acknowledged at offset 1",
			"31ms n1: consume by client 0 from offset 1 returned offsets up to 2, without v1",
		}},
		{"batch ends with another value in the message's place", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0)
			s.consume(30, 0, 0, 7)
		}, []string{
			"skipped message: a consumer of k0 passed offset 0 without receiving v1",
			ackOfV1,
			"31ms n1: consume by client 0 from offset 0 returned offsets up to 0, without v1",
			"phantom message: k0 has v7 at offset 0, which was never published to it",
			"31ms n1: consume by client 0 from offset 0 returned v7 at offset 0",
		}},
		{"message is sent as the batch returns", func(s *streamHistory) {
			s.publish(10, 2, history.Unknown, 0)
			s.consume(30, 0, 1, 2)
			s.publish(31, 1, history.OK, 0)
		}, []string{"unknown: message loss undecided: no consumer of k0 read as far as v1"}},
	})
}

// A final read is complete if it reaches the marker, which is published after the workload's messages.
func TestCompleteFinalReadMustContainEveryMessage(t *testing.T) {
	const lostV1 = "lost message: v1 was acknowledged, but a final read of k0 does not have it"
	const markerWithoutV1 = "93ms n1: final read by client 0 from offset 0 returned offsets up to 5, without v1"
	readOnlyMarker := func(s *streamHistory) {
		s.publishMarker(5)
		s.finalBatch(92, 0, 5, 99)
	}
	runStreamCases(t, Options{}, []streamCase{
		{"second of three batches lacks the message", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0)
			s.publish(20, 2, history.OK, 1)
			s.publishMarker(5)
			s.finalBatch(92, 0)
			s.finalBatch(94, 0, 1, 2)
			s.finalBatch(96, 2, 5, 99)
		}, []string{
			lostV1,
			ackOfV1,
			"95ms n1: final read by client 0 from offset 0 returned offsets up to 1, without v1",
		}},
		{"message without an offset is acknowledged as the marker is sent", func(s *streamHistory) {
			s.publishWithoutOffset(89, 1)
			readOnlyMarker(s)
			s.finalBatch(94, 6)
		}, []string{
			lostV1,
			"89ms n1: publish of v1 sent; outcome ok",
			"95ms n1: final read by client 0 from offset 6 returned nothing",
		}},
		{"message without an offset is acknowledged after the marker was sent", func(s *streamHistory) {
			s.publishWithoutOffset(90, 1)
			readOnlyMarker(s)
		}, nil},
		{"timed-out message is delivered as the marker is sent", func(s *streamHistory) {
			s.publish(10, 1, history.Unknown, 0)
			s.consume(89, 7, 7, 1).Client = 1
			readOnlyMarker(s)
		}, []string{
			"lost message: v1 was delivered, but a final read of k0 does not have it",
			"10ms n1: publish of v1 sent; outcome unknown",
			"90ms n1: consume by client 1 from offset 7 returned v1 at offset 7",
			markerWithoutV1,
		}},
		{"timed-out message is delivered after the marker was sent", func(s *streamHistory) {
			s.publish(10, 1, history.Unknown, 0)
			s.consume(90, 7, 7, 1).Client = 1
			readOnlyMarker(s)
		}, nil},
		{"only a consumer has the message", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0)
			s.consume(30, 0, 0, 1).Client = 1
			readOnlyMarker(s)
		}, []string{lostV1, ackOfV1, markerWithoutV1}},
		{"another final read and then a consumer have the message", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0)
			readOnlyMarker(s)
			s.finalBatch(94, 0, 0, 1).Client = 1
			s.consume(96, 0, 0, 1).Client = 2
		}, []string{lostV1 + ", while another one does", ackOfV1, markerWithoutV1}},
	})
}

// No end marker was published, so a final read must contain only the messages up to the last offset that it reached.
func TestPartialFinalReadMustNotSkipMessages(t *testing.T) {
	const lostV1 = "lost message: v1 was acknowledged, but a final read of k0 does not have it"
	runStreamCases(t, Options{}, []streamCase{
		{"loss is reported once although three readers passed it", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0)
			s.publish(20, 2, history.OK, 1)
			s.consume(30, 0, 1, 2)
			s.finalBatch(92, 0, 1, 2)
			s.finalBatch(94, 0, 1, 2).Client = 1
		}, []string{
			lostV1,
			ackOfV1,
			"93ms n1: final read by client 0 from offset 0 returned offsets up to 1, without v1",
		}},
		{"read ends with another value in the message's place", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0)
			s.finalBatch(92, 0, 0, 7)
			s.finalBatch(94, 1)
		}, []string{
			lostV1,
			ackOfV1,
			"93ms n1: final read by client 0 from offset 0 returned offsets up to 0, without v1",
			"phantom message: k0 has v7 at offset 0, which was never published to it",
			"93ms n1: final read by client 0 from offset 0 returned v7 at offset 0",
		}},
		{"message is sent as the read returns", func(s *streamHistory) {
			s.publish(10, 2, history.Unknown, 0)
			s.finalBatch(92, 0, 1, 2)
			s.publish(93, 1, history.OK, 0)
		}, nil},
		{"read starts again and then has the message", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0)
			s.publish(20, 2, history.OK, 1)
			s.finalBatch(90, 0)
			s.finalBatch(92, 0, 1, 2)
			s.finalBatch(94, 0, 0, 1, 1, 2)
		}, nil},
	})
}

func TestMessageLossIsUndecidedIfNoReadIsComplete(t *testing.T) {
	stale := []string{
		"unknown: message loss undecided: k0 acknowledged no publish after the run, so its final read may be stale",
	}
	consumeV1 := func(s *streamHistory) {
		s.publish(10, 1, history.OK, 0)
		s.consume(30, 0, 0, 1).Client = 2
	}
	runStreamCases(t, Options{}, []streamCase{
		{"consumer has all but a timed-out message", func(s *streamHistory) {
			consumeV1(s)
			s.publish(40, 2, history.Unknown, 0)
		}, nil},
		{"final read is empty although the marker was acknowledged", func(s *streamHistory) {
			consumeV1(s)
			s.publishMarker(5)
			s.finalBatch(92, 0)
		}, []string{"unknown: message loss undecided: the final read of k0 did not reach the end of the stream"}},
		{"final read is empty and the marker timed out", func(s *streamHistory) {
			consumeV1(s)
			s.publishMarker(5).Outcome = history.Unknown
			s.finalBatch(92, 0)
		}, stale},
		{"one final read is complete and the next is empty", func(s *streamHistory) {
			consumeV1(s)
			s.finalBatch(92, 0, 0, 1)
			s.finalBatch(94, 0).Client = 1
		}, nil},
	})
	runStreamCases(t, Options{FinalReads: true}, []streamCase{
		{"required final read is missing", consumeV1, stale},
		{"first of two unread streams is named", func(s *streamHistory) {
			consumeV1(s)
			s.publish(40, 2, history.OK, 0).Key = "k1"
		}, stale},
	})
}

func TestMalformedStreamHistoryIsUndecidedAndNamesItsFirstProblem(t *testing.T) {
	const badReply = `unknown: the reply to consume (op 1) needs "messages", ` +
		`a list of {"offset": INTEGER, "value": STRING} in its data, but has `
	consumeReply := func(s *streamHistory, reply history.Data) {
		s.consume(30, 0).Data = history.Payload(Consume, "", reply)
	}
	runStreamCases(t, Options{}, []streamCase{
		{"two replies lack the list", func(s *streamHistory) {
			consumeReply(s, "{}")
			consumeReply(s, "")
		}, []string{badReply + "{}"}},
		{"first of two messages lacks its offset", func(s *streamHistory) {
			consumeReply(s, `{"messages":[{"value":"v1"},{"offset":1}]}`)
		}, []string{badReply + `{"messages":[{"value":"v1"},{"offset":1}]}`}},
		{"value is published twice", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0)
			s.publish(20, 1, history.OK, 1)
		}, []string{"unknown: a value was published to k0 more than once; give each publish a unique value"}},
		{"publish without a value is ignored", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0).Value = nil
		}, nil},
		{"value does not make a consume a publish", func(s *streamHistory) {
			s.publish(10, 1, history.OK, 0)
			s.consume(30, 0, 0, 1).Value = new("v1")
		}, nil},
	})
}

func TestStreamVerdictsSayWhatWasCheckedOrWhyNothingWas(t *testing.T) {
	const noConsumer = "delivered not_checked: nothing observed: " +
		"no consumer followed its stream to a marker after the load"
	twoDeliveries := func(complete string) []string {
		return []string{
			complete,
			"unique ok: no duplicate in 2 deliveries",
			"ordered ok: offsets rise in the order of publishing",
			"authentic ok: every delivered message was published and not refused",
			noConsumer,
		}
	}
	deliverAt := func(s *streamHistory, returned int64) {
		s.publish(0, 1, history.OK, 0)
		s.publish(10, 2, history.OK, 1)
		s.consume(returned-1, 0, 0, 1, 1, 2)
	}
	for _, tt := range []streamCase{
		{
			"lag is just under 1 s", func(s *streamHistory) { deliverAt(s, 999) },
			twoDeliveries("complete ok: 2 acknowledged messages kept"),
		},
		{
			"lag is exactly 1 s", func(s *streamHistory) { deliverAt(s, 1000) },
			twoDeliveries("complete ok: 2 acknowledged messages kept; consumers lagged by up to 1s"),
		},
		{"every publish fails", func(s *streamHistory) {
			s.publish(10, 1, history.Fail, 0).Error = "no leader"
			s.publish(20, 2, history.Fail, 0).Error = "no quorum"
		}, []string{
			"complete not_checked: nothing observed: no publish was acknowledged; the last one failed with: no quorum",
			"unique not_checked: nothing observed: no deliveries",
			"ordered not_checked: nothing observed: no deliveries",
			"authentic not_checked: nothing observed: no deliveries",
			noConsumer,
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var s streamHistory
			tt.addOps(&s)
			report, _ := checktest.RunChecker(t, s, newChecker())
			var got []string
			for _, f := range report {
				got = append(got, fmt.Sprintf("%s %s: %s", f.Name, f.Verdict, f.Why))
			}
			assertLines(t, got, tt.want)
		})
	}
}

// A value such as "v17" gets its own number, and any other value gets a negative ID.
func TestEachDistinctMessageValueGetsItsOwnNumericID(t *testing.T) {
	c := newChecker().(*streamChecker)
	var got []int64
	for _, value := range []string{"v0", "v17", "v017", "17", "v", "v017"} {
		got = append(got, c.valueID(value))
	}
	if want := []int64{0, 17, -1, -2, -3, -1}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestUnquoteDecodesValidEscapesAndKeepsOtherText(t *testing.T) {
	for raw, want := range map[payload.Raw]string{`"a\"b"`: `a"b`, `"a\x"`: `a\x`, `null`: `null`} {
		if got := unquote(raw); got != want {
			t.Errorf("unquote(%s) = %q, want %q", raw, got, want)
		}
	}
}
