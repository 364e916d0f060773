package trace

import (
	"cmp"
	"slices"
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

// stillNames are those of the codes of a [stagefile.Still].
var stillNames = map[uint8]string{
	stagefile.NoCPU: WaitsForCPU, stagefile.Stopped: Stopped,
	stagefile.Collecting: Collecting, stagefile.Busy: WaitsForGo, throttled: Throttled,
}

// onDisk are stages in the kernel, which need no processor of Go's. They may even keep it from
// other goroutines for a while.
var onDisk = []string{"write", "fsync", "write and sync"}

// still returns how much of a stage its node could not run, by the name of the reason.
func (n *Notes) still(name, node string, start, end int64) (out []Stage) {
	if i := strings.Index(name, "network to "); i >= 0 { // it ends when that node has read it
		node = name[i+len("network to "):]
	}
	nd := n.nodes[node]
	if nd == nil {
		return nil
	}
	i, _ := slices.BinarySearchFunc(nd.still, start,
		func(r stagefile.Record, t int64) int { return cmp.Compare(r.T[stagefile.StillUntil], t) })
	for ; i < len(nd.still) && nd.still[i].T[stagefile.StillFrom] < end; i++ {
		r := &nd.still[i]
		from, until := max(r.T[stagefile.StillFrom], start), min(r.T[stagefile.StillUntil], end)
		start = max(start, until) // two of them may overlap where a node was started again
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
