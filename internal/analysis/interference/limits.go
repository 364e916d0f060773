package interference

// These are the limits on the share of lost time. usage.go has those on brownout's own CPU use.
const (
	// minShare is the resolution of the CPU measurements. The kernel counts in ticks of 10 ms, and its threads do some
	// of the run's own work.
	minShare = 0.05
	// minThrottledShare is lower, because the kernel counts throttling exactly, and it stops all threads at once.
	minThrottledShare = 0.01
	// maxShare caps a loss that is not a stall, so that some time remains in which to measure a rate.
	maxShare = 0.9

	// toleratedShare is by how much interference may move a figure that has no limit to be compared with.
	toleratedShare = 0.15
	// dominantShare is the share from which interference decides a result. brownout's timeouts are at least twice as
	// long as a correct store needs, so a smaller loss cannot explain one.
	dominantShare = 0.5

	// minCompetingCPUs is the rise in the CPU use of other programs, in CPUs, that counts as new competition.
	minCompetingCPUs = 0.2

	// noisyOtherProgramsShare is the CPU use of other programs from which a result calls the host noisy.
	noisyOtherProgramsShare = 0.3
)

// IsMeasurable reports whether a share of lost CPU time stands out from the error of its measurement.
func IsMeasurable(share float64) bool { return share >= minShare }

// Distorts reports whether the loss of this share of the time makes a figure, such as a capacity, a mere bound.
func Distorts(share float64) bool { return share > toleratedShare }

// Dominates reports whether others had at least as much of the time as the run.
func Dominates(share float64) bool { return share >= dominantShare }

// BeganCompeting reports whether other programs use clearly more CPUs than before.
func BeganCompeting(cpusBefore, cpusNow float64) bool { return cpusNow-cpusBefore >= minCompetingCPUs }
