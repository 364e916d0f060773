package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestNextOperationCountsAsOverlappingInstantaneousFault(t *testing.T) {
	for _, tt := range []struct {
		kind        string
		at          int64 // time of the fault; no operation is in flight then
		wantOverlap bool
	}{
		{"net.reset", 8*s + 10*ms, true},
		{"net.reset", 12*s - 10*ms, false},
		{"net.delay", 8*s + 10*ms, false},
	} {
		st := newHealthyRun()
		st.plan.Expect = nil
		st.plan.Faults[0].Kind = tt.kind
		st.event(run.FaultFired).T = tt.at
		st.event(run.FaultHealed).T = tt.at + ms
		if res := mustJudge(t, st.files(t)); (res.Faults[0].Overlap > 0) != tt.wantOverlap {
			t.Errorf("%+v: %d operations met it: %s", tt, res.Faults[0].Overlap, res.Why)
		}
	}
}

// That operation counts as answered only if it succeeded.
func TestInstantFaultOverlapsTheNextOperation(t *testing.T) {
	for _, tt := range []struct {
		name                      string
		provider                  string
		overlap                   int
		next                      history.Op
		wantOverlap, wantAnswered int
	}{
		{"a success at the fault's end", "wire", 0, judgetest.AckedPut(5, 5, 6), 1, 1},
		{"a failure", "wire", 0, judgetest.OpSentWhenDue(history.Put, history.Fail, 6, 7), 1, 0},
		{"only an earlier operation", "wire", 0, judgetest.AckedPut(4, 4, 6), 0, 0},
		{"operations were in flight", "wire", 3, judgetest.AckedPut(6, 6, 7), 3, 0},
		{"the fault was never injected", "", 0, judgetest.AckedPut(6, 6, 7), 0, 0},
	} {
		faults := []run.Fault{{Kind: "net.reset", Provider: tt.provider, End: 5, Overlap: tt.overlap}}
		countInstantFaultOverlaps(judgetest.NewBareRecord(t, tt.next), faults)
		judgetest.AssertEqual(t, tt.name, []int{faults[0].Overlap, faults[0].Answered},
			[]int{tt.wantOverlap, tt.wantAnswered})
	}
}

func TestOperationAfterANonInstantFaultIsNotCountedAsOverlappingIt(t *testing.T) {
	faults := []run.Fault{{Kind: "net.delay", Provider: "wire", End: 5}}
	countInstantFaultOverlaps(judgetest.NewBareRecord(t, judgetest.AckedPut(6, 6, 7)), faults)
	judgetest.AssertEqual(t, "overlap", faults[0].Overlap, 0)
}
