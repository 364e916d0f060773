package telemetry

import (
	"context"
	"os"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/proc"
)

// OwnProcesses lists the processes of a run.
type OwnProcesses struct {
	// Serving holds the processes that requests pass through, with the keys of [run.HostCPUInterval.Threads].
	Serving map[string][]int
	// All holds every process whose writes are the run's own. It may have duplicates.
	All []int
}

// A contentionReading is a snapshot of the counters that show how a run competed for the CPUs and the disk. It keeps
// each thread and process apart, because a sum would fall when one exits.
type contentionReading struct {
	threads   map[string]map[int]proc.SchedStat // by key of [OwnProcesses.Serving], then by thread ID
	ownBytes  map[int]uint64                    // by process ID
	hostBytes uint64
}

// readContention reads the counters. It skips the threads and processes that have exited.
func readContention(own OwnProcesses) contentionReading {
	r := contentionReading{threads: map[string]map[int]proc.SchedStat{}, ownBytes: map[int]uint64{}}
	for name, pids := range own.Serving {
		r.threads[name] = readThreads(pids)
	}

	for _, pid := range own.All {
		if io, err := proc.ReadIO(pid); err == nil {
			// The kernel counts a whole folio, of up to 2 MiB, for each small write.
			r.ownBytes[pid] = min(io.WriteBytes, io.WChar+io.SyscW*uint64(os.Getpagesize()))
		}
	}
	if vm, err := proc.ReadVMStat(); err == nil {
		r.hostBytes = vm.WrittenKiB << 10
	}
	return r
}

func readThreads(pids []int) map[int]proc.SchedStat {
	threads := map[int]proc.SchedStat{}
	for _, pid := range pids {
		tids, _ := proc.Threads(pid)
		for _, tid := range tids {
			if stat, err := proc.ReadThreadSchedStat(pid, tid); err == nil {
				threads[tid] = stat
			}
		}
	}
	return threads
}

// threadTimesSince returns the scheduling times since an earlier reading. It is empty if the kernel has none.
func (r contentionReading) threadTimesSince(earlier contentionReading) map[string]run.ThreadTimes {
	times := map[string]run.ThreadTimes{}
	for name, threads := range r.threads {
		var sum run.ThreadTimes
		for tid, now := range threads {
			before := earlier.threads[name][tid]
			sum.Run += int64(max(now.Run-before.Run, 0))
			sum.Wait += int64(max(now.Wait-before.Wait, 0))
		}
		if sum != (run.ThreadTimes{}) {
			times[name] = sum
		}
	}
	return times
}

// diskUseSince returns the writes since an earlier reading, together with the probe's fsyncs in that time.
func (r contentionReading) diskUseSince(earlier contentionReading, fsyncs *fsyncTally) *run.DiskUse {
	use := &run.DiskUse{
		HostBytes: max(int64(r.hostBytes-earlier.hostBytes), 0),
		FsyncMin:  int64(fsyncs.fastest),
		FsyncMean: int64(fsyncs.total) / max(fsyncs.latencies.N(), 1),
		FsyncMax:  fsyncs.latencies.Max(),
	}
	for pid, now := range r.ownBytes {
		use.OwnBytes += max(int64(now-earlier.ownBytes[pid]), 0)
	}
	return use
}

const (
	maxWritebackWait      = 2 * time.Second
	writebackPollInterval = 50 * time.Millisecond
	maxIdleWritebackBytes = 4 << 20 // a disk writes this much within milliseconds
)

// AwaitWriteback waits briefly until the kernel has finished writing back cached data, such as the output of a build.
// Those writes would delay the fsyncs of a baseline.
func AwaitWriteback(ctx context.Context) { awaitWriteback(ctx, proc.ReadVMStat) }

func awaitWriteback(ctx context.Context, read func() (proc.VMStat, error)) {
	ctx, cancel := context.WithTimeout(ctx, maxWritebackWait)
	defer cancel()
	for {
		vm, err := read()
		if err != nil || vm.WritebackPages*uint64(os.Getpagesize()) <= maxIdleWritebackBytes {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(writebackPollInterval):
		}
	}
}
