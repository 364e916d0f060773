package anomaly

import (
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// A Wait records the latest request of a watcher or consumer, in order to detect stalls.
type Wait struct {
	Ref
	Error string // the request's error, or "" if it succeeded
}

// WaitOf returns a [Wait] that records the request op.
func WaitOf(op *history.Op) Wait { return Wait{RefOf(op), strings.Clone(op.Error)} }

// Stalled reports whether this request, which made no progress, proves that the store has stalled since the given time.
// It uses the request's call time, so a client that stopped sending requests proves no stall. A request that failed
// because of the client itself proves no stall either.
func (w Wait) Stalled(since int64) bool {
	return w.Sent-since >= int64(payload.StallAfter) && history.ClientFailureOf(w.Error) == history.NoClientFailure
}

// Length returns the time from since to the request's return, rounded for a message.
func (w Wait) Length(since int64) time.Duration {
	return time.Duration(max(w.Returned-since, 0)).Round(100 * time.Millisecond)
}
