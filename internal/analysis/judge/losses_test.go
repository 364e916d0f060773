package judge

import (
	"slices"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestLostWritesAreGroupedByNode(t *testing.T) {
	rec := &record.Record{BackgroundOps: &history.Table{}, MeasuredOps: &history.Table{}}
	defer rec.MeasuredOps.Close()
	for i, node := range []string{"n2", "n1", "n1", "n1", "n1"} {
		id := int64(i)
		rec.MeasuredOps.Add(&history.Op{ID: id, Kind: history.Put, Node: node, Outcome: history.OK, Return: 10 + id})
	}
	got := lossesByNode(rec, []run.LostWrite{{Op: 3}, {Op: 0}, {Op: 1}, {Op: 99}})
	want := []run.Loss{{Node: "n1", Writes: 2, First: 11, Last: 13}, {Node: "n2", Writes: 1, First: 10, Last: 10}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestOnlyAcknowledgedWritesCountAsLost(t *testing.T) {
	rec := judgetest.RecordEndingAt(s,
		history.Op{ID: 1, Kind: history.Put, Node: "n1", Outcome: history.OK, Return: 30},
		history.Op{ID: 2, Kind: history.Put, Node: "n1", Outcome: history.OK, Return: 20},
		history.Op{ID: 3, Kind: history.Put, Node: "n2", Outcome: history.Unknown, Return: 40},
	)
	judgetest.AssertEqual(t, "losses", lossesByNode(rec, []run.LostWrite{{Op: 1}, {Op: 2}, {Op: 3}}),
		[]run.Loss{{Node: "n1", Writes: 2, First: 20, Last: 30}})
}
