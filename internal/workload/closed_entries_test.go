package workload

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
)

// In a closed loop, a scheduled change of the mix must apply to exactly the operations that are sent during it.
func TestClosedLoopChangesOperationMixOnSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := testLoad
		l.Closed = true
		l.Rate = 0
		l.Timeout = 100 * time.Millisecond
		l.Mix = []plan.Share{{Kind: "get", P: 1}}
		change := plan.LoadChange{Mix: []plan.Share{{Kind: "put", P: 1}}, Keys: 1}
		l.Entries = []plan.LoadEntry{{Start: time.Second, End: 2 * time.Second, LoadChange: change}}
		dir := t.TempDir()
		spec := Spec{
			ClockZero: clock.MonotonicNow(), Load: l, End: 3 * time.Second, Endpoints: []Endpoint{{}},
			SpoolPath: filepath.Join(dir, "spool"), HistoryPath: filepath.Join(dir, "history"),
		}
		s := &store{intercept: func(int, history.Request) (history.Reply, bool) {
			time.Sleep(30 * time.Millisecond)
			return history.Reply{}, false
		}}
		var spool bytes.Buffer
		p, err := newPool(t.Context(), spec, s, history.NewRecorder(&spool))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.run(t.Context(), sleepUntil, nil); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(spec.SpoolPath, spool.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := Recover(spec); err != nil {
			t.Fatal(err)
		}
		ops, _, err := history.ReadFiles(os.DirFS(dir), "history")
		if err != nil || len(ops) < 100 {
			t.Fatalf("%d operations, %v", len(ops), err)
		}
		for _, op := range ops {
			if during := op.Call/1e9 == 1; during != (op.Kind == history.Put) || (during && op.Key != "k0") {
				t.Fatalf("%s of %s at %v", op.Kind, op.Key, time.Duration(op.Call))
			}
		}
		// Recover gives the last reads an unknown outcome, because they may have seen a write that a killed generator
		// did not record.
		if first, last := ops[0].Outcome, ops[len(ops)-1].Outcome; first != history.OK || last != history.Unknown {
			t.Errorf("recovered outcomes from %s to %s", first, last)
		}
	})
}
