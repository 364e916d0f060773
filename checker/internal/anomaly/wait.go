package anomaly

import (
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// A LatestRequest records the latest request of a watcher or consumer, in order to detect stalls.
type LatestRequest struct {
	OpRef
	Error string // the request's error, or "" if it succeeded
}

// NewLatestRequest returns a [LatestRequest] that records the request op.
func NewLatestRequest(op *history.Op) LatestRequest {
	return LatestRequest{NewOpRef(op), strings.Clone(op.Error)}
}

// ProvesStallSince reports whether this request, which made no progress, proves that the store has stalled since the
// given time. It uses the request's call time, so a client that stopped sending requests proves no stall. A request
// that failed because of the client itself proves no stall either.
func (r LatestRequest) ProvesStallSince(since int64) bool {
	return r.Sent-since >= int64(payload.StallTimeout) && history.ClientFailureOf(r.Error) == history.NoClientFailure
}

// Length returns the time from since to the request's return, rounded for a message.
func (r LatestRequest) Length(since int64) time.Duration {
	return time.Duration(max(r.Returned-since, 0)).Round(100 * time.Millisecond)
}
