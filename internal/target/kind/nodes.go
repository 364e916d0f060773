package kind

import (
	"maps"
	"sync"
)

// NodeSettings holds the settings in which restarted nodes differ from their target. The zero value is ready for
// concurrent use.
type NodeSettings struct {
	mu        sync.Mutex
	next, now map[string]map[string]string // by node: for its next start, and of its latest one
}

// Set overrides settings from a node's next start on.
func (s *NodeSettings) Set(node string, settings map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = map[string]map[string]string{}
		s.now = map[string]map[string]string{}
	}
	s.next[node] = merged(s.next[node], settings)
}

// Start returns the settings for a start of a node.
func (s *NodeSettings) Start(node string, base map[string]string) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next != nil {
		s.now[node] = s.next[node]
	}
	return merged(base, s.next[node])
}

// Started returns the settings of a node's latest start.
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
