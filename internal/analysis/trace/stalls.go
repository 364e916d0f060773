package trace

import (
	"slices"
	"sort"
	"strings"

	"brownout/kvserver/stages/stagefile"
)

// Names of the stages in which a node was stalled. A stall is split off the stage in which it happened.
const (
	WaitsForCPU = "waits for a CPU"
	Throttled   = "CPU quota used up"
	Stopped     = "stopped"
	Collecting  = "stopped for garbage collection"
	WaitsForGo  = "waits for Go's scheduler"
)

// stallNames maps the code of a [stagefile.Still] record to its stage name.
var stillNames = map[uint8]string{
	stagefile.NoCPU: WaitsForCPU, stagefile.Stopped: Stopped,
	stagefile.Collecting: Collecting, stagefile.Busy: WaitsForGo, throttled: Throttled,
}

// diskStages are the stages that run in the kernel, so they do not wait for Go's scheduler. They may even keep a Go
// processor from other goroutines for a while.
var onDisk = []string{"write", "fsync", "write and sync"}

// firstStallFrom returns the index of the first stall that ends at t or later. The stages of a request are close in
// time, so the previous result is usually still right.
func (nd *node) stillFrom(t int64) int {
	ends := func(i int) bool { return i == len(nd.still) || nd.still[i].T[stagefile.StillUntil] >= t }
	if i := nd.lastStill; i > len(nd.still) || !ends(i) || i > 0 && ends(i-1) {
		nd.lastStill = sort.Search(len(nd.still), ends)
	}
	return nd.lastStill
}

// stallsDuring returns how long the node was stalled during the named stage, as one Stage for each reason. Only the
// lengths of the returned stages are meaningful, not their start times.
func (n *Notes) still(name, node string, start, end int64) (out []Stage) {
	// a network stage ends when the receiver has read the message, so the receiver's stalls count
	if to, ok := strings.CutPrefix(name, "network to "); ok {
		node = to
	}
	nd := n.nodes[node]
	if nd == nil {
		return nil
	}
	i := nd.stillFrom(start)
	for ; i < len(nd.still) && nd.still[i].T[stagefile.StillFrom] < end; i++ {
		r := &nd.still[i]
		from := max(r.T[stagefile.StillFrom], start)
		until := min(r.T[stagefile.StillUntil], end)
		start = max(start, until) // two stalls may overlap if the node was restarted
		reason := stillNames[r.Code]
		if until <= from || reason == "" || r.Code == stagefile.Busy && slices.Contains(onDisk, name) {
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
