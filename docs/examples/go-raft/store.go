package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"sync"

	"github.com/hashicorp/raft"
)

// A command is the content of a log entry. It writes one key.
type command struct {
	Key   string
	Value []byte
}

// A store is the replicated state machine, a [raft.FSM]. It lives in memory: after a restart, Raft rebuilds it from the
// latest snapshot and the log.
type store struct {
	mu    sync.RWMutex
	state state
}

func newStore() *store {
	return &store{state: state{Values: map[string][]byte{}}}
}

func (s *store) get(key string) (value []byte, found bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	value, found = s.state.Values[key]
	return value, found
}

func (s *store) appliedIndex() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.state.Index
}

// Apply executes a committed entry.
func (s *store) Apply(entry *raft.Log) any {
	var c command
	if err := json.Unmarshal(entry.Data, &c); err != nil {
		// Skipping the entry could make this replica differ from the others.
		log.Fatalf("decode entry %d: %v", entry.Index, err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.Values[c.Key] = c.Value
	s.state.Index = entry.Index
	return nil
}

// Snapshot copies the state, because Raft applies further entries while it writes the snapshot.
func (s *store) Snapshot() (raft.FSMSnapshot, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return state{Index: s.state.Index, Values: maps.Clone(s.state.Values)}, nil
}

// Restore replaces the whole state with a snapshot.
func (s *store) Restore(snapshot io.ReadCloser) error {
	var restored state
	if err := json.NewDecoder(snapshot).Decode(&restored); err != nil {
		return fmt.Errorf("decode the snapshot: %w", err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = restored
	return nil
}

// A state is the content of a store. A copy of it serves as a [raft.FSMSnapshot].
type state struct {
	Index  uint64 // the log index of the last applied command
	Values map[string][]byte
}

// Persist writes the snapshot.
func (s state) Persist(sink raft.SnapshotSink) error {
	if err := json.NewEncoder(sink).Encode(s); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// Release does nothing, because a snapshot holds only memory.
func (state) Release() {}
