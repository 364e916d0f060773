package run

import (
	"cmp"
	"io/fs"
	"iter"
)

// RequestsFile holds a [RequestSample] for each node and interval. It is missing if requests were not traced.
const RequestsFile = "requests.jsonl"

// RequestFrame is the outermost frame of an off-CPU [Stack] whose thread held a request.
const RequestFrame = "[request]"

// Requests returns an iterator over the samples in requests.jsonl, in time order.
func Requests(fsys fs.FS) iter.Seq2[RequestSample, error] {
	return readLines[RequestSample](fsys, RequestsFile)
}

// A RequestSample holds the kernel's measurements of one node's requests in one interval.
//
// A request lasts from the arrival of data on an accepted TCP or Unix socket until the reply's last byte is sent. A
// call is the reverse, on an outgoing TCP, UDP or Unix socket. No payload is read: each round trip is one request.
type RequestSample struct {
	T    int64  `json:"t_ns"`   // end of the interval
	For  int64  `json:"for_ns"` // length of the interval
	Node string `json:"node"`
	// Traced is the part of For in which tracing picked up new requests and calls; each is then followed to its end. It
	// is the same for all nodes, and less than For under heavy load. Counts are not scaled up: to get a rate, divide
	// the sum over several samples by their sum of Traced.
	Traced int64 `json:"traced_ns"`
	Lost   int64 `json:"lost,omitempty"` // requests that could not be followed to their end

	Served []Served `json:"served,omitempty"` // requests that ended in the interval, with their whole time
	// Open holds the requests that were unfinished at T, with only their time within the interval. That time appears
	// again in Served when they end, so do not add the two. A message that needs no reply also looks unfinished.
	Open  []Served `json:"open,omitempty"`
	Calls []Calls  `json:"calls,omitempty"` // all calls, whether or not they belong to a request
	// Slow holds the slowest request of Served and the request with the most CPU time. Streams are excluded.
	Slow []SlowRequest `json:"slow,omitempty"`
	// CPU is the on-CPU time during Traced by thread name, inside and outside requests. It includes short-lived child
	// processes.
	CPU map[string]int64 `json:"cpu_ns,omitempty"`
}

// An Endpoint is the other end of a socket.
type Endpoint struct {
	Node string `json:"node,omitempty"` // an observed node or process, or "client"; empty if it is neither
	// Addr is the address, such as "10.0.0.2:5432", "udp:10.0.0.2:53" or "unix:/path". For the end that opened the
	// connection it has no port or path: "10.0.0.9" or "unix".
	Addr string `json:"addr,omitempty"`
}

// Served sums the requests with the same port, caller and latency bucket.
type Served struct {
	Port   string   `json:"port"` // "5432" or "unix:/path"
	Caller Endpoint `json:"caller"`
	// Below is the upper bound of the latency bucket: each request took less than Below and at least a quarter of it.
	// The lowest bucket, 250 µs, starts at 0. Unfinished requests are bucketed by their age.
	Below int64 `json:"below_ns"`
	// Stream marks connections that do not alternate between request and reply: multiplexing, replication,
	// subscriptions. Only their unread and unsent times are meaningful.
	Stream bool `json:"stream,omitempty"`

	Count      int64         `json:"count"`
	NS         int64         `json:"ns"` // total time of the requests: the sum of Parts
	Max        int64         `json:"max_ns"`
	Overlapped int64         `json:"overlapped,omitempty"` // requests that arrived before the previous one was answered
	HandedOff  int64         `json:"handed_off,omitempty"` // requests read by one thread and answered by another
	Abandoned  int64         `json:"abandoned,omitempty"`  // requests whose connection was closed without a reply
	Parts      []RequestPart `json:"parts"`                // time by state, without overlap, the longest first
}

// A RequestState is the activity of a request, or of a thread that the request waits for.
type RequestState string

// States of a request. In the first three, the request waits for a thread, and [RequestWait.Behind] is the state of
// that thread.
const (
	// StateUnread means that the request is in the accept queue or the socket. Behind is the state of the thread that
	// later reads it.
	StateUnread RequestState = "unread"
	// StateQueued means that the request has been read, but no thread is known to hold it: an event loop has turned to
	// other work, or the request was handed off. Behind is inferred from the thread that continues the request and from
	// that thread's wakers, so it is less certain.
	StateQueued RequestState = "queued"
	// StateBlocked means that the request's thread is asleep. Behind is the state of the thread that wakes it, if that
	// thread belongs to the node.
	StateBlocked  RequestState = "blocked"
	StateCPU      RequestState = "cpu"
	StateRunnable RequestState = "runnable"
	StateDisk     RequestState = "disk"
	StatePeer     RequestState = "peer"
	// StateUnsent means that the reply, or a call to Peer, has been written but is still held in the socket.
	StateUnsent       RequestState = "unsent"
	StateUnattributed RequestState = "unattributed"
)

// Values of [RequestWait.Why] and [RequestWait.BehindWhy], which refine a state. Each comment starts with the state
// that the value refines. Each state also occurs without such a value.
const (
	WhyAccept    = "accept"    // unread: the data arrived before the connection was accepted
	WhyChild     = "child"     // cpu: used by a process that the request started; blocked: waits for a child process
	WhyThrottled = "throttled" // runnable: held by a CPU quota
	WhySync      = "sync"      // disk: fsync and the like

	WhyTimer   = "timer"   // blocked: a sleep, or a wait that timed out
	WhyRequest = "request" // blocked: woken by a thread that served another request, as with a lock or a pool
	WhyThread  = "thread"  // blocked: woken by another thread or process
	WhyMessage = "message" // blocked: until another client, Peer, sent something, as with a long poll
	WhyClient  = "client"  // blocked: the thread waits for its own client, Peer, as in an open transaction
	WhyMemory  = "memory"  // blocked: a page fault or a memory stall
	WhyStopped = "stopped" // blocked: frozen, or stopped by a signal

	WhyConnect = "connect" // peer: the TCP handshake
	WhyNoReply = "noreply" // peer: the call timed out, or has no reply yet
	// peer: ended by a message from Peer that is not a reply to the request's own call, as in replication
	WhyRelayed = "relayed"

	WhyNagle      = "nagle"      // unsent: Nagle's algorithm waits for an ACK
	WhyCork       = "cork"       // unsent: TCP_CORK or MSG_MORE
	WhyWindow     = "window"     // unsent: the receiver does not read
	WhyCongestion = "congestion" // unsent: congestion window, pacing or retransmission
)

// A RequestWait is the state of a request with its details. It can be compared with == and used as a map key.
type RequestWait struct {
	State RequestState `json:"state"`
	Why   string       `json:"why,omitempty"`
	// Behind is the state, during the wait, of the thread at the end of the chain of wakers. It is never unread or
	// queued, and is empty if unknown.
	Behind    RequestState `json:"behind,omitempty"`
	BehindWhy string       `json:"behind_why,omitempty"`
	// In is the kind of system call of the first blocked thread in the chain: futex, lock (file locks, semaphores),
	// epoll, poll, sleep, child, pipe or socket.
	In   string   `json:"in,omitempty"`
	Peer Endpoint `json:"peer,omitzero"` // the remote endpoint that State or Behind refers to
	By   string   `json:"by,omitempty"`  // name of the waking thread, or of the child process
}

// Root returns the state at the end of the chain of wakers: Behind if it is known, and State otherwise.
func (w RequestWait) Root() RequestState { return cmp.Or(w.Behind, w.State) }

// A RequestPart is the time that requests spent in one state.
type RequestPart struct {
	RequestWait
	NS  int64 `json:"ns"`
	PID int   `json:"pid,omitempty"` // id of a process with the name in By
}

// Calls sums a node's calls to one peer that ended in an interval.
type Calls struct {
	Peer   Endpoint `json:"peer"`
	Stream bool     `json:"stream,omitempty"` // as in [Served]; the times are then not round-trip times
	Count  int64    `json:"count"`
	NS     int64    `json:"ns"` // total time from the first write to the arrival of the reply's last part
	Max    int64    `json:"max_ns"`
	Failed int64    `json:"failed,omitempty"`    // calls among Count that were closed without a reply
	Unsent int64    `json:"unsent_ns,omitempty"` // the part of NS in which data was held in the caller's socket
	// Joined counts the TCP calls that were matched with a request at the callee. Network is the time that those calls
	// spent outside the callee, excluding Unsent.
	Joined    int64 `json:"joined,omitempty"`
	Network   int64 `json:"network_ns,omitempty"`
	Connects  int64 `json:"connects,omitempty"` // TCP handshakes, which are not in Count
	ConnectNS int64 `json:"connect_ns,omitempty"`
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
	Steps   []RequestStep `json:"steps"` // in order and without gaps
	// the requests on observed nodes that served this request's longest calls
	Callees []SlowRequest `json:"callees,omitempty"`
}

// A RequestStep is a period that a [SlowRequest] spent in one state. If a request has many steps, those with the same
// state are merged into the first of them.
type RequestStep struct {
	Start int64 `json:"start_ns"`
	RequestPart
}
