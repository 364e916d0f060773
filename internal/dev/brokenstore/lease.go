package main

import "time"

// lazyExpiryDelay is how long a lease outlives its TTL with the switch "lazy-expiry". The store reports it to clients
// as slack_ms, so the late expiry is not a violation.
const lazyExpiryDelay = 500 * time.Millisecond

// lockHolder returns the holder of a lock, or "" if the lock is free.
func (s *store) lockHolder(key string) string {
	lease := s.locks[key]
	age := time.Since(lease.Time)
	switch {
	case lease.Value == "", age > lease.TTL/4 && s.isOn("expires-early"):
		return ""
	case age < lease.TTL, s.isOn("never-expires"), age < lease.TTL+lazyExpiryDelay && s.isOn("lazy-expiry"):
		return lease.Value
	}
	return ""
}

func (s *store) grantLease(req request, token int) {
	s.commit(record{Op: "lease", Key: req.Key, Value: req.Data.Holder, TTL: milliseconds(req.Data.TTLMS), Token: token})
}

func (s *store) acquire(req request) reply {
	unreleased := s.locks[req.Key].Value != ""
	if s.lockHolder(req.Key) != "" || (unreleased && s.isOn("abandoned-blocks")) || (s.isPastDefectOnset() && s.isOn("grants-wedge")) {
		return successReply(jsonObject{"acquired": false})
	}
	if s.isOn("racy-acquire") {
		s.sleepUnlocked(2 * time.Millisecond)
	}
	s.grantLease(req, s.maxFencingToken+1)
	data := jsonObject{"acquired": true, "token": s.maxFencingToken}
	if s.isOn("lazy-expiry") {
		data["slack_ms"] = lazyExpiryDelay.Milliseconds()
	}
	return successReply(data)
}

func (s *store) renew(req request) reply {
	held := s.lockHolder(req.Key) == req.Data.Holder || s.isOn("anyone-renews")
	if held && !s.isOn("drops-renewals") {
		s.grantLease(req, 0)
	}
	return successReply(jsonObject{"held": held})
}

func (s *store) release(req request) reply {
	held := s.lockHolder(req.Key) == req.Data.Holder || s.isOn("anyone-releases")
	if held && !s.isOn("drops-releases") {
		s.commit(record{Op: "lease", Key: req.Key})
	}
	return successReply(nil)
}

func (s *store) inspect(req request) reply {
	if holder := s.lockHolder(req.Key); holder != "" {
		return successReply(jsonObject{"holder": holder})
	}
	return successReply(jsonObject{"holder": nil})
}
