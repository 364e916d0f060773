package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

const (
	hashicorpElectionTimeout = 400 * time.Millisecond
	snapshotCheckInterval    = 200 * time.Millisecond
	snapshotsKept            = 2
	connsPerPeer             = 3
)

// A hashicorpReplica serves requests only as the leader. Its followers forward them.
type hashicorpReplica struct {
	name        string
	raft        *raft.Raft
	barrierTerm atomic.Uint64 // the last term in which a read has waited for a barrier

	lastTransfer atomic.Int64 // when the latest transfer of the leadership ended; see hostTime
}

func startHashicorp(name, dir string, data *store) (*hashicorpReplica, error) {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(name)
	config.LogLevel = "info"
	config.HeartbeatTimeout = hashicorpElectionTimeout
	config.ElectionTimeout = hashicorpElectionTimeout
	config.LeaderLeaseTimeout = hashicorpElectionTimeout / 2
	config.SnapshotInterval = snapshotCheckInterval
	config.SnapshotThreshold = snapshotThreshold
	config.TrailingLogs = trailingEntries

	logs, snapshots, err := openHashicorpStorage(dir)
	if err != nil {
		return nil, err
	}
	transport, err := newHashicorpTransport(name)
	if err != nil {
		return nil, err
	}

	if name == founder && !isAdded {
		alone := raft.Configuration{Servers: []raft.Server{{ID: config.LocalID, Address: transport.LocalAddr()}}}
		err = raft.BootstrapCluster(config, logs, logs, snapshots, transport, alone)
		if errors.Is(err, raft.ErrCantBootstrap) && planted("founder-restarts-alone") {
			err = raft.RecoverCluster(config, stateMachine{newStore()}, logs, logs, snapshots, transport, alone)
		}
		if err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
			return nil, fmt.Errorf("bootstrap: %w", err)
		}
	}

	var entries raft.LogStore = logs
	if os.Getenv("RAFT_APPENDS_TIME_OUT") != "" {
		entries = newTimeoutLog(logs)
	}
	node, err := raft.NewRaft(config, stateMachine{data}, entries, logs, snapshots, transport)
	return &hashicorpReplica{name: name, raft: node}, err
}

func openHashicorpStorage(dir string) (*raftboltdb.BoltStore, raft.SnapshotStore, error) {
	snapshots, err := raft.NewFileSnapshotStore(dir, snapshotsKept, os.Stderr)
	if err != nil {
		return nil, nil, fmt.Errorf("open the snapshots: %w", err)
	}
	logs, err := raftboltdb.New(raftboltdb.Options{
		Path:   filepath.Join(dir, "raft.db"),
		NoSync: planted("log-not-synced"),
	})
	if err != nil {
		return nil, nil, fmt.Errorf("open the log: %w", err)
	}
	return logs, syncedSnapshots{snapshots, filepath.Join(dir, "snapshots")}, errors.Join(logs.Sync(), syncDir(dir))
}

func (h *hashicorpReplica) write(ctx context.Context, c command) error {
	err := h.raft.Apply(c.encode(), requestTimeout).Error()
	h.noteBlockedWrite(err)

	lostLeadership := errors.Is(err, raft.ErrLeadershipLost)
	if lostLeadership && planted("retries-on-new-leader") {
		return h.retryOnNewLeader(ctx, c)
	}

	wasNotAppended := errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrEnqueueTimeout)
	if wasNotAppended || (lostLeadership && planted("refuses-appended-write")) {
		return errors.Join(errRefused, err)
	}
	return err
}

// retryOnNewLeader sends a write again, although its first copy may still be committed.
func (h *hashicorpReplica) retryOnNewLeader(ctx context.Context, c command) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*requestTimeout)
	defer cancel()

	for poll := time.Tick(joinRetryInterval); ctx.Err() == nil; <-poll {
		if _, leader := h.raft.LeaderWithID(); leader != "" {
			answer, err := send(ctx, http.MethodPut, string(leader), "/kv/"+c.Key, c.Request, c.Value)
			if err == nil && answer.status != http.StatusOK {
				err = fmt.Errorf("%s replied %d", leader, answer.status)
			}
			return err
		}
	}
	return ctx.Err()
}

func (h *hashicorpReplica) awaitLatest(context.Context) error {
	if planted("read-only-verifies-leader") {
		return h.raft.VerifyLeader().Error()
	}

	term := h.raft.CurrentTerm()
	if planted("read-trusts-role") && h.isLeader() && h.barrierTerm.Load() == term {
		return nil
	}

	err := h.raft.Barrier(requestTimeout).Error()
	if err == nil {
		h.barrierTerm.Store(term)
	}
	return err
}

func (h *hashicorpReplica) addMember(_ context.Context, name string) error {
	return h.raft.AddVoter(raft.ServerID(name), raft.ServerAddress(name+raftPort), 0, requestTimeout).Error()
}

func (h *hashicorpReplica) isMember() bool { return h.hasMember(h.name) }

func (h *hashicorpReplica) hasMember(name string) bool {
	members := h.raft.GetConfiguration().Configuration().Servers
	return slices.ContainsFunc(members, func(s raft.Server) bool { return string(s.ID) == name })
}

func (h *hashicorpReplica) isLeader() bool { return h.raft.State() == raft.Leader }

func (h *hashicorpReplica) forwardsTo() string {
	if _, leader := h.raft.LeaderWithID(); string(leader) != h.name {
		return string(leader)
	}
	return ""
}

// A stateMachine adapts a store to [raft.FSM].
type stateMachine struct{ data *store }

func (m stateMachine) Apply(entry *raft.Log) any {
	m.data.apply(entry.Index, decodeCommand(entry.Data))
	return nil
}

func (m stateMachine) Snapshot() (raft.FSMSnapshot, error) {
	return encodedState(m.data.snapshot()), nil
}

func (m stateMachine) Restore(source io.ReadCloser) error {
	snapshot, err := io.ReadAll(source)
	if err != nil {
		return err
	}
	return m.data.restore(snapshot)
}

type encodedState []byte

func (s encodedState) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (encodedState) Release() {}

// syncedSnapshots makes the names of a snapshot's files durable, which the library does not (its issue 744).
type syncedSnapshots struct {
	raft.SnapshotStore
	dir string
}

func (s syncedSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, members, membersIndex, t)
	if err != nil {
		return nil, err
	}
	if err := syncDir(filepath.Join(s.dir, sink.ID()+".tmp")); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return sink, nil
}

func syncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
