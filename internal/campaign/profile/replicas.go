package profile

import (
	"slices"

	"brownout/internal/run"
)

// replicaVerdicts lists the values of [Observation.Replicas], from the best to the worst. Older trials have "".
var replicaVerdicts = []string{"ok", "", run.NotChecked, "unknown", "stuck"}

// replicasAfterTrial returns whether the replicas caught up after one trial of a run. A run starts its next trial only
// once they have, so a replica that stayed behind did so in the last trial.
func replicasAfterTrial(res run.Result, isLast bool) string {
	if res.Replication == nil {
		return ""
	}
	if isLast || res.Replication.Verdict == run.NotChecked {
		return res.Replication.Verdict
	}
	return "ok"
}

// worstReplicaVerdict returns the worst [Observation.Replicas] of trials, which must not be empty.
func worstReplicaVerdict(trials []*cellTrial) string {
	return slices.MaxFunc(trials, func(a, b *cellTrial) int {
		return slices.Index(replicaVerdicts, a.Replicas) - slices.Index(replicaVerdicts, b.Replicas)
	}).Replicas
}
