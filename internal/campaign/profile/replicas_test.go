package profile

import (
	"testing"

	"brownout/internal/run"
)

func TestStuckReplicaCountsForTheLastTrialOfItsRun(t *testing.T) {
	for verdict, wantFirst := range map[string]string{"ok": "ok", "stuck": "ok", "unknown": "ok", run.NotChecked: run.NotChecked} {
		res := run.Result{Replication: &run.Replication{Verdict: verdict}}
		first := &cellTrial{Observation: Observation{Replicas: replicasAfterTrial(res, false)}}
		last := &cellTrial{Observation: Observation{Replicas: replicasAfterTrial(res, true)}}
		if ofCell := worstReplicaVerdict([]*cellTrial{first, last}); first.Replicas != wantFirst || ofCell != verdict {
			t.Errorf("%s: the first trial has %s, and the cell %s", verdict, first.Replicas, ofCell)
		}
	}
}
