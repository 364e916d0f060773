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
	label := fmt.Sprintln(w.State, w.Why, w.WakerState, w.WakerWhy, w.Peer.Addr, w.Queue)
	if w.WakerName == vmThreadName || w.WakerName == safepointName {
		label += w.WakerName
	}
	return strings.Join(strings.Fields(label), " ")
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

// A scriptCase is a series of events, and the time by state that the served requests must then have.
type scriptCase struct {
	name    string
	runtime Runtime
	play    func(*eventScript)
	want    timeByState
}

type timeByState = map[string]time.Duration

func runScriptCases(t *testing.T, cases []scriptCase) {
	for _, tt := range cases {
		t.Run(tt.name, func(t *testing.T) {
			s := newEventScript()
			s.SetRuntimeFinder(func(int) Runtime { return tt.runtime })
			tt.play(s)
			if got, _ := sumServedParts(s.Flush(s.advanceMS(6000).time)); !maps.Equal(got, tt.want) {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}

func (s *eventScript) sleepOnFutex(tid uint32, name string, address int64) *eventScript {
	e := tp.Event{Kind: tp.Slept, TID: tid, WaitKind: tp.InFutex, Arg: address}
	copy(e.Data[:], name)
	return s.addEvent(e)
}

// receiveAndPoll makes a thread read from a socket and poll once more, so that it does not count as relaying the data.
func (s *eventScript) receiveAndPoll(tid uint32, socket uint64) *eventScript {
	return s.receive(tid, socket).sleep(tid, tp.InPoll).wake(tid, 0)
}

func TestWaitIsFollowedThroughTimeoutsOfHelperThreads(t *testing.T) {
	const peer = "peer 10.0.0.11:80"
	runScriptCases(t, []scriptCase{
		{name: "a lock holder waits for a network thread that has a periodic timer", play: func(s *eventScript) {
			s.sleep(3, tp.InPoll).receive(1, 1).wake(3, 1).sleep(1, tp.InFutex).write(3, 11).sleep(3, tp.InPoll)
			s.receive(2, 2).sleep(2, tp.InFutex)
			for range 3 {
				s.advanceMS(10).wakeByTimer(3).sleep(3, tp.InPoll)
			}
			s.advanceMS(10).receiveAndPoll(3, 11).wake(1, 3).wake(2, 1).write(1, 1).write(2, 2)
		}, want: timeByState{"blocked thread " + peer: 40 * ms, "blocked request " + peer: 40 * ms}},
		{name: "the request's own wait times out too, and a pipe is in the chain", play: func(s *eventScript) {
			s.sleep(2, tp.InPipe).receive(1, 1).sleep(1, tp.InFutex).write(3, 11).sleep(3, tp.InPoll)
			s.advanceMS(5).wakeByTimer(1).sleep(1, tp.InFutex).advanceMS(5).wakeByTimer(3).sleep(3, tp.InPoll)
			s.advanceMS(10).receiveAndPoll(3, 11).wake(2, 3).wake(1, 2).write(1, 1)
		}, want: timeByState{"blocked thread " + peer: 20 * ms}},
		{name: "a helper sends a batch when its timer expires", play: func(s *eventScript) {
			s.sleep(2, tp.InPoll).receive(1, 1).sleep(1, tp.InFutex)
			s.advanceMS(30).wakeByTimer(2).write(2, 11).sleep(2, tp.InPoll)
			s.advanceMS(2).receiveAndPoll(2, 11).wake(1, 2).write(1, 1)
		}, want: timeByState{"blocked thread blocked timer": 30 * ms, "blocked thread " + peer: 2 * ms}},
		{name: "a helper ends the wait on its timer, and another thread wakes it later", play: func(s *eventScript) {
			s.sleep(2, tp.InFutex).wake(3, 0).receive(1, 1).sleep(1, tp.InFutex)
			s.advanceMS(30).wakeByTimer(2).wake(1, 2).sleep(2, tp.InFutex).write(1, 1).advanceMS(5).wake(2, 3)
		}, want: timeByState{"blocked thread blocked timer": 30 * ms}},
	})
}

func TestRequestsBehindBusyEventLoopAreMarked(t *testing.T) {
	// thread 1 computes for one request while a second request is unread
	computeWhileUnread := func(s *eventScript) {
		s.receive(1, 1).arrive(2).advanceMS(30).write(1, 1).read(1, 2).write(1, 2)
	}
	inEpoll := func(s *eventScript) { computeWhileUnread(s.sleep(1, tp.InEpoll)) }
	marked := timeByState{"cpu": 30 * ms, "unread cpu event_loop": 30 * ms}
	unmarked := timeByState{"cpu": 30 * ms, "unread cpu": 30 * ms}
	runScriptCases(t, []scriptCase{
		{name: "a loop computes", play: inEpoll, want: marked},
		{name: "a saturated loop never sleeps", play: func(s *eventScript) {
			computeWhileUnread(s.receive(1, 1).write(1, 1).receive(1, 2).write(1, 2))
		}, want: marked},
		{name: "a loop is blocked in a call", play: func(s *eventScript) {
			s.sleep(1, tp.InEpoll).receive(1, 1).write(1, 11).sleep(1, tp.InPoll).arrive(2).advanceMS(30)
			s.receive(1, 11).write(1, 1).read(1, 2).write(1, 2)
		}, want: timeByState{"peer 10.0.0.11:80": 30 * ms, "unread peer 10.0.0.11:80 event_loop": 30 * ms}},
		{name: "the work just before a reply is the request's own", play: func(s *eventScript) {
			s.receive(1, 1).sleep(1, tp.InEpoll).receive(1, 2).advanceMS(20).write(1, 2).advanceMS(7).write(1, 1)
		}, want: timeByState{"cpu": 20 * ms, "queued cpu event_loop": 20 * ms, "queued cpu": 7 * ms}},
		{name: "a loop becomes idle before it continues the request", play: func(s *eventScript) {
			s.receive(1, 1).sleep(1, tp.InEpoll).receive(1, 2).advanceMS(20).write(1, 2).sleep(1, tp.InEpoll)
			s.advanceMS(5).wakeByTimer(1).write(1, 1)
		}, want: timeByState{"cpu": 20 * ms, "queued cpu": 20 * ms, "queued blocked timer": 5 * ms}},
		{name: "an idle loop waits for a CPU", play: func(s *eventScript) {
			s.receive(1, 2).write(1, 2).sleep(1, tp.InEpoll).arrive(1).addEvent(tp.Event{Kind: tp.Woken, TID: 1})
			s.advanceMS(9).addEvent(tp.Event{Kind: tp.Scheduled, TID: 1}).read(1, 1).write(1, 1)
		}, want: timeByState{"unread runnable": 9 * ms}},
		{name: "Go's scheduler", runtime: Runtime{IsGo: true}, play: inEpoll, want: unmarked},
		{name: "threads share their connections", play: func(s *eventScript) {
			inEpoll(s.receive(2, 1).write(2, 1))
		}, want: unmarked},
		{name: "a dispatcher hands requests to a pool", play: func(s *eventScript) {
			inEpoll(s.receive(1, 3).write(2, 3))
		}, want: unmarked},
	})
}

func TestWaitsForGILAreAttributedToItsHolder(t *testing.T) {
	const gil, gilMutex, applicationLock = 0x1010, 0x1040, 0x9000
	python := Runtime{GILStart: 0x1000, GILEnd: 0x2000}
	runScriptCases(t, []scriptCase{
		{"the wait times out, and ends on another futex", python, func(s *eventScript) {
			s.receive(1, 1).receive(2, 2).sleepOnFutex(2, "", gil).advanceMS(5).wakeByTimer(2)
			s.sleepOnFutex(2, "", gilMutex).advanceMS(1).wake(2, 1).write(1, 1).write(2, 2)
		}, timeByState{"cpu": 6 * ms, "blocked thread cpu gil": 6 * ms}},
		{"the waiter's own waker held the GIL only at the end", python, func(s *eventScript) {
			s.wake(3, 0).sleep(4, tp.InSleep).sleepOnFutex(2, "", gil).receive(1, 1).sleepOnFutex(1, "", gil)
			s.advanceMS(4).wake(2, 3).wakeByTimer(4).wake(1, 4).write(1, 1)
		}, timeByState{"blocked thread cpu gil": 4 * ms}},
		{"a wait that only times out is no timer", python, func(s *eventScript) {
			s.receive(1, 1).sleepOnFutex(1, "", gil).advanceMS(5).wakeByTimer(1).write(1, 1)
		}, timeByState{"blocked thread gil": 5 * ms}},
		{"the thread that will read the request waits for the GIL", python, func(s *eventScript) {
			s.wake(2, 0).sleepOnFutex(1, "", gil).arrive(1).advanceMS(5).wake(1, 2).read(1, 1).write(1, 1)
		}, timeByState{"unread cpu gil": 5 * ms}},
		{"a lock of the application is not the GIL", python, func(s *eventScript) {
			s.receive(1, 1).receive(2, 2).sleepOnFutex(2, "", applicationLock).advanceMS(6)
			s.wake(2, 1).write(1, 1).write(2, 2)
		}, timeByState{"cpu": 6 * ms, "blocked request cpu": 6 * ms}},
	})
}

func TestProcessRuntimeIsLookedUpAgainAfterExec(t *testing.T) {
	s := newEventScript()
	var runtime Runtime
	s.SetRuntimeFinder(func(int) Runtime { return runtime })
	s.sleepOnFutex(0, "launcher", 0x1010).wake(0, 0)
	runtime = Runtime{GILStart: 0x1000, GILEnd: 0x2000}
	s.sleepOnFutex(0, "python3", 0x1010)
	if !s.threads[0].lastSpan().onGIL {
		t.Error("the process kept the runtime of its previous program")
	}
}

func TestCondenseKeepsQueueOfSmallParts(t *testing.T) {
	parts := []run.RequestPart{{RequestWait: run.RequestWait{State: run.StateCPU}, NS: 990}}
	for _, name := range []string{"a", "b"} {
		wait := run.RequestWait{State: run.StateBlocked, WakerName: name, Queue: run.QueueGIL}
		parts = append(parts, run.RequestPart{RequestWait: wait, NS: 5})
	}
	got := requestGroups{{NS: 1000, Parts: parts}}.condense()[0].Parts
	if len(got) != 2 || got[1].Queue != run.QueueGIL || got[1].NS != 10 {
		t.Errorf("parts = %+v, want the second to have 10 ns of waits for the GIL", got)
	}
}

func TestJVMPausesAreCountedAndNamed(t *testing.T) {
	const vm, worker, tool = 5, 6, 7
	idle := func(s *eventScript) *eventScript { return s.sleepOnFutex(vm, vmThreadName, 0x100) }
	// the VM thread works alone for 40 ms, at the request of a thread
	alone := func(requester uint32) func(*eventScript) {
		return func(s *eventScript) {
			s.receive(1, 1).wake(vm, requester).sleep(1, tp.InFutex).advanceMS(40)
			idle(s.wake(1, vm)).write(1, 1)
		}
	}
	withWorkers := func(s *eventScript) {
		s.sleepOnFutex(worker, "GC Thread#0", 0x200).wake(vm, 1).sleep(1, tp.InFutex)
		s.sleep(2, tp.InFutex).arrive(2) // thread 2 waits for a lock that thread 1 holds
		for range 2 {
			s.wake(worker, vm).sleepOnFutex(vm, vmThreadName, 0x300).advanceMS(20)
			s.Flush(s.time)
			s.wake(vm, worker).sleepOnFutex(worker, "GC Thread#0", 0x200)
		}
		idle(s.wake(1, vm)).wake(2, 1).read(2, 2).write(2, 2)
	}
	jstack := func(s *eventScript) { alone(tool)(s.sleepOnFutex(tool, "Attach Listener", 0x400).wake(tool, 0)) }
	onePause := run.Pauses{Count: 1, NS: int64(40 * ms), Max: int64(40 * ms)}
	for _, tt := range []struct {
		name         string
		hasGCThreads bool
		play         func(*eventScript)
		wait         string
		pauses       run.Pauses
	}{
		{"the Serial GC", false, alone(1), "blocked thread cpu VM Thread", onePause},
		{"workers collect in two phases that span samples", true, withWorkers, "unread cpu VM Thread", onePause},
		{"an operation without the workers", true, alone(1), "blocked thread cpu JVM safepoint", run.Pauses{}},
		{"jstack with the Serial GC", false, jstack, "blocked thread cpu JVM safepoint", run.Pauses{}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newEventScript()
			s.SetRuntimeFinder(func(int) Runtime { return Runtime{HasGCThreads: tt.hasGCThreads} })
			tt.play(idle(s).wake(1, 0).advanceMS(100))
			samples := s.Flush(s.advanceMS(6000).time)
			if got, _ := sumServedParts(samples); !maps.Equal(got, timeByState{tt.wait: 40 * ms}) {
				t.Errorf("got %v, want 40 ms in %q", got, tt.wait)
			}
			if got := samples[0].GCPauses; got != tt.pauses {
				t.Errorf("pauses = %+v, want %+v", got, tt.pauses)
			}
			if again := s.Flush(s.advanceMS(250).time)[0].GCPauses; again.Count > 0 {
				t.Errorf("a pause was counted twice: %+v", again)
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
		s.SetRuntimeFinder(func(int) Runtime { return Runtime{GILEnd: uint64(200 * ms)} })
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
			if e.Kind == tp.Slept {
				copy(e.Data[:], []string{"", vmThreadName, gcWorkerPrefix}[b[1]%3])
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
		if n := len(s.processes.byPID); n > 0 {
			t.Errorf("left over: %d processes", n)
		}
	})
}
