package session

import (
	"slices"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/analysis/expect"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/seccomp"
	"brownout/internal/testbed"
)

// configWithDisk returns the cluster's configuration with the disk setup that the run needs.
func (s *session) configWithDisk() cluster.Config {
	cfg, disk := s.config, s.diskConfig()
	cfg.Disk = disk.Disk
	cfg.Passthrough = disk.Passthrough
	cfg.Trap = disk.Trap
	cfg.Block = disk.Block
	cfg.Loop = disk.Loop
	cfg.Keep = disk.Keep
	cfg.WatchFiles = disk.WatchFiles
	return cfg
}

// diskConfig returns the disk setup for the nodes. slowfs, the FUSE file system that injects disk faults, slows a store
// even while it is idle. So the nodes get the host's plain disk, unless the run needs more.
func (s *session) diskConfig() cluster.Disk {
	p := s.Plan.WithComparedFaults()
	if p.Load.IsSteered() {
		return testbed.DiskForAnyFault(p)
	}

	watchesFiles := s.FileOps || p.HasFileTriggers()
	switch isChosen := p.Target.Disk != ""; {
	case p.Target.Disk == plan.DiskPlain:
		return faults.NeedsOnPlain(p.Faults)
	case watchesFiles:
		return faults.Needs(p.Faults).Watched()
	case isChosen || s.needsSlowFS(p):
		return faults.Needs(p.Faults)
	default:
		return faults.NeedsOnPlain(p.Faults)
	}
}

func (s *session) needsSlowFS(p *plan.Plan) bool {
	hasUnknownFaults := s.Keep != nil // A user may add any fault to a cluster that is kept running.
	// Unlike a seccomp filter that delays fsyncs, slowfs can keep them from the host's disk.
	isCheaper := s.Lean && p.HurtsDisks()
	if hasUnknownFaults || isCheaper || expect.UsesSource(p, run.DiskSource) {
		return true
	}

	expectsFsyncs := expect.UsesSource(p, run.DeviceSource)
	if !p.HurtsDisks() {
		return expectsFsyncs && !s.storeTimesFsyncs()
	}

	// A store that times its own fsyncs syncs only with system calls, which seccomp delays at a lower cost.
	isFilterEnough := p.OnlyDelaysFsyncs() && s.storeTimesFsyncs() && seccomp.Probe() == nil
	return expectsFsyncs || !isFilterEnough
}

// storeTimesFsyncs reports whether the metrics of all nodes include their fsync latency. kvserver times only its WAL.
func (s *session) storeTimesFsyncs() bool {
	lacksMetric := func(g cluster.Group) bool {
		_, ok := g.Target.(cluster.Syncing)
		return !ok
	}
	return !slices.ContainsFunc(s.config.Groups, lacksMetric) && s.Plan.Target.Config["log"] != "bolt"
}
