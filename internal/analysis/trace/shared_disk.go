package trace

import (
	"fmt"
	"maps"
	"slices"

	"brownout/internal/stats"
	"brownout/kvserver/stages/stagefile"
)

// Thresholds for reporting that the disks of all nodes slowed down together.
const (
	minFsyncSlowdown  = 2.0 // minimum ratio of fsync latency to that in the baseline
	minFsyncs         = 5   // minimum number of recorded fsyncs per node
	saturatedCPUShare = 0.9 // fraction of the host's CPU time at or above which its CPUs count as saturated
)

// sharedDiskMessage returns a message if fsync became slow on all nodes at once, and "" otherwise. One node's disk
// cannot cause that, so the host must be short of a shared resource.
func (n *Records) sharedDiskMessage(now, before Period) string {
	low, high := 0.0, 0.0
	for _, name := range slices.Sorted(maps.Keys(n.nodes)) {
		a, b := n.nodes[name].medianFsync(before), n.nodes[name].medianFsync(now)
		if a == 0 || b < minFsyncSlowdown*a {
			return ""
		}
		times := b / a
		if low == 0 || times < low {
			low = times
		}
		high = max(high, times)
	}
	if len(n.nodes) < 2 || low == 0 {
		return ""
	}
	text := fmt.Sprintf("fsync latency rose %.0fx to %.0fx on all nodes at once, so the cause is not one node's disk",
		low, high)
	if share := n.hostCPUUsage(now); share >= saturatedCPUShare {
		return text + fmt.Sprintf(": the host's CPUs were %.0f %% busy, which delays its disk I/O too", 100*share)
	}
	return text + " but the shared one"
}

// medianFsync returns the node's median fsync latency in p, in ns, or 0 if too few fsyncs were recorded.
func (nd *nodeRecords) medianFsync(p Period) float64 {
	var took []int64
	for i := range nd.logWrites {
		if r := &nd.logWrites[i]; r.T[stagefile.StoreSynced] != 0 && p.Start <= r.T[stagefile.StoreBegun] &&
			r.T[stagefile.StoreBegun] < p.End {
			took = append(took, r.T[stagefile.StoreSynced]-r.T[stagefile.StoreWritten])
		}
	}
	if len(took) < minFsyncs {
		return 0
	}
	return stats.UpperQuantile(took, 0.5)
}

// hostCPUUsage returns the fraction of the host's CPU time that was used in p, or 0 if it is unknown.
func (n *Records) hostCPUUsage(p Period) float64 {
	var in []cpuSample
	for _, b := range n.hostCPU {
		if p.Start <= b.t && b.t < p.End {
			in = append(in, b)
		}
	}
	if len(in) < 2 {
		return 0
	}
	a, b := in[0], in[len(in)-1]
	return (b.busy - a.busy) / max(b.total-a.total, 1)
}
