package process

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/sys/proc"
)

// A stuckThreadScanner detects the threads of a node that a freeze cannot stop because they are in uninterruptible
// sleep, for example on a hung disk. Such threads freeze before they run any user code. The node is therefore
// effectively paused, although the kernel does not report it as frozen.
type stuckThreadScanner struct {
	bySIGSTOP     bool      // true if the pause uses SIGSTOP, so a thread in ordinary sleep may still wake up and run
	lastScan      time.Time // time of the latest scan
	stuckThreads  map[int]string
	foundRunning  bool // true if the latest scan found a thread that may be running
	onlyStuckLeft bool // true if the stuck threads are the only threads that are not frozen yet
}

const (
	// firstStuckScanDelay is the time from the freeze to the first scan of the threads. Scans are expensive, and nearly
	// all freezes finish sooner.
	firstStuckScanDelay = 10 * time.Millisecond
	// stuckScanInterval is the time between two scans. A thread that was just woken to be frozen shows as running in
	// one of the two scans.
	stuckScanInterval = 2 * time.Millisecond
)

// onlyStuckRemain scans the threads of n. It reports whether no thread was running in two consecutive scans, and some
// thread was in uninterruptible sleep in both.
func (s *stuckThreadScanner) onlyStuckRemain(n *cluster.Node) bool {
	if time.Since(s.lastScan) < stuckScanInterval {
		return false
	}
	before := *s
	*s = stuckThreadScanner{bySIGSTOP: s.bySIGSTOP, lastScan: time.Now(), stuckThreads: map[int]string{}}
	pids, err := n.Pids()
	for _, pid := range pids {
		tasks, e := proc.Tasks(pid)
		s.foundRunning = s.foundRunning || err != nil || e != nil // a thread that cannot be read may be running
		for _, t := range tasks {
			switch {
			case t.State == 'R', s.bySIGSTOP && t.State == 'S':
				s.foundRunning = true
			case t.State == 'D' && t.WaitChannel != "__refrigerator":
				// The check excludes __refrigerator, the kernel function in which the cgroup v1 freezer holds threads.
				s.stuckThreads[t.TID] = fmt.Sprintf("thread %d (%s) of %s in uninterruptible sleep", t.TID,
					t.Name, n.Name())
				if t.WaitChannel != "" {
					s.stuckThreads[t.TID] += " in " + t.WaitChannel
				}
			}
		}
	}
	for tid := range s.stuckThreads {
		_, was := before.stuckThreads[tid]
		s.onlyStuckLeft = s.onlyStuckLeft || (was && !s.foundRunning && !before.foundRunning)
	}
	return s.onlyStuckLeft
}

// String describes the stuck threads if they were the only ones not frozen, and returns "" otherwise.
func (s *stuckThreadScanner) String() string {
	if !s.onlyStuckLeft {
		return ""
	}
	return strings.Join(slices.Sorted(maps.Values(s.stuckThreads)), ", ")
}

// annotate adds the threads in uninterruptible sleep to the error of a freeze.
func (s *stuckThreadScanner) annotate(err error) error {
	if err == nil || len(s.stuckThreads) == 0 {
		return err
	}
	return fmt.Errorf("%w; %s", err, strings.Join(slices.Sorted(maps.Values(s.stuckThreads)), ", "))
}
