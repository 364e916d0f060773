package workload

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
	"brownout/internal/workload/catalog"
)

// One seed must always yield the same transactions. They must append unique values, and keep the lists short.
func TestRandomTransactionsAreWellFormed(t *testing.T) {
	w, _ := catalog.ByName(catalog.Transactions)
	requestOf := func(row plan.Row) history.Request { return history.Request{Data: history.Data(row.Data)} }
	for _, dist := range []string{"uniform", "sequential", plan.HotDist} {
		l := plan.Load{Kind: w.Name, Keys: 4, Dist: dist, Hot: 0.9, Mix: w.Mix, Rate: 1, Settings: w.WithDefaults(nil)}
		stream := NewStream(l, 1)
		twin := NewStream(l, 1)
		p := &pool{spec: Spec{Load: l}, workload: w}
		values := map[int64]bool{}
		lengths := map[string]int{}
		for range 500 {
			row := stream.Next()
			if other := twin.Next(); row != other {
				t.Fatalf("%s: one seed gives %v and %v", dist, row, other)
			}
			first := requestOf(row)
			retry := requestOf(stream.retryRow(row, row.Op+history.RetryIDStep))
			lists := w.WrittenKeys(first)
			if !slices.IsSorted(lists) || !slices.Equal(lists, w.WrittenKeys(retry)) ||
				history.Kind(row.Kind).IsRead() != (lists == nil) {
				t.Fatalf("%s: %v is retried as %v", dist, row, retry)
			}
			for _, s := range slices.Concat(catalog.StepsOf(first), catalog.StepsOf(retry)) {
				if s.Op == payload.StepAppend && values[s.Value] {
					t.Fatalf("%s: %d is appended twice", dist, s.Value)
				}
				values[s.Value] = true
			}
			for _, s := range catalog.StepsOf(p.calibrationRequest(row)) {
				if !strings.HasPrefix(s.Key, "cal") {
					t.Fatalf("%s: the calibration uses the list %s", dist, s.Key)
				}
			}
			for _, list := range lists {
				lengths[list]++
			}
			p.noteWrite(first, history.OK)
		}
		for list, n := range lengths {
			if n > 32 || !slices.Contains(p.writtenKeys(), list) {
				t.Errorf("%s: %s has %d appends; final reads: %v", dist, list, n, p.writtenKeys())
			}
		}
	}
}

// If a transaction has an unknown outcome, the final reads must reread its keys until they stop changing.
func TestFinalReadsWaitForInDoubtTransaction(t *testing.T) {
	for outcome, wantReads := range map[history.Outcome]int{history.OK: 2, history.Unknown: 6} {
		// The transaction commits after the first read of one of its two lists.
		s := &store{intercept: func(n int, _ history.Request) (history.Reply, bool) {
			list := []int64{10}[:min(n-1, 1)]
			return history.Reply{Outcome: history.OK, Data: catalog.Encode(payload.Committed{Reads: [][]int64{list}})}, true
		}}
		spec := Spec{Load: plan.Load{Kind: catalog.Transactions, Keys: 2}}
		p, err := newPool(t.Context(), spec, s, history.NewRecorder(io.Discard))
		if err != nil {
			t.Fatal(err)
		}
		steps := []payload.Step{{Op: payload.StepAppend, Key: "k0-0"}, {Op: payload.StepAppend, Key: "k1-0"}}
		p.noteWrite(history.Request{Data: catalog.Encode(payload.Transaction{Steps: steps})}, outcome)
		missing, err := p.finalReads(t.Context(), s, p.writtenKeys(), time.Minute, nil)
		if err != nil || missing != nil || s.calls != wantReads {
			t.Errorf("outcome %s: %d reads, missing %v, %v; want %d reads", outcome, s.calls, missing, err, wantReads)
		}
	}
}
