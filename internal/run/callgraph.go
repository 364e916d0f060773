package run

// A Method is the technique with which a diagnosis attributed the latency to its causes.
type Method string

// Values of [Method].
const (
	MethodRequestTracing Method = "requests" // the kernel timed each request, from the clients down the call graph
	MethodNodeMetrics    Method = "meters"   // each node's counters and probes, compared with the clients' latency
)

// A CallGraph holds the calls between nodes during the time window of the [Bottleneck], and the latency that each node
// and each link added.
type CallGraph struct {
	Start int64 `json:"start_ns"`
	End   int64 `json:"end_ns"`
	// NoBaseline is set if the run has no baseline period. Every Before field is then 0, and Added is the whole latency
	// instead of the increase.
	NoBaseline bool       `json:"no_baseline,omitempty"`
	Nodes      []CallNode `json:"nodes"` // "client" first, then in order of depth
	Edges      []CallEdge `json:"edges"` // the edges may form cycles
}

// A CallNode is a vertex of a [CallGraph]: "client", a node, an inspected process, or the address and port of a peer
// that was not observed.
type CallNode struct {
	Name  string `json:"name"`
	Depth int    `json:"depth"` // length of the shortest call path from the clients
	// whether the vertex was traced; false for the clients and for a bare address
	Observed bool    `json:"observed"`
	Latency  float64 `json:"latency_ns,omitempty"` // mean latency of the node's requests, its outgoing calls included
	// Before is the value of Latency in the baseline period.
	Before float64 `json:"baseline_ns,omitempty"`
	Added  float64 `json:"added_ns"`        // mean latency that the node itself added to a client's request
	State  State   `json:"state,omitempty"` // the state that contributes most to Added
}

// A CallEdge summarizes the calls from one [CallNode] to another.
type CallEdge struct {
	From    string  `json:"from"`
	To      string  `json:"to"`
	PerS    float64 `json:"calls_per_s"`
	Latency float64 `json:"latency_ns"` // mean time of a call, as the caller saw it
	// Before is the value of Latency in the baseline period.
	Before float64 `json:"baseline_ns,omitempty"`
	Added  float64 `json:"added_ns"` // mean latency that the link itself added to a client's request
	// PerRequest is the mean number of these calls for each request that the caller served. It is 0 for the clients.
	PerRequest       float64 `json:"calls_per_request,omitempty"`
	PerRequestBefore float64 `json:"baseline_calls_per_request,omitempty"`
}
