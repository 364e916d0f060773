package hunt

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

// A plan counts as injected if its main fault fired, and as reaching its cluster state if that state occurred during
// the plan. The run in this test ended during its third plan.
func TestCoverageCountsFaultPlansAndClusterStates(t *testing.T) {
	zero := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	plans := []Plan{
		{Cell: Cell{"disk", roleLeader, "election"}, Faults: []search.Fault{{For: time.Second}}},
		{Cell: Cell{"net", roleFollower, "snapshot install"}, Faults: []search.Fault{{For: time.Second}}},
		{Cell: Cell{"net", roleLeader, "start"}, Faults: []search.Fault{{For: time.Second}, {At: time.Second}}, Main: 1},
		{Cell: Cell{"net", roleLeader, "calm"}, Faults: []search.Fault{{For: time.Second}}},
	}
	s := NewSession(search.Case{Nodes: threeNodes}, plans)
	var events strings.Builder
	for _, e := range []run.Event{
		{Type: run.LoadStarted, Data: run.Pack(run.LoadStartData{ZeroTime: zero.Format(time.RFC3339Nano)})},
		{Type: run.FaultFired, Fault: "f1", T: s.planStarts[0].Nanoseconds() + 1},
		{Type: run.ReplicasEqual, T: s.planStarts[1].Nanoseconds() - 1},
		{Type: run.FaultFired, Fault: "f2", T: s.planStarts[1].Nanoseconds() + 1},
		// The first plan only loses the leader. The election happens after it.
		leaderEvent(-1, "n1"),
		leaderEvent(s.planStarts[0]+2, ""),
		leaderEvent(s.planStarts[1]+2, "n2"),
		{Type: run.FaultMeasured, Fault: "f1", Kind: "disk.delay", Bit: run.EffectVerified},
		{Type: run.FaultMeasured, Fault: "f2", Kind: "net.delay", Bit: run.EffectVerified},
		{Type: run.FaultFired, Fault: "f3", T: s.planStarts[2].Nanoseconds() + 1},
	} {
		b, err := json.Marshal(e)
		if err != nil {
			t.Fatal(err)
		}
		events.Write(append(b, '\n'))
	}
	log := zero.Add(s.planStarts[1]+time.Second).Format("2006-01-02T15:04:05.000Z") +
		" [INFO]  n2.raft: Installed remote snapshot\nnot a line of a log\n"
	tally := NewCoverageTally()
	files := fstest.MapFS{
		run.EventsFile:                  {Data: []byte(events.String())},
		run.NodesDir + "/n2/stderr.log": {Data: []byte(log)},
	}
	err := tally.Add(s, files, run.RareWork{})
	if err != nil || tally.Plans != 3 || tally.PlansWithEqualReplicas != 1 || tally.InjectedPlans[plans[2].Cell] != 0 {
		t.Errorf("%d plans, %v, %v", tally.Plans, tally.InjectedPlans, err)
	}
	// The first plan was injected, but no election followed.
	if got, want := tally.UncoveredCells([]Cell{plans[0].Cell, plans[1].Cell}), []Cell{plans[0].Cell}; !slices.Equal(got, want) {
		t.Errorf("never reached: %v, want %v", got, want)
	}
	for _, m := range tally.ClusterStates {
		want := StateCoverage{ClusterState: m.ClusterState}
		switch m.ClusterState {
		case "election":
			want = StateCoverage{m.ClusterState, 1, 0, true}
		case "snapshot install":
			want = StateCoverage{m.ClusterState, 1, 1, true}
		}
		if m != want {
			t.Errorf("%+v, want %+v", m, want)
		}
	}
}

func TestOnlyAVerifiedFaultInAnObservedStateCountsAsCoverage(t *testing.T) {
	for _, tt := range []struct {
		state   string
		bit     run.Bit
		covered bool
	}{
		{"calm", run.EffectVerified, true},
		{"calm", run.EffectAbsent, false},
		{snapshotInstall, run.EffectVerified, false}, // The store's logs do not show it.
	} {
		cell, bit := Cell{"power", roleLeader, tt.state}, tt.bit
		s := NewSession(search.Case{Nodes: threeNodes}, []Plan{{Cell: cell, Faults: []search.Fault{{For: time.Second}}}})
		var events bytes.Buffer
		for _, e := range []run.Event{
			{Type: run.FaultFired, Fault: "f1", T: s.planStarts[0].Nanoseconds()},
			{Type: run.FaultMeasured, Fault: "f1", Kind: "power.loss", Bit: bit, Text: "it cannot reach n1:/tmp/db"},
		} {
			if err := json.NewEncoder(&events).Encode(e); err != nil {
				t.Fatal(err)
			}
		}
		tally := NewCoverageTally()
		if err := tally.Add(s, fstest.MapFS{run.EventsFile: {Data: events.Bytes()}}, run.RareWork{}); err != nil {
			t.Fatal(err)
		}
		var r Report
		tally.writeTo(&r, []Cell{cell})
		text := screenOf(t, r)
		if (len(r.UncoveredCells) == 0) != tt.covered ||
			strings.Contains(text, "cannot reach n1:/tmp/db") != (bit == run.EffectAbsent) {
			t.Errorf("verified %s:\n%s", bit, text)
		}
	}
}

func TestLimitThatWasNotReachedIsNamedAndCoversNothing(t *testing.T) {
	limit := func(id string, isReached bool) run.Event {
		measured := map[string]any{run.LimitReachedKey: isReached}
		return run.Event{Type: run.FaultMeasured, Fault: id, Kind: "cpu.quota", Bit: run.EffectVerified, Measured: measured}
	}
	tally := NewCoverageTally()
	affected := tally.addFaults([]run.Event{limit("f1", false), limit("f2", false), limit("f2", true)})
	if affected["f1"] || !affected["f2"] {
		t.Errorf("affected the store: %v, want only f2", affected)
	}

	var stored, resumed Report
	tally.writeTo(&stored, nil)
	newTallyFromReport(stored, nil).writeTo(&resumed, nil)
	if rows := resumed.unreachedLimitRows(); len(rows) != 1 || !strings.HasSuffix(rows[0].Text, "cpu.quota (1 of 2)") {
		t.Errorf("rows: %v", rows)
	}
}
