package run

// NodeOOM records that the OOM killer killed a process of Node. It is not emitted if a fault was meant to kill the
// node. Text describes the kill, and Data is an [OOMData].
const NodeOOM EventType = "node.oom"

// OOMData is the data of a [NodeOOM] event.
type OOMData struct {
	// Limit is the node's own memory limit if the node had reached it. It is 0 if the host or an outer cgroup ran out
	// of memory.
	Limit int64 `json:"limit_bytes"`
	// OuterLimit describes the innermost memory limit of brownout's job, if it has one and Limit is 0.
	OuterLimit string `json:"outer_limit,omitempty"`
}
