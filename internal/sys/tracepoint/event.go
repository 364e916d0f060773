package tracepoint

import (
	"bytes"
	"net/netip"
)

// An Event reports a state change of a thread or a socket. Its layout and constants must match c/events.c.
type Event struct {
	Time   int64  // nanoseconds on CLOCK_MONOTONIC; events of different CPUs can be slightly out of order
	Socket uint64 // the socket's ID, which is never reused
	Arg    int64  // a time, a futex address or a process ID; see the Kind constants
	// Goroutine is the thread's register R14 (x28 on arm64), in Received events. In a Go program, that is the address
	// of the goroutine that reads. In other programs, the value has no meaning.
	Goroutine uint64

	TID, PID uint32 // thread and process ID, in this process's PID namespace
	Other    uint32 // another thread's ID or a byte count; see the Kind constants
	// NetNS is the inode number of the socket's network namespace.
	NetNS uint32

	// Group is the number that was passed to [EventTracer.Add] for the thread's process.
	Group                 uint16
	Flags                 Flags
	LocalPort, RemotePort uint16

	Kind Kind
	// WaitKind is what the thread waits for, in Slept and Woken events.
	WaitKind Wait
	Protocol Protocol
	// Frames describes the data of a Received or Wrote event, if the connection carries HTTP/2 without TLS.
	Frames Frames
	// RecordLengths holds the lengths of the first and the last TLS record of application data that begin in the data
	// of a Received or Wrote event. An element is 0 if there are fewer records.
	RecordLengths [2]uint16
	Data          [64]byte // a name or the socket's addresses; see [Event.Name] and [Event.Ends]
}

// A Kind is the type of an event.
type Kind uint8

// Kinds of events. A socket event identifies a thread and the socket's addresses only if it reports a read, a write or
// the start of a connect.
const (
	Scheduled Kind = iota + 1 // the thread got a CPU
	Preempted                 // the thread was preempted; Data holds its name, as it does for Slept and Exited
	// the thread went to sleep, waiting for Event.WaitKind; for a futex, Event.Arg is the futex's address
	Slept
	// Woken reports that the thread was woken from the wait in Event.WaitKind. If the waker is in the same group,
	// Event.Other is its thread ID. Otherwise Event.Arg may hold the waker's process ID, and Event.Data its name.
	Woken
	Forked // the thread was created; Event.Other is the ID of the thread that created it
	// Exited reports that the thread exited.
	Exited
	ThreadTraceEnded // the thread's further events are not reported, because tracing is paused
	Paused           // tracing paused because the event budget is used up

	DataArrived // data arrived on a socket that had no unread data
	Received    // a thread read from the socket; Event.Other is the byte count, and Event.Arg the arrival time or 0
	// ReceivedNothing reports that a server's read returned EAGAIN, on a connection whose last request has no response
	// yet.
	ReceivedNothing
	// Wrote reports that a thread wrote to the socket.
	Wrote
	SendQueueDrained // the socket's send queue became empty; Event.Arg is the time
	// Connecting, Connected and Closed report that a TCP socket has sent its SYN, is established, or was closed.
	Connecting
	Connected
	Closed
	SocketTraceEnded // the socket's further events are not reported, because tracing is paused

	Resumed // tracing resumed after a pause
	Dropped // events were lost up to this time, or are lost until the next Resumed event
)

// A Wait identifies what a sleeping thread waits for. It is 0 if that is unknown.
type Wait uint8

// Kinds of waits.
const (
	// InFutex is a wait on a futex.
	InFutex Wait = iota + 1
	InLock       // waiting for a file lock or a System V semaphore
	// InEpoll is a wait on an epoll instance.
	InEpoll
	// InPoll is a wait in poll, select or a similar call.
	InPoll
	// InSleep is a wait for a timer, or at a breakpoint.
	InSleep
	// InChildWait is a wait for a child process.
	InChildWait
	// InPipe is a read or write on a pipe, or on another descriptor that is neither a file nor a socket.
	InPipe
	InReceive // waiting to receive from a socket, or in accept or connect
	// InSend is a wait to send on a socket.
	InSend
	// InFileIO is a wait for file I/O other than a sync.
	InFileIO
	// InSync is a wait in fsync or a similar call, or in a synchronous write.
	InSync
	// InMemoryStall is a wait in a page fault or a memory stall.
	InMemoryStall
	// InStoppedState means that the thread is stopped by a signal, or is frozen.
	InStoppedState
)

// Flags is a bit set that adds details to an [Event].
type Flags uint16

// Flags of events.
const (
	CgroupThrottled     Flags = 1 << iota // in Preempted and Woken events: the thread's cgroup is throttled
	WokenByTimer                          // in Woken events: a timer woke the thread
	Accepted                              // the socket is the server's end of a connection
	ArrivedBeforeAccept                   // in Received events: the data arrived while the connection was in the accept queue
	HasUnreadData                         // in Wrote events: the TCP socket has unread data
	HeldByNagle                           // in Wrote events: Nagle's algorithm holds back the written data
	// In Wrote events, the next three flags give the other reasons why data remains unsent: the socket is corked, the
	// peer's receive window is full, or congestion control holds the data back.
	HeldByCork
	HeldByReceiveWindow
	HeldByCongestion
)

// Frames is a bit set that describes the HTTP/2 frames in a read or write. A call is what HTTP/2 names a stream. The
// kernel follows only the latest call of each connection. The values must match c/frames.h.
type Frames uint8

// Properties of the frames in a read or write. If only FramesOfHTTP2 is set, all of them are control frames.
const (
	FramesOfHTTP2   Frames = 1 << iota // the connection carries HTTP/2
	FramesOfMessage                    // some bytes belong to the headers or the body of a request or reply
	FramesOfBody                       // some bytes belong to a body
	FramesOpenCall                     // the client opens a call
	// FramesEndCall means that the server's reply is complete, or that either side cancels the call. Together with
	// FramesOpenCall, it applies to the previous call.
	FramesEndCall
	FramesOfOtherCall // some bytes belong to a call that is not the latest
	FramesUnparsed    // the boundaries of some frames were not found
	FramesDuringWrite // the server read the start of a call while one of its writes had not been reported yet
)

// A Protocol is the type of a socket.
type Protocol uint8

// Protocols of the sockets that are traced.
const (
	ProtocolTCP Protocol = iota + 1
	ProtocolUDP
	ProtocolUnix
)

// Name returns a thread's name, or the start of a Unix socket's path. The result shares memory with e.
func (e *Event) Name() []byte {
	name, _, _ := bytes.Cut(bytes.TrimPrefix(e.Data[:], []byte{0}), []byte{0}) // an abstract path starts with 0
	return name
}

// Ends returns the local and remote address of a TCP or UDP socket.
func (e *Event) Ends() (local, remote netip.AddrPort) {
	local = netip.AddrPortFrom(netip.AddrFrom16([16]byte(e.Data[:])).Unmap(), e.LocalPort)
	remote = netip.AddrPortFrom(netip.AddrFrom16([16]byte(e.Data[16:])).Unmap(), e.RemotePort)
	return local, remote
}
