package disk

import (
	"slices"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
)

// minNodeOps is the fewest operations of a node that are judged, so that those in flight hardly count.
const minNodeOps = 100

// A nodeFailureSamples value holds the nodes' own operations under a fault that fails or corrupts some of them.
type nodeFailureSamples struct {
	Probe  innerVerdict // the verdict on the probe's operations, which does not refute the fault
	Op     faultfs.Op
	Want   float64
	Effect string
	Nodes  []nodeFailures
}

// nodeFailures counts a node's operations, and those that failed or were corrupted.
type nodeFailures struct {
	Node      string
	Ops, Hits int
}

// judgeNodeFailures reports the nodes' own failure rate if that verifies or refutes the fault, or else the probe's.
// A higher rate does not refute the fault, because operations also fail for other reasons.
func judgeNodeFailures(s nodeFailureSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var found fault.Findings
	var ops, hits int
	for _, n := range s.Nodes {
		ops += n.Ops
		hits += n.Hits
		if s.hasEnough(n) && float64(n.Hits) < halfRateFraction*s.Want*float64(n.Ops) {
			found.Mismatch("%s: only %d of its %d operations affected", n.Node, n.Hits, n.Ops)
		}
	}

	values := s.Probe.copyValues()
	if found.IsEmpty() && !s.matchesRequest() {
		return fault.Reading{Values: values}, s.Probe.Answer, nil
	}

	got := float64(hits) / float64(ops)
	values["n"] = ops
	values["hits"] = hits
	values["percent"] = 100 * got
	values["sigma_percent"] = 100 * fault.ProportionStdErr(s.Want, ops)
	return found.Answer(values, describeRate(got, s.Want, ops, s.Op, "of the target "+s.Effect))
}

// matchesRequest reports whether each node's own operations show the requested rate.
func (s nodeFailureSamples) matchesRequest() bool {
	return len(s.Nodes) > 0 && !slices.ContainsFunc(s.Nodes, func(n nodeFailures) bool {
		return !s.hasEnough(n) || describeRateMismatch(s.Want, n.Hits, n.Ops) != ""
	})
}

// hasEnough reports whether a node has enough operations to distinguish the requested rate from half of it.
func (s nodeFailureSamples) hasEnough(n nodeFailures) bool {
	return n.Ops >= minNodeOps &&
		rateToleranceStdErrs*fault.ProportionStdErr(s.Want, n.Ops) < (1-halfRateFraction)*s.Want
}
