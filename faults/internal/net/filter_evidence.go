package net

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
	"brownout/internal/wire"
)

// A targetTraffic is the traffic of the system under test that a fault's filter selected.
type targetTraffic struct {
	Filter     wire.Filter
	Matched    int64    // number of packets or connections
	InRealRun  bool     // only in a real run is the target expected to have traffic
	PortsInUse []uint16 // server ports of the target's connections; sampled only if a filter with ports missed them
}

func (t targetTraffic) isMissed() bool { return t.Matched == 0 && t.InRealRun }

// answerMissed returns the results of a fault whose filter selected none of the target's traffic.
func (t targetTraffic) answerMissed(values map[string]any, what string) (fault.Reading, fault.Answer, error) {
	hint := ""
	if len(t.PortsInUse) > 0 {
		hint = " (its TCP connections use port " + joinPorts(t.PortsInUse) + ")"
	}

	var f fault.Findings
	f.NoEffect(run.CauseNoAffectedCall, "the target %s on these links%s", what, hint)
	return f.Answer(values, "")
}

// connFilterSamples are the samples of a fault that drops only some TCP connections, once it is verified on those.
type connFilterSamples struct {
	Selected    passedCheck
	Target      targetTraffic
	Controls    []controlConn
	SelectsIdle bool // whether the fault spares the controls because they are busy, rather than for their port
	AllDropped  bool // whether a fault without a filter has dropped all connections on the links since the baseline
}

// A controlConn is a probe connection that a fault must spare.
type controlConn struct {
	Link        fault.Link
	Ended       bool
	Unanswered  time.Duration     // for how long the probe has been sending without an echo
	Timeout     time.Duration     // how long an echo may take on this link
	Impairments []wire.Impairment // those that other faults have applied to its packets, in either direction
}

// judgeConnFilter checks that the fault spares the connections that it does not select, and that the target had one
// that it does select.
func judgeConnFilter(s connFilterSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	name := "probe connections on another port"
	if s.SelectsIdle {
		name = "busy probe connections"
	}

	var f fault.Findings
	unaffected := 0
	for _, c := range s.Controls {
		isIntact := !c.Ended && c.Unanswered < c.Timeout
		hitByOtherFault := s.AllDropped || slices.ContainsFunc(c.Impairments, mayDropPackets)
		if isIntact {
			unaffected++
		} else if !hitByOtherFault {
			f.Mismatch("%s: %s should be unaffected, but one was dropped", c.Link, name)
		}
	}

	values := maps.Clone(s.Selected.Values)
	values["control_n"] = unaffected
	if f.IsEmpty() && s.Target.isMissed() {
		return s.Target.answerMissed(values, "had no "+describeFilter(s.Target.Filter, "TCP connection"))
	}
	why := fmt.Sprintf("%s; %d of %d %s were unaffected", s.Selected.Why, unaffected, len(s.Controls), name)
	return f.Answer(values, why)
}

func mayDropPackets(imp wire.Impairment) bool {
	return lossRate(imp) > 0 || imp.RateBitsPerSec > 0
}

// describeFilter describes what a filter selects, as in "TCP packets on port 2380".
func describeFilter(f wire.Filter, noun string) string {
	text := map[uint8]string{wire.TCP: "TCP ", wire.UDP: "UDP "}[f.Protocol] + noun
	if f.Above > 0 {
		text += fmt.Sprintf(" above %dB", f.Above)
	}
	if ports := f.PortList(); len(ports) > 0 {
		text += " on port " + joinPorts(ports)
	}
	return text
}

func joinPorts(ports []uint16) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ports), "[]"), " ", ", ")
}
