package main

import (
	"encoding/json"
	"hash/fnv"
	"log"
	"sync"
)

// A command is the content of a log entry. It writes one key.
type command struct {
	Request string
	Key     string
	Value   []byte
}

func (c command) encode() []byte {
	entry, _ := json.Marshal(c) // It has only strings and bytes.
	return entry
}

func decodeCommand(entry []byte) (c command) {
	if err := json.Unmarshal(entry, &c); err != nil {
		log.Panicf("decode a log entry: %v", err)
	}
	return c
}

func (c command) hash() uint64 {
	h := fnv.New64a()
	h.Write([]byte(c.Request))
	return h.Sum64()
}

// A state is the content of a store, and of its snapshots.
type state struct {
	Index  uint64             // the last log entry that it includes
	Latest map[string]command // by key
}

// maxIdleRestores is far more snapshots in a row than a node needs to catch up.
const maxIdleRestores = 20

// A store is the replicated state machine. It lives in memory.
type store struct {
	mu    sync.Mutex
	state state
	hash  uint64 // combines the hashes of state.Latest

	idleRestores int // number of snapshots that were restored since the last command
}

func newStore() *store { return &store{state: state{Latest: map[string]command{}}} }

func (s *store) get(key string) (c command, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, found = s.state.Latest[key]
	return c, found
}

func (s *store) appliedIndex() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.Index
}

func (s *store) position() (index, hash uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.Index, s.hash
}

// skipTo advances past entries that change no key.
func (s *store) skipTo(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.Index = index
}

func (s *store) apply(index uint64, c command) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if replaced, exists := s.state.Latest[c.Key]; exists {
		s.hash ^= replaced.hash()
	}
	s.hash ^= c.hash()
	s.state.Latest[c.Key] = c
	s.state.Index = index
	s.idleRestores = 0
	recordApplied(index, c, s.hash)
}

func (s *store) snapshot() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	snapshot, _ := json.Marshal(s.state) // It has only strings, bytes and numbers.
	return snapshot
}

func (s *store) restore(snapshot []byte) error {
	var restored state
	if err := json.Unmarshal(snapshot, &restored); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if planted("restore-keeps-values") {
		for key, c := range s.state.Latest {
			restored.Latest[key] = c
		}
	}

	s.idleRestores++
	if s.idleRestores == maxIdleRestores {
		recordStuck("snapshots")
	}

	s.state = restored
	s.hash = 0
	for _, c := range restored.Latest {
		s.hash ^= c.hash()
	}
	return nil
}
