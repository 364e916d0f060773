package liveness

import (
	"testing"
	"time"
)

func TestThreadStatesAndCPUTimeShowWhetherANodeIsStopped(t *testing.T) {
	running, frozen := threadCounts{threadAsleep: 1}, threadCounts{threadBlocked: 3}
	woken := threadCounts{threadBlocked: 1, threadRunnable: 2}
	for _, tt := range []struct {
		name          string
		first, second threadCounts
		cpuBetween    time.Duration
		stopped       bool
	}{
		{"all threads freeze", running, frozen, 9 * ms, true},
		{"only some freeze", running, woken, 0, false},
		{"a running node in an unknown state", running, threadCounts{threadStateUnknown: 1}, 0, false},
		{"a stopped node in an unknown state", frozen, threadCounts{threadStateUnknown: 1}, 0, true},
		{"one thread sleeps normally", frozen, threadCounts{threadBlocked: 2, threadAsleep: 1}, 0, false},
		{"all threads exit", frozen, threadCounts{threadExited: 3}, 0, false},
		{"all threads thaw", frozen, threadCounts{threadRunnable: 2}, 0, false},
		{"the only thread gets a signal", frozen, threadCounts{threadRunnable: 1}, 0, true},
		{"threads finish system calls", frozen, woken, 2*ms - 1, true},
		{"threads run", frozen, woken, 2 * ms, false},
		{"a process exits with its CPU time", frozen, woken, -2 * ms, false},
	} {
		for _, cpuBefore := range []time.Duration{0, time.Second} {
			var d stopDetector
			d.update(tt.first, func() time.Duration { return cpuBefore })
			d.update(tt.second, func() time.Duration { return cpuBefore + tt.cpuBetween })
			if d.stopped != tt.stopped {
				t.Errorf("%s, after %v of CPU time: stopped = %t", tt.name, cpuBefore, d.stopped)
			}
		}
	}
}
