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
func (f *DescendantCPUTracker) CPUTime(root int) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.lastScan) >= rescanInterval {
		f.scanDescendants(root)
	}
	sum := f.exitedCPUTime
	for pid, last := range f.cpuTimeByPID {
		if used, err := CPUTime(pid); err == nil && used >= last {
			f.cpuTimeByPID[pid] = used
			sum += f.cpuTimeByPID[pid]
			continue
		}
		f.exitedCPUTime += last
		sum += last
		delete(f.cpuTimeByPID, pid)
	}
	return sum
}

func (f *DescendantCPUTracker) scanDescendants(root int) {
	f.lastScan = time.Now()
	entries, _ := os.ReadDir("/proc") // on error, new descendants are not found and count as unrelated programs
	children := map[int][]int{}
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			if st, err := ReadStat(pid); err == nil {
				children[st.PPID] = append(children[st.PPID], pid)
			}
		}
	}
	if f.cpuTimeByPID == nil {
		f.cpuTimeByPID = map[int]time.Duration{}
	}
	for next := children[root]; len(next) > 0; next = next[1:] {
		if _, known := f.cpuTimeByPID[next[0]]; !known {
			f.cpuTimeByPID[next[0]] = 0
		}
		next = append(next, children[next[0]]...)
		delete(children, next[0])
	}
}
