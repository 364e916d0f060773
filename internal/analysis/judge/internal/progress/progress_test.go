package progress

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/run"
)

func TestOnlyANewLeaderEndsAnElection(t *testing.T) {
	for _, tt := range []struct {
		event run.Event
		want  bool
	}{
		{run.Event{T: 7 * s, Type: run.LeaderChanged, Node: "n2"}, true},
		{run.Event{T: 7 * s, Type: run.LeaderChanged}, false},
		{run.Event{T: 7 * s, Type: run.NodeReady, Node: "n2"}, false},
	} {
		rec := judgetest.NewSmallRecord(t)
		rec.Manifest.Target.FailoverTime = 20 * s
		rec.Events = []run.Event{tt.event}
		if got := wasTimelyElection(rec, run.Progress{Start: s, End: 7 * s}); got != tt.want {
			t.Errorf("%+v: got %v", tt.event, got)
		}
	}
}
