package run

// FailureData is the data of a [StoreFailed] event.
type FailureData struct {
	// The embedded interval is the period in which brownout waited for the store. It is zero for [AtStart], because the
	// run's clock has not started then.
	Still
	Stage Stage        `json:"stage"`
	Nodes []FailedNode `json:"nodes,omitempty"`
	// RequestError is the error of the request that the store did not serve, for [AtReads] and [AtWrites].
	RequestError string `json:"request_error,omitempty"`
	// Advancing is set if every lagging replica was still applying entries when the wait ended.
	Advancing bool `json:"advancing,omitempty"`
	// Contested is the time since which several nodes have claimed to be the leader, or 0 if it is unknown; see
	// [Rivals].
	Contested int64 `json:"contested_ns,omitempty"`

	// The remaining fields measure other possible explanations of the failure, each as a fraction of the wait.

	ForeignCPU  float64  `json:"foreign_cpu"` // CPU use of other processes; at the first start, the nodes' too
	StolenCPU   float64  `json:"stolen_cpu"`
	DiskStalled float64  `json:"disk_stalled"`
	CPUWait     *float64 `json:"cpu_wait,omitempty"`  // run-queue wait of the node that waited longest
	Stopped     float64  `json:"stopped"`             // a node was stopped, frozen, throttled or unreachable
	Unwatched   float64  `json:"unwatched"`           // brownout itself was stalled
	Throttled   float64  `json:"throttled,omitempty"` // an outer CPU quota stalled brownout
}

// A Stage is the step that a store did not complete.
type Stage string

// Values of [Stage], in the order in which a run reaches them.
const (
	AtStart   Stage = "start"    // all nodes are ready for the first time
	AtReady   Stage = "ready"    // after the run, all nodes are ready and agree on a leader
	AtCatchUp Stage = "catch_up" // all nodes have applied as many entries as the leader
	AtReads   Stage = "reads"    // the store answers a read
	AtWrites  Stage = "writes"   // the store acknowledges a write
)
