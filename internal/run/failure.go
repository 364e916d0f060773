package run

// FailureData is the data of a [StoreFailed] event.
type FailureData struct {
	// The embedded interval is the period in which brownout waited for the store. It is zero if Stage is [StageStart],
	// because the run's clock has not started at that stage.
	Span
	Stage Stage        `json:"stage"`
	Nodes []FailedNode `json:"nodes,omitempty"`
	// RequestError is the error of the request that the store did not serve, for [StageReads] and [StageWrites].
	RequestError string `json:"request_error,omitempty"`
	// OnlyNewKeys is set if that request was a write of a key that the store did not hold, and it served the others.
	OnlyNewKeys bool `json:"only_new_keys,omitempty"`
	// UnknownMembers are the nodes whose membership an action may or may not have changed.
	UnknownMembers []string `json:"unknown_members,omitempty"`
	// StillCatchingUp is set if every lagging replica was still applying entries when the wait ended.
	StillCatchingUp bool `json:"advancing,omitempty"`
	// MultipleLeadersSince is the time since which several nodes have claimed to be the leader, or 0 if it is unknown;
	// see [CompetingLeaders].
	MultipleLeadersSince int64 `json:"contested_ns,omitempty"`

	// The remaining fields measure interference that may explain the failure without a defect in the store. Each is a
	// fraction, 0..1, of the period in which brownout waited.

	ForeignCPU float64 `json:"foreign_cpu"` // CPU use of other processes; for [StageStart], it includes the nodes
	// StolenCPU is the CPU steal, and DiskStalled is the time in which the host's disk stalled.
	StolenCPU   float64  `json:"stolen_cpu"`
	DiskStalled float64  `json:"disk_stalled"`
	CPUWait     *float64 `json:"cpu_wait,omitempty"` // run-queue wait of the node that waited longest for a CPU
	// time in which a node was stopped, frozen, throttled or unreachable
	NodeStalled       float64 `json:"stopped"`
	SupervisorStalled float64 `json:"unwatched"`           // time in which brownout itself was stalled
	Throttled         float64 `json:"throttled,omitempty"` // time in which a limit on brownout's own cgroup stalled it
}

// A Stage is a step in the start or the recovery of a store. [FailureData] names the step that the store failed to
// complete.
type Stage string

// Values of [Stage], in the order in which a run reaches them.
const (
	StageStart   Stage = "start"    // all nodes are ready for the first time
	StageReady   Stage = "ready"    // after the run, all nodes are ready and agree on a leader
	StageCatchUp Stage = "catch_up" // all nodes have applied as many entries as the leader
	StageReads   Stage = "reads"    // the store answers a read
	StageWrites  Stage = "writes"   // the store acknowledges a write
)
