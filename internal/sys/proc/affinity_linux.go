package proc

import (
	"errors"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// initialCPUs is the CPU affinity of this process at startup, read before any code can narrow it.
var initialCPUs, _ = Affinity(0)

// AllowedCPUs returns the CPUs that this process could use when it started.
func AllowedCPUs() []int {
	if initialCPUs == nil {
		return []int{0}
	}
	return slices.Clone(initialCPUs)
}

// Affinity returns the CPUs on which a thread may run; 0 is the calling thread.
func Affinity(tid int) (cpus []int, err error) {
	var set unix.CPUSet
	if err := unix.SchedGetaffinity(tid, &set); err != nil {
		return nil, os.NewSyscallError("sched_getaffinity", err)
	}
	for c, n := 0, set.Count(); len(cpus) < n; c++ {
		if set.IsSet(c) {
			cpus = append(cpus, c)
		}
	}
	return cpus, nil
}

// SetAffinity pins a thread to CPUs; 0 is the calling thread.
func SetAffinity(tid int, cpus []int) error {
	var set unix.CPUSet
	for _, c := range cpus {
		set.Set(c)
	}
	return os.NewSyscallError("sched_setaffinity", unix.SchedSetaffinity(tid, &set))
}

// PinToCPUs restricts all threads of a process to the given CPUs, including threads that start meanwhile. It returns
// nil if the process has exited.
func PinToCPUs(pid int, cpus []int) error {
	done := map[int]bool{}
	for foundNew := true; foundNew; {
		foundNew = false
		tids, err := Threads(pid)
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		for _, tid := range tids {
			if done[tid] {
				continue
			}
			done[tid] = true
			foundNew = true
			if err := SetAffinity(tid, cpus); err != nil && !errors.Is(err, unix.ESRCH) {
				return err
			}
		}
	}
	return nil
}
