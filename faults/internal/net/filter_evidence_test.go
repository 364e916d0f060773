package net

import (
	"testing"
	"time"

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

func TestPacketFilterSelectsTheTargetsPacketsOnly(t *testing.T) {
	control := func(lost, sent int, delay time.Duration) packetFilterSamples {
		delays := controlDelays{probedLink: quietControl(), Delays: repeat(sent-lost, delay)}
		links := []controlPacketLink{{delays, proportion{lost, sent}}}
		return packetFilterSamples{somePassedCheck(), trafficOnPort80(), []controlPackets{{"another port", links}}}
	}
	limited := func(s *packetFilterSamples) { s.Controls[0].Links[0].FaultFree.RateBitsPerSec = 1e6 }
	otherPorts := func(s *packetFilterSamples) {
		s.Target.Matched = 0
		s.Target.PortsInUse = []uint16{2379, 2380}
	}
	noLoad := func(s *packetFilterSamples) { s.Target = targetTraffic{Filter: s.Target.Filter} }

	checkRows(t, judgePacketFilter, nil, []row[packetFilterSamples]{
		{
			"unaffected", control(0, 10, 0),
			yes("verified; the target sent 1 packets on port 80; 10 probes of another port were unaffected").
				with(map[string]any{"percent": 5.0, "matched_packets": int64(1), "control_n": 10}),
		},
		{"longest delay", control(0, 10, ms), yes("")},
		{"too long a delay", control(0, 10, ms+1), no("port 80: probes of another port: n2>n1 should be unaffected")},
		{"most lost probes", control(3, 10, 0), yes("")},
		{"too many lost probes", control(4, 10, 0), no("lost or duplicated 4 of 10")},
		{"most loss", control(4, 2000, 0), yes("")},
		{"too much loss", control(4, 1999, 0), no("4 of 1999")},
		{"full queue", changed(control(9, 10, 0), limited), yes("")},
		{"nothing passes the queue", changed(control(10, 10, 0), limited), no("10 of 10")},
		{"no probes", control(0, 0, 0), yes("no probe of another port was free of other faults")},
		{
			"wrong port", changed(control(0, 10, 0), otherPorts),
			missed("the target sent no packets on port 80 on these links (its TCP connections use port 2379, 2380)"),
		},
		{"wrong port and affected probes", changed(control(4, 10, 0), otherPorts), no("4 of 10")},
		{"no load", changed(control(0, 10, 0), noLoad), yes("sent 0 packets")},
	})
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
