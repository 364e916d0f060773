package cpu

import "time"

// A cpuActivity is the change of a cgroup's CPU counters in an interval.
type cpuActivity struct {
	Elapsed          time.Duration
	Usage            time.Duration
	Periods          uint64
	ThrottledPeriods uint64
	ThrottledTime    time.Duration
}

func (a *cpuActivity) add(more cpuActivity) {
	a.Elapsed += more.Elapsed
	a.Usage += more.Usage
	a.Periods += more.Periods
	a.ThrottledPeriods += more.ThrottledPeriods
	a.ThrottledTime += more.ThrottledTime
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
