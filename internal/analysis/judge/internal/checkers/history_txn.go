package checkers

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"brownout/checker"
	"brownout/checker/txn"
	"brownout/internal/analysis/historyformat"
	"brownout/internal/history"
	"brownout/internal/run"
)

// A txnHistoryFile receives the operations of a history file. The first operation determines whether the history
// consists of transactions. Transactions go directly to their checker, without being copied or sorted.
type txnHistoryFile struct {
	format    historyformat.Options
	addOther  func(*history.Op) // receives the operations if the history is not transactional
	checker   *txn.Checker      // nil if the history is not transactional
	numOps    int
	invalidOp *checker.InvalidError
}

func (f *txnHistoryFile) add(op *history.Op) {
	isTxn := op.Kind == history.Transact || op.Kind == history.Query
	if f.numOps == 0 && (f.format.Model == historyformat.ListAppend || (f.format.Model == "" && isTxn)) {
		f.checker = txn.New(txn.Options{Levels: []txn.Level{cmp.Or(f.format.Isolation, txn.Serializable)}})
	}
	switch {
	case isTxn && f.checker != nil:
		f.checker.Add(op)
	case !isTxn && f.checker == nil:
		f.addOther(op)
	case f.invalidOp == nil:
		why := fmt.Sprintf("kind %q: transact and query need model list-append, which has no other kind", op.Kind)
		f.invalidOp = &checker.InvalidError{Index: f.numOps, Op: op.ID, Why: why}
	}
	f.numOps++
}

// finish attaches the transaction checker to h if the history is transactional. It returns an error for a mixed history
// or a misplaced --isolation flag.
func (f *txnHistoryFile) finish(h *historyformat.History) error {
	switch {
	case f.invalidOp != nil:
		return &history.LineError{Line: h.Line(f.invalidOp.Index), Err: errors.New(f.invalidOp.Why)}
	case f.checker != nil:
		h.Model = historyformat.ListAppend
		h.DedicatedCheck = historyformat.NewTransactionCheck(f.checker)
	case f.format.Isolation != "" && h.Model != historyformat.ListAppend &&
		(f.numOps > 0 || h.DedicatedCheck != nil):
		return errors.New("--isolation applies only to list-append transactions, and this history has none: " +
			"remove the flag")
	}
	return nil
}

// checkWithOwnChecker checks a history that comes with its own checker: transactions, bank accounts, sets or counters.
func checkWithOwnChecker(ctx context.Context, h *historyformat.History) (run.Consistency, error) {
	findings, err := h.DedicatedCheck.Findings(ctx)
	if e, ok := errors.AsType[*checker.InvalidError](err); ok {
		return run.Consistency{}, &history.LineError{Line: h.Line(e.Index), Err: errors.New(e.Why)}
	}
	var checks []run.Check
	for _, f := range findings {
		c := convertFinding(f, !h.Untimed)
		for _, v := range c.Violations {
			if v.Label == "negative balance" {
				c.Output = append(c.Output, "if transfers may overdraw an account, add --assume negative-balances")
			}
		}
		checks = append(checks, c)
	}
	c := consistencyOfChecks(checks)
	c.Format = string(h.Format)
	c.Model = string(h.Model)
	c.Untimed = h.Untimed
	c.Ops = h.DedicatedCheck.Ops
	c.Keys = h.DedicatedCheck.Keys
	return c, err
}
