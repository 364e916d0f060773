package record

import (
	"testing"

	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestEventIndexIsSortedByTimeAndBuiltOnlyOnce(t *testing.T) {
	healed := run.Event{T: 3, Type: run.FaultHealed, Fault: "f1"}
	note := run.Event{T: 2, Type: run.Note}
	fired := run.Event{T: 1, Type: run.FaultFired, Fault: "f1"}
	rec := &Record{Events: []run.Event{healed, note, fired}}
	first := rec.Index()
	AssertEqual(t, "all events", first.SortedEvents, []run.Event{fired, note, healed})
	AssertEqual(t, "events by fault", first.byFault, map[string][]run.Event{"f1": {fired, healed}})
	if rec.Index() != first {
		t.Error("the second call built another index")
	}
}

// A fault counts as active from FaultTimeSlackNanos before its start event until the same time after its end event.
func TestFaultCountsAsActiveOnItsNodesFromInjectionUntilHealed(t *testing.T) {
	const slack = FaultTimeSlackNanos
	rec := &Record{Events: []run.Event{
		{T: 10 * s, Type: run.FaultFired, Fault: "long", Nodes: []string{"n1>n2"}},
		{T: 12 * s, Type: run.FaultFired, Fault: "short", Nodes: []string{"n3"}},
		{T: 13 * s, Type: run.FaultHealed, Fault: "short"},
		{T: 20 * s, Type: run.FaultHealed, Fault: "long"},
		{T: 30 * s, Type: run.TriggerFired, Fault: "unhealed", Data: run.Pack(run.Trigger{At: 30 * s, Node: "n2"})},
		{T: 32 * s, Type: run.FaultFired, Fault: "unhealed", Nodes: []string{"n1"}},
		{T: 40 * s, Type: run.TriggerExpired, Fault: "expired", Data: run.Pack(run.Trigger{})},
	}}
	rec.Plan.Faults = []plan.Fault{
		{ID: "unhealed", Kind: "disk.delay"},
		{ID: "short", Kind: "cpu.quota"},
		{ID: "long", Kind: "net.loss"},
		{ID: "expired", Kind: "memory.limit"},
	}
	for _, tt := range []struct {
		name, node string
		effects    plan.Effects
		at         int64
		want       bool
	}{
		{"at the earliest time", "n1", plan.AltersPackets, 10*s - slack, true},
		{"before that", "n1", plan.AltersPackets, 10*s - slack - 1, false},
		{"at the latest time", "n1", plan.AltersPackets, 20*s + slack, true},
		{"after that", "n1", plan.AltersPackets, 20*s + slack + 1, false},
		{"at the other end of the link", "n2", plan.AltersPackets, 15 * s, true},
		{"on another node", "n3", plan.AltersPackets, 15 * s, false},
		{"on any node", "", plan.AltersPackets, 15 * s, true},
		{"a short fault that ended during a long one", "n3", plan.StarvesProcess, 15 * s, false},
		{"a fault that was never healed", "n1", plan.LoadsHostDisk, 99 * s, true},
		{"a trigger holds its node", "n2", plan.StallsProcess, 31 * s, true},
		{"the trigger has released its node", "n2", plan.StallsProcess, 33 * s, false},
		{"a fault that was never injected", "", plan.StarvesProcess, 15 * s, false},
		{"a trigger that never fired", "", plan.StallsProcess, 0, false},
	} {
		got := rec.IsFaultActive(tt.node, run.Span{Start: tt.at, End: tt.at}, tt.effects)
		AssertEqual(t, tt.name, got, tt.want)
	}
}
