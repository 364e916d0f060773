package requests

import (
	"strconv"
	"strings"
	"testing"
	"time"

	tp "brownout/internal/sys/tracepoint"
)

// An exchangeTotal is the count and time of a node's requests and calls that are not streams.
type exchangeTotal struct {
	count     int64
	time      time.Duration
	hasStream bool
}

// playDialogue feeds a dialogue to a tracker, on an accepted socket or on an outgoing one. In the dialogue, a number is
// a pause in milliseconds, ">NAME" a message from the client, and "<NAME" a message from the server. describe returns
// the event for a message's name.
func playDialogue(dialogue string, accepted bool, describe func(name string) tp.Event) (total exchangeTotal) {
	s := newEventScript().advanceMS(1)
	socket := uint64(11)
	if accepted {
		socket = 1
	}
	for word := range strings.FieldsSeq(dialogue) {
		if pause, err := strconv.Atoi(word); err == nil {
			s.sleep(1, tp.InEpoll).advanceMS(time.Duration(pause)).wake(1, 0)
			continue
		}
		e := describe(word[1:])
		e.Kind = tp.Wrote
		e.TID = 1
		e.Socket = socket
		if accepted == (word[0] == '>') {
			s.arrive(socket)
			e.Kind = tp.Received
			e.Arg = s.time
		}
		s.addEvent(e)
	}
	sample := s.sleep(1, tp.InEpoll).Flush(s.advanceMS(2000).time)[0]
	add := func(stream bool, count, ns int64) {
		total.hasStream = total.hasStream || stream
		if !stream {
			total.count += count
			total.time += time.Duration(ns)
		}
	}
	for _, g := range append(sample.Served, sample.Unfinished...) {
		add(g.Stream, g.Count, g.NS)
	}
	for _, c := range sample.Calls {
		add(c.Stream, c.Count, c.NS)
	}
	return total
}

func describeFrames(name string) tp.Event {
	if name == "undetected" {
		return tp.Event{}
	}
	return tp.Event{Frames: tp.FramesOfHTTP2 | map[string]tp.Frames{
		"open":    tp.FramesOfMessage | tp.FramesOpenCall,
		"racing":  tp.FramesOfMessage | tp.FramesOpenCall | tp.FramesDuringWrite,
		"headers": tp.FramesOfMessage,
		"body":    tp.FramesOfMessage | tp.FramesOfBody,
		"end":     tp.FramesOfMessage | tp.FramesEndCall,
		"cancel":  tp.FramesEndCall,
		"other":   tp.FramesOfMessage | tp.FramesOfOtherCall,
		"unknown": tp.FramesUnparsed,
	}[name]}
}

func TestHTTP2CallIsTimedToItsLastFrameOrMarkedAsStream(t *testing.T) {
	timed := exchangeTotal{count: 3, time: 150 * ms}
	stream := exchangeTotal{hasStream: true}
	for _, tt := range []struct {
		name, dialogue string
		want           exchangeTotal
	}{
		{"both sides answer data with a ping", ">open <ping >ack 50 <end >ping <ack 20 ", timed},
		{"a ping arrives during the call", ">open 10 >ping <ack 40 <end 20 ", timed},
		{"an idle connection is kept alive", ">ping <ack 100 ", exchangeTotal{}},
		{"the headers precede the handler's work", ">open <headers 50 <body <end 20 ", timed},
		{"the request has a late body", ">open 10 >body 40 <end 20 ", timed},
		{"the client cancels", ">open 50 >cancel 20 ", timed},
		{"tracing starts within a call", "<body <end 20 >open 50 <end ", timed},
		{"two callers take turns", ">open 15 <other 20 ", stream},
		{"a call overtakes a slow one", ">open 10 >open 1 <end 10 ", stream},
		{"both sides take turns within a call", ">open 5 <body 5 >body 5 <end 5 ", stream},
		{"a streaming call began before tracing", strings.Repeat(">body 5 <body 5 ", 4), stream},
		{"the end of a reply cannot be found", ">open 50 <unknown 20 ", stream},
	} {
		for side, accepted := range map[string]bool{"server": true, "caller": false} {
			t.Run(tt.name+"/"+side, func(t *testing.T) {
				if got := playDialogue(strings.Repeat(tt.dialogue, 3), accepted, describeFrames); got != tt.want {
					t.Errorf("got %+v, want %+v", got, tt.want)
				}
			})
		}
	}
}

func TestMessagesBeforeHTTP2IsDetectedAreNotCounted(t *testing.T) {
	for _, accepted := range []bool{true, false} {
		got := playDialogue(">undetected <undetected >undetected <ack >open 50 <end", accepted, describeFrames)
		if want := (exchangeTotal{count: 1, time: 50 * ms}); got != want {
			t.Errorf("accepted %t: got %+v, want %+v", accepted, got, want)
		}
	}
}

func TestHTTP2SubscriptionIsMarkedAsStream(t *testing.T) {
	if got := playDialogue(">open <headers <body", true, describeFrames); got != (exchangeTotal{hasStream: true}) {
		t.Errorf("got %+v, want only a stream", got)
	}
}

func TestHTTP2ReplyThatIsReportedAfterTheNextCallDoesNotMakeAStream(t *testing.T) {
	got := playDialogue(">open 50 >racing <other 50 <end", true, describeFrames)
	if want := (exchangeTotal{count: 2, time: 100 * ms}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestTLSConnectionIsAStreamOnlyIfItsSizesShowHTTP2(t *testing.T) {
	timed := exchangeTotal{count: 8, time: 40 * ms}
	stream := exchangeTotal{hasStream: true}
	for _, tt := range []struct {
		name, dialogue string // the name of a message is its size before encryption
		want           exchangeTotal
	}{
		{"gRPC with pings from both sides", ">60 <30 >17 50 <40 >30 <17 20 ", stream},
		{"gRPC with a request of the size of a ping", ">30 <30 >17 50 <40 >30 <17 20 ", stream},
		{"gRPC with pings from the client", ">60 50 <40 >30 <17 20 ", stream},
		{"gRPC with pings from the server", ">60 <17 >17 50 <40 20 ", stream},
		{"a window update precedes the reply", ">5000 <13 50 <40 20 ", stream},
		{"Redis GET with values of two sizes", ">30 5 <17 2 >30 5 <90 2 ", timed},
		{"Redis SET and GET", ">60 5 <5 2 >30 5 <17 2 ", timed},
		{"memcached with the sizes of pings", ">17 5 <17 2 >17 5 <17 2 ", timed},
		{"PostgreSQL BEGIN and a query", ">12 5 <17 2 >70 5 <90 2 ", timed},
		{"short messages of the sizes of other frames", ">13 5 <9 2 >9 5 <13 2 ", timed},
	} {
		for side, accepted := range map[string]bool{"server": true, "caller": false} {
			t.Run(tt.name+"/"+side, func(t *testing.T) {
				for _, overhead := range tlsOverheads {
					got := playDialogue(strings.Repeat(tt.dialogue, 4), accepted, func(name string) tp.Event {
						size, _ := strconv.Atoi(name)
						return tp.Event{RecordLengths: [2]uint16{uint16(size + overhead)}}
					})
					if got != tt.want {
						t.Errorf("with %d bytes of overhead: got %+v, want %+v", overhead, got, tt.want)
					}
				}
			})
		}
	}
}
