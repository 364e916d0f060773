package faultfs

import (
	"sync"
	"time"
)

// maxHolds is the number of recent calls of each class that a [HoldLog] keeps.
const maxHolds = 64

// A Hold records for how long delay rules held one call, as measured.
type Hold struct {
	Began int64         `json:"began_ns"`          // on CLOCK_MONOTONIC
	Held  time.Duration `json:"held_ns,omitempty"` // 0 if the call was not delayed
	Own   bool          `json:"own,omitempty"`     // see [Call.Own]
}

// A HoldLog keeps the holds of the latest calls. The zero value is ready for concurrent use.
type HoldLog struct {
	mu     sync.Mutex
	counts [6]int // indexed by opIndex
	rings  [6][maxHolds]loggedCall
}

type loggedCall struct {
	Hold
	call Call
}

// Add records a call whose hold has ended. A nil log records nothing.
func (l *HoldLog) Add(c Call, began int64, held time.Duration) {
	if l == nil || c.Part {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()

	i := opIndex(c.Op)
	l.rings[i][l.counts[i]%maxHolds] = loggedCall{Hold{Began: began, Held: held, Own: c.Own}, c}
	l.counts[i]++
}

// A HoldQuery selects calls from a [HoldLog].
type HoldQuery struct {
	Op     Op     `json:"op"`
	Filter Filter `json:"filter"`
}

// Recent returns the holds of the latest calls that q selects, in no particular order.
func (l *HoldLog) Recent(q HoldQuery) (holds []Hold) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for i := range l.rings {
		for _, c := range l.rings[i][:min(l.counts[i], maxHolds)] {
			if q.Op.covers(c.call.Op) && q.Filter.matches(c.call) {
				holds = append(holds, c.Hold)
			}
		}
	}
	return holds
}
