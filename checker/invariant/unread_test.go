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

// A fraction of the writes may follow the last read, even if a later read failed.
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
		{"failed read checks nothing", []Op{okOp(10, 19), failedOp(22, 25)}, 0.49, oneOfTwo},
		{"failed read is sent after the last one returned", []Op{okOp(10, 19), failedOp(22, 25)}, 0.5, ""},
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

func TestPassSaysHowManyTransfersWereNotReadBack(t *testing.T) {
	ops := []BankOp{
		{Op: okOp(50, 51), Read: true, Accounts: []Account{{Name: "a", Balance: 100}}},
		{Op: okOp(52, 53)},
		{Op: unknownOp(54, 55), Read: true},
	}
	for i := range int64(19) {
		ops = append(ops, BankOp{Op: okOp(i, i+1)})
	}
	assertFinding(t, "bank", Bank(ops, BankOptions{Total: new(int64(100))}),
		"ok: 1 reads found the total of 100, with 20 transfers; 1 of 20 acknowledged transfers were not read back")
}
