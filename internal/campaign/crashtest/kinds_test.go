package crashtest

import (
	"slices"
	"testing"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A file operation from the first start that occurs again later is also attributed to an operator action or to the
// load.
func TestRecurringFileOperationIsAttributedToWorkloadOrOperatorAction(t *testing.T) {
	events := []run.Event{{T: -200 * ms, Type: run.NodeStarted, Node: "n1"}, {T: 5000 * ms, Type: run.LoadEnded}}
	causes := []opCause{{PhaseAction, 3000 * ms, 4000 * ms, []search.Fault{{Kind: plan.StoreCompact}}}}
	for _, tt := range []struct {
		name  string
		again []int64
		want  []Phase
	}{
		{"recurs only during an action", []int64{3100 * ms}, []Phase{PhaseFirstStart, PhaseAction}},
		{"recurs before and during an action", []int64{1000 * ms, 3100 * ms}, []Phase{PhaseFirstStart, PhaseLoad}},
		{"recurs during and after an action", []int64{3100 * ms, 4500 * ms}, []Phase{PhaseFirstStart, PhaseLoad}},
	} {
		op := run.FileOp{
			Node: "n1", Start: 1, Op: "rename", File: "manifest", PreviousOp: "fsync", Count: int64(1 + len(tt.again)),
			First: -100 * ms, Again: tt.again, Last: slices.Max(tt.again),
		}
		var got []Phase
		for _, k := range observedKinds([]run.FileOp{op}, events, causes, func(Key) bool { return false }) {
			got = append(got, k.Phase)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: phases %v, want %v", tt.name, got, tt.want)
		}
	}
}

// A file operation that occurs only once after a restart is attributed to the recovery.
func TestOneOffFileOperationAfterARestartIsAttributedToRecovery(t *testing.T) {
	events := []run.Event{
		{T: -200 * ms, Type: run.NodeStarted, Node: "n1"},
		{T: -200 * ms, Type: run.NodeStarted, Node: "n2"},
		{T: -100 * ms, Type: run.NodeReady, Node: "n1"},
		{T: -100 * ms, Type: run.NodeReady, Node: "n2"},
		{T: 3000 * ms, Type: run.NodeExited, Node: "n1"},
		{T: 3100 * ms, Type: run.NodeStarted, Node: "n1"},
		{T: 3200 * ms, Type: run.NodeReady, Node: "n1"},
		{T: 9000 * ms, Type: run.LoadEnded},
	}
	causes := []opCause{{PhaseRecovery, 2000 * ms, atEnd, []search.Fault{powerLossOn("n1")}}}
	for _, tt := range []struct {
		name, node  string
		start       int
		first, last int64
		want        Phase
	}{
		{"long after the node is ready", "n1", 2, 7000, 7000, PhaseRecovery},
		{"on a node that survived", "n2", 1, 4000, 4000, PhaseRecovery},
		{"on a node that survived, until the other node is ready", "n2", 1, 3100, 3650, PhaseRecovery},
		{"on a node that survived, and also later", "n2", 1, 3100, 3750, PhaseLoad},
		{"before the crash", "n2", 1, 2500, 2500, PhaseLoad},
		{"a call that recurs", "n1", 2, 5000, 8000, PhaseLoad},
	} {
		op := run.FileOp{
			Node: tt.node, Start: tt.start, Op: "fsync", File: "vote", Count: 1, First: tt.first * ms,
			Last: tt.last * ms,
		}
		got := observedKinds([]run.FileOp{op}, events, causes, func(Key) bool { return false })
		if len(got) != 1 || got[0].Phase != tt.want {
			t.Errorf("%s: %+v, want one kind in %s", tt.name, got, tt.want)
		}
	}
}

// A ready node may repeat file operations for as long as another node is starting, for example to send it a copy of its
// data. Those operations do not occur under load alone, even if the other node never becomes ready.
func TestWorkForANodeThatNeverBecomesReadyIsAttributedToRecovery(t *testing.T) {
	events := []run.Event{
		{T: -200 * ms, Type: run.NodeStarted, Node: "n1"},
		{T: -200 * ms, Type: run.NodeStarted, Node: "n2"},
		{T: -200 * ms, Type: run.NodeStarted, Node: "job"}, // never ready and never restarted
		{T: -100 * ms, Type: run.NodeReady, Node: "n1"},
		{T: -100 * ms, Type: run.NodeReady, Node: "n2"},
		{T: 3000 * ms, Type: run.NodeExited, Node: "n1"},
		{T: 3100 * ms, Type: run.NodeStarted, Node: "n1"},
		{T: 9000 * ms, Type: run.LoadEnded},
	}
	causes := []opCause{{PhaseRecovery, 2000 * ms, atEnd, []search.Fault{powerLossOn("n1")}}}
	for first, want := range map[int64]Phase{2500 * ms: PhaseLoad, 4000 * ms: PhaseRecovery} {
		op := run.FileOp{Node: "n2", Start: 1, Op: "read", File: "table", Count: 2, First: first, Last: 8000 * ms}
		got := observedKinds([]run.FileOp{op}, events, causes, func(Key) bool { return false })
		if len(got) != 1 || got[0].Phase != want {
			t.Errorf("first call at %d ms: %+v, want one kind in %s", first/ms, got, want)
		}
	}
}
