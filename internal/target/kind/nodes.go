package kind

import (
	"maps"
	"sync"
)

// NodeSettings holds the settings that restarts have overridden for individual nodes. The zero value is ready for
// concurrent use.
type NodeSettings struct {
	mu sync.Mutex
	// overrides by node name, for the node's next start and as of its latest start
	next, now map[string]map[string]string
}

// Set overrides a node's settings, beginning with its next start.
func (s *NodeSettings) Set(node string, settings map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = map[string]map[string]string{}
		s.now = map[string]map[string]string{}
	}
	s.next[node] = merged(s.next[node], settings)
}

// Start makes a node's pending overrides current, and returns base with those overrides applied.
func (s *NodeSettings) Start(node string, base map[string]string) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next != nil {
		s.now[node] = s.next[node]
	}
	return merged(base, s.next[node])
}

// Started returns base with the overrides of the node's latest start applied.
func (s *NodeSettings) Started(node string, base map[string]string) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return merged(base, s.now[node])
}

func merged(base, more map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, base)
	maps.Copy(all, more)
	return all
}
