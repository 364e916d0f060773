package judge

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestErrorTallyGroupsAndRanksClientErrors(t *testing.T) {
	ops := []history.Op{
		{Outcome: history.OK, Error: "tried again"},
		{Outcome: history.Unknown, Error: "no answer from n1 within 1.5s"},
		{Outcome: history.Fail, Error: "no leader"},
		{Outcome: history.Unknown, Error: "no answer from n2 within 3s"},
		{Outcome: history.Fail, Error: "full"},
		{Outcome: history.Fail, Error: "denied"},
	}
	want := []run.ClientError{
		{Outcome: "unknown", Text: "no answer from n1 within 1.5s", Count: 2},
		{Outcome: "fail", Text: "denied", Count: 1},
		{Outcome: "fail", Text: "full", Count: 1},
	}
	var all errorTally
	for i := range ops {
		all.add(&ops[i])
	}
	if diff := cmp.Diff(want, all.mostCommon()); diff != "" {
		t.Error(diff)
	}
}
