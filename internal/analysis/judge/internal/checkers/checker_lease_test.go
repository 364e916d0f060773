package checkers

import (
	"testing"

	"brownout/checker"
	"brownout/checker/lease"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/run"
)

func TestLeaseCheckerIsToldWhenFaultsAndPlannedActionsWereActive(t *testing.T) {
	fired := func(at int64, kind string) run.Event {
		return run.Event{T: at, Type: run.FaultFired, Fault: "f1", Kind: kind}
	}
	healed := run.Event{T: 5, Type: run.FaultHealed, Fault: "f1"}
	period := []checker.Span{{Start: 1, End: 5}}
	for _, tt := range []struct {
		name                   string
		events                 []run.Event
		disturbed, clockFaults []checker.Span
	}{
		{"events out of order", []run.Event{healed, fired(1, "net.loss")}, period, nil},
		{"a fault fires twice", []run.Event{fired(1, "net.loss"), fired(3, "net.loss"), healed}, period, nil},
		{"a heal without a fault", []run.Event{healed}, nil, nil},
		{"a clock offset", []run.Event{fired(1, "clock.offset"), healed}, period, period},
		{
			"an action",
			[]run.Event{{T: 1, Type: run.ActionStarted, Fix: "a1"}, {T: 5, Type: run.ActionEnded, Fix: "a1"}},
			period, nil,
		},
	} {
		want := lease.New(lease.Options{Monitored: true, Disturbed: tt.disturbed, ClockFaults: tt.clockFaults})
		judgetest.AssertEqual(t, tt.name, newLeaseChecker(Input{Events: tt.events}), want)
	}
}
