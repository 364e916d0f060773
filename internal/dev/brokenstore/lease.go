package main

import "time"

// lazyExpiryDelay is how long a lease outlives its TTL with the switch "lazy-expiry". The store reports it to clients
// as slack_ms, so the late expiry is not a violation.
const reapDelay = 500 * time.Millisecond

// holder returns the holder of a lock, or "" if the lock is free.
func (s *store) holder(key string) string {
	lease := s.locks[key]
	age := time.Since(lease.Time)
	switch {
	case lease.Value == "", age > lease.TTL/4 && s.on("expires-early"):
		return ""
	case age < lease.TTL, s.on("never-expires"), age < lease.TTL+reapDelay && s.on("lazy-expiry"):
		return lease.Value
	}
	return ""
}

func (s *store) grant(req request, token int) {
	s.commit(record{Op: "lease", Key: req.Key, Value: req.Data.Holder, TTL: milliseconds(req.Data.TTLMS), Token: token})
}

func (s *store) acquire(req request) reply {
	unreleased := s.locks[req.Key].Value != ""
	if s.holder(req.Key) != "" || (unreleased && s.on("abandoned-blocks")) || (s.pastOnset() && s.on("grants-wedge")) {
		return success(fields{"acquired": false})
	}
	if s.on("racy-acquire") {
		s.sleep(2 * time.Millisecond)
	}
	s.grant(req, s.token+1)
	data := fields{"acquired": true, "token": s.token}
	if s.on("lazy-expiry") {
		data["slack_ms"] = reapDelay.Milliseconds()
	}
	return success(data)
}

func (s *store) renew(req request) reply {
	held := s.holder(req.Key) == req.Data.Holder || s.on("anyone-renews")
	if held && !s.on("drops-renewals") {
		s.grant(req, 0)
	}
	return success(fields{"held": held})
}

func (s *store) release(req request) reply {
	held := s.holder(req.Key) == req.Data.Holder || s.on("anyone-releases")
	if held && !s.on("drops-releases") {
		s.commit(record{Op: "lease", Key: req.Key})
	}
	return success(nil)
}

func (s *store) inspect(req request) reply {
	if holder := s.holder(req.Key); holder != "" {
		return success(fields{"holder": holder})
	}
	return success(fields{"holder": nil})
}
