package run

// An Account is the latency breakdown of one time window: how a request's time was spent, what each node's threads did,
// and the state of each link. An Account is computed without comparing the window with a baseline.
type Account struct {
	Window Window `json:"window"`
	Start  int64  `json:"start_ns"`
	End    int64  `json:"end_ns"`

	// Of is the kind of request that Parts describes: "reads", "writes" or "requests". Of, Latency, Offered and Served
	// describe the clients' view, and are empty if there is no client history.
	Of string `json:"of,omitempty"`
	// Latency is the mean latency of that kind of request, from the scheduled send time to the response.
	Latency float64 `json:"latency_ns,omitempty"`
	// Offered is the rate at which requests were scheduled.
	Offered float64 `json:"offered_per_s,omitempty"`
	Served  float64 `json:"served_per_s,omitempty"` // rate of successful responses, counted at the time of the response

	Source string `json:"source,omitempty"` // source of Parts: [FromSockets], [FromTraceRecords] or [FromKernel]
	// the shares of a request's time, largest first; they sum to Latency, if Latency is known
	Parts []Part `json:"parts,omitempty"`

	// SlowParts is the latency breakdown of only the slow requests: the requests that took at least SlowFrom at the
	// node that the clients call. It is set only if Source is [FromSockets].
	SlowParts []Part `json:"slow_parts,omitempty"`
	// SlowFrom is the latency, in ns, from which a request counts as slow.
	SlowFrom  float64 `json:"slow_from_ns,omitempty"`
	SlowShare float64 `json:"slow_share,omitempty"` // the requests in SlowParts as a fraction of all requests

	Nodes []NodeAccount `json:"nodes"`
	Links []LinkAccount `json:"links,omitempty"`
}

// A Window identifies the part of a run that an [Account] or a [Bottleneck] describes.
type Window string

// Values of [Window].
const (
	WholeRun       Window = "run"      // all observed time; used if the run had no slowdown or no baseline
	BaselineWindow Window = "baseline" // the period with which a slowdown is compared
	SlowdownWindow Window = "slowdown" // the period of a slowdown; see [SlowTime]
)

// Values of [Account.Source], which states how the latency breakdown was obtained.
const (
	FromSockets      = "sockets" // measured: the kernel timed each request
	FromTraceRecords = "stages"  // measured: taken from the target's trace records
	FromKernel       = "kernel"  // estimated from kernel counters, socket statistics and probes
)

// A State is an activity or a wait on which a request or a thread spends time.
type State string

// Values of [State].
const (
	OnCPU           State = "on_cpu"
	Runnable        State = "runnable"  // waiting for a CPU that another task holds
	Throttled       State = "throttled" // waiting for the next period of a CPU quota
	InDisk          State = "disk"      // in fsync and other file system calls
	InGC            State = "gc"
	InCodec         State = "serialization"
	OnLocks         State = "locks"
	OnMemory        State = "memory"  // in reclaim and major page faults
	NotRunning      State = "stopped" // stopped or frozen
	Exited          State = "down"
	OnLink          State = "network"     // requests only: delay, queueing and retransmission on a link
	OnDownstream    State = "downstream"  // requests only: waiting for a downstream dependency
	Queued          State = "queue"       // requests only: waiting for a free client or, at a node, for a free worker
	AsleepInProgram State = "blocked"     // requests only: asleep in the program, on a timer or for another thread
	Unexplained     State = "unexplained" // time that no other state accounts for; reports label it "unattributed"
)

// States lists all states in the order of a stacked chart.
var States = []State{
	OnCPU, InCodec, InGC, Runnable, Throttled, InDisk, OnLocks, OnMemory, NotRunning, Exited, OnLink, OnDownstream,
	AsleepInProgram, Queued, Unexplained,
}

// A Part is one component of a latency breakdown: the mean time that a request spends in one [State]. Time in a queue
// is attributed to the cause of the queueing, such as a slow disk, if there is such a cause.
type Part struct {
	State State   `json:"state"`
	Node  string  `json:"node,omitempty"`
	Peer  string  `json:"peer,omitempty"` // the other end of a link: a node or "client"
	NS    float64 `json:"ns"`
	Share float64 `json:"share"` // fraction of the latency, 0..1
}

// A Row is the mean time that a slowdown added to one kind of request, in one state and at one node or link. Its share
// is a fraction of the time that was added to requests of all kinds.
type Row struct {
	Part
	Of      string `json:"of"`                // the kind of request: "reads", "writes" or "requests"
	InTail  bool   `json:"in_tail,omitempty"` // most of the time falls on a minority of much slower requests
	Culprit string `json:"culprit,omitempty"` // the cause as which the row is reported; "" if it is none
	Queueing
}

// A NodeAccount is the breakdown of the thread time of one node or process.
type NodeAccount struct {
	Node string `json:"node"`
	Role string `json:"role,omitempty"`
	// Time is in thread-seconds per second, so it can exceed 1. Idle time is left out. A state that is missing was not
	// measured.
	Time map[State]float64 `json:"time"`
	// Saturated lists the node's resources that are at their limit, by their names in [Culprits].
	Saturated []string `json:"saturated,omitempty"`
}

// A LinkAccount is the state of the link between two nodes, or between a node and "client".
type LinkAccount struct {
	Node  string  `json:"node"`
	Peer  string  `json:"peer"`
	Delay float64 `json:"rtt_ns"`   // round-trip time without queueing
	Queue float64 `json:"queue_ns"` // mean round-trip time in excess of Delay
	Loss  float64 `json:"loss"`     // fraction of packets that were lost or retransmitted, 0..1
}

// A Bottleneck is the first cause of the run's worst slowdown or, without a slowdown, a resource that is slow or
// saturated throughout. A healthy server has none, and Culprit is then [CulpritUnknown].
type Bottleneck struct {
	Culprit  string   `json:"culprit"` // the root cause: one of [Culprits], or [CulpritUnknown]
	Node     string   `json:"node"`
	Role     string   `json:"role"`
	Peer     string   `json:"peer,omitempty"`   // the other end of the link, if the cause is a single link
	Shared   bool     `json:"shared,omitempty"` // the cause affects all nodes; Node is the node that clients wait for
	Share    float64  `json:"share"`            // fraction of a request's time, 0..1
	Evidence []string `json:"evidence"`
	Text     string   `json:"text"`             // one-sentence summary
	Remedy   string   `json:"remedy,omitempty"` // the usual mitigation for the root cause; see [RemedyFor]
	// Command is a shell command that shows the same cause on a production host.
	Command string `json:"command,omitempty"`
	// Nodes lists all followers that have the cause at the same time, if there are several. Node is one of them.
	Nodes []string `json:"nodes,omitempty"`

	Window Window `json:"window"`
	Start  int64  `json:"start_ns"`
	End    int64  `json:"end_ns"`
	// NoBaseline is set if the run has no faster period with which the window could be compared.
	NoBaseline bool `json:"no_baseline,omitempty"`
}
