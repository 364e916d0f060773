package scenariotest

import (
	"context"
	"encoding/json"
	"fmt"

	"brownout/internal/history/payload"
)

// A Transactor is a [Client] that supports the txn workload, whose transactions read lists and append to them.
type Transactor interface {
	// Transact runs the steps in one transaction and commits it. It returns one list for each read, in order.
	// isolation is the scenario's workload.isolation, such as "repeatable read".
	Transact(ctx context.Context, isolation string, steps []Step) (reads [][]int64, err error)
}

// A Step is one step of a transaction. If Append is true, it appends Value to the list at Key. Otherwise it reads that
// list. Every list is empty at first.
type Step struct {
	Append bool
	Key    string
	Value  int64
}

// Aborted marks err as the error of a transaction that the store rolled back after a conflict. The transaction counts
// toward aborts, not errors, and is not sent again. Aborted returns nil if err is nil.
func Aborted(err error) error {
	if err == nil {
		return nil
	}
	return &notAppliedError{error: err, aborted: true}
}

// callTransactor decodes the steps of a transaction from req and runs them with t.
func callTransactor(ctx context.Context, t Transactor, req Request) (Reply, error) {
	var txn payload.Transaction
	if err := json.Unmarshal(req.Data, &txn); err != nil {
		return Reply{}, NotApplied(fmt.Errorf("read the steps: %w", err))
	}
	var steps []Step
	for _, s := range txn.Steps {
		steps = append(steps, Step{Append: s.Op == payload.StepAppend, Key: s.Key, Value: s.Value})
	}
	reads, err := t.Transact(ctx, req.Isolation, steps)
	return Reply{Data: json.RawMessage(payload.Encode(payload.Committed{Reads: reads}))}, err
}
