package main

import (
	"fmt"
	"sync"
)

// tookEffectFormat is the log line that proves to the test that a switch changed the store's behaviour.
const tookEffect = "switch %s took effect\n"

// switches are the enabled deviations from a plain, correct store.
type switches struct {
	mu      sync.Mutex
	chances map[string]int // for each enabled switch, how often it could have taken effect
}

func newSwitches(names []string) *switches {
	s := &switches{chances: map[string]int{}}
	for _, name := range names {
		s.chances[name] = 0
	}
	return s
}

// on reports whether a switch is enabled. It logs that the switch took effect, so call it last in a condition.
func (s *switches) on(name string) bool { return s.every(1, name) }

// everyNth is like on, but returns true only on every nth call.
func (s *switches) every(n int, name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, enabled := s.chances[name]; !enabled {
		return false
	}
	s.chances[name]++
	if s.chances[name] == n {
		fmt.Printf(tookEffect, name)
	}
	return s.chances[name]%n == 0
}
