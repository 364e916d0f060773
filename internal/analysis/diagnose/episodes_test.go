package diagnose

import (
	"testing"

	"brownout/internal/run"
)

func TestOnlyWaitsThatAHostDoesNotRaiseByItselfMakeAnEpisode(t *testing.T) {
	shared := func(r *row) { r.isShared = true }
	for name, tt := range map[string]struct {
		row     *row
		isNoise bool
	}{
		"one disk":                    {newRow(run.InDisk, "n1", 1), false},
		"all disks":                   {newRow(run.InDisk, "n1", 1, onAllNodes), true},
		"all disks and the probe":     {newRow(run.InDisk, "n1", 1, onAllNodes, shared), false},
		"a run queue without a rival": {newRow(run.Runnable, "n1", 1), true},
		"CPU time":                    {newRow(run.OnCPU, "n1", 1), true},
		"blocked threads":             {newRow(run.OnLocks, "n1", 1, asIndirect), true},
		"a timed lock":                {newRow(run.OnLocks, "n1", 1), false},
		"reconnects":                  {newRow(run.OnLink, "n1", 1, asIndirect), false},
	} {
		a := clusterBreakdown(1e6, nil)
		assertEqual(t, name, a.mayBeHostNoise(tt.row, a), tt.isNoise)
	}
}

func TestShortStallIsReportedOnlyIfSomethingPointsToIt(t *testing.T) {
	stall := scriptedRun{delays: []scriptedDelay{{secs(10, 10.2), 200e6}}}
	election := []run.Event{
		{Type: run.LeaderChanged, Node: "n1", Data: run.Pack(run.LeaderData{Term: 1})},
		{T: 102e8, Type: run.LeaderChanged, Node: "n2", Data: run.Pack(run.LeaderData{Term: 2})},
	}
	for want, events := range map[string][]run.Event{"none": nil, "named election@n1 leader": election} {
		d := stall.observationsWithCauses(t, events...).diagnoseAndCheck(t, Options{})
		assertEqual(t, d.Text, formatDiagnosis(d), want)
	}
}

func TestLongDowntimeDoesNotMakeANodesOrdinaryWaitsAnEpisode(t *testing.T) {
	down := secs(8, 40)
	r := scriptedRun{seconds: 40, calls: []scriptedCalls{{secs(0, 8), "n2", fsyncCalls, 5e6}}}
	o := r.observations()
	o.stalls = map[string][]run.StallData{"n2": {stallOf(run.NodeDown, down)}}

	var states []run.State
	for _, e := range o.findEpisodes(nil) {
		states = append(states, e.state)
	}
	assertEqual(t, "episodes", states, []run.State{run.Exited})
}
