package testbed

import (
	"fmt"
	"strings"
	"testing"

	"brownout/cluster"
	"brownout/internal/run"
)

func TestReplicationLagIsComputedFromTheNodesLogPositions(t *testing.T) {
	const down, epoch = -1, 1 << 32
	type round struct {
		leader  string
		applied [3]int64
		want    string // the lag of each node, followed by ? if the node reports no log position
	}
	for name, rounds := range map[string][]round{
		"a follower is down, then catches up": {
			{"n1", [3]int64{10, 9, 10}, "0 1 0"},
			{"n1", [3]int64{50, 50, down}, "0 0 40?"},
			{"n1", [3]int64{60, 60, 0}, "0 0 50?"},
			{"n1", [3]int64{70, 70, 68}, "0 0 2"},
		},
		"a deposed leader is ahead":      {{"n2", [3]int64{90, 80, 75}, "0 0 5"}},
		"no leader":                      {{"", [3]int64{down, 80, 75}, "80? 0 5"}},
		"no node reports a log position": {{"n1", [3]int64{}, ""}},
		"ZooKeeper changes its epoch": {
			{"n1", [3]int64{epoch + 100, epoch + 100, epoch + 90}, "0 0 10"},
			{"n2", [3]int64{down, 2*epoch + 5, epoch + 90}, "5? 0 15"},
		},
	} {
		var r replicationTracker
		for i, round := range rounds {
			var statuses []cluster.Status
			for n, applied := range round.applied {
				s := cluster.Status{Node: fmt.Sprint("n", n+1), Applied: uint64(applied), Term: uint64(applied / epoch)}
				if applied == down {
					s = cluster.Status{Node: s.Node, Err: cluster.ErrNotRunning}
				}
				statuses = append(statuses, s)
			}
			values := r.update([][]cluster.Status{statuses}, []string{round.leader})
			var got []string
			for _, s := range statuses {
				if v, ok := values[s.Node]; ok {
					_, known := v[run.ReplicationPosition]
					got = append(got, fmt.Sprint(v[run.ReplicationLag])+map[bool]string{false: "?"}[known])
				}
			}
			if strings.Join(got, " ") != round.want {
				t.Errorf("%s, round %d: lag %v, want %s", name, i, got, round.want)
			}
		}
	}
}
