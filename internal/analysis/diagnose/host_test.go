package diagnose

// A hostState describes a host of two CPUs whose nodes serve 100 requests a second.
type hostState struct {
	latencyMS, others, stolen, nodeCPUs, runQueueWait float64
	probeMS, writeRate, allowedCPUs                   float64
}
