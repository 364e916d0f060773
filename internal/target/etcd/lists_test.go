package etcd

import (
	"errors"
	"sync"
	"testing"
	"time"

	"brownout/checker"
	"brownout/checker/txn"
	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// Each client reads one key and appends to the other, in opposite directions. That causes write skew unless a
// transaction checks that its reads are still current when it commits.
func TestExternalTransactionsPreventWriteSkew(t *testing.T) {
	t.Parallel()
	members := startMembers(t, 1)
	const clients, txnsPerClient = 4, 10
	keys := []string{"x", "y"}
	ops := make([]history.Op, clients*txnsPerClient)
	var wg sync.WaitGroup
	for i := range clients {
		c := newClient(t, "any", nil, members...)
		wg.Go(func() {
			for id := int64(i); id < clients*txnsPerClient; id += clients {
				data := payload.Encode(payload.Transaction{Steps: []payload.Step{
					{Op: payload.StepRead, Key: keys[1-i%2]},
					{Op: payload.StepAppend, Key: keys[i%2], Value: id},
					{Op: payload.StepRead, Key: keys[i%2]},
				}})
				r := doWithTimeout(t, c, 10*time.Second, history.Request{Kind: history.Transact, Key: "x", Data: data})
				if r.Outcome != history.OK && (r.Outcome != history.Fail || !errors.Is(r.Err, history.ErrAborted)) {
					t.Errorf("transaction %d: %s, %v", id, r.Outcome, r.Err)
				}
				ops[id] = history.Op{ID: id, Outcome: r.Outcome, Data: history.Payload(history.Transact, data, r.Data)}
			}
		})
	}
	wg.Wait()
	check := txn.New(txn.Options{})
	for i := range ops {
		check.Add(&ops[i])
	}
	if found, err := check.Findings(t.Context(), checker.Options{}); err != nil || found[0].Verdict != checker.OK {
		t.Errorf("%+v, %v", found, err)
	}
}
