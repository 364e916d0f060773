package judge

import (
	"fmt"

	"brownout/internal/analysis/interference"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// saturatedLockPercent is the share of the time with a queue from which a lock may have limited the throughput.
const saturatedLockPercent = 80

// lockQueueLosses returns the time in which a node's operations queued for a lock that a delayed operation held. The
// scenario did not request that wait. A request may have waited once at the end of the longest queue, or at each of its
// operations. If an open loop saturated the lock, the whole backlog may be due to it.
func (j *judgement) lockQueueLosses() (losses []interference.Loss) {
	for _, f := range j.res.Faults {
		measured := plan.Params(f.Measured)
		wait := int64(measured.Float(run.LockWaitKey))
		if wait == 0 || f.End <= f.Start {
			continue
		}

		what := fmt.Sprintf("%s %s added %s more than requested, because operations queued for a file's lock",
			f.ID, f.Kind, quantity.Time(wait))
		loss := interference.NewStall(interference.LockQueue, run.Span{Start: f.Start, End: f.End}, what)
		if measured.Float(run.LockBusyKey) < saturatedLockPercent || j.rec.Plan.Load.Closed {
			loss.Cost = interference.Cost{
				Fastest: measured.Float(run.MaxLockWaitKey),
				Stretch: measured.Float(run.LockWaitShareKey) / 100,
			}
		}
		losses = append(losses, loss)
	}
	return losses
}
