package trace

import (
	"slices"
	"sort"
	"strings"

	"brownout/kvserver/stages/stagefile"
)

// Names of the stages in which a node was stalled. A stall is split off the stage in which it happened.
const (
	StageRunQueueWait    = "waits for a CPU"
	StageThrottled       = "CPU quota used up"
	StageStopped         = "stopped"
	StageGCPause         = "stopped for garbage collection"
	StageGoSchedulerWait = "waits for Go's scheduler"
)

// stallNames maps the reason code of a stall record ([stagefile.Still]) to its stage name.
var stallNames = map[uint8]string{
	stagefile.NoCPU: StageRunQueueWait, stagefile.Stopped: StageStopped,
	stagefile.Collecting: StageGCPause, stagefile.Busy: StageGoSchedulerWait, throttledCode: StageThrottled,
}

// diskStages are the stages that run in the kernel, so they do not wait for Go's scheduler. They may even keep a Go
// processor from other goroutines for a while.
var diskStages = []string{"write", "fsync", "write and sync"}

// firstStallFrom returns the index of the first stall that ends at t or later. The stages of a request are close in
// time, so the previous result is usually still right.
func (nd *nodeRecords) firstStallFrom(t int64) int {
	ends := func(i int) bool { return i == len(nd.stalls) || nd.stalls[i].T[stagefile.StillUntil] >= t }
	if i := nd.lastStallIndex; i > len(nd.stalls) || !ends(i) || (i > 0 && ends(i-1)) {
		nd.lastStallIndex = sort.Search(len(nd.stalls), ends)
	}
	return nd.lastStallIndex
}

// stallsDuring returns how long the node was stalled during the named stage, as one Stage for each reason. Only the
// lengths of the returned stages are meaningful, not their start times.
func (n *Records) stallsDuring(name, node string, start, end int64) (out []Stage) {
	// A network stage ends when the receiver has read the message, so use the receiver's stalls.
	if to, ok := strings.CutPrefix(name, "network to "); ok {
		node = to
	}
	nd := n.nodes[node]
	if nd == nil {
		return nil
	}
	i := nd.firstStallFrom(start)
	for ; i < len(nd.stalls) && nd.stalls[i].T[stagefile.StillFrom] < end; i++ {
		r := &nd.stalls[i]
		from := max(r.T[stagefile.StillFrom], start)
		until := min(r.T[stagefile.StillUntil], end)
		start = max(start, until) // two stalls may overlap if the node was restarted
		reason := stallNames[r.Code]
		if until <= from || reason == "" || (r.Code == stagefile.Busy && slices.Contains(diskStages, name)) {
			continue
		}
		if k := slices.IndexFunc(out, func(s Stage) bool { return s.Name == reason }); k >= 0 {
			out[k].End += until - from
		} else {
			out = append(out, Stage{Name: reason, Node: node, Start: 0, End: until - from})
		}
	}
	return out
}
