package tracepoint

import (
	"bytes"
	"net/netip"
)

// An Event is a change of a thread or a socket. Its layout and constants are those of c/events.c.
type Event struct {
	Time   int64  // CLOCK_MONOTONIC; events of different CPUs can be slightly out of order
	Socket uint64 // the socket's ID, which is never reused
	Arg    int64  // depends on Kind

	TID, PID uint32 // thread and process ID, in the reader's PID namespace
	Other    uint32 // depends on Kind
	NetNS    uint32

	Group                 uint16
	Flags                 Flags
	LocalPort, RemotePort uint16

	Kind     Kind
	In       Wait
	Protocol Protocol
	_        [5]byte
	Data     [64]byte // see [Event.Name] and [Event.Ends]
}

// A Kind is the type of an event.
type Kind uint8

// Kinds of events. Among socket events, only reads, writes and Connecting have a thread and addresses.
const (
	Scheduled Kind = iota + 1 // the thread got a CPU
	Preempted                 // the thread was preempted; Data holds its name, as for Slept and Exited
	Slept                     // the thread went to sleep in the wait In; for a futex, Arg is its address
	// The thread was woken from the wait In. The waker is the thread Other of the same group, or the process Arg
	// outside of the group, whose name is in Data.
	Woken
	Forked // the thread was created by the thread Other
	Exited
	ThreadCut // the thread's next events are not reported
	Paused    // tracing paused because the event budget is used up

	Arrived         // data arrived on a socket that had no unread data
	Received        // a thread read Other bytes, which arrived at time Arg; Arg is 0 if that is unknown
	ReceivedNothing // a read found no data on an accepted socket whose last request is unanswered
	Wrote
	Drained // the socket's send queue became empty at time Arg
	Connecting
	Connected
	Closed
	SocketCut // the socket's next events are not reported

	Resumed // tracing resumed after a pause
	Dropped // events are missing, until now or until the next Resumed
)

// A Wait identifies what a sleeping thread waits for. It is 0 if that is unknown.
type Wait uint8

// Kinds of waits.
const (
	InFutex Wait = iota + 1
	InLock       // waiting for a file lock or a System V semaphore
	InEpoll
	InPoll
	InSleep
	InChild
	InPipe
	InReceive // waiting to receive from a socket, or in accept or connect
	InSend
	InFile
	InSync
	InMemory
	InStop
)

// Flags are details of an event.
type Flags uint16

// Flags of events.
const (
	OverQuota Flags = 1 << iota // for Preempted and Woken: the cgroup is throttled
	ByTimer                     // for Woken: a timer woke the thread
	Accepted                    // the socket is the server's end
	Early                       // for Received: the data arrived while the connection was in the accept queue
	Pending                     // for Wrote: the TCP socket has unread data
	Nagle                       // for Wrote: this flag and the next three give the reason why data remains unsent
	Cork
	Window
	Congestion
)

// A Protocol is the type of a socket.
type Protocol uint8

// Protocols.
const (
	OverTCP Protocol = iota + 1
	OverUDP
	OverUnix
)

// Name returns a thread's name, or the start of a Unix socket's path. It points into e.
func (e *Event) Name() []byte {
	name, _, _ := bytes.Cut(bytes.TrimPrefix(e.Data[:], []byte{0}), []byte{0}) // an abstract path starts with 0
	return name
}

// Ends returns the addresses of a TCP or UDP socket.
func (e *Event) Ends() (local, remote netip.AddrPort) {
	local = netip.AddrPortFrom(netip.AddrFrom16([16]byte(e.Data[:])).Unmap(), e.LocalPort)
	remote = netip.AddrPortFrom(netip.AddrFrom16([16]byte(e.Data[16:])).Unmap(), e.RemotePort)
	return local, remote
}
