package proc

import (
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Task reads one thread of a process.
func (r *Reader) Task(pid, tid int) (Task, error) { return readTask(r, pid, tid) }

func readTask(r *Reader, pid, tid int) (Task, error) {
	dir := pidPath(pid, "task/"+pidString(tid)+"/")
	s, err := readAndParse(r, ParseStat, dir+"stat")
	if err != nil {
		return Task{}, err
	}
	wchan, _ := r.Read(dir + "wchan") // the thread may have exited meanwhile
	return Task{tid, s.Comm, s.State, strings.TrimPrefix(string(wchan), "0")}, nil
}

// CPUTime returns the CPU time of all threads of a process.
func CPUTime(pid int) (time.Duration, error) {
	const schedClock = 2 // CPUCLOCK_SCHED, as in clock_getcpuclockid(3)
	var ts unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|schedClock), &ts)
	return time.Duration(ts.Nano()), err
}
