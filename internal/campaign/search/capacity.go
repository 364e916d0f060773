package search

import "math"

// HostUsage is one sample of the host's resource usage, covering the time since the previous sample.
type HostUsage struct {
	Idle, Busy    float64 // average numbers of idle and busy CPUs
	IsLowOnMemory bool
}

const (
	// smoothingWeight is the weight of a new sample in the moving averages. It averages over about two seconds, because
	// a cluster is idle during an election and busy after it.
	smoothingWeight = 0.06
	// minIdleShare is the share of the CPUs that stays free for probes and triggers.
	minIdleShare = 0.05
	// maxCPUsPerRun caps the estimate of the CPUs that one run uses, since that estimate includes the host's other
	// work.
	maxCPUsPerRun = 0.6
	// maxSaturatedSamples is the number of consecutive samples without idle CPU time after which one run must end.
	maxSaturatedSamples = 30
)

// A capacityEstimator estimates whether the host has capacity for another run.
type capacityEstimator struct {
	HostUsage                // moving average of the samples
	runs             float64 // moving average of the number of runs in progress
	numSamples       int
	saturatedSamples int // number of consecutive samples without idle CPU time

	// Sums of the busy CPUs and of the runs in progress over all samples. The CPU usage per run is estimated from these
	// sums, because new clusters are idle at first.
	busySum, runsSum float64
}

func (e *capacityEstimator) addSample(u HostUsage, running int) {
	e.numSamples++
	weight := max(smoothingWeight, 1/float64(e.numSamples))
	e.Idle += weight * (u.Idle - e.Idle)
	e.Busy += weight * (u.Busy - e.Busy)
	e.runs += weight * (float64(running) - e.runs)
	e.IsLowOnMemory = u.IsLowOnMemory
	e.busySum += u.Busy
	e.runsSum += float64(running)
	e.saturatedSamples++
	if u.Idle > minIdleShare*(u.Idle+u.Busy) {
		e.saturatedSamples = 0
	}
}

// shouldShedRun reports whether one run should end, because the host has been saturated for so long that the runs slow
// each other down. It resets the count of saturated samples when it returns true.
func (e *capacityEstimator) shouldShedRun(runs int) bool {
	if e.saturatedSamples < maxSaturatedSamples || runs <= int(math.Round(e.Busy))+1 {
		return false
	}
	e.saturatedSamples = 0
	return true
}

// hasCapacityFor reports whether some CPU time would stay idle with the given number of runs. Runs that have just
// started count with their full estimated usage.
func (e *capacityEstimator) hasCapacityFor(runs int) bool {
	cpusPerRun := min(e.busySum/max(e.runsSum, 1), maxCPUsPerRun)
	busy := max(e.Busy+cpusPerRun*(float64(runs)-e.runs), cpusPerRun*float64(runs))
	return !e.IsLowOnMemory && busy < (1-minIdleShare)*(e.Idle+e.Busy)
}
