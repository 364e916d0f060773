package workload

import (
	"sync"
	"sync/atomic"
	"time"
)

// A SharedState lets all clients of one load share what they learn about the target before the faults.
type SharedState struct {
	ByProtocol sync.Map // maps the name of a client protocol to a value of its choice

	baselineEnd atomic.Pointer[time.Time] // nil until the load starts
}

// InBaseline reports whether no fault, action or change of load is due yet.
func (s *SharedState) InBaseline() bool {
	end := s.baselineEnd.Load()
	return end == nil || time.Now().Before(*end)
}
