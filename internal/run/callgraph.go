package run

// A Method is the technique with which a diagnosis attributed the latency to its causes.
type Method string

// Values of [Method].
const (
	ByRequests Method = "requests" // the kernel timed each request, from the clients down the call graph
	ByMeters   Method = "meters"   // each node's counters and probes, compared with the clients' latency
)

// A CallGraph holds the calls between nodes in the bottleneck's window, and the latency that each node and link added.
type CallGraph struct {
	Start int64 `json:"start_ns"`
	End   int64 `json:"end_ns"`
	// without a baseline, every Before is 0 and Added is the whole time
	NoBaseline bool       `json:"no_baseline,omitempty"`
	Nodes      []CallNode `json:"nodes"` // "client" first, then in order of depth
	Edges      []CallEdge `json:"edges"` // the edges may form cycles
}

// A CallNode is a vertex of a [CallGraph]: "client", a node, an inspected process, or the address and port of a peer
// that was not observed.
type CallNode struct {
	Name     string  `json:"name"`
	Depth    int     `json:"depth"`                // length of the shortest call path from the clients
	Observed bool    `json:"observed"`             // false for the clients and for an address
	Latency  float64 `json:"latency_ns,omitempty"` // mean latency of the node's requests, its outgoing calls included
	Before   float64 `json:"baseline_ns,omitempty"`
	Added    float64 `json:"added_ns"`        // mean latency that the node itself added to a client's request
	State    State   `json:"state,omitempty"` // the state with the largest part of Added
}

// A CallEdge summarizes the calls from one [CallNode] to another.
type CallEdge struct {
	From    string  `json:"from"`
	To      string  `json:"to"`
	PerS    float64 `json:"calls_per_s"`
	Latency float64 `json:"latency_ns"` // mean time of a call, as the caller saw it
	Before  float64 `json:"baseline_ns,omitempty"`
	Added   float64 `json:"added_ns"` // mean latency that the link itself added to a client's request
}
