package client

// NoReplyAttempt returns the Attempt for a request that got no reply. The outcome is unknown if any part of the request
// was sent.
func NoReplyAttempt(sent bool, err error) Attempt {
	if sent {
		return Attempt{Result: OutcomeUnknown, Err: err, Broken: true}
	}
	return Attempt{Result: NotApplied, Err: err, Broken: true}
}
