package diagnose

import (
	"fmt"
	"testing"

	"brownout/internal/run"
)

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

func TestTableHasARowForEachKindOfRequestThatACauseSlows(t *testing.T) {
	links := map[string]float64{"n1 link.to_n2_ns": 4e6, "n1 link.to_n3_ns": 4e6}
	world := syntheticRun{faultRates: slowDiskRates, faultGauges: links, writeDelay: 36e6, readDelay: 4e6}
	d := world.observations().diagnoseAndCheck(t, Options{})

	var rows []string
	for _, r := range d.Slow[0].Table {
		rows = append(rows, fmt.Sprintf("%s %s %.0fms %s", r.Culprit, r.Of, r.NS/1e6, formatPercent(r.Share)))
	}
	assertEqual(t, "rows", rows, []string{"disk writes 32ms 80 %", "network writes 4ms 10 %", "network reads 4ms 10 %"})
	assertEqual(t, "bottleneck", formatPercent(d.Bottleneck.Share), "75 %")
	assertEqual(t, "largest part", d.Accounts[0].Parts[0].State, run.InDisk)
}

func TestRequestsThatFailAtOnceAddNoTimeToTheTable(t *testing.T) {
	o := scriptedRun{failureSpan: secs(8, 12)}.observations()
	o.stalls = downDuring("n1", secs(8, 12.1))
	want := run.Row{Part: run.Part{State: run.Exited, Node: "n1", Share: 1}, Of: "requests", Culprit: run.CulpritDown}
	assertEqual(t, "table", o.diagnoseAndCheck(t, Options{}).Slow[0].Table, []run.Row{want})
}
