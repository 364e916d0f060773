package run

// NodeOOM is the event of an OOM kill of any process of a node, unless a fault was to end the node: Node, Text,
// Data: [OOMData].
const NodeOOM EventType = "node.oom"

// OOMData is the data of a [NodeOOM] event.
type OOMData struct {
	// Limit is the node's own memory limit if the node had reached it. It is 0 if the host or an outer cgroup ran out.
	Limit int64 `json:"limit_bytes"`
}
