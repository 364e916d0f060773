package checkers

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"brownout/checker"
	"brownout/checker/txn"
	"brownout/internal/analysis/historyformat"
	"brownout/internal/analysis/judge/internal/judgetest"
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
		c, err := CheckHistory(t.Context(), strings.NewReader(tt.file), historyformat.Options{Isolation: tt.isolation},
			Options{})
		if err != nil || c.Model != string(historyformat.ListAppend) || c.Ops != 2 {
			t.Fatalf("%s: %+v, error %v; want 2 list-append transactions", tt.name, c, err)
		}
		if got := ConsistencyVerdict(c); (got == run.Violation) != tt.wantViolation {
			t.Errorf("%s: verdict %s, want a violation: %t", tt.name, got, tt.wantViolation)
		}
	}
}

func TestTransactionsCannotBeMixedWithOtherOperations(t *testing.T) {
	query := func(at int) string {
		return judgetest.OpLine(at, "query",
			`"data":{"request":{"steps":[{"op":"read","key":"x"}]},"reply":{"reads":[[]]}}`)
	}
	put := func(at int) string { return judgetest.OpLine(at, "put", fmt.Sprintf(`"value":"v%d"`, at)) }
	mixed := func(line int, kind string) string {
		const why = "transact and query need model list-append, which has no other kind"
		return fmt.Sprintf("line %d: kind %q: %s", line, kind, why)
	}
	for _, tt := range []struct {
		name, file string
		model      historyformat.Model
		want       string
	}{
		{"puts after a query", query(1) + put(2) + put(3), "", mixed(2, "put")},
		{"a query after a put", put(1) + query(2), "", mixed(2, "query")},
		{"a put in model list-append", put(1), historyformat.ListAppend, mixed(1, "put")},
		{"a query in model kv", query(1), historyformat.KV, mixed(1, "query")},
	} {
		_, err := CheckHistory(t.Context(), strings.NewReader(tt.file),
			historyformat.Options{Model: tt.model}, Options{})
		judgetest.AssertEqual(t, tt.name, fmt.Sprint(err), tt.want)
	}
}

func TestIsolationFlagRequiresTransactions(t *testing.T) {
	own := &historyformat.DedicatedCheck{}
	for _, tt := range []struct {
		name      string
		numOps    int
		history   historyformat.History
		wantError bool
	}{
		{"an empty file", 0, historyformat.History{}, false},
		{"key-value operations", 1, historyformat.History{}, true},
		{"a bank", 0, historyformat.History{Model: historyformat.Bank, DedicatedCheck: own}, true},
		{"foreign transactions", 0, historyformat.History{Model: historyformat.ListAppend, DedicatedCheck: own}, false},
	} {
		f := &txnHistoryFile{format: historyformat.Options{Isolation: txn.Serializable}, numOps: tt.numOps}
		judgetest.AssertEqual(t, tt.name, f.finish(&tt.history) != nil, tt.wantError)
	}
}

func TestBankCheckSuggestsAFlagForOverdraftOrUnknownTotalBalance(t *testing.T) {
	violated := func(label string) checker.Finding {
		return checker.Finding{Verdict: checker.Illegal, Why: "why", Conflicts: []checker.Conflict{{Label: label}}}
	}
	undecided := checker.Finding{Verdict: checker.Unknown, Why: "why"}
	for _, tt := range []struct {
		name       string
		model      historyformat.Model
		finding    checker.Finding
		wantWhy    string
		wantOutput []string
	}{
		{"an overdraft", historyformat.Bank, violated("negative balance"), "why", []string{
			"if transfers may overdraw an account, add --assume negative-balances",
		}},
		{"another violation", historyformat.Bank, violated("wrong total"), "why", nil},
		{"an undecided set", historyformat.Set, undecided, "why", nil},
	} {
		findings := func(context.Context) ([]checker.Finding, error) { return []checker.Finding{tt.finding}, nil }
		c, err := checkWithOwnChecker(t.Context(), &historyformat.History{
			Format: historyformat.EDN, Model: tt.model, Untimed: true,
			DedicatedCheck: &historyformat.DedicatedCheck{Ops: 5, Keys: 2, Findings: findings},
		})
		if err != nil {
			t.Fatal(err)
		}
		judgetest.AssertEqual(t, tt.name, c.Checks[0].Output, tt.wantOutput)
		judgetest.AssertEqual(t, tt.name, c, run.Consistency{
			Format: "edn", Model: string(tt.model), Untimed: true, Ops: 5, Keys: 2, Verdict: string(tt.finding.Verdict),
			Why: tt.wantWhy, Violations: []run.Conflict{}, Checks: c.Checks,
		})
	}
}

// The history in this test comes with its own checker.
func TestInvalidOperationIsReportedWithItsLine(t *testing.T) {
	findings := func(context.Context) ([]checker.Finding, error) {
		return nil, &checker.InvalidError{Index: 1, Why: "no steps"}
	}
	h := historyformat.History{Lines: []int{3, 7}, DedicatedCheck: &historyformat.DedicatedCheck{Findings: findings}}
	_, err := checkWithOwnChecker(t.Context(), &h)
	judgetest.AssertEqual(t, "error", fmt.Sprint(err), "line 7: no steps")
}
