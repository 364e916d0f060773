package livecluster

import (
	"strings"
	"testing"

	"brownout/cluster"
)

func TestPositionOfANodeIsTheSumOfItsShardsOrUnknown(t *testing.T) {
	sharded := cluster.Status{Shards: []cluster.ShardStatus{{Applied: 3}, {Applied: 9, Absent: true}, {Applied: 4}}}
	if got := totalPosition(sharded); got == nil || *got != 7 {
		t.Errorf("position %v, want 7", got)
	}
	if got := totalPosition(cluster.Status{Err: cluster.ErrNotRunning}); got != nil {
		t.Errorf("a node that is down has the position %d", *got)
	}
}

func TestRemedyOffersTheRoleThatOnlyOneNodeGives(t *testing.T) {
	group := cluster.ReplicaGroup{Statuses: []cluster.Status{
		{Node: "n1", RoleAnswer: "minion"}, {Node: "n2", RoleAnswer: "boss"}, {Node: "n3", RoleAnswer: "minion"},
	}}
	if got := suggestRemedy(&cluster.NotReadyError{Group: &group}, nil); !strings.HasSuffix(got, `match: "^boss$"`) {
		t.Error(got)
	}
}
