package workload

import (
	"slices"
	"sync"

	"brownout/internal/history"
)

// A canaryState says what is known about the value of a canary.
type canaryState int

const (
	canaryKept       canaryState = iota // it has a value, and is never written again
	canaryRewritable                    // it has a value, and may still be changed or deleted
	canaryDeleted
	canaryInDoubt // the outcome of its latest write is unknown
)

type canary struct {
	key   string
	state canaryState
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
	}
	c.state = state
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

// keys returns the keys of all canaries.
func (s *canarySet) keys() []string {
	return s.keysIn(canaryKept, canaryRewritable, canaryDeleted, canaryInDoubt)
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

// lastInserts returns the keys of up to n canaries that have a value, the latest one last.
func (s *canarySet) lastInserts(n int) []string {
	keys := s.keysIn(canaryKept, canaryRewritable)
	return keys[max(len(keys)-n, 0):]
}
