package session

import (
	"path/filepath"
	"testing"

	"brownout/internal/clock"
	"brownout/internal/run"
	"brownout/internal/testbed"
	"brownout/internal/testbed/replication"
)

func TestOnlyStuckReplicasAreBlamed(t *testing.T) {
	level := replication.Result{Node: "n1", Outcome: run.ReplicaCaughtUp}
	unknown := replication.Result{Node: "n2", Outcome: run.ReplicaUnknown}
	slow := replication.Result{Node: "n3", Outcome: run.ReplicaCatchingUp}
	stuck := replication.Result{Node: "n4", Outcome: run.ReplicaStuck}

	if f := newCatchUpFailure([]replication.Result{level, unknown}); f != nil {
		t.Errorf("no replica is behind: %+v", f)
	}
	if f := newCatchUpFailure([]replication.Result{level, slow}); !f.StillCatchingUp || f.Nodes[0].Node != "n3" {
		t.Errorf("n3 is slow: %+v", f)
	}
	if f := newCatchUpFailure([]replication.Result{slow, stuck}); f.StillCatchingUp || f.Nodes[0].Node != "n4" {
		t.Errorf("n3 is slow and n4 is stuck: %+v", f)
	}
}

func TestOnlyTheWaitAfterTheLoadIsRecorded(t *testing.T) {
	recorded := 0
	events, err := testbed.NewEventLog(filepath.Join(t.TempDir(), run.EventsFile), func(run.Event) { recorded++ })
	if err != nil {
		t.Fatal(err)
	}
	s := &session{events: events}

	s.recordCatchUp(nil)
	s.clock = clock.StartNow()
	s.recordCatchUp(nil)
	if err := events.Close(); err != nil || recorded != 1 {
		t.Errorf("%d events, %v; want 1", recorded, err)
	}
}
