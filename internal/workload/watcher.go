package workload

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/history"
	"brownout/internal/workload/catalog"
)

// A Violation is an anomaly that the online checker found. Its times count from the start of the run's clock.
type Violation struct {
	Text       string        `json:"text"`
	Op         int64         `json:"op"`          // id of the operation that revealed the violation
	ReturnedAt time.Duration `json:"returned_ns"` // return time of that operation
	// FoundAt is the time at which the checker found the violation.
	FoundAt time.Duration `json:"found_ns"`
}

// A violationWatcher passes each completed operation to the online checker, and reports the first violation.
type violationWatcher struct {
	mu          sync.Mutex
	online      catalog.OnlineChecker
	onViolation func(Violation)
	reported    bool
	checkedOps  atomic.Int64 // number of operations checked

	preloaded bool // all keys were preloaded and deletes write tombstones, so no key can be absent
}

func (w *violationWatcher) check(op *history.Op, now func() time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.reported || !op.Kind.KeyValue() {
		return
	}
	text, bad := w.online.Add(op)
	if !bad && w.preloaded && op.Outcome == history.OK && op.Result == nil && op.Kind == history.Get {
		text = fmt.Sprintf("%s: operation %d found the preloaded key absent", op.Key, op.ID)
		bad = true
	}
	w.checkedOps.Add(1)
	if !bad {
		return
	}
	w.reported = true
	w.onViolation(Violation{Text: text, Op: op.ID, ReturnedAt: time.Duration(op.Return), FoundAt: now()})
}
