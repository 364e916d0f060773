package client

// NoReply returns the attempt for a request that got no reply. Its outcome is unknown if any of it was sent.
func NoReply(sent bool, err error) Attempt {
	if sent {
		return Attempt{Result: Maybe, Err: err, Broken: true}
	}
	return Attempt{Result: Never, Err: err, Broken: true}
}
