package telemetry

import (
	"brownout/internal/run"
	"brownout/internal/sys/tracepoint"
)

// kernelMetricNames maps each tracepoint counter to its metric in [run.KernelSource].
var kernelMetricNames = map[tracepoint.Counter]string{
	tracepoint.Runs: run.KernelRuns, tracepoint.Runnable: run.KernelRunnable, tracepoint.Throttled: run.KernelThrottled,
	tracepoint.BehindOwn: run.KernelBehindOwn, tracepoint.BehindGroups: run.KernelBehindNodes,
	tracepoint.BehindOthers: run.KernelBehindOthers, tracepoint.BehindIdle: run.KernelBehindIdle,
	tracepoint.Syncs: run.KernelSyncs, tracepoint.Sync: run.KernelSync,
	tracepoint.Reads: run.KernelFileReads, tracepoint.Read: run.KernelFileRead,
	tracepoint.Writes: run.KernelFileWrites, tracepoint.Write: run.KernelFileWrite,
	tracepoint.Files: run.KernelFileOthers, tracepoint.File: run.KernelFileOther,
	tracepoint.Disk: run.KernelDiskBlocked, tracepoint.Locks: run.KernelLockWaits, tracepoint.Lock: run.KernelLock,
	tracepoint.Disks: run.KernelDiskSleeps, tracepoint.Fault: run.KernelFault, tracepoint.Reclaim: run.KernelReclaim,
}

// A Traced identifies the group under which the kernel tracepoints count a node's processes. The zero value has no
// metrics.
type Traced struct {
	Threads *tracepoint.Threads
	Group   int

	addedPids map[int]bool // PIDs that are already in the group
}

// addPids puts the node's new processes into the group.
func (t *Traced) addPids(pids []int) error {
	if t.Threads == nil {
		return nil
	}
	added := make(map[int]bool, len(pids))
	for _, pid := range pids {
		added[pid] = true
		if t.addedPids[pid] {
			continue
		}
		if err := t.Threads.Add(t.Group, pid); err != nil {
			return err
		}
	}
	t.addedPids = added
	return nil
}

func (t *Traced) metrics() map[string]float64 {
	if t.Threads == nil {
		return nil
	}
	totals := t.Threads.Totals(t.Group)
	v := make(map[string]float64, len(kernelMetricNames))
	for counter, name := range kernelMetricNames {
		v[name] = float64(totals[counter])
	}
	return v
}
