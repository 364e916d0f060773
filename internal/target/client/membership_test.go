package client

import (
	"slices"
	"testing"

	"brownout/internal/workload"
)

func TestClientsAreRedistributedWhenMembershipChanges(t *testing.T) {
	endpoints := []workload.Endpoint{{Node: "n1"}, {Node: "n2"}, {Node: "n3"}, {Node: "n4"}}
	var members []workload.Node
	var clients []*Client
	for i := range 6 {
		r := membership{nodes: func() []workload.Node { return members }, clientIndex: i}
		clients = append(clients, &Client{endpoints: endpoints, homeIndex: i % len(endpoints), membership: r})
	}
	for _, tt := range []struct {
		members []string
		want    []int // number of clients at each endpoint
	}{
		{[]string{"n1", "n2", "n3"}, []int{2, 2, 2, 0}},
		{[]string{"n1", "n3"}, []int{3, 0, 3, 0}},
		{[]string{"n1", "n3", "n4"}, []int{2, 0, 2, 2}},
	} {
		members = nil
		for _, name := range tt.members {
			members = append(members, workload.Node{Name: name})
		}
		got := make([]int, len(endpoints))
		for _, c := range clients {
			c.adaptToMembership()
			got[c.homeIndex]++
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("members %v: clients by node %v, want %v", tt.members, got, tt.want)
		}
	}
}
