package interference

import (
	"fmt"
	"slices"
	"time"

	"brownout/internal/run"
)

const (
	// timeSlice is how long a scheduler lets one thread run while another waits: a tick at 250 Hz.
	timeSlice = float64(4 * time.Millisecond)
	// maxSlicesPerRequest is how many time slices of others the slowest request waits for, while the loss is small.
	maxSlicesPerRequest = 6
	// sharedCoreLoss is the share of its speed that a thread loses to a busy hyperthread of the same core.
	sharedCoreLoss = 0.4
	// maxBurst is the longest wait that an interval can hide. A longer one is also recorded as a stall of brownout.
	maxBurst = float64(500 * time.Millisecond)
	// waitPerForeignCPU estimates the share of lost time from the CPU share of other programs, if the threads' waits
	// were not recorded. It is below 1, because those programs also use the time that the run does not need.
	waitPerForeignCPU = 2.0 / 3
)

// intervals returns the phase's short intervals. The oldest runs measured only the phase as a whole.
func (p Phase) intervals() []run.HostCPUInterval {
	if p.CPUIntervals != nil || p.Length() <= 0 {
		return p.CPUIntervals
	}
	return []run.HostCPUInterval{{Span: p.Span, ForeignCPU: orZero(p.ForeignCPU), StolenCPU: orZero(p.StolenCPU)}}
}

// cpuLosses returns the CPU time that other programs, the hypervisor and a quota on brownout withheld.
func (r Recorded) cpuLosses() []Loss {
	var others, steal, quota []Loss
	for _, p := range r.Phases {
		for _, in := range p.intervals() {
			threads := r.threadsOnRequestPath(in)
			others = append(others, Loss{
				Span: in.Span, Source: OtherPrograms, Cost: costOfCPUWaits(in, threads, shareBehindOthers(in, threads)),
				What: describeOtherPrograms(in.ForeignCPU), Measured: in.ForeignCPU,
			})
			steal = append(steal, Loss{
				Span: in.Span, Source: Steal, Cost: costOfCPUWaits(in, threads, stolenShare(in)),
				What: describeSteal(in.StolenCPU), Measured: in.StolenCPU,
			})
			if in.Throttled > minThrottledShare {
				quota = append(quota, quotaLoss(in))
			}
		}
	}
	addBursts(others)
	addBursts(steal)

	return append(r.significant(slices.Concat(others, steal)), quota...)
}

// significant returns the CPU losses whose source was clearly at work, and the smaller ones that a queue added up.
func (r Recorded) significant(losses []Loss) (kept []Loss) {
	queues := New(nil, r.Requests).queues
	for _, l := range losses {
		switch {
		case IsMeasurable(min(l.Share, l.Measured)) || Distorts(l.Measured):
			kept = append(kept, l)
		case l.Share > 0 && r.Requests.MayQueue && queues().saturationAround(l.Span) != notSaturated:
			share := min(l.Share, minShare) // the threads spent any longer waits behind the run's own work
			l.Cost = Cost{Share: share, Work: l.Work, Slowest: min(l.Slowest, share*float64(l.Length()))}
			l.What = "the store was near saturation, and " + l.What
			kept = append(kept, l)
		}
	}
	return kept
}

// addBursts allows for long waits in a series of intervals. Steady contention comes in time slices, but the time by
// which an interval stands out may have been one wait. That wait may reach into the adjacent interval.
func addBursts(series []Loss) {
	for i := range series {
		around := max(series[max(i-2, 0)].Share, series[min(i+2, len(series)-1)].Share)
		l := &series[i]
		burst := (l.Share - around) * min(float64(l.Length()), maxBurst)

		l.Slowest = max(l.Slowest, burst)
		if burst >= minLongWait {
			l.Typical = burst
		}
	}
}

// threadsOnRequestPath returns the times of the clients and of the node that waited longest. Replicas work in parallel,
// so their waits overlap. Most waits of a node that a fault starves are due to that fault. They count only as far as
// one equal competitor would cause them.
func (r Recorded) threadsOnRequestPath(in run.HostCPUInterval) run.ThreadTimes {
	var node run.ThreadTimes
	for name, times := range in.Threads {
		if name == run.ClientThreads {
			continue
		}
		if r.isPlanned(run.NodeThrottled, name, in.Span) {
			times.Wait = min(times.Wait, times.Run)
		}
		node = run.ThreadTimes{Run: max(node.Run, times.Run), Wait: max(node.Wait, times.Wait)}
	}

	clients := in.Threads[run.ClientThreads]
	return run.ThreadTimes{Run: node.Run + clients.Run, Wait: node.Wait + clients.Wait}
}

// shareBehindOthers returns the share of an interval that threads lost to other programs.
func shareBehindOthers(in run.HostCPUInterval, threads run.ThreadTimes) float64 {
	if len(in.Threads) == 0 || in.Use == nil {
		return waitPerForeignCPU * in.ForeignCPU
	}
	length, wait, work := float64(in.Length()), float64(threads.Wait), float64(threads.Run)
	shareOf := func(wait float64) float64 { return wait / max(length, wait+work) } // waits on several CPUs overlap

	// The threads also wait for each other. Other programs get the part that matches their part of the busy time.
	othersPart := in.ForeignCPU / max(1-in.Use.Idle-in.Use.Stolen, in.ForeignCPU, minShare)
	waited := shareOf(min(wait*othersPart, in.ForeignCPU*float64(in.CPUs)*length))

	// A run that needs most of saturated CPUs would have used that part too, and then have waited less for itself.
	if in.Use.Idle < minIdleShare && !Dominates(othersPart) {
		waited = min(shareOf(wait), othersPart)
	}

	// A thread runs slower without any wait if another program shares its core. Half of the CPUs suffice for that.
	slowed := sharedCoreLoss * min(2*in.ForeignCPU, 1) * min(work/length, 1)
	return max(waited, slowed)
}

// stolenShare returns the share of an interval that the hypervisor took. At a light load that is less than its share of
// the demanded CPU time.
func stolenShare(in run.HostCPUInterval) float64 {
	if in.CPUs == 0 || in.Use == nil {
		return in.StolenCPU
	}
	return min(in.StolenCPU, in.Use.Stolen*float64(in.CPUs))
}

// CPUStretch returns the factor by which work on a CPU took longer, given the threads' wait behind other programs per
// unit of their CPU time, and the share of CPU steal.
func CPUStretch(waitPerCPUTime, stolen float64) float64 {
	return (1 + waitPerCPUTime) / (1 - min(stolen, maxShare))
}

func costOfCPUWaits(in run.HostCPUInterval, threads run.ThreadTimes, share float64) Cost {
	length := float64(in.Length())
	cost := Cost{Share: min(share, maxShare), Work: float64(threads.Run) / length}
	cost.Slowest = min(maxSlicesPerRequest*timeSlice/(1-cost.Share), share*length)
	if len(in.Threads) == 0 {
		cost.Stretch = cost.Share // for all that is known, the requests spent all their time on a CPU
	}
	return cost
}

// quotaLoss returns the loss to a CPU quota. Throttling comes in bursts, so any request may have waited for all of it.
func quotaLoss(in run.HostCPUInterval) Loss {
	share := min(in.Throttled, maxShare)
	lost := in.Throttled * float64(in.Length())
	return Loss{
		Span: in.Span, Source: Quota, Cost: Cost{Share: share, Stretch: share, Typical: lost, Slowest: lost},
		What: describeQuota(in.Quota, in.Throttled), Measured: in.Throttled,
	}
}

func describeOtherPrograms(share float64) string {
	return fmt.Sprintf("other programs used %s of the host's CPU time", percent(share))
}

func describeSteal(share float64) string {
	return fmt.Sprintf("CPU steal was %s of the demanded CPU time", percent(share))
}

func percent(share float64) string {
	if share < 0.01 {
		return "less than 1 %"
	}
	return fmt.Sprintf("%.0f %%", 100*share)
}

func describeQuota(quota string, share float64) string {
	return fmt.Sprintf("%s throttled brownout (%.0f %% of the time)", quota, 100*share)
}

// orZero returns *v, or 0 if the value was not measured.
func orZero[T int64 | float64](v *T) T {
	if v == nil {
		return 0
	}
	return *v
}
