package queue

import (
	"fmt"
	"testing"
	"time"

	"brownout/checker"
	"brownout/checker/internal/checktest"
	"brownout/internal/history"
)

// describeDerived checks a history, and returns one line for each of the first delivery latencies and redeliveries that
// the checker derives, up to limit.
func describeDerived(t *testing.T, ops []history.Op, limit int) (lines []string) {
	t.Helper()
	c := New()
	checktest.RunChecker(t, ops, c)
	c.(checker.Deriver).Derived(func(op *history.Op) bool {
		lines = append(lines, fmt.Sprintf("%s of op %d: %v-%v, %s", op.Kind, op.ID, time.Duration(op.Due),
			time.Duration(op.Return), op.Outcome))
		return len(lines) < limit
	})
	return lines
}

// The latencies come first, and the iteration must stop when yield returns false.
func TestQueueCheckerReportsLatenciesAndRedeliveries(t *testing.T) {
	for _, tt := range []queueCase{
		{"confirmed message never arrives", "enq v1, enq? v2, enq! v3, deq", nil, []string{
			"delivery of op 1: 1s-4.001s, unknown",
		}},
		{"enqueue follows the last dequeue", "deq, enq v1", nil, nil},
		{"enqueue is sent as the dequeue returns", "pop v1, enq v1", func(ops []history.Op) {
			ops[0].Return = ops[1].Call
		}, []string{"delivery of op 2: 2s-2s, ok"}},
		{"preloaded message", "first v1, pop v1", nil, nil},
		{"only the drain consumes", "enq v1, drain v1", nil, nil},
		{"history is malformed", "enq v1, pop v1, garbled", nil, nil},
		{"quick dequeue overtakes a slow one", "enq v1, deq v1, deq v1", func(ops []history.Op) {
			ops[1].Return = int64(9 * time.Second)
		}, []string{"delivery of op 1: 1s-3.001s, ok", "redelivery of op 1: 9s-9s, ok"}},
		{"two queues", "enq v1, enq v2, deq v1 v2, deq v1 v2, enq v3, deq v3", func(ops []history.Op) {
			ops[4].Key = "k1"
			ops[5].Key = "k1"
			ops[5].Client = 1
		}, []string{
			"delivery of op 1: 1s-3.001s, ok",
			"delivery of op 2: 2s-3.001s, ok",
			"redelivery of op 1: 4.001s-4.001s, ok",
			"redelivery of op 2: 4.001s-4.001s, ok",
			"delivery of op 5: 5s-6.001s, ok",
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			assertLines(t, describeDerived(t, tt.history(), len(tt.want)+1), tt.want)
			for limit := 1; limit < len(tt.want); limit++ {
				assertLines(t, describeDerived(t, tt.history(), limit), tt.want[:limit])
			}
		})
	}
}
