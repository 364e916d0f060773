package diagnose

import (
	"slices"

	"brownout/internal/run"
)

// maxExternalShare is the share of a period's time, or of its requests' time, above which a cause outside the store
// distorts the diagnosis.
const maxExternalShare = 0.1

// externalDistortion returns the reason why the measurements in f do not reflect the store, or "" if they do. Two
// things distort them: throttling of brownout itself makes disks and links look slow, and a restarting client program
// looks like overload. Neither can stop or kill a node, so it returns "" if the main suspect is a crash, a pause or
// memory.
func (o *Observations) externalDistortion(f *finding, suspects []run.Suspect) string {
	certain := []string{run.CulpritDown, run.CulpritPause, run.CulpritMemory}
	if len(suspects) > 0 && slices.Contains(certain, suspects[0].Culprit) {
		return ""
	}
	if f.outerThrottledShare > maxExternalShare {
		return "an outer CPU quota throttled brownout for " + formatPercent(min(f.outerThrottledShare, 1)) +
			" of the time"
	}
	if o.table == nil {
		return ""
	}
	var all, lost, crashes int64
	for op := range o.table.During(f.Start, f.End) {
		all += op.Return - op.Call
		if op.ClientFailure().Certain() {
			crashes++
			lost += op.Return - op.Call + clientRestartTime
		}
	}
	if crashes > 0 && float64(lost) > maxExternalShare*float64(all) {
		return "the client failed, so the latencies are not the store's"
	}
	return ""
}

// clientRestartTime is the time that a client program may take to restart, in ns. The next request waits that long.
const clientRestartTime = int64(500e6)
