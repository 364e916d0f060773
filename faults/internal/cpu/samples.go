package cpu

import "time"

// A spinSample is the CPU time that a node's cgroup got while a busy loop ran in it.
type spinSample struct {
	Percent          float64 // the CPU usage of the whole cgroup, in percent of one CPU
	WallTime         time.Duration
	Periods          uint64
	ThrottledPeriods uint64
	CompetitorUsage  time.Duration // the CPU time of the competing processes in the same interval, if requested
	Usage            time.Duration // the CPU time of the cgroup
	StealPercent     float64       // hypervisor steal, in percent of each CPU; no process on this host got that time
}

// A cpuActivity is the change of a cgroup's CPU counters in an interval. If a freezer enforces the quota, the kernel
// counts no throttling. Then Periods counts how often the freezer was polled, and ThrottledPeriods counts the polls
// that found the cgroup frozen.
type cpuActivity struct {
	Elapsed          time.Duration
	Usage            time.Duration
	Periods          uint64
	ThrottledPeriods uint64
	ThrottledTime    time.Duration
}

// percent returns the cgroup's usage in percent of one CPU.
func (a cpuActivity) percent() float64 { return percentOf(a.Usage, a.Elapsed) }

// A SchedWait is the cumulative run-queue wait of a node's threads at one time.
type SchedWait struct {
	When time.Time
	Wait time.Duration
}

// PercentSince returns the wait since an earlier sample, in percent of the elapsed time. The result may be negative if
// a thread has exited.
func (w SchedWait) PercentSince(then SchedWait) float64 {
	return percentOf(w.Wait-then.Wait, w.When.Sub(then.When))
}

func percentOf(used, total time.Duration) float64 {
	return 100 * float64(used) / float64(max(total, 1))
}
