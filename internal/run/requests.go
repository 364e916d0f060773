package run

import (
	"cmp"
	"io/fs"
	"iter"
)

// RequestsFile is the name of the file that holds a [RequestSample] for each node and interval. The file is missing if
// requests were not traced.
const RequestsFile = "requests.jsonl"

// RequestFrame is a synthetic outermost frame. It marks an off-CPU [Stack] whose thread was serving a request.
const RequestFrame = "[request]"

// Requests returns an iterator over the samples in requests.jsonl, in time order.
func Requests(fsys fs.FS) iter.Seq2[RequestSample, error] {
	return readLines[RequestSample](fsys, RequestsFile)
}

// A RequestSample holds the kernel's measurements of one node's requests in one interval.
//
// A request lasts from the arrival of data on an accepted TCP or Unix socket until the reply's last byte is sent. A
// call is the reverse, on an outgoing TCP, UDP or Unix socket. Each round trip is one request, except for the control
// frames of HTTP/2. No payload leaves the kernel.
type RequestSample struct {
	T          int64  `json:"t_ns"`   // end of the interval
	IntervalNS int64  `json:"for_ns"` // length of the interval
	Node       string `json:"node"`
	// TracedNS is the part of the interval, in ns, in which the tracer accepted new requests and calls. An accepted
	// request or call is followed to its end. TracedNS is the same for all nodes, and is shorter than the interval
	// under heavy load. Counts are not scaled up: to get a rate, sum a count over several samples and divide by the sum
	// of TracedNS.
	TracedNS int64 `json:"traced_ns"`
	Lost     int64 `json:"lost,omitempty"` // number of requests that could not be traced to their end

	Served []RequestTotals `json:"served,omitempty"` // the requests that ended in the interval, with their whole duration
	// Unfinished holds the requests that were unfinished at the end of the interval, with only the time that they spent
	// within the interval. That time is counted again in [RequestSample.Served] when the requests end, so do not add
	// the two fields. A message that needs no reply also looks like an unfinished request.
	Unfinished []RequestTotals `json:"open,omitempty"`
	Calls      []CallTotals    `json:"calls,omitempty"` // all outgoing calls, whether or not they belong to a request
	// Slow holds two of the requests that ended in the interval: the slowest one, and the one with the most CPU time.
	// Streaming connections are excluded.
	Slow []SlowRequest `json:"slow,omitempty"`
	// CPU is the on-CPU time by thread name while tracing was on, inside and outside requests. It includes short-lived
	// child processes.
	CPU map[string]int64 `json:"cpu_ns,omitempty"`
	// GCPauses holds the stop-the-world pauses that ended in the interval, in runtimes that have a thread for them.
	GCPauses Pauses `json:"gc_pauses,omitzero"`
}

// An Endpoint is the other end of a socket.
type Endpoint struct {
	Node string `json:"node,omitempty"` // an observed node or process, or "client"; empty if it is neither
	// Addr is the address, such as "10.0.0.2:5432", "udp:10.0.0.2:53" or "unix:/path". For the end that opened the
	// connection it has no port or path: "10.0.0.9" or "unix".
	Addr string `json:"addr,omitempty"`
}

// RequestTotals holds the totals of the requests that have the same port, caller and latency bucket.
type RequestTotals struct {
	Port   string   `json:"port"` // the server's port or socket path: "5432" or "unix:/path"
	Caller Endpoint `json:"caller"`
	// BucketLimitNS is the upper bound of the latency bucket, in ns. Each request took less than this bound and at
	// least a quarter of it. The lowest bucket covers 0 to 250 µs. Unfinished requests are bucketed by their age.
	BucketLimitNS int64 `json:"below_ns"`
	// Stream marks connections that do not alternate between request and reply, as with multiplexing, replication and
	// subscriptions. For such connections, only the times in [StateUnread] and [StateUnsent] are meaningful.
	Stream bool `json:"stream,omitempty"`

	Count      int64         `json:"count"`
	NS         int64         `json:"ns"` // total time of the requests: the sum of Parts
	Max        int64         `json:"max_ns"`
	Overlapped int64         `json:"overlapped,omitempty"` // requests that arrived before the previous one was answered
	HandedOff  int64         `json:"handed_off,omitempty"` // requests read by one thread and answered by another
	Abandoned  int64         `json:"abandoned,omitempty"`  // requests whose connection was closed without a reply
	Parts      []RequestPart `json:"parts"`                // the time in each state, without overlap, the longest first
}

// A RequestState is the activity of a request, or of a thread that the request waits for.
type RequestState string

// States of a request. In the first three states, the request waits for a thread, and [RequestWait.WakerState] is the
// state of that thread.
const (
	// StateUnread means that the request is still in the accept queue or the socket's receive buffer.
	// [RequestWait.WakerState] is the state of the thread that later reads the request.
	StateUnread RequestState = "unread"
	// StateQueued means that the request has been read, but no thread is known to work on it: an event loop has turned
	// to other work, or the request was handed to another thread. [RequestWait.WakerState] is inferred from the thread
	// that continues the request and from the threads that woke that thread, so it is less certain.
	StateQueued RequestState = "queued"
	// StateBlocked means that the request's thread is asleep. [RequestWait.WakerState] is the state of the thread that
	// wakes it, if the waking thread belongs to the same node.
	StateBlocked  RequestState = "blocked"
	StateCPU      RequestState = "cpu"
	StateRunnable RequestState = "runnable"
	StateDisk     RequestState = "disk"
	StatePeer     RequestState = "peer"
	// StateUnsent means that the reply, or a call to a peer, has been written but is still in the socket's send buffer.
	StateUnsent       RequestState = "unsent"
	StateUnattributed RequestState = "unattributed"
)

// Values of [RequestWait.Why] and [RequestWait.WakerWhy], which give details of a [RequestState]. A state can also
// occur without any of these values.
const (
	WhyAccept = "accept" // refines [StateUnread]: the data arrived before the connection was accepted
	// WhyChild refines [StateCPU] if a child process of the request ran, and [StateBlocked] if the request waits for a
	// child process.
	WhyChild     = "child"
	WhyThrottled = "throttled" // refines [StateRunnable]: a CPU quota throttles the thread
	WhySync      = "sync"      // refines [StateDisk]: the thread is in fsync or a similar call

	WhyTimer = "timer" // refines [StateBlocked]: a sleep, or a wait that timed out
	// WhyRequest refines [StateBlocked]: a thread that served another request ended the wait, as with a lock or a pool.
	WhyRequest = "request"
	WhyThread  = "thread"  // refines [StateBlocked]: another thread or process ended the wait
	WhyMessage = "message" // refines [StateBlocked]: a wait for another client's message, as in a long poll
	WhyClient  = "client"  // refines [StateBlocked]: a wait for the same client, as in an open transaction
	WhyMemory  = "memory"  // refines [StateBlocked]: a page fault or a memory stall
	WhyStopped = "stopped" // refines [StateBlocked]: the process is frozen, or stopped by a signal

	WhyConnect = "connect" // refines [StatePeer]: the TCP handshake is in progress
	WhyNoReply = "noreply" // refines [StatePeer]: the call timed out, or has no reply yet
	// WhyRelayed refines [StatePeer]: the peer ended the wait with a message that is not a reply to the request's own
	// call, as happens in replication.
	WhyRelayed = "relayed"

	WhyNagle      = "nagle"      // refines [StateUnsent]: Nagle's algorithm waits for an ACK
	WhyCork       = "cork"       // refines [StateUnsent]: TCP_CORK or MSG_MORE holds the data back
	WhyWindow     = "window"     // refines [StateUnsent]: the receiver does not read, so its window is full
	WhyCongestion = "congestion" // refines [StateUnsent]: the congestion window, pacing or a retransmission
)

// A RequestWait is the state of a request together with the details of that state. It can be compared with == and used
// as a map key.
type RequestWait struct {
	State RequestState `json:"state"`
	// Why gives a detail of State, such as [WhyTimer]. It may be empty.
	Why string `json:"why,omitempty"`
	// WakerState is the state of the thread that the request ultimately waited for, found by following which thread
	// woke which. It is never [StateUnread] or [StateQueued], and is empty if unknown.
	WakerState RequestState `json:"behind,omitempty"`
	// WakerWhy gives a detail of WakerState, as Why does for State.
	WakerWhy string `json:"behind_why,omitempty"`
	// Syscall is the kind of system call in which the first thread of the wake-up chain was blocked: futex, lock (file
	// locks, semaphores), epoll, poll, sleep, child, pipe or socket.
	Syscall   string   `json:"in,omitempty"`
	Peer      Endpoint `json:"peer,omitzero"` // the remote endpoint that the request or the waking thread waited for
	WakerName string   `json:"by,omitempty"`  // name of the waking thread, or of the child process
	// Queue is what makes the requests take turns, if the tracer recognized it: [QueueGIL] or [QueueEventLoop].
	Queue string `json:"queue,omitempty"`
}

// Values of [RequestWait.Queue].
const (
	QueueGIL       = "gil"        // the request's thread waits for CPython's global interpreter lock
	QueueEventLoop = "event_loop" // the request waits for an event loop that is busy with other work
)

// Root returns the state of the thread that the request ultimately waited for: [RequestWait.WakerState] if it is known,
// and the request's own state otherwise.
func (w RequestWait) Root() RequestState { return cmp.Or(w.WakerState, w.State) }

// A RequestPart is the time that requests spent in one state.
type RequestPart struct {
	RequestWait
	NS  int64 `json:"ns"`
	PID int   `json:"pid,omitempty"` // id of a process with the name in [RequestWait.WakerName]
}

// CallTotals holds the totals of a node's outgoing calls to one peer that ended in an interval.
type CallTotals struct {
	Peer   Endpoint `json:"peer"`
	Stream bool     `json:"stream,omitempty"` // see [RequestTotals.Stream]; if set, the times are not round-trip times
	Count  int64    `json:"count"`
	NS     int64    `json:"ns"` // total time from the first write to the arrival of the reply's last part
	Max    int64    `json:"max_ns"`
	Failed int64    `json:"failed,omitempty"` // the calls in Count whose connection was closed without a reply
	// the part of the total time in which data waited in the caller's socket
	UnsentNS int64 `json:"unsent_ns,omitempty"`
	// MatchedAtCallee counts the TCP calls that were matched with a request at the callee. [CallTotals.NetworkNS] is
	// the time that these calls spent outside the callee, excluding [CallTotals.UnsentNS].
	MatchedAtCallee int64 `json:"joined,omitempty"`
	NetworkNS       int64 `json:"network_ns,omitempty"`
	Connects        int64 `json:"connects,omitempty"` // number of TCP handshakes, which Count does not include
	ConnectNS       int64 `json:"connect_ns,omitempty"`
}

// A SlowRequest is one request with its timeline.
type SlowRequest struct {
	Node    string        `json:"node"`
	Port    string        `json:"port"`
	Caller  Endpoint      `json:"caller"` // the caller, including its port
	PID     int           `json:"pid"`    // id of the process that read the request
	Command string        `json:"command"`
	Start   int64         `json:"start_ns"`
	NS      int64         `json:"ns"`
	Steps   []RequestStep `json:"steps"` // the request's states in time order, without gaps
	// Callees holds the requests on other observed nodes that served this request's longest outgoing calls.
	Callees []SlowRequest `json:"callees,omitempty"`
}

// A RequestStep is a period that a [SlowRequest] spent in one state. If a request has many steps, those with the same
// state are merged into the first of them.
type RequestStep struct {
	Start int64 `json:"start_ns"`
	RequestPart
	// Calls is the number of calls that the request made to the peer. It is set only in a merged wait for a peer.
	Calls int `json:"calls,omitempty"`
}
