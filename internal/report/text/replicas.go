package text

import (
	"slices"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// replicasCheckName is the name of a result's line on its replicas.
const replicasCheckName = "replicas"

// DescribeReplicas returns the verdict and the text of a result's line on its replicas. The line covers two checks:
// whether they kept up with their leader, and whether they hold the same data.
func DescribeReplicas(r run.Result) (verdict, why string) {
	data, positions := r.Replicas, r.Replication
	switch {
	case positions == nil, data.Verdict == "diverged":
		return data.Verdict, data.Why
	case positions.Verdict == run.NotChecked && data.Verdict == "ok":
		return data.Verdict, "all held the same data at the end"
	case positions.Verdict == "ok" && data.Verdict == "unknown":
		return data.Verdict, joinNonEmpty("; ", positions.Why, data.Why)
	}
	return positions.Verdict, positions.Why
}

// anyReplicaFellBehind reports whether the line on the replicas has more to say than its verdict.
func anyReplicaFellBehind(r run.Result) bool {
	fellBehind := func(replica run.ReplicaLag) bool { return replica.Behind != nil }
	return r.Replication != nil && slices.ContainsFunc(r.Replication.Replicas, fellBehind)
}

func stuckReplicaAdvice(r run.Result) string {
	advice := "read " + failedNodeLog(r) + " and the leader's log. "
	if r.Target.Kind == plan.ExecKind || r.Target.Kind == "compose" {
		return advice + "If the node lags on purpose, set its position to {delay: TIME}, {max_pause: TIME} or none"
	}
	return advice + "If this store needs longer to recover, lengthen timeline.recovery"
}
