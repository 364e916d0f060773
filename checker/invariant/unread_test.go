package invariant

import (
	"testing"

	"brownout/checker"
)

func okOp(call, ret int64) Op { return Op{Call: call, Return: ret, Outcome: checker.OutcomeOK} }

func failedOp(call, ret int64) Op { return Op{Call: call, Return: ret, Outcome: checker.OutcomeFail} }

func unknownOp(call, ret int64) Op {
	return Op{Call: call, Return: ret, Outcome: checker.OutcomeUnknown}
}

func assertFinding(t *testing.T, name string, f checker.Finding, want string) {
	t.Helper()
	if got := string(f.Verdict) + ": " + f.Why; got != want {
		t.Errorf("%s:\n got %s\nwant %s", name, got, want)
	}
}

// A fraction of the writes may follow the last read, unless the store then stopped replying to reads.
func TestCheckIsUndecidedIfTooManyWritesFollowTheLastRead(t *testing.T) {
	const oneOfTwo = "the history has no final read: 1 of 2 acknowledged adds were not read back"
	writes := []Op{okOp(0, 1), okOp(20, 21), failedOp(30, 31), unknownOp(30, 31)}
	for _, tt := range []struct {
		name      string
		reads     []Op
		tolerated float64
		want      string
	}{
		{"no read", nil, 0.5, "the history has no final read: 2 of 2 acknowledged adds were not read back"},
		{"read returns as the last write is sent", []Op{okOp(10, 20)}, 0, ""},
		{"unread share is exactly the tolerated one", []Op{okOp(10, 19)}, 0.5, ""},
		{"unread share exceeds the tolerated one", []Op{okOp(10, 19)}, 0.49, oneOfTwo},
		{"failed read is sent as the last one returns", []Op{okOp(10, 19), failedOp(19, 25)}, 0.5, ""},
		{"failed read is sent after the last one returned", []Op{okOp(10, 19), failedOp(20, 25)}, 0.5, oneOfTwo},
		{"read returns before time 0, and none fails", []Op{okOp(-9, -5)}, 1, ""},
	} {
		var tracker unreadWriteTracker
		for _, op := range writes {
			tracker.add(op, false)
		}
		for _, op := range tt.reads {
			tracker.add(op, true)
		}
		if got := tracker.undecidedReason("adds", tt.tolerated); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
