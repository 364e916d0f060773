package main

import (
	"slices"
	"time"
)

// staleReadAge is the age of the state that reads return with the switch "stale-reads".
const staleReadAge = 300 * time.Millisecond

// slowLookup is the time that a store with the switch "panics-if-slow" assumes no lookup to take.
const slowLookup = 100 * time.Millisecond

// lookup returns a key's current value, if it has one.
//
//go:noinline
func (s *store) lookup(key string) (record, bool) {
	for _, r := range slices.Backward(s.versions[key]) {
		if time.Since(r.Time) < staleReadAge && s.isOn("stale-reads") {
			continue
		}
		return r, r.Op == "put"
	}
	return record{}, false
}

// successWithRevision acknowledges a request. The reply includes data and the store's revision only if the switch
// "revisions" is on. Revisions are optional because they reveal a lost write even if no read observes the loss.
func (s *store) successWithRevision(data jsonObject) reply {
	if !s.isOn("revisions") {
		return successReply(nil)
	}
	data["revision"] = len(s.changes)
	return successReply(data)
}

func (s *store) get(req request) reply {
	began := time.Now()
	current, found := s.lookup(req.Key)
	if time.Since(began) > slowLookup && s.isOn("panics-if-slow") {
		panic("the lookup took too long")
	}
	if !found {
		return s.successWithRevision(jsonObject{})
	}
	if s.isOnEveryNth(200, "wrong-key") {
		current = s.changes[len(s.changes)-1]
	}
	r := s.successWithRevision(jsonObject{"mod_revision": current.revision})
	r.Result = &current.Value
	return r
}

// write executes a put, or a delete if the request has no value.
func (s *store) write(c *session, req request) reply {
	op := "put"
	if req.Value == "" {
		op = "delete"
		if _, found := s.lookup(req.Key); !found {
			return s.successWithRevision(jsonObject{"absent": true})
		}
	}
	s.commit(record{Op: op, Key: req.Key, Value: req.Value, timedOut: c.replyLate})
	return s.successWithRevision(jsonObject{})
}

func (s *store) compareAndSwap(c *session, req request) reply {
	current, found := s.lookup(req.Key)
	swapped := current.Value == req.Expect
	if swapped && s.isOn("racy-cas") {
		s.sleepUnlocked(20 * time.Millisecond)
	}
	r := s.successWithRevision(jsonObject{})
	if swapped {
		r = s.write(c, req)
	}
	r.Swapped = &swapped
	if found {
		r.Result = &current.Value
	}
	return r
}
