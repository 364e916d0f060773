package client

// NoReply returns the Attempt for a request that got no reply. The outcome is unknown if any part of the request was
// sent.
func NoReply(sent bool, err error) Attempt {
	if sent {
		return Attempt{Result: Maybe, Err: err, Broken: true}
	}
	return Attempt{Result: Never, Err: err, Broken: true}
}
