package telemetry

import (
	"brownout/internal/run"
	"brownout/internal/sys/tracepoint"
)

// kernelMetricNames maps each tracepoint counter to its metric in [run.KernelSource].
var kernelMetricNames = map[tracepoint.Counter]string{
	tracepoint.NumRuns: run.KernelTimesScheduled, tracepoint.RunnableTime: run.KernelRunQueueWait,
	tracepoint.ThrottledTime:         run.KernelThrottledTime,
	tracepoint.WaitBehindOwnGroup:    run.KernelWaitBehindOwnThreads,
	tracepoint.WaitBehindOtherGroups: run.KernelWaitBehindOtherNodes,
	tracepoint.WaitBehindExternal:    run.KernelWaitBehindOtherTasks, tracepoint.WaitOnIdleCPU: run.KernelWaitOnIdleCPU,
	tracepoint.NumSyncs: run.KernelFsyncCount, tracepoint.SyncTime: run.KernelFsyncTime,
	tracepoint.NumReads: run.KernelFileReadCount, tracepoint.ReadTime: run.KernelFileReadTime,
	tracepoint.NumWrites: run.KernelFileWriteCount, tracepoint.WriteTime: run.KernelFileWriteTime,
	tracepoint.NumFileCalls: run.KernelOtherFileCallCount, tracepoint.FileCallTime: run.KernelOtherFileCallTime,
	tracepoint.DiskWaitTime: run.KernelDiskSleepTime, tracepoint.NumLockWaits: run.KernelLockWaitCount,
	tracepoint.LockWaitTime: run.KernelLockWaitTime,
	tracepoint.NumDiskWaits: run.KernelDiskSleepCount, tracepoint.PageFaultTime: run.KernelPageFaultTime,
	tracepoint.ReclaimTime: run.KernelReclaimTime,
}

// A TracepointGroup identifies the group under which the kernel tracepoints count a node's processes. The zero value
// has no metrics.
type TracepointGroup struct {
	Threads *tracepoint.ThreadTracer
	Group   int

	addedPids map[int]bool // PIDs that are already in the group
}

// addPids puts the node's new processes into the group.
func (t *TracepointGroup) addPids(pids []int) error {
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

func (t *TracepointGroup) metrics() map[string]float64 {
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

// tracedFsyncs returns the metrics of [run.DeviceSource] for a node whose fsyncs only the kernel times.
func (p *processPoller) tracedFsyncs() map[string]float64 {
	if p.kernel == nil {
		return nil
	}
	return map[string]float64{
		run.DeviceFsyncCount: p.kernel[run.KernelFsyncCount], run.DeviceFsyncTime: p.kernel[run.KernelFsyncTime],
	}
}
