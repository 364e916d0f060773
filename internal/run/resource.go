package run

// ResourceMeasured records whether a probe verified a [Resource]. Kind is the resource's name, and Text explains the
// outcome. It also sets Nodes, Provider, Requested, Measured and Bit. A later event for the same Kind and Nodes
// replaces an earlier one.
const ResourceMeasured EventType = "resource.measured"

// ResourceUnverified is the [Reason] for a run in which a [Resource] was not verified.
const ResourceUnverified Reason = "resource_not_seen"

// A Resource is a resource limit or a link delay that is in place for the whole run, baseline included, together with
// the result of its verification. It comes from the scenario's target.resources or network.delays.
type Resource struct {
	Name      string         `json:"name"`  // cpu, memory, files, disk.latency, disk.iops, disk.bandwidth, network.delay
	Nodes     []string       `json:"nodes"` // node names; a link is written as "n1>n2"
	Requested map[string]any `json:"requested"`
	Measured  map[string]any `json:"measured"`
	Verified  Bit            `json:"verified"`
	Why       string         `json:"why,omitempty"`
	Brief     string         `json:"brief,omitempty"` // the main measurement, if Why has more
}
