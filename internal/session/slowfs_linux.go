package session

import (
	"slices"

	"brownout/internal/analysis/expect"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/seccomp"
)

// faultsNeedSlowFS reports whether the run's disk faults need slowfs, given a store that measures its own fsync
// latency. Such a store syncs only with system calls, which seccomp delays at a lower cost.
func (s *session) faultsNeedSlowFS() bool {
	p := s.Plan
	if !p.OnlyDelaysFsyncs() {
		return p.HurtsDisks()
	}

	// A search is cheaper on slowfs, and both runs of a comparison must have the same disk.
	inCampaign := s.Lean || s.Pair != nil
	return inCampaign || expectsMetricOf(p, run.DiskSource, run.DeviceSource) || seccomp.Probe() != nil
}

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
		len(p.Actions) > 0 || slices.ContainsFunc(p.Faults, maySlowProcess) || expectsMetricOf(p, run.DiskSource)
}

// maySlowProcess reports whether a fault can slow down a node's running process, rather than only its messages or
// its disk.
func maySlowProcess(f plan.Fault) bool {
	switch plan.SubsystemOf(f.Kind) {
	case plan.SubsystemNetwork, plan.SubsystemDNS, plan.SubsystemRequests, plan.SubsystemDisk:
		return false
	default:
		return !plan.OnlyKills(f.Kind, f.Params)
	}
}

// expectsMetricOf reports whether one of the plan's expectations refers to a metric of these telemetry sources.
func expectsMetricOf(p *plan.Plan, sources ...string) bool {
	for _, e := range p.Expect {
		if parsed, err := expect.Parse(e.Text); err == nil && slices.Contains(sources, parsed.Series.Source) {
			return true
		}
	}
	return false
}
