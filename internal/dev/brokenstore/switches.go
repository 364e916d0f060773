package main

import (
	"fmt"
	"sync"
)

// tookEffectFormat is the log line that proves to the test that a switch changed the store's behaviour.
const tookEffectFormat = "switch %s took effect\n"

// A switchSet holds the enabled switches. A switch is a named deviation from a plain, correct store.
type switchSet struct {
	mu    sync.Mutex
	calls map[string]int // for each enabled switch, how often it could have taken effect
}

func newSwitchSet(names []string) *switchSet {
	s := &switchSet{calls: map[string]int{}}
	for _, name := range names {
		s.calls[name] = 0
	}
	return s
}

// isOn reports whether a switch is enabled. It logs that the switch took effect, so call it last in a condition.
func (s *switchSet) isOn(name string) bool { return s.isOnEveryNth(1, name) }

// isOnEveryNth is like isOn, but returns true only on every nth call.
func (s *switchSet) isOnEveryNth(n int, name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, enabled := s.calls[name]; !enabled {
		return false
	}
	s.calls[name]++
	if s.calls[name] == n {
		fmt.Printf(tookEffectFormat, name)
	}
	return s.calls[name]%n == 0
}
