package diagnose

import (
	"testing"
	"testing/fstest"

	"brownout/internal/run"
)

func TestRoleOfNonReplicaNodeIsNameOfItsNodeGroup(t *testing.T) {
	o := &Observations{nodes: map[string]nodeMetrics{"db-1": {}, "db-2": {}, "n3": {}}}
	events := `{"t_ns":0,"type":"leader","node":"db-1","data":{"term":1}}
{"t_ns":0,"type":"node.non_replica","node":"n3","group":"pool"}
`
	if err := o.readEvents(OperatorView(fstest.MapFS{run.EventsFile: {Data: []byte(events)}})); err != nil {
		t.Fatal(err)
	}
	for node, want := range map[string]string{"db-1": roleLeader, "db-2": roleFollower, "n3": "pool", "client": ""} {
		if got := o.role(node, run.Span{Start: 1, End: 2}); got != want {
			t.Errorf("%s is %q, want %q", node, got, want)
		}
	}
}

func TestLeaderOfAnyShardHasLeaderRole(t *testing.T) {
	o := &Observations{leaders: run.Leadership{{Node: "n3"}, {Node: "n1"}, {Node: "n2", Shard: 1}}}
	for node, want := range map[string]string{"n1": roleLeader, "n2": roleLeader, "n3": roleFollower} {
		if got := o.role(node, run.Span{Start: 1, End: 2}); got != want {
			t.Errorf("%s is %q, want %q", node, got, want)
		}
	}
}
