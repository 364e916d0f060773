package diagnose

// Names of the meters that a [findingSpec] uses.
const (
	fsyncMeter = "fsync latency"
	lockMeter  = "state lock wait and hold time per batch"
	cpuMeter   = "CPU time per request"
	linkMeter  = "round-trip time to its peers"
)

// A waitSpec is a wait that one [stateMeter] measures at one node, or at every node if node is empty.
type waitSpec struct {
	node, meter     string
	ns, utilization float64
}

func waitAt(node, meter string, ns float64) []waitSpec {
	return []waitSpec{{node, meter, ns, 0}}
}
