package client

import "brownout/internal/workload"

// NoReplyAttempt returns the Attempt for a request that got no reply. The outcome is unknown if any part of the request
// was sent.
func NoReplyAttempt(sent bool, err error) Attempt {
	if sent {
		return Attempt{Result: OutcomeUnknown, Err: err, Broken: true}
	}
	return Attempt{Result: NotApplied, Err: err, Broken: true, Unsent: true}
}

// ConnectionLimitAttempt returns the Attempt for a request that a server rejected because it has too many connections.
func ConnectionLimitAttempt(err error) Attempt {
	return Attempt{Result: NotApplied, Err: workload.MarkError(err, workload.ErrConnectionLimit)}
}
