package nodemetrics

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// minTimeBehind is for how long a replica must lag to count as having fallen behind.
const minTimeBehind = int64(500 * time.Millisecond)

// ReplicationStuck is the verdict of [run.Replication] if a replica made no progress.
const ReplicationStuck = string(run.ReplicaStuck)

// A lagPeriod is an unbroken series of samples in which a replica was behind.
type lagPeriod struct {
	start  int64
	end    int64 // when the replica was level again; 0 if it was not
	maxLag float64
}

// A lagSummary finds the period in which one replica was furthest behind.
type lagSummary struct {
	maxLag         float64
	maxUnobserved  int64
	current, worst *lagPeriod
}

func (s *lagSummary) add(sample lagSample) {
	s.maxLag = max(s.maxLag, sample.lag)
	s.maxUnobserved = max(s.maxUnobserved, sample.unobserved)
	if sample.isLevel {
		if s.current != nil {
			s.current.end = sample.at
		}
		s.current = nil
		return
	}

	if s.current == nil {
		s.current = &lagPeriod{start: sample.at - sample.behindFor}
	}
	s.current.maxLag = max(s.current.maxLag, sample.lag)
	isLong := sample.at-s.current.start >= minTimeBehind
	if isLong && s.current.maxLag > record.ValueOrZero(s.worst).maxLag {
		s.worst = s.current
	}
}

// CatchUpOf returns the result of the final wait for a node, or the zero value if there is none.
func CatchUpOf(rec *record.Record, node string) run.ReplicaCatchUp {
	for _, replica := range record.ValueOrZero(rec.Testbed.CatchUp).Replicas {
		if replica.Node == node {
			return replica
		}
	}
	return run.ReplicaCatchUp{}
}

// AssessReplication says whether every replica kept up with its leader. It returns nil if there is only one.
func AssessReplication(rec *record.Record, faults []run.Fault) *run.Replication {
	switch {
	case len(rec.Nodes.Replicas()) < 2:
		return nil
	case !rec.Plan.Target.ReportsPositions():
		return &run.Replication{Verdict: run.NotChecked, Why: "set target.position to see if one stays behind"}
	case rec.Testbed.CatchUp == nil:
		why := cmp.Or(DescribeUnrecoveredNodes(rec), "the run did not record their final positions")
		return &run.Replication{Verdict: run.NotChecked, Why: why}
	}

	out := &run.Replication{Replicas: replicaLags(rec)}
	out.Verdict, out.Why = describeReplicas(rec, out.Replicas, faults)
	return out
}

// replicaLags adds to the result of the final wait how far each replica fell behind during the load.
func replicaLags(rec *record.Record) (replicas []run.ReplicaLag) {
	summaries := map[string]*lagSummary{}
	err := readLag(rec, func(series run.Series) func(lagSample) {
		summaries[series.Node] = &lagSummary{}
		return summaries[series.Node].add
	})
	if err != nil {
		clear(summaries) // The outcomes do not depend on telemetry.
	}

	for _, final := range rec.Testbed.CatchUp.Replicas {
		replica := run.ReplicaLag{ReplicaCatchUp: final}
		if summary := summaries[final.Node]; summary != nil {
			replica.MaxLag = &summary.maxLag
			replica.MaxUnobserved = summary.maxUnobserved
			if worst := summary.worst; worst != nil {
				replica.MaxLag = &worst.maxLag
				replica.Behind = &run.Span{Start: worst.start, End: cmp.Or(worst.end, final.ReachedAt)}
			}
		}
		replicas = append(replicas, replica)
	}
	return replicas
}

// describeReplicas returns the verdict on all replicas, and a line about those that did worst.
func describeReplicas(rec *record.Record, replicas []run.ReplicaLag, faults []run.Fault) (verdict, why string) {
	byOutcome := map[run.ReplicaOutcome][]run.ReplicaLag{}
	for _, replica := range replicas {
		byOutcome[replica.Outcome] = append(byOutcome[replica.Outcome], replica)
	}
	caughtUp := byOutcome[run.ReplicaCaughtUp]
	unchecked := byOutcome[run.ReplicaNotChecked]
	undecided := slices.Concat(byOutcome[run.ReplicaCatchingUp], byOutcome[run.ReplicaUnknown])

	switch stuck := byOutcome[run.ReplicaStuck]; {
	case stuck != nil:
		return ReplicationStuck, describeOutcome(stuck)
	case len(undecided) > 0:
		return findings.Unknown, describeOutcome(undecided)
	case unchecked != nil && caughtUp != nil:
		return run.NotChecked, describeOutcome(unchecked) + "; " + describeCaughtUp(rec, caughtUp, faults)
	case unchecked != nil:
		return run.NotChecked, describeOutcome(unchecked)
	case caughtUp == nil:
		return run.NotChecked, "no two nodes follow the same log"
	}
	return findings.OK, describeCaughtUp(rec, caughtUp, faults) + precisionSuffix(caughtUp)
}

// precisionSuffix warns that a lag may have been missed, if positions were read only rarely.
func precisionSuffix(replicas []run.ReplicaLag) string {
	var gap int64
	for _, replica := range replicas {
		gap = max(gap, replica.MaxUnobserved)
	}
	if gap <= int64(time.Second) {
		return ""
	}
	return ", with up to " + quantity.Time(gap) + " between readings"
}

// describeOutcome explains the outcome of the first replica, and names the others.
func describeOutcome(replicas []run.ReplicaLag) string {
	first := replicas[0]
	text := first.Node + " " + first.Why
	if first.Outcome == run.ReplicaCatchingUp {
		text += ", and was still advancing"
	}
	if len(replicas) > 1 {
		text += " (also " + nameReplicas(replicas[1:]) + ")"
	}
	return text
}

// describeCaughtUp says which of the replicas fell furthest behind, how far, and when it caught up.
func describeCaughtUp(rec *record.Record, replicas []run.ReplicaLag, faults []run.Fault) string {
	slices.SortStableFunc(replicas, func(a, b run.ReplicaLag) int {
		return cmp.Compare(record.ValueOrZero(b.MaxLag), record.ValueOrZero(a.MaxLag))
	})
	behind := slices.DeleteFunc(slices.Clone(replicas), func(r run.ReplicaLag) bool { return r.Behind == nil })
	switch {
	case len(behind) == 0 && slices.ContainsFunc(replicas, func(r run.ReplicaLag) bool { return r.MaxLag == nil }):
		return fmt.Sprintf("%d had caught up at the end", len(replicas))
	case len(behind) == 0:
		return fmt.Sprintf("%d kept up, at most %s behind", len(replicas), formatLag(replicas[0]))
	}

	worst := behind[0]
	when := "at " + quantity.TimeOffset(worst.Behind.End)
	if worst.Behind.End == worst.ReachedAt {
		when = "only after the load, " + when
	} else if from, what := lastChanceToCatchUp(rec, worst, faults); from > 0 {
		when = quantity.Time(worst.Behind.End-from) + " after " + what
	}
	text := fmt.Sprintf("%s fell %s behind, caught up %s", worst.Node, formatLag(worst), when)
	if len(behind) > 1 {
		text += " (" + nameReplicas(behind[1:]) + " lagged less)"
	}
	return text
}

// lastChanceToCatchUp returns the last heal or restart in the period in which a replica was behind, or 0.
func lastChanceToCatchUp(rec *record.Record, replica run.ReplicaLag, faults []run.Fault) (at int64, what string) {
	for _, f := range faults {
		from := rec.ReleaseTime(replica.Node, f)
		if from <= at || from >= replica.Behind.End || f.End < replica.Behind.Start {
			continue
		}

		at = from
		what = "the heal"
		if from != f.End {
			what = "its restart"
		}
	}
	return at, what
}

func formatLag(replica run.ReplicaLag) string {
	lag := *replica.MaxLag
	switch {
	case replica.Unit == "bytes":
		return metric.FormatValue(lag, replica.Unit)
	case lag == 1 && replica.Unit == "":
		return "1 entry"
	}
	return fmt.Sprintf("%.0f %s", lag, cmp.Or(replica.Unit, "entries"))
}

// nameReplicas lists further replicas, or counts them if there are many.
func nameReplicas(others []run.ReplicaLag) string {
	const maxNames = 3
	if len(others) > maxNames {
		return fmt.Sprint(len(others), " others")
	}

	var names []string
	for _, replica := range others {
		names = append(names, replica.Node)
	}
	return quantity.List(names, "and")
}

// DescribeUnrecoveredNodes says which nodes did not become ready or catch up after the load, or returns "".
func DescribeUnrecoveredNodes(rec *record.Record) string {
	f := rec.Testbed.StoreFailure
	if f == nil || len(f.Nodes) == 0 {
		return ""
	}
	if rivals := run.CompetingLeaders(f.Nodes); rivals != nil {
		return run.DescribeCompetingLeaders(rivals)
	}
	return f.Nodes[0].Node + " " + f.Nodes[0].State
}
