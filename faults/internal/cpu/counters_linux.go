package cpu

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

// counterInterval is the time between two readings of a cgroup's counters. It equals the default period of a quota, so
// that the readings span whole periods.
const counterInterval = 100 * time.Millisecond

// cpuCounters are a cgroup's CPU counters at one time.
type cpuCounters struct {
	when             time.Time
	usage            time.Duration
	periods          uint64
	throttledPeriods uint64
	throttledTime    time.Duration
}

func readCPUCounters(n *cluster.Node) (cpuCounters, error) {
	st, err := n.Group().CPUStat()
	if err == nil && !st.Has.CPU {
		err = fmt.Errorf("%s: its cgroup has no CPU accounting", n.Name())
	}
	return cpuCounters{time.Now(), st.Usage, st.Periods, st.Throttled, st.ThrottledTime}, err
}

func (c cpuCounters) since(then cpuCounters) cpuActivity {
	return cpuActivity{
		Elapsed:          c.when.Sub(then.when),
		Usage:            c.usage - then.usage,
		Periods:          c.periods - then.periods,
		ThrottledPeriods: c.throttledPeriods - then.throttledPeriods,
		ThrottledTime:    c.throttledTime - then.throttledTime,
	}
}

// watchActivity returns a node's CPU activity during the next length of time, or until ctx ends.
func watchActivity(ctx context.Context, n *cluster.Node, length time.Duration) (cpuActivity, error) {
	before, err := readCPUCounters(n)
	if err != nil {
		return cpuActivity{}, err
	}
	clock.Sleep(ctx, length)
	after, err := readCPUCounters(n)
	return after.since(before), err
}

// sampleNodes samples all nodes concurrently, and returns their samples in order.
func sampleNodes[S any](nodes []*cluster.Node, sample func(int, *cluster.Node) (S, error)) ([]S, error) {
	samples := make([]S, len(nodes))
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() { samples[i], errs[i] = sample(i, n) })
	}
	wg.Wait()
	return samples, cmp.Or(errs...)
}

// limitToHalfOfDeadline returns d, or half of the time until ctx's deadline if that is shorter.
func limitToHalfOfDeadline(ctx context.Context, d time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(d, time.Until(deadline)/2)
	}
	return d
}

// ReadSchedWait returns the total time that a node's processes have waited on a run queue so far.
func ReadSchedWait(n *cluster.Node) (SchedWait, error) {
	pids, err := n.Pids()
	w := SchedWait{When: time.Now()}
	for _, pid := range pids {
		s, err := proc.ReadSchedStats(pid)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return w, err
		}
		w.Wait += s.Wait
	}
	return w, err
}

// readStealTime returns the cumulative steal time of the CPUs, accurate to one timer tick.
func readStealTime(cpus []int) (sum time.Duration) {
	h, err := proc.ReadHost()
	if err != nil {
		return 0
	}
	for _, i := range cpus {
		sum += h.PerCPU[i].Steal
	}
	return sum
}

// A usageWindow measures a cgroup's CPU usage in consecutive intervals, across the calls of a meter's Undone.
type usageWindow struct {
	group          *cgroup.Group
	from, lastCall time.Time
	usageAtStart   time.Duration
	violation      string // the verdict on the previous interval
}

// check passes each completed interval of at least length to describeViolation, and returns its latest result.
func (w *usageWindow) check(g *cgroup.Group, length time.Duration, describeViolation func(cpuActivity) string) string {
	used, err := g.CPUUsage()
	if err != nil {
		return ""
	}

	now := time.Now()
	wasInactive := g != w.group || now.Sub(w.lastCall) > fault.MaxWatchGap
	if wasInactive {
		*w = usageWindow{group: g, from: now, usageAtStart: used}
	} else if elapsed := now.Sub(w.from); elapsed >= length {
		violation := describeViolation(cpuActivity{Elapsed: elapsed, Usage: used - w.usageAtStart})
		*w = usageWindow{group: g, from: now, usageAtStart: used, violation: violation}
	}
	w.lastCall = now
	return w.violation
}
