package kind

import (
	"maps"
	"sync"
)

// NodeSettings holds the settings that restarts have overridden for individual nodes. The zero value is ready for
// concurrent use.
type NodeSettings struct {
	mu sync.Mutex
	// Both maps hold the overridden settings, keyed by node name. pending applies to a node's next start, and current
	// is what its latest start used.
	pending, current map[string]map[string]string
}

// Set overrides a node's settings, beginning with its next start.
func (s *NodeSettings) Set(node string, settings map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pending == nil {
		s.pending = map[string]map[string]string{}
		s.current = map[string]map[string]string{}
	}
	s.pending[node] = mergeSettings(s.pending[node], settings)
}

// Start makes a node's pending overrides current, and returns base with those overrides applied.
func (s *NodeSettings) Start(node string, base map[string]string) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pending != nil {
		s.current[node] = s.pending[node]
	}
	return mergeSettings(base, s.pending[node])
}

// Started returns the settings with which a node last started: base, with the node's overrides at that time applied.
func (s *NodeSettings) Started(node string, base map[string]string) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return mergeSettings(base, s.current[node])
}

func mergeSettings(base, overrides map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, base)
	maps.Copy(all, overrides)
	return all
}
