package session

import (
	"slices"

	"brownout/internal/analysis/expect"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// needsSlowFSMetrics reports whether a run needs the disk metrics of the FUSE file system slowfs, although its store
// measures its own fsync latency.
//
// kvserver's fsync latency covers only its WAL, and includes any stall of the process, so a CPU limit would look like a
// slow disk. In a comparison, one run might need slowfs while the other does not, so both always use it.
func (s *session) needsSlowFSMetrics() bool {
	p := s.Plan
	if p.Target.Kind != "kvserver" {
		return false
	}
	return s.Pair != nil || p.Target.Config["log"] == "bolt" || len(p.Target.Resources) > 0 ||
		len(p.Actions) > 0 || slices.ContainsFunc(p.Faults, maySlowProcess) || expectsSlowFSMetric(p)
}

// maySlowProcess reports whether a fault can slow down a node's running process, rather than only its messages.
func maySlowProcess(f plan.Fault) bool {
	switch plan.SubsystemOf(f.Kind) {
	case plan.SubsystemNetwork, plan.SubsystemDNS, plan.SubsystemRequests:
		return false
	default:
		return !plan.OnlyKills(f.Kind, f.Params)
	}
}

// expectsSlowFSMetric reports whether one of the plan's expectations refers to a disk metric that slowfs measures.
func expectsSlowFSMetric(p *plan.Plan) bool {
	for _, e := range p.Expect {
		if parsed, err := expect.Parse(e.Text); err == nil && parsed.Series.Source == run.DiskSource {
			return true
		}
	}
	return false
}
