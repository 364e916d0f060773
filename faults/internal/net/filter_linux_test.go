package net

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/sys/tcpdiag"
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
			at := time.Duration(i) * time.Second
			if table.expire([]linkConn{{Conn: tcpdiag.Conn{Packets: n}}}, at, at, 2*time.Second) != nil {
				got = append(got, i)
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: expires at polls %v, want %v", tt.name, got, tt.want)
		}
	}
}

// Each poll takes 900ms, so the connection is known to be silent only from the end of the first one.
func TestSlowPollsCountAsIdleTime(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{2100 * ms: 3000 * ms, 2101 * ms: 4000 * ms} {
		table := idleTable{}
		var at time.Duration
		for at < time.Minute && table.expire([]linkConn{{}}, at, at+900*ms, timeout) == nil {
			at += time.Second
		}
		if at != want {
			t.Errorf("a timeout of %v expires at %v, want %v", timeout, at, want)
		}
	}
}
