package net

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/sys/tcpdiag"
	"brownout/internal/wire"
)

func TestOnlyConnectionsWithoutTrafficReachTheIdleTimeout(t *testing.T) {
	for _, tt := range []struct {
		name    string
		packets []uint32 // the connection's packet counter at each poll
		want    []int    // indexes of the polls at which the connection expires
	}{
		{"silent", []uint32{1, 1, 1, 1, 1}, []int{2}},
		{"keepalives", []uint32{1, 1, 3, 3, 5, 5}, nil},
		{"retransmits after the drop", []uint32{1, 1, 1, 2, 2, 2}, []int{2}},
	} {
		table := idleTable{}
		var got []int
		for i, n := range tt.packets {
			if table.expire([]linkConn{{Conn: tcpdiag.Conn{Packets: n}}}, time.Second, 2*time.Second) != nil {
				got = append(got, i)
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: expires at polls %v, want %v", tt.name, got, tt.want)
		}
	}
}

// The probes arrive at a constant 8 Mbit/s, so they match only the first step of the trace.
func TestDeviationsFromABandwidthScheduleAreDetected(t *testing.T) {
	trace := plan.RateTrace{{BitsPerSec: 8e6}, {At: time.Second, BitsPerSec: 4e6}, {At: 2 * time.Second}}
	fired := time.Now()
	var probes []probeRecord
	for _, step := range trace {
		at := step.At + time.Second/2
		for i := range time.Duration(8) { // a train of 1000 bytes per millisecond, or 8 Mbit/s
			probes = append(probes,
				probeRecord{sentAt: fired.Add(at), sentWall: at, arrivedWall: at + i*time.Millisecond, size: 1000 - frameHeadersLen})
		}
	}
	var wrong []bool
	for _, s := range measureTraceSteps(trace, fired, probes, wire.Impairment{}) {
		wrong = append(wrong, s.isOutsideTolerance())
	}
	if want := []bool{false, true, true}; !slices.Equal(wrong, want) {
		t.Errorf("steps contradicted: %v, want %v", wrong, want)
	}
}
