package text

import (
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// replicasCheckName is the name of a result's line on its replicas.
const replicasCheckName = "replicas"

// DescribeReplicas returns the verdict and the text of a result's line on its replicas. The line covers two checks:
// whether they kept up with their leader, and whether they hold the same data.
func DescribeReplicas(r run.Result) (verdict, why string) {
	data, positions := r.Replicas, r.Replication
	switch {
	case positions == nil, data.Verdict == "diverged", data.LackWrites != nil:
		return data.Verdict, data.Why
	case positions.Verdict == run.NotChecked && data.Verdict == "ok" && data.ComparedKeys == 0:
		return data.Verdict, "all held the same data at the end"
	case positions.Verdict == "ok" && data.Verdict == "unknown":
		return data.Verdict, joinNonEmpty("; ", positions.Why, data.Why)
	}
	return positions.Verdict, joinNonEmpty("; ", positions.Why, describeComparedData(data))
}

// describeComparedData says how far the final reads have compared the replicas, or returns "".
func describeComparedData(data run.Replicas) string {
	switch {
	case data.NotCompared != nil && data.ComparedKeys == 0:
		return "data not compared, since followers serve no reads"
	case data.NotCompared != nil:
		return "data of " + strings.Join(data.NotCompared, ", ") + " not compared, for lack of reads"
	case data.ComparedKeys > 0 && data.Verdict != "ok":
		return data.Why
	case data.ComparedKeys > 0:
		return "equal on " + quantity.Plural(data.ComparedKeys, "key")
	}
	return ""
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

// undecidedReplicaAdvice returns the remedy if a run is inconclusive for lack of data on its replicas, or "".
func undecidedReplicaAdvice(r run.Result) string {
	if r.Replication == nil || r.Reason != run.TooLittleData {
		return ""
	}
	needsPositions := slices.ContainsFunc(r.Expectations, func(e run.Expectation) bool {
		parsed, err := expect.ParseFromResult(e, r)
		return err == nil && e.Verdict == run.Inconclusive && parsed.Series.Source == run.ReplicationSource
	})
	has := func(outcome run.ReplicaOutcome) bool {
		return slices.ContainsFunc(r.Replication.Replicas, func(lag run.ReplicaLag) bool { return lag.Outcome == outcome })
	}
	wasReadRarely := func(lag run.ReplicaLag) bool { return lag.MaxUnobserved > 0 }

	switch {
	case has(run.ReplicaCatchingUp):
		return "lower the load or shorten the fault, so that the replica has less to catch up on"
	case has(run.ReplicaUnknown):
		return "check the node's log and target.position; if the node only needs more time, set delay or max_pause there"
	case needsPositions && has(run.ReplicaNotChecked):
		return "check the node's log and target.position; brownout try shows each node's position"
	case needsPositions && slices.ContainsFunc(r.Replication.Replicas, wasReadRarely):
		return "use a faster probe in target.position, or give its command a shorter interval"
	}
	return ""
}
