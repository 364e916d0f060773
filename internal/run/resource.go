package run

// ResourceMeasured is the event of a probe's verdict on a [Resource]: Kind = its name, Nodes, Provider, Requested,
// Measured, Bit, Text = why. A later event for the same Kind and Nodes replaces an earlier one.
const ResourceMeasured EventType = "resource.measured"

// ResourceNotSeen is the reason of a run in which a [Resource] was not verified.
const ResourceNotSeen Reason = "resource_not_seen"

// A Resource is a limit or a delay of the baseline, from target.resources or network.delays, with its verification.
type Resource struct {
	Name      string         `json:"name"`  // cpu, memory, files, disk.latency, disk.iops, disk.bandwidth, network.delay
	Nodes     []string       `json:"nodes"` // for links: "n1>n2"
	Requested map[string]any `json:"requested"`
	Measured  map[string]any `json:"measured"`
	Verified  Bit            `json:"verified"`
	Why       string         `json:"why,omitempty"`
}
