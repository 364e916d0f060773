package undo

import (
	"os"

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

// liveStartTime returns the start time of a process. ok is false if the process does not exist or has exited.
func liveStartTime(pid int) (startTime uint64, ok bool) {
	st, err := proc.ReadStat(pid)
	return st.Start, err == nil && st.State != 'Z' && st.State != 'X'
}
