package workload

import (
	"slices"
	"sync"
	"time"

	"brownout/internal/history"
)

// A canaryState says what is known about the value of a canary.
type canaryState int

const (
	canaryKept       canaryState = iota // it has a value, and is never written again
	canaryRewritable                    // it has a value, and may still be changed or deleted
	canaryDeleted
	canaryInDoubt    // the outcome of its latest write is unknown
	canaryHandedOver // the load uses its key
)

type canary struct {
	key       string
	state     canaryState
	writtenAt time.Duration // the call of its latest write

	wasFound      bool          // a read has returned a value
	foundAbsentAt time.Duration // when a read first returned none, unless it was deleted; 0 if none has
}

// isMissing reports whether the canary had a value, which a read then did not find.
func (c canary) isMissing() bool {
	return c.foundAbsentAt != 0 && c.state != canaryHandedOver && (c.state != canaryInDoubt || c.wasFound)
}

// A canarySet holds the canaries that the store may have, in the order of their inserts. The zero value is empty.
type canarySet struct {
	mu    sync.Mutex
	all   []*canary
	byKey map[string]*canary
}

// noteWrite records a write. The canary gets the given state if the write was acknowledged.
func (s *canarySet) noteWrite(write *history.Op, state canaryState) {
	if write.Outcome == history.Fail {
		return
	}
	if write.Outcome == history.Unknown {
		state = canaryInDoubt
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	c := s.byKey[write.Key]
	if c == nil {
		c = s.add(write.Key)
	} else if write.Kind != history.Delete {
		c.wasFound = true // It has a value whatever the outcome.
	}

	if c.state != canaryHandedOver {
		c.state = state
		c.writtenAt = time.Duration(write.Call)
	}
}

func (s *canarySet) add(key string) *canary {
	if s.byKey == nil {
		s.byKey = map[string]*canary{}
	}

	c := &canary{key: key}
	s.all = append(s.all, c)
	s.byKey[key] = c
	return c
}

// noteRead records whether a read has found a canary. It ignores other keys.
func (s *canarySet) noteRead(read *history.Op) {
	if read.Outcome != history.OK || !isCanary(read.Key) {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	switch c := s.byKey[read.Key]; {
	case c == nil || c.state == canaryDeleted:
	case read.Result != nil:
		c.wasFound = true
	case c.foundAbsentAt == 0:
		c.foundAbsentAt = time.Duration(read.Return)
	}
}

// isMissing reports whether a key is that of a missing canary.
func (s *canarySet) isMissing(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	c := s.byKey[key]
	return c != nil && c.isMissing()
}

// list returns a copy of the canaries.
func (s *canarySet) list() (copies []canary) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, c := range s.all {
		copies = append(copies, *c)
	}
	return copies
}

// keys returns the keys of all canaries.
func (s *canarySet) keys() (keys []string) {
	for _, c := range s.list() {
		keys = append(keys, c.key)
	}
	return keys
}

// keysIn returns the keys of the canaries that are in one of the states.
func (s *canarySet) keysIn(states ...canaryState) (keys []string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, c := range s.all {
		if slices.Contains(states, c.state) {
			keys = append(keys, c.key)
		}
	}
	return keys
}

// keysToRemove returns the keys that may have a value, apart from those that the load uses. A canary that was missing
// is left for its last read.
func (s *canarySet) keysToRemove() (keys []string) {
	for _, c := range s.list() {
		if c.state != canaryDeleted && c.state != canaryHandedOver && !c.isMissing() {
			keys = append(keys, c.key)
		}
	}
	return keys
}

// lastInserts returns the keys of up to n canaries that have a value, the latest one last.
func (s *canarySet) lastInserts(n int) []string {
	keys := s.keysIn(canaryKept, canaryRewritable)
	return keys[max(len(keys)-n, 0):]
}

// handOver gives up the oldest canary that has a value, and returns its key. It returns "" if there is none.
func (s *canarySet) handOver() string {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, c := range s.all {
		if c.state == canaryKept || c.state == canaryRewritable {
			c.state = canaryHandedOver
			return c.key
		}
	}
	return ""
}
