package record

import (
	"errors"
	"reflect"
	"testing"
	"testing/fstest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"brownout/internal/analysis/interference"
	"brownout/internal/history"
	"brownout/internal/run"
)

// NewBareRecord returns a record that holds ops and nothing else. A test sets the plan and the events before it calls
// a method, because the first call builds the record's index.
func NewBareRecord(t *testing.T, ops ...history.Op) *Record {
	t.Helper()
	rec := &Record{
		Fsys: fstest.MapFS{}, Checker: NoopChecker{},
		MeasuredOps: &history.Table{}, BackgroundOps: &history.Table{}, Dropped: &history.Table{},
	}
	t.Cleanup(func() {
		if err := errors.Join(rec.MeasuredOps.Close(), rec.BackgroundOps.Close(), rec.Dropped.Close()); err != nil {
			t.Error(err)
		}
	})
	for i := range ops {
		rec.AddOp(&ops[i])
	}
	return rec
}

// OpSentWhenDue returns an operation that was sent when it was due.
func OpSentWhenDue(kind history.Kind, outcome history.Outcome, call, ret int64) history.Op {
	return history.Op{Key: "k", Kind: kind, Outcome: outcome, Due: call, Call: call, Return: ret, Node: "n1"}
}

// AckedPut returns a successful put.
func AckedPut(due, call, ret int64) history.Op {
	o := OpSentWhenDue(history.Put, history.OK, call, ret)
	o.Due = due
	return o
}

const (
	ms = int64(time.Millisecond)
	s  = int64(time.Second)
)

func StallOf(node string, stall run.StallData) interference.NodeStall {
	return interference.NodeStall{Node: node, StallData: stall}
}

// AssertEqual compares two values, including their unexported fields. It ignores rounding errors, and the
// difference between nil and empty.
func AssertEqual[T any](t *testing.T, name string, got, want T) {
	t.Helper()
	allFields := cmp.Exporter(func(reflect.Type) bool { return true })
	if diff := cmp.Diff(want, got, allFields, cmpopts.EquateEmpty(), cmpopts.EquateApprox(1e-12, 0)); diff != "" {
		t.Errorf("%s (-want +got):\n%s", name, diff)
	}
}
