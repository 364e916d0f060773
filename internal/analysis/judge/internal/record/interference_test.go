package record

import (
	"slices"
	"testing"

	"brownout/internal/history"
)

func TestQueueModelSeesOnlyTimedRequests(t *testing.T) {
	inBackground := func(id int64) history.Op {
		return history.Op{ID: id, Kind: history.Put, Phase: history.Background, Return: 1}
	}
	rec := &Record{
		MeasuredOps: history.NewTable([]history.Op{{ID: 1, Kind: history.Put, Return: 1}}),
		BackgroundOps: history.NewTable([]history.Op{
			inBackground(history.BackgroundIDBase),
			inBackground(history.AuditIDBase),
			inBackground(history.NewLeaderIDBase),
			inBackground(history.CanaryIDBase),
		}),
	}

	var got []int64
	for o := range rec.requestLoad().Ops(0, 2) {
		got = append(got, o.ID)
	}
	if want := []int64{1, history.BackgroundIDBase}; !slices.Equal(got, want) {
		t.Errorf("got the operations %v, want %v", got, want)
	}
}
