package proc

import (
	"os"
	"strconv"
	"sync"
	"time"
)

// rescanInterval is how often a [DescendantCPUTracker] searches for new descendants. Each search reads all of /proc.
const rescanInterval = 2 * time.Second

// A DescendantCPUTracker adds up the CPU time of a process's descendants. The zero value is ready for use.
type DescendantCPUTracker struct {
	mu            sync.Mutex
	lastScan      time.Time
	cpuTimeByPID  map[int]time.Duration // each descendant's CPU time at the last reading, by pid
	exitedCPUTime time.Duration         // total CPU time of the descendants that have exited
}

// CPUTime returns the CPU time that the descendants of root have used so far. It misses a process that starts and exits
// between two scans.
func (c *DescendantCPUTracker) CPUTime(root int) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.lastScan) >= rescanInterval {
		c.scanDescendants(root)
	}
	sum := c.exitedCPUTime
	for pid, last := range c.cpuTimeByPID {
		if used, err := CPUTime(pid); err == nil && used >= last {
			c.cpuTimeByPID[pid] = used
			sum += c.cpuTimeByPID[pid]
			continue
		}
		c.exitedCPUTime += last
		sum += last
		delete(c.cpuTimeByPID, pid)
	}
	return sum
}

func (c *DescendantCPUTracker) scanDescendants(root int) {
	c.lastScan = time.Now()
	entries, _ := os.ReadDir("/proc") // on error, new descendants are not found and count as unrelated programs
	children := map[int][]int{}
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			if st, err := ReadStat(pid); err == nil {
				children[st.PPID] = append(children[st.PPID], pid)
			}
		}
	}
	if c.cpuTimeByPID == nil {
		c.cpuTimeByPID = map[int]time.Duration{}
	}
	for next := children[root]; len(next) > 0; next = next[1:] {
		if _, known := c.cpuTimeByPID[next[0]]; !known {
			c.cpuTimeByPID[next[0]] = 0
		}
		next = append(next, children[next[0]]...)
		delete(children, next[0])
	}
}
