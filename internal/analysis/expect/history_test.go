package expect

import (
	"testing"

	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

func TestLinearizabilityPassesOnlyIfOperationsWereChecked(t *testing.T) {
	stale := []run.Conflict{{Label: "stale read", Key: "k1"}}
	for _, tt := range []struct {
		result run.Consistency
		want   outcome
	}{
		{run.Consistency{Verdict: "illegal"}, failOutcome("not linearizable: see consistency")},
		{run.Consistency{Verdict: "illegal", Violations: stale}, failOutcome("not linearizable: stale read of k1")},
		{
			run.Consistency{Verdict: "illegal", Violations: stale, Conflicts: 3},
			failOutcome("not linearizable: stale read of k1, and 2 more"),
		},
		{
			run.Consistency{Verdict: run.NotChecked, Why: "no keys"},
			outcome{run.Inconclusive, run.NothingObserved, "no keys"},
		},
	} {
		checkOutcome(t, "linearizable", metric.Source{Consistency: tt.result}, tt.want)
	}
}

func TestDurabilityExpectationSaysHowManyWritesWereLostOrPresent(t *testing.T) {
	for _, tt := range []struct {
		result run.Durability
		want   outcome
	}{
		{
			run.Durability{Verdict: "lost", Acknowledged: 9, Lost: []run.LostWrite{{Text: "put 3"}}, Unlisted: 1},
			failOutcome("2 of 9 acknowledged writes are lost: put 3, and 1 more"),
		},
		{
			run.Durability{Verdict: run.NotChecked, Why: "no keys"},
			outcome{run.Inconclusive, run.NothingObserved, "no keys"},
		},
		{
			run.Durability{Verdict: "ok", Acknowledged: 9, Why: "the last 5 are present"},
			passOutcome("of 9 acknowledged writes, the last 5 are present"),
		},
	} {
		checkOutcome(t, "durable", metric.Source{Durability: tt.result}, tt.want)
	}
}
