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
			if table.expire([]linkConn{{Conn: tcpdiag.Conn{Packets: n}}}, time.Second, 2*time.Second) != nil {
				got = append(got, i)
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: expires at polls %v, want %v", tt.name, got, tt.want)
		}
	}
}
