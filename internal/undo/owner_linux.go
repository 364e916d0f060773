package undo

import (
	"os"
	"strconv"

	"brownout/internal/sys/proc"
)

// CurrentOwner returns this process as the owner of run id.
func CurrentOwner(id string) (Owner, error) {
	born, err := proc.StartTime(os.Getpid())
	return Owner{ID: id, PID: os.Getpid(), Born: born}, err
}

// Alive reports whether the owning process still runs. A zombie counts as dead.
func (o Owner) Alive() bool {
	born, ok := liveStartTime(o.PID)
	return ok && born == o.Born
}

// isAliveInContainer reports whether the owner runs in a PID namespace below this one, where it has another PID.
func (o Owner) isAliveInContainer() bool {
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		if born, isLive := liveStartTime(pid); !isLive || born != o.Born {
			continue
		}

		status, err := proc.ReadStatus(pid)
		if err == nil && len(status.NSPID) > 1 && status.NSPID[len(status.NSPID)-1] == o.PID {
			return true
		}
	}
	return false
}

// liveStartTime returns the start time of a process. ok is false if the process does not exist or has exited.
func liveStartTime(pid int) (startTime uint64, ok bool) {
	st, err := proc.ReadStat(pid)
	return st.Start, err == nil && st.State != 'Z' && st.State != 'X'
}
