package diagnose

import (
	"slices"
	"strings"

	"brownout/internal/run"
)

// A nodeProfile holds what a node's stack samples and counters add to its traced requests. It only divides time that
// the requests measured, and never adds to that time.
type nodeProfile struct {
	// cpus is the CPU use that the stack samples show, in CPUs. gcCPUs and codecCPUs are the parts of it in garbage
	// collection and in encoding or decoding. All are 0 if there are too few samples.
	cpus, gcCPUs, codecCPUs float64
	ownRunQueueShare        float64 // fraction of the run-queue wait that was spent behind the node's own threads
	longestGCPause          float64 // in ns
	// gcSleepShare and codecSleepShare are the fractions of the waits at breakpoints that were in such code.
	gcSleepShare, codecSleepShare float64

	// parked holds the mean number of goroutines that serve a request and wait, by what they wait for.
	parked map[run.GoroutineWait]float64
	// callsUnderMutex is set if a function that waits for a mutex was also seen waiting for the network.
	callsUnderMutex bool

	fsyncsPerNS, fsyncLatency float64
}

// minSampledCPUTime is the CPU time, in ns, that the stack samples must cover for their shares to be meaningful.
const minSampledCPUTime = 150e6

// stackSampleInterval is the usual interval that one stack sample covers, in ns.
const stackSampleInterval = int64(1e9)

// addProfiles reads the profile of each node in t.
func (o *Observations) addProfiles(t *clusterTraffic) {
	for name, n := range t.nodes {
		n.profile = nodePeriod{&period{observed: o, Span: t.Span}, name}.readProfile()
	}
}

func (p nodePeriod) readProfile() nodeProfile {
	// A stack sample that reaches beyond the period would dilute the means, so use such samples only if there are no
	// others.
	samples := func(name string) []float64 {
		if v := p.series(name).valuesIn(p.Start+stackSampleInterval/2, p.End-stackSampleInterval/2); len(v) > 0 {
			return v
		}
		return p.series(name).valuesIn(p.Start, p.End)
	}
	profile := nodeProfile{
		ownRunQueueShare: min(1, safeDiv(p.readRate("kernel.behind_own_ns").threadTime,
			p.readRate("kernel.runnable_ns").threadTime)),
		longestGCPause:  slices.Max(append(slices.Clone(samples("gc.longest_pause_ns")), 0)),
		parked:          map[run.GoroutineWait]float64{},
		callsUnderMutex: sumOf(samples(callsUnderMutexSeries)) > 0,
	}
	if cpu := samples("on.all"); sumOf(cpu)*float64(stackSampleInterval) >= minSampledCPUTime {
		profile.cpus = average(cpu)
		profile.gcCPUs = average(samples("on.gc"))
		profile.codecCPUs = average(samples("on.serialization"))
	}

	inGC, inCodec := sumOf(samples(kindHeldInGC)), sumOf(samples(kindHeldInCodec))
	allHeld := inGC + inCodec + sumOf(samples(kindHeld))
	profile.gcSleepShare = safeDiv(inGC, allHeld)
	profile.codecSleepShare = safeDiv(inCodec, allHeld)

	for _, wait := range goroutineWaits {
		if v := samples("goroutines." + string(wait)); sumOf(v) > 0 {
			profile.parked[wait] = average(v)
		}
	}
	if fsync := firstKnown(p.readTimedCalls("device.fsync"), p.readTimedCalls("kernel.fsync")); fsync.value > 0 {
		profile.fsyncLatency = fsync.value
		profile.fsyncsPerNS = fsync.threadTime / fsync.value
	}
	return profile
}

// gcThreadShare returns the fraction of the node's CPU time that was used by threads that only collect garbage.
func (n *nodeTraffic) gcThreadShare() float64 {
	var all, gc float64
	for thread, ns := range n.cpuByThread {
		all += ns
		gc += ns * float64(btoi(hasAnyPrefix(thread, gcThreadPrefixes)))
	}
	return safeDiv(gc, all)
}

// cpuShares returns the fractions of a request's CPU time that go to garbage collection and to codecs. The time of
// threads that only collect garbage is left out, because no request runs on them.
func (n *nodeTraffic) cpuShares() (gc, codec float64) {
	p := n.profile
	inGCThreads := min(p.gcCPUs, n.gcThreadShare()*p.cpus)
	return safeDiv(p.gcCPUs-inGCThreads, p.cpus-inGCThreads), safeDiv(p.codecCPUs, p.cpus-inGCThreads)
}

// callsUnderMutexSeries names the series that is 1 for each stack sample for which [makesCallsUnderMutex] is true.
const callsUnderMutexSeries = "goroutines.calls_under_mutex"

// makesCallsUnderMutex reports whether goroutines waited for the network within a function in which other goroutines
// waited for a mutex. If they did not, the holder of that mutex was not delayed by a call.
func makesCallsUnderMutex(stacks []run.GoroutineStack) bool {
	for _, waiter := range stacks {
		if waiter.Wait != run.WaitMutex {
			continue
		}
		callers, _, _ := strings.Cut(waiter.Frames, ";sync.")
		locker := callers[strings.LastIndexByte(callers, ';')+1:]
		if slices.ContainsFunc(stacks, func(s run.GoroutineStack) bool {
			return s.Wait == run.WaitNetwork && strings.Contains(";"+s.Frames+";", ";"+locker+";")
		}) {
			return true
		}
	}
	return false
}
