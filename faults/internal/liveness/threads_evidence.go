package liveness

import "time"

// maxCPUTimeWhileStopped is the CPU time that the threads of a stopped node may use to finish system calls and receive
// signals.
const maxCPUTimeWhileStopped = 2 * time.Millisecond

// A threadState is the classification of a thread in one sample.
type threadState int

const (
	threadExited  threadState = iota
	threadBlocked             // the thread is stopped, frozen or in uninterruptible sleep
	threadRunnable
	threadAsleep       // the thread is in an ordinary, interruptible sleep
	threadStateUnknown // the thread is sleeping but still on a run queue, so the kernel reports no wait channel
	numThreadStates
)

// threadCounts holds the number of a node's threads in each state.
type threadCounts [numThreadStates]int

// A stopDetector decides from a series of scans of a node's threads whether the node is stopped.
type stopDetector struct {
	stopped        bool          // whether the latest scan found the node stopped
	scanConclusive bool          // whether the latest scan found no thread that was runnable or in an unknown state
	cpuAtStop      time.Duration // the node's total CPU time when all its threads were found stopped
}

// update adds a scan. It asks for the node's total CPU time only if the node may be stopped, to keep sampling cheap.
func (d *stopDetector) update(seen threadCounts, cpuTime func() time.Duration) {
	d.scanConclusive = seen[threadStateUnknown]+seen[threadRunnable] == 0
	switch {
	case seen[threadAsleep] > 0, seen[threadBlocked] == 0 && (d.scanConclusive || seen[threadRunnable] > 1):
		// thawing a frozen cgroup makes all of its threads runnable at once
		d.stopped = false
	case seen[threadBlocked] > 0 && seen[threadRunnable] == 0:
		d.stopped = true
		d.cpuAtStop = cpuTime()
	case d.stopped: // a signal or the end of an I/O makes a frozen thread runnable for a moment
		d.stopped = (cpuTime() - d.cpuAtStop).Abs() < maxCPUTimeWhileStopped
	}
}
