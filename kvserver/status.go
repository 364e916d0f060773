package kvserver

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"brownout/kvserver/slots"
)

// A Status is the response to GET /status. With several shards it describes shard 0, but Keys, Won and Lost are sums.
type Status struct {
	ID string `json:"id"`
	GroupStatus
	Shards     []ShardStatus `json:"shards,omitempty"` // status per shard, if there are several
	Log        string        `json:"log"`
	Reads      string        `json:"reads"`
	Lock       string        `json:"lock"`
	LockShards int           `json:"lock_shards,omitempty"` // number of locks in mode sharded
	Peers      []Peer        `json:"peers"`                 // the members that vote in all shards
	UptimeNS   int64         `json:"uptime_ns"`
	Go         string        `json:"go"`
}

// A GroupStatus is the state of one Raft group, as this node knows it.
type GroupStatus struct {
	Role         string `json:"role"` // "leader", "follower", "candidate" or "shutdown"
	Term         uint64 `json:"term"`
	Leader       string `json:"leader"`        // the leader's id; "" if unknown
	LeaderClient string `json:"leader_client"` // the leader's client address
	Readable     bool   `json:"readable"`      // whether this node leads and has applied its term's barrier
	Commit       uint64 `json:"commit"`
	Applied      uint64 `json:"applied"` // index of the last entry that Raft has queued for the state machine
	LastIndex    uint64 `json:"last_index"`
	Snapshot     uint64 `json:"snapshot"` // index of the last snapshot
	Keys         int    `json:"keys"`
	Won          int    `json:"won"`  // how often this process became leader
	Lost         int    `json:"lost"` // how often this process lost its leadership

	// Position is the index of the last entry that the state machine has applied. Raft's barriers do not count.
	Position uint64 `json:"position"`
}

// A ShardStatus is a GroupStatus with the shard's slots.
type ShardStatus struct {
	Shard     int `json:"shard"`
	FirstSlot int `json:"first_slot"`
	LastSlot  int `json:"last_slot"`
	GroupStatus
}

func (s *server) status() Status {
	st := Status{
		ID: s.cfg.ID, GroupStatus: s.groups[0].status(), Log: s.cfg.Log, Reads: s.cfg.Reads,
		Lock: s.cfg.Lock, LockShards: s.cfg.LockShards, Peers: s.votersInAllShards(),
		UptimeNS: time.Since(s.startedAt).Nanoseconds(), Go: runtime.Version(),
	}
	if len(s.groups) == 1 {
		return st
	}
	st.Keys = 0
	st.Won = 0
	st.Lost = 0
	for i, g := range s.groups {
		one := ShardStatus{Shard: i, GroupStatus: g.status()}
		one.FirstSlot, one.LastSlot = slots.Range(i, len(s.groups))
		st.Shards = append(st.Shards, one)
		st.Keys += one.Keys
		st.Won += one.Won
		st.Lost += one.Lost
	}
	return st
}

// raftStats returns Raft's statistics. It reports a leader that has resigned as a follower, even if Raft is still
// blocked and has not noticed.
func (g *group) raftStats() map[string]string {
	stats := g.raft.Stats()
	if g.reads.hasResigned() {
		stats["state"] = raft.Follower.String()
	}
	return stats
}

// votersInAllShards returns the nodes that vote in every shard.
func (s *server) votersInAllShards() []Peer {
	all := s.groups[0].voters()
	for _, g := range s.groups[1:] {
		voters := g.voters()
		all = slices.DeleteFunc(all, func(p Peer) bool { return peerIndex(voters, p.ID) < 0 })
	}
	return all
}

func (g *group) status() GroupStatus {
	stats := g.raftStats()
	st := GroupStatus{
		Role: strings.ToLower(stats["state"]), Term: g.raft.CurrentTerm(),
		Commit: g.raft.CommitIndex(), Applied: g.raft.AppliedIndex(), LastIndex: g.raft.LastIndex(),
		Keys:     g.fsm.keys.Reader().Size(),
		Position: g.fsm.position.Load(),
	}
	if p, known := g.leader(); known {
		st.Leader = p.ID
		st.LeaderClient = p.Client
	}
	st.Snapshot, _ = strconv.ParseUint(stats["last_snapshot_index"], 10, 64)
	if term, ok := g.reads.leaderTerm(); ok {
		st.Readable = g.reads.canServeReads(term)
	}
	g.leaderChanges.Lock()
	defer g.leaderChanges.Unlock()
	st.Won = g.leaderChanges.won
	st.Lost = g.leaderChanges.lost
	return st
}

// A StateHash is the response to GET /statehash. It is equal on replicas that applied the same commands.
type StateHash struct {
	Applied uint64      `json:"applied"` // index of the last command entry, summed over shards
	SHA256  string      `json:"sha256"`  // digest of the state, or of the shards' digests
	Shards  []ShardHash `json:"shards,omitempty"`
}

// A ShardHash is the digest of one of several shards.
type ShardHash struct {
	Applied uint64 `json:"applied"`
	SHA256  string `json:"sha256"`
}

func (s *server) handleStateHash(context.Context, json.RawMessage) (any, error) {
	var out StateHash
	all := sha256.New()
	for _, g := range s.groups {
		v := g.fsm.newView()
		sum := v.hash()
		v.release()
		all.Write(sum[:])
		out.Applied += v.appliedIndex
		out.SHA256 = hex.EncodeToString(sum[:])
		out.Shards = append(out.Shards, ShardHash{v.appliedIndex, out.SHA256})
	}
	if len(s.groups) == 1 {
		out.Shards = nil
	} else {
		out.SHA256 = hex.EncodeToString(all.Sum(nil))
	}
	return out, nil
}
