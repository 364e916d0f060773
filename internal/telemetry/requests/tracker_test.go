package requests

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"time"

	"brownout/internal/run"
	tp "brownout/internal/sys/tracepoint"
)

const ms = time.Millisecond

func waitLabel(w run.RequestWait) string {
	return strings.Join(strings.Fields(fmt.Sprintln(w.State, w.Why, w.WakerState, w.WakerWhy, w.Peer.Addr)), " ")
}

// sumServedParts sums the time of served requests by state, and counts the requests. It skips streams.
func sumServedParts(samples []run.RequestSample) (parts map[string]time.Duration, n int64) {
	parts = map[string]time.Duration{}
	for _, s := range samples {
		for _, g := range s.Served {
			if g.Stream {
				continue
			}
			n += g.Count
			for _, p := range g.Parts {
				parts[waitLabel(p.RequestWait)] += time.Duration(p.NS)
			}
		}
	}
	return parts, n
}

// An eventScript feeds synthetic events to a Tracker. Sockets below 10 are accepted sockets, and the peer of socket N
// is 10.0.0.N:80.
type eventScript struct {
	*Tracker
	time         int64
	arrivalTimes map[uint64]int64
}

func newEventScript() *eventScript {
	s := &eventScript{NewTracker([]string{"n1"}, nil, 0, 1), 1, map[uint64]int64{}}
	return s.addEvent(tp.Event{Kind: tp.Resumed})
}

func (s *eventScript) addEvent(e tp.Event) *eventScript {
	e.Time = s.time
	if e.Socket != 0 {
		remote := netip.AddrFrom4([4]byte{10, 0, 0, byte(e.Socket)}).As16()
		copy(e.Data[16:], remote[:])
		e.RemotePort = 80
		e.Protocol = tp.ProtocolTCP
		if e.Socket < 10 {
			e.Flags |= tp.Accepted
		}
	}
	s.Add(&e)
	return s
}

func (s *eventScript) advanceMS(n time.Duration) *eventScript {
	s.time += int64(n * ms)
	return s
}

func (s *eventScript) arrive(socket uint64) *eventScript {
	s.arrivalTimes[socket] = s.time
	return s.addEvent(tp.Event{Kind: tp.DataArrived, Socket: socket})
}

func (s *eventScript) read(tid uint32, socket uint64) *eventScript {
	return s.addEvent(tp.Event{Kind: tp.Received, TID: tid, Socket: socket, Arg: s.arrivalTimes[socket]})
}

// receive makes data arrive on a socket and wakes a thread, which reads the data.
func (s *eventScript) receive(tid uint32, socket uint64) *eventScript {
	return s.arrive(socket).wake(tid, 0).read(tid, socket)
}

func (s *eventScript) write(tid uint32, socket uint64) *eventScript {
	return s.addEvent(tp.Event{Kind: tp.Wrote, TID: tid, Socket: socket})
}

func (s *eventScript) sleep(tid uint32, in tp.Wait) *eventScript {
	return s.addEvent(tp.Event{Kind: tp.Slept, TID: tid, WaitKind: in})
}

func (s *eventScript) wake(tid, by uint32) *eventScript {
	return s.addEvent(tp.Event{Kind: tp.Woken, TID: tid, Other: by}).addEvent(tp.Event{Kind: tp.Scheduled, TID: tid})
}

func (s *eventScript) wakeByTimer(tid uint32) *eventScript {
	return s.addEvent(tp.Event{Kind: tp.Woken, TID: tid, Flags: tp.WokenByTimer}).addEvent(tp.Event{Kind: tp.Scheduled, TID: tid})
}

func TestRequestLatencyIsAttributedToCPUDiskOrLockWaits(t *testing.T) {
	type parts = map[string]time.Duration
	for _, tt := range []struct {
		name string
		play func(*eventScript)
		want parts
	}{
		{"a request stays unread while another request uses the CPU", func(s *eventScript) {
			s.receive(1, 1).advanceMS(10).arrive(2).advanceMS(30).write(1, 1).read(1, 2).write(1, 2)
		}, parts{"cpu": 40 * ms, "unread cpu": 30 * ms}},
		{"one fsync serves a batch", func(s *eventScript) {
			s.receive(1, 1).receive(1, 2).sleep(1, tp.InSync).advanceMS(8).wake(1, 0).write(1, 1).write(1, 2)
		}, parts{"disk sync": 8 * ms, "queued disk sync": 8 * ms}},
		{"the lock holder waits for its own client", func(s *eventScript) {
			s.receive(1, 1).write(1, 1).sleep(1, tp.InEpoll)
			s.receive(2, 2).sleep(2, tp.InEpoll).advanceMS(50).receive(1, 1).wake(2, 1).write(1, 1).write(2, 2)
		}, parts{"blocked request blocked client 10.0.0.1": 50 * ms}},
		{"a wait retried after a timeout is attributed to its last waker", func(s *eventScript) {
			s.receive(1, 1).receive(2, 2).sleep(2, tp.InFutex).advanceMS(5).wakeByTimer(2).sleep(2,
				tp.InFutex).advanceMS(1)
			s.wake(2, 1).write(1, 1).write(2, 2)
		}, parts{"cpu": 6 * ms, "blocked request cpu": 6 * ms}},
		{"the holder of a lock sleeps, and then its local client wakes it", func(s *eventScript) {
			s.receive(1, 1).sleep(1, tp.InEpoll).receive(2, 2).sleep(2, tp.InEpoll).advanceMS(50)
			s.wakeByTimer(1).write(1, 1).sleep(1, tp.InEpoll)
			s.receive(3, 11).arrive(1).wake(1, 3).read(1, 1).wake(2, 1).write(1, 1).write(2, 2)
		}, parts{"blocked timer": 50 * ms, "blocked request blocked timer": 50 * ms}},
		{"a client gives up before the upstream answers", func(s *eventScript) {
			s.receive(1, 1).write(1, 11).sleep(1,
				tp.InEpoll).advanceMS(100).addEvent(tp.Event{Kind: tp.Closed, Socket: 1})
			s.advanceMS(50).receive(1, 11)
		}, parts{"peer 10.0.0.11:80": 100 * ms}},
		{"a proxy waits for two upstreams", func(s *eventScript) {
			s.receive(1, 1).write(1, 11).sleep(1, tp.InEpoll).advanceMS(5).receive(1, 2).write(1, 12).sleep(1,
				tp.InEpoll).advanceMS(2)
			s.receive(1, 12).write(1, 2).sleep(1, tp.InEpoll).advanceMS(73).receive(1, 11).write(1, 1)
		}, parts{"peer 10.0.0.11:80": 80 * ms, "peer 10.0.0.12:80": 2 * ms}},
		{"an event loop serves others until a timer expires", func(s *eventScript) {
			s.receive(1, 1).sleep(1, tp.InEpoll).advanceMS(10).receive(1, 2).write(1, 2)
			s.addEvent(tp.Event{Kind: tp.Preempted, TID: 1}).advanceMS(5).addEvent(tp.Event{Kind: tp.Scheduled, TID: 1})
			s.sleep(1, tp.InEpoll).advanceMS(5).wakeByTimer(1).write(1, 1)
		}, parts{"queued blocked timer": 20 * ms}},
		{"requests queue for a single upstream connection", func(s *eventScript) {
			s.receive(1, 1).write(1, 11).receive(1, 2).sleep(1, tp.InEpoll).advanceMS(10).receive(1, 11).write(1, 1)
			s.write(1, 11).sleep(1, tp.InEpoll).advanceMS(10).receive(1, 11).write(1, 2)
		}, parts{"peer 10.0.0.11:80": 20 * ms, "queued peer 10.0.0.11:80": 10 * ms}},
		{"an unanswered message to a logger does not count as a wait", func(s *eventScript) {
			s.receive(1, 1).write(1, 11).sleep(1, tp.InFutex).advanceMS(10).wakeByTimer(1).write(1, 1)
		}, parts{"blocked timer": 10 * ms}},
		{"a message without a reply does not count as a request", func(s *eventScript) {
			s.receive(1, 1).sleep(1, tp.InReceive).advanceMS(500).receive(1, 1).advanceMS(2).write(1, 1)
		}, parts{"cpu": 2 * ms}},
		{"a commit waits for a standby's acknowledgement", func(s *eventScript) {
			for range 6 {
				s.receive(2, 2).sleep(2, tp.InEpoll).advanceMS(2)
			}
			s.receive(1, 1).wake(2, 1).sleep(1, tp.InEpoll).write(2, 2).sleep(2, tp.InEpoll).advanceMS(20)
			s.receive(2, 2).wake(1, 2).write(1, 1)
		}, parts{"peer relayed 10.0.0.2": 20 * ms}},
		{"requests that begin while tracing is paused are not counted", func(s *eventScript) {
			s.receive(1, 1).sleep(1, tp.InSleep).addEvent(tp.Event{Kind: tp.Paused}).advanceMS(1).receive(2,
				2).advanceMS(9)
			s.write(2, 2).wakeByTimer(1).write(1, 1)
		}, parts{"blocked timer": 10 * ms}},
		{"a stall that began while tracing was paused counts from the resume", func(s *eventScript) {
			for range 3 {
				s.receive(1, 1).write(1, 1)
			}
			s.addEvent(tp.Event{Kind: tp.Dropped}).advanceMS(200).addEvent(tp.Event{Kind: tp.Resumed}).advanceMS(3000)
			s.addEvent(tp.Event{Kind: tp.Woken, TID: 1, WaitKind: tp.InSync}).write(1, 1)
		}, parts{"disk sync": 3000 * ms}},
		{"time after a thread stops being traced is unattributed", func(s *eventScript) {
			s.receive(1, 1).advanceMS(3).addEvent(tp.Event{Kind: tp.ThreadTraceEnded, TID: 1}).advanceMS(7).write(1, 1)
		}, parts{"cpu": 3 * ms, "unattributed": 7 * ms}},
		{"a request is discarded if events were dropped", func(s *eventScript) {
			s.receive(1, 1).advanceMS(3).addEvent(tp.Event{Kind: tp.Dropped}).advanceMS(7).write(1, 1)
		}, parts{}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newEventScript()
			tt.play(s)
			if got, _ := sumServedParts(s.Flush(s.advanceMS(6000).time)); !maps.Equal(got, tt.want) {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}

func TestBlockedRequestIsReportedRepeatedlyWhileItWaits(t *testing.T) {
	s := newEventScript().receive(1, 1).sleep(1, tp.InSync)
	for range 3 {
		open := s.Flush(s.advanceMS(250).time)[0].Unfinished
		if len(open) != 1 || open[0].NS != int64(250*ms) || waitLabel(open[0].Parts[0].RequestWait) != "disk sync" {
			t.Fatalf("open = %+v, want 250 ms in fsync", open)
		}
	}
	if holds, _ := s.IsServingRequest(1); !holds {
		t.Error("the thread holds no request")
	}
}

// The kernel can drop or reorder any event. The reported times must still be consistent, and the tracker must free all
// its state.
func FuzzTracker(f *testing.F) {
	for i := range 200 {
		input := make([]byte, 3000)
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(input)
		f.Add(input)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		s := newEventScript()
		var samples []run.RequestSample
		hasHTTP2 := len(b) > 0 && b[0]%4 == 0
		for ; len(b) >= 5; b = b[5:] {
			e := tp.Event{
				Kind: tp.Kind(1 + b[0]%uint8(tp.Resumed)), TID: uint32(1 + b[1]%3), Other: uint32(b[2] % 4),
				WaitKind: tp.Wait(b[2]) % (tp.InStoppedState + 1), Flags: tp.Flags(b[3]) &^ tp.Accepted,
				Arg: s.time - int64(b[3]),
			}
			if e.Kind >= tp.DataArrived && e.Kind <= tp.SocketTraceEnded {
				e.Socket = 8 + uint64(b[1]>>6)
				e.RecordLengths[0] = uint16(b[2]>>2) * uint16(b[1]>>6&1)
				if hasHTTP2 {
					e.Frames = tp.FramesOfHTTP2 | tp.Frames(b[2])
				}
			}
			s.advanceMS(time.Duration(b[4] % 3)).addEvent(e)
			if b[4] > 250 {
				samples = append(samples, s.Flush(s.advanceMS(time.Duration(b[3])*30).time)...)
			}
		}
		for _, sample := range samples {
			for _, g := range sample.Served {
				if g.NS < g.Max || g.NS > g.Count*g.Max || g.Max >= g.BucketLimitNS {
					t.Fatalf("times do not add up: %+v", g)
				}
			}
		}
		s.addEvent(tp.Event{Kind: tp.Dropped})
		for range 3 {
			s.Flush(s.advanceMS(100_000).time)
		}
		if len(s.threads)+len(s.removedThreads)+len(s.sockets)+len(s.socketsByAddr)+len(s.requests)+len(s.calls) > 0 {
			t.Errorf("left over: %d threads, %d requests, %d calls", len(s.removedThreads), len(s.requests),
				len(s.calls))
		}
	})
}
