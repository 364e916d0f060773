package net

import (
	"testing"

	"brownout/faults/internal/fault/evidencetest"
	"brownout/internal/run"
	"brownout/internal/wire"
)

func trafficOnPort80() targetTraffic {
	return targetTraffic{Filter: wire.Filter{Ports: [16]uint16{80}}, Matched: 1, InRealRun: true}
}

func missed(why string) expectation {
	return expectation{Verdict: evidencetest.No, Cause: run.CauseNoAffectedCall, Why: why}
}

func TestConnFilterSelectsTheTargetsConnectionsOnly(t *testing.T) {
	control := func(c controlConn) connFilterSamples {
		c.Link = n1n2
		c.Timeout = 300 * ms
		return connFilterSamples{Selected: somePassedCheck(), Target: trafficOnPort80(), Controls: []controlConn{c}}
	}
	ended := func(others ...wire.Impairment) connFilterSamples {
		return control(controlConn{Ended: true, Impairments: others})
	}
	idle := func(s *connFilterSamples) { s.SelectsIdle = true }
	allDropped := func(s *connFilterSamples) { s.AllDropped = true }
	noMatch := func(s *connFilterSamples) { s.Target.Matched = 0 }

	checkRows(t, judgeConnFilter, nil, []row[connFilterSamples]{
		{
			"longest silence", control(controlConn{Unanswered: 280 * ms}),
			yes("verified; 1 of 1 probe connections on another port were unaffected").
				with(map[string]any{"percent": 5.0, "control_n": 1}),
		},
		{"too long a silence", control(controlConn{Unanswered: 300 * ms}), no("one was dropped")},
		{"ended", ended(), no("n1>n2: probe connections on another port should be unaffected")},
		{"ended although busy", changed(ended(), idle), no("n1>n2: busy probe connections should be unaffected")},
		{"ended under a delay", ended(wire.Impairment{Delay: ms}), no("one was dropped")},
		{"ended under loss", ended(wire.Impairment{Loss: 0.1}), yes("0 of 1")},
		{"ended under a rate limit", ended(wire.Impairment{RateBitsPerSec: 1e6}), yes("0 of 1")},
		{"ended under a partition", ended(wire.Impairment{Partition: true}), yes("0 of 1")},
		{"ended by another fault", changed(ended(), allDropped), yes("0 of 1")},
		{"wrong port", changed(control(controlConn{}), noMatch), missed("had no TCP connection on port 80")},
		{"wrong port and ended", changed(ended(), noMatch), no("one was dropped")},
	})
}
