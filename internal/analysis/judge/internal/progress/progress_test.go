package progress

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/run"
)

func TestOnlyANewLeaderEndsAnElection(t *testing.T) {
	for leader, want := range map[string]bool{"n2": true, "": false, "n1": false} {
		rec := judgetest.NewSmallRecord(t)
		rec.Manifest.Target.FailoverTime = 20 * s
		rec.Testbed.Leaders = []run.LeaderEvent{{Node: "n1"}, {At: 6 * s}, {At: 7 * s, Node: leader}}
		if got := wasTimelyElection(rec, run.Progress{Start: s, End: 7 * s}); got != want {
			t.Errorf("%q after n1: got %v", leader, got)
		}
	}
}
