package workload

import (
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
	onViolation func(Violation) // nil until the load starts
	reported    *history.Op     // the operation that revealed the violation; nil until then
	checkedOps  atomic.Int64    // number of operations checked
}

// newViolationWatcher returns nil if the load is not checked while it runs.
func (p *pool) newViolationWatcher() *violationWatcher {
	if !p.spec.CheckOnline || p.audit.AwaitConvergence || p.workload.NewOnlineChecker == nil {
		return nil
	}
	return &violationWatcher{online: p.workload.NewOnlineChecker()}
}

// check passes an operation to the online checker, which has no rules but those of the judge. It leaves out the
// canaries, because the judge may find that the scenario does not claim to keep them.
func (w *violationWatcher) check(op *history.Op, now func() time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.reported != nil || !op.Kind.KeyValue() || op.Phase == history.Unchecked {
		return
	}

	w.checkedOps.Add(1)
	if history.IsCanaryKey(op.Key) {
		return
	}
	if text, bad := w.online.Add(op); bad && w.onViolation != nil {
		w.reported = new(op.Clone())
		w.onViolation(Violation{Text: text, Op: op.ID, ReturnedAt: time.Duration(op.Return), FoundAt: now()})
	}
}

// reportedOp returns the operation that revealed a violation, or nil. w may be nil.
func (w *violationWatcher) reportedOp() *history.Op {
	if w == nil {
		return nil
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	return w.reported
}

// checkOnline passes an operation of the history to the online checker, if there is one.
func (p *pool) checkOnline(op *history.Op) {
	if p.watcher != nil {
		p.watcher.check(op, p.clock.Now)
	}
}
