package compare

import (
	"math"
	"os"
	"testing"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/history"
	"brownout/internal/plan"
)

// TestOnlyOwnTurnsCount has one operation every 10 ms; those of the load's own turns take
// 1 ms, and those of their first 50 ms, and of the other's turns, a second.
func TestOnlyOwnTurnsCount(t *testing.T) {
	turns := &plan.Turns{Slice: 500 * time.Millisecond, Second: true}
	r := record{ops: &history.Table{}, turns: turns}
	for at := time.Duration(0); at < 4*time.Second; at += 10 * time.Millisecond {
		took := time.Second
		if turns.Has(at) && at%turns.Slice >= settle {
			took = time.Millisecond
		}
		r.ops.Add(&history.Op{Kind: history.Put, Outcome: history.OK, Due: int64(at), Call: int64(at), Return: int64(at + took)})
	}
	all, spans := expect.Ops{Kind: "all"}, []expect.Span{{Start: 0, End: int64(4 * time.Second)}}
	if v, n := r.quantile(all, false, 1, spans); v != int64(time.Millisecond) || n != 4*45 {
		t.Errorf("slowest of %d operations took %v", n, time.Duration(v))
	}
	if v, n := r.trimmed(all, spans); v != int64(time.Millisecond) || n != 4*45 {
		t.Errorf("trimmed mean of %d operations is %v", n, time.Duration(v))
	}
	if got := r.length(spans); got != int64(4*450*time.Millisecond) {
		t.Errorf("%v count", time.Duration(got))
	}
	if got := r.length([]expect.Span{{Start: int64(700 * time.Millisecond), End: int64(1300 * time.Millisecond)}}); got != int64(550*time.Millisecond) {
		t.Errorf("%v count from 0.7 s to 1.3 s", time.Duration(got))
	}
	if n := r.count(all, spans).OK; n != 4*45 {
		t.Errorf("%d operations count", n)
	}
}

func TestFiguresOfARecordedRun(t *testing.T) {
	var questions []expect.Question
	for _, gate := range []string{"p50(put) during f1 < +10%", "throughput in baseline > -5%", "p99(put) < +10%", "p50(put) during f2 < +10%", "errors < +1%"} {
		q, err := expect.ParseGate(gate)
		if err != nil {
			t.Fatal(err)
		}
		questions = append(questions, q)
	}
	got, err := Figures(os.DirFS("../../analysis/judge/testdata/pass"), questions)
	if err != nil {
		t.Fatal(err)
	}
	if v := got[0]; v.Problem != "" || v.Value < 20e6 || v.Value > 25e6 {
		t.Errorf("p50(put) during f1: %+v, want some 22 ms", v)
	}
	if v := got[1]; math.Abs(v.Value-50) > 2 {
		t.Errorf("throughput: %+v, want 50/s", v)
	}
	if v := got[2]; v.Problem == "" || v.N == 0 {
		t.Errorf("p99 of few operations: %+v", v)
	}
	if v := got[3]; v.Problem != "there was no fault f2" {
		t.Errorf("a fault that was not there: %+v", v)
	}
	if v := got[4]; v.Problem != "" || v.Value != 0 {
		t.Errorf("errors: %+v", v)
	}
}
