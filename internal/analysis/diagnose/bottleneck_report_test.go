package diagnose

import (
	"fmt"
	"testing"
	"testing/fstest"

	"brownout/internal/analysis/causes"
	"brownout/internal/history"
	"brownout/internal/run"
)

// diskAndQuota returns a time breakdown in which the leader waits for its disk and for its CPU quota. Times are in ms.
func diskAndQuota(latency, disk, quota float64) *timeBreakdown {
	return clusterBreakdown(latency*1e6, measurementsByMeter{
		{"n1", fsyncCallMeter}: waitMeasurement(disk * 1e6), {"n1", quotaMeter}: waitMeasurement(quota * 1e6),
	})
}

// observedOOMKill returns the observations of a run in which the OOM killer ended n1 at the given time.
func observedOOMKill(at int64) *Observations {
	event := fmt.Sprintf(`{"t_ns":%d,"type":"node.oom","node":"n1","text":"killed","data":{"limit_bytes":1}}`, at)
	files := fstest.MapFS{run.EventsFile: {Data: []byte(event + "\n")}}
	return &Observations{causes: causes.NewEvidence(files, history.NewTable(nil))}
}

func TestReportListsResourceUsePerNodeAndDelayPerLink(t *testing.T) {
	busy := func(threads, utilization float64) measurement {
		return measurement{known: true, threadTime: threads, utilization: utilization}
	}
	a := clusterBreakdown(1, measurementsByMeter{
		{"n1", fsyncCallMeter}: busy(1, 0.9), {"n1", fileIOMeter}: busy(2, 0.9), {"n1", fileWriteMeter}: busy(4, 0.9),
		{"n1", cacheCallMeter}: busy(1, 0.75), {"n1", peerRTTMeter}: busy(1, 0.8),
		{"n2", gcPauseMeter}: busy(0.5, 1), {"n2", codecStackMeter}: busy(0.25, 1), {"n2", runQueueMeter}: busy(1, 0),
	})
	a.nodes["n2"].runQueueWait = 3 // the total wait; runQueueMeter counts only the wait behind other processes
	a.nodes["n3"].runQueueWait = 3
	a.links = statsByLink{
		{"n1", "n2"}: {baseRTT: 3, queueDelay: 4, probesSent: 8, probesLost: 2}, {clientEnd, "n3"}: {baseRTT: 5},
	}
	assertEqual(t, "account", a.export(), run.Account{
		Start: 2e9, End: 4e9,
		Nodes: []run.NodeAccount{
			{
				Node: "n1", Role: roleLeader, Time: map[run.State]float64{run.InDisk: 3},
				Saturated: []string{run.CulpritDisk, run.CulpritNetwork},
			},
			{
				Node: "n2", Role: roleFollower,
				Time: map[run.State]float64{run.InGC: 0.5, run.InCodec: 0.25, run.Runnable: 3},
			},
			{Node: "n3", Role: roleFollower},
		},
		Links: []run.LinkAccount{
			{Node: "n3", Peer: clientEnd, Delay: 5}, {Node: "n1", Peer: "n2", Delay: 3, Queue: 4, Loss: 0.25},
		},
	})
}
