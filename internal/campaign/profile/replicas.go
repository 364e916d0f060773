package profile

import (
	"slices"

	"brownout/internal/run"
)

// replicaVerdicts lists the values of [Observation.Replicas], from the best to the worst. Older trials have "".
var replicaVerdicts = []string{"ok", "", run.NotChecked, "unknown", "stuck"}

// worstReplicaVerdict returns the worst [Observation.Replicas] of trials, which must not be empty.
func worstReplicaVerdict(trials []*cellTrial) string {
	return slices.MaxFunc(trials, func(a, b *cellTrial) int {
		return slices.Index(replicaVerdicts, a.Replicas) - slices.Index(replicaVerdicts, b.Replicas)
	}).Replicas
}
