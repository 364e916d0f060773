package trace

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/kvserver/stages/stagefile"
)

// The run has more operations than Read examines. The slowest operations must be exact, the summary must be close to
// that of all operations, and the number of operations kept must be bounded.
func TestLongRunIsSampledWithoutLosingSlowestOperations(t *testing.T) {
	const total, interval = 60_000, 1000 // interval is the time between two operations, in ns
	rng := rand.New(rand.NewPCG(3, 4))
	var ops []history.Op
	var lines []byte
	h, _ := json.Marshal(stagefile.Header{Format: stagefile.Format, Node: "n1", Members: []string{"n1"}})
	notes := append(h, '\n')
	for i := range total {
		due := int64(i+1) * interval
		op := history.Op{ID: int64(i), Key: fmt.Sprintf("k%d", i), Kind: history.Get, Outcome: history.OK, Node: "n1", Due: due, Call: due, Return: due + 100 + int64(1e5*rng.ExpFloat64())}
		ops = append(ops, op)
		lines = append(history.AppendJSON(lines, &op), '\n')
		r := stagefile.Record{Kind: stagefile.Request, A: stagefile.Hash(op.Key, "")}
		if i%4 == 3 { // simulate the node's sampling: every fourth request is recorded only if it is slow
			if opLatency(&op) < 4e5 {
				continue
			}
			r.Code = stagefile.Slow
		}
		for j := range r.T {
			r.T[j] = monotonicZero + due + int64(j+1)*10
		}
		notes = r.Append(notes)
	}
	files := fstest.MapFS{
		run.EventsFile:              {Data: fmt.Appendf(nil, `{"t_ns":0,"type":"phase","phase":"baseline"}`+"\n"+`{"t_ns":0,"type":"load.started","data":{"rate_per_s":1,"max_per_s":0,"clients":1,"zero_monotonic_ns":%d}}`+"\n", monotonicZero)},
		run.PlanFile:                {Data: []byte(`{"schema":"brownout.plan/1"}`)},
		run.HistoryFile:             {Data: lines},
		"nodes/n1/notes/stages.bin": {Data: notes},
	}
	slices.SortStableFunc(ops, func(a, b history.Op) int { return cmp.Compare(opLatency(&b), opLatency(&a)) })

	pick := Selector{Op: -1, Slowest: 20}
	n, err := Read(files, pick, false)
	if err != nil {
		t.Fatal(err)
	}
	for i, s := range n.Select(pick) {
		if s.Op.ID != ops[i].ID {
			t.Errorf("number %d of the slowest is op %d, want %d", i, s.Op.ID, ops[i].ID)
		}
	}
	if len(n.Ops) > total/10 {
		t.Errorf("%d operations are kept for the %d slowest", len(n.Ops), pick.Slowest)
	}

	n, err = Read(files, Selector{Op: -1}, true)
	if err != nil {
		t.Fatal(err)
	}
	all := n.Summarize()
	if len(all) != 1 || all[0].NumSuccessful != total || all[0].SampleSize == 0 || all[0].N >= all[0].SampleSize ||
		len(n.Ops) > summarySampleTotal {
		t.Fatalf("%d operations are kept, summaries %+v", len(n.Ops), all)
	}
	median := float64(opLatency(&ops[total/2]))
	if got := all[0].Response; math.Abs(got-median) > median/10 {
		t.Errorf("a typical response took %.0f ns, want some %.0f", got, median)
	}
	if s := n.Select(Selector{Op: -1}); len(s) != 1 || math.Abs(float64(s[0].latency())-median) > median/10 {
		t.Errorf("the median operation: %+v, want one of some %.0f ns", s, median)
	}
	var b strings.Builder
	if err := WriteSummaryText(&b, all); err != nil || !strings.Contains(b.String(), "a random sample of") {
		t.Errorf("%v: the overview does not tell that it is of a sample:\n%s", err, b.String())
	}
}
