package diagnose

import (
	"brownout/internal/run"
)

// risenSuspect returns a likely suspect on n1 whose measurement rose by the given factor.
func risenSuspect(culprit string, growth float64) run.Suspect {
	return run.Suspect{
		Culprit: culprit, Node: "n1", Confidence: confidenceLikely, Share: new(0.25), Evidence: []string{"it rose"},
		Signals: []run.Signal{{Before: 1, Now: growth}},
	}
}

// States of a host whose nodes use half a CPU. On the crowded host, their work takes four times as long.
var (
	idleHostState    = hostState{latencyMS: 2, nodeCPUs: 0.5, probeMS: 1}
	busyHostState    = hostState{latencyMS: 2, others: 1, nodeCPUs: 0.5, probeMS: 1}
	crowdedHostState = hostState{latencyMS: 5, others: 1, nodeCPUs: 0.5, runQueueWait: 1.5}
)

func (h hostState) withLatency(ms float64) hostState {
	h.latencyMS = ms
	return h
}
