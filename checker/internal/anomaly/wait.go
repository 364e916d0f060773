package anomaly

import (
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// A Wait is the latest request of a watcher or consumer.
type Wait struct {
	Ref
	Error string // "" if it succeeded
}

// WaitOf returns what a checker keeps of such a request.
func WaitOf(op *history.Op) Wait { return Wait{RefOf(op), strings.Clone(op.Error)} }

// Stalled reports whether the request, which made no progress, proves a stall of the store that began at a time. It
// compares the request's call, so a client that did not ask proves nothing. Neither does a client that failed.
func (w Wait) Stalled(since int64) bool {
	return w.Sent-since >= int64(payload.StallAfter) && history.ClientFailureOf(w.Error) == history.NoClientFailure
}

// Length returns the time from since to the request's return, rounded for a message.
func (w Wait) Length(since int64) time.Duration {
	return time.Duration(max(w.Returned-since, 0)).Round(100 * time.Millisecond)
}
