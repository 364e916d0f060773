package run

// FailureData is the data of a [StoreFailed] event.
type FailureData struct {
	Still              // when brownout waited for the store; zero for [AtStart], which has no clock yet
	Stage Stage        `json:"stage"`
	Nodes []FailedNode `json:"nodes,omitempty"`
	// RequestError is the error of the request that the store did not serve, for [AtReads] and [AtWrites].
	RequestError string `json:"request_error,omitempty"`
	// Advancing means that every replica that was behind still applied entries when the wait ended.
	Advancing bool `json:"advancing,omitempty"`
	// Contested is since when the nodes have claimed one leadership, if that is known; see [Rivals].
	Contested int64 `json:"contested_ns,omitempty"`

	// What else could explain it, each as a share of the wait.

	ForeignCPU  float64  `json:"foreign_cpu"` // at the first start, this includes the nodes' own CPU time
	StolenCPU   float64  `json:"stolen_cpu"`
	DiskStalled float64  `json:"disk_stalled"`
	CPUWait     *float64 `json:"cpu_wait,omitempty"`  // run-queue wait of the node that waited longest
	Stopped     float64  `json:"stopped"`             // a node was stopped, frozen, throttled or cut off
	Unwatched   float64  `json:"unwatched"`           // brownout itself was stalled
	Throttled   float64  `json:"throttled,omitempty"` // an outer CPU quota stalled brownout
}

// A Stage is the step that a store did not complete.
type Stage string

// Stages, in their order.
const (
	AtStart   Stage = "start"    // all nodes are ready for the first time
	AtReady   Stage = "ready"    // after the run, all nodes are ready and agree on a leader
	AtCatchUp Stage = "catch_up" // all have applied as much as the leader
	AtReads   Stage = "reads"    // the store answers a read
	AtWrites  Stage = "writes"   // the store acknowledges a write
)
