package telemetry

import (
	"bytes"
	"fmt"

	"brownout/internal/sys/proc"
)

// ownTracerArgs ends the command line of the tracer with which brownout delays a node's functions.
const ownTracerArgs = "_init\x00--tracer\x00"

// A stopDetector finds the processes that are stopped as a whole. Its zero value is ready for use.
type stopDetector struct {
	contextSwitches map[int]uint64 // by PID: the count when the process was last seen in a ptrace stop
}

// isStopped reports whether a process is stopped, given the state of its main thread.
//
// A ptrace stop counts only if it has lasted since an earlier poll, because a tracer causes many stops of a few
// microseconds. At a breakpoint, a debugger stops all threads. brownout's tracer holds only one, which then merely waits
// in its function.
func (d *stopDetector) isStopped(pid int, state byte) bool {
	if state != 't' {
		delete(d.contextSwitches, pid)
		return state == 'T'
	}
	if d.contextSwitches == nil {
		d.contextSwitches = map[int]uint64{}
	}

	// Read the status last. It then shows whether the other files describe the same stop.
	isGroupStop := proc.IsInGroupStop(pid)
	status, err := proc.ReadStatus(pid)
	before, wasSeen := d.contextSwitches[pid]
	d.contextSwitches[pid] = status.VoluntarySwitches
	isSameStop := wasSeen && status.State == 't' && status.VoluntarySwitches == before
	if err != nil || !isSameStop {
		return false
	}

	tracerArgs, _ := proc.ReadFile(fmt.Sprintf("/proc/%d/cmdline", status.TracerPID)) // empty after its exit
	return isGroupStop || !bytes.HasSuffix(tracerArgs, []byte(ownTracerArgs))
}
