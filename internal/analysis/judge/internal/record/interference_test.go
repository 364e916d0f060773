package record

import (
	"slices"
	"testing"

	"brownout/internal/history"
	"brownout/internal/plan"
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
			inBackground(history.LeaderReadIDBase),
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

func TestOnlyAClosedLoopOfBrownoutCannotQueue(t *testing.T) {
	for _, tt := range []struct {
		name string
		load plan.Load
		want bool
	}{
		{"an open loop", plan.Load{}, true},
		{"a closed loop", plan.Load{Closed: true}, false},
		{"a load tool", plan.Load{Closed: true, Tool: &plan.Tool{}}, true},
	} {
		rec := &Record{MeasuredOps: &history.Table{}}
		rec.Plan.Load = tt.load
		if got := rec.requestLoad().MayQueue; got != tt.want {
			t.Errorf("%s: MayQueue is %t, want %t", tt.name, got, tt.want)
		}
	}
}
