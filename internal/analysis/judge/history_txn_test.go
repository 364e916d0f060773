package judge

import (
	"fmt"
	"strings"
	"testing"

	"brownout/checker/txn"
	"brownout/internal/analysis/historyformat"
	"brownout/internal/run"
)

func TestTransactionHistoryIsCheckedAtRequestedIsolationLevel(t *testing.T) {
	// All transactions are concurrent. Each transaction reads one list, finds it empty, and appends its id to a list.
	readThenAppend := func(id int, readKey, appendKey string) string {
		return fmt.Sprintf(`{"op":%d,"client":%[1]d,"key":%[2]q,"kind":"transact","outcome":"ok","due_ns":0,"call_ns":1,`+
			`"return_ns":9,"node":"n1","data":{"request":{"steps":[{"op":"read","key":%[2]q},`+
			`{"op":"append","key":%[3]q,"value":%[1]d}]},"reply":{"reads":[[]]}}}`+"\n", id, readKey, appendKey)
	}
	writeSkew := readThenAppend(1, "x", "y") + readThenAppend(2, "y", "x")
	lostUpdate := readThenAppend(1, "x", "x") + readThenAppend(2, "x", "x")
	for _, tt := range []struct {
		name, file    string
		isolation     txn.Level
		wantViolation bool
	}{
		{"write skew at the default level", writeSkew, "", true},
		{"write skew under snapshot isolation", writeSkew, txn.SnapshotIsolation, false},
		{"a lost update under snapshot isolation", lostUpdate, txn.SnapshotIsolation, true},
		{"a lost update under read committed", lostUpdate, txn.ReadCommitted, false},
	} {
		c, err := History(t.Context(), strings.NewReader(tt.file), historyformat.Options{Isolation: tt.isolation}, Options{})
		if err != nil || c.Model != string(historyformat.ListAppend) || c.Ops != 2 {
			t.Fatalf("%s: %+v, error %v; want 2 list-append transactions", tt.name, c, err)
		}
		if got := ConsistencyVerdict(c); (got == run.Violation) != tt.wantViolation {
			t.Errorf("%s: verdict %s, want a violation: %t", tt.name, got, tt.wantViolation)
		}
	}
}
