package main

import (
	"context"
	"crypto/rand"
	"errors"
	"log"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

const (
	tickInterval  = 100 * time.Millisecond
	electionTicks = 10
	// reproposeDelay is how long a write may take before the bug proposes-again repeats it.
	reproposeDelay = 500 * time.Millisecond
)

// An etcdReplica serves every request itself: Raft passes its proposals and its requests for a read index on.
type etcdReplica struct {
	id      uint64
	node    raft.Node
	data    *store
	disk    *logFile
	peers   *transport
	members atomic.Pointer[raftpb.ConfState]
	leads   atomic.Bool
	waiting sync.Map // maps the ID of a write or a read to the channel that is closed when it may be answered

	// Only the goroutine of run uses these.
	snapshotIndex uint64
	reads         []raft.ReadState // confirmed, but not yet applied up to their index
}

// nodeID returns 2 for the name n2.
func nodeID(name string) (uint64, error) {
	return strconv.ParseUint(strings.TrimPrefix(name, "n"), 10, 64)
}

func startEtcd(name, dir string, data *store) (_ *etcdReplica, err error) {
	e := &etcdReplica{data: data}
	if e.id, err = nodeID(name); err != nil {
		return nil, err
	}
	if e.disk, err = openLogFile(dir); err != nil {
		return nil, err
	}
	if snapshot, _ := e.disk.Snapshot(); !raft.IsEmptySnap(snapshot) {
		e.restore(snapshot)
	}

	config := &raft.Config{
		ID:              e.id,
		ElectionTick:    electionTicks,
		HeartbeatTick:   1,
		Storage:         e.disk.MemoryStorage,
		MaxSizePerMsg:   1 << 20,
		MaxInflightMsgs: 256,
		CheckQuorum:     true,
		PreVote:         true,
	}
	if planted("lease-counts-ticks") {
		config.ReadOnlyOption = raft.ReadOnlyLeaseBased
	}

	if lastIndex, _ := e.disk.LastIndex(); name == founder && lastIndex == 0 {
		e.node = raft.StartNode(config, []raft.Peer{{ID: e.id}})
	} else {
		e.node = raft.RestartNode(config)
	}
	if e.peers, err = listen(e.node); err != nil {
		return nil, err
	}

	go e.run()
	return e, nil
}

func (e *etcdReplica) run() {
	for ticks := time.Tick(tickInterval); ; {
		select {
		case <-ticks:
			e.node.Tick()
		case ready := <-e.node.Ready():
			e.handle(ready)
			e.node.Advance()
		}
	}
}

func (e *etcdReplica) handle(ready raft.Ready) {
	if ready.SoftState != nil {
		e.leads.Store(ready.RaftState == raft.StateLeader)
	}

	must(e.disk.save(ready))
	for _, message := range ready.Messages {
		e.peers.send(message)
	}
	if planted("acknowledges-own-append") {
		for _, entry := range slices.DeleteFunc(slices.Clone(ready.Entries), hasNoCommand) {
			e.release(decodeCommand(entry.GetData()).Request)
		}
	}

	if !raft.IsEmptySnap(ready.Snapshot) {
		e.restore(ready.Snapshot)
	}
	for _, entry := range ready.CommittedEntries {
		e.apply(entry)
	}
	e.releaseReads(ready.ReadStates)
	e.takeSnapshotIfDue()
}

func hasNoCommand(entry *raftpb.Entry) bool {
	return entry.GetType() != raftpb.EntryNormal || len(entry.GetData()) == 0
}

func (e *etcdReplica) apply(entry *raftpb.Entry) {
	if entry.GetType() == raftpb.EntryConfChange {
		var change raftpb.ConfChange
		must(proto.Unmarshal(entry.GetData(), &change))
		e.members.Store(e.node.ApplyConfChange(&change))
	}
	if hasNoCommand(entry) {
		e.data.skipTo(entry.GetIndex())
		return
	}

	c := decodeCommand(entry.GetData())
	e.data.apply(entry.GetIndex(), c)
	e.release(c.Request)
}

func (e *etcdReplica) restore(snapshot *raftpb.Snapshot) {
	isFromLeader := e.node != nil
	if !isFromLeader || !planted("snapshot-not-restored") {
		must(e.data.restore(snapshot.GetData()))
	}

	e.snapshotIndex = snapshot.GetMetadata().GetIndex()
	e.data.skipTo(e.snapshotIndex)
	e.members.Store(snapshot.GetMetadata().GetConfState())
}

func (e *etcdReplica) takeSnapshotIfDue() {
	index := e.data.appliedIndex()
	if index < e.snapshotIndex+snapshotThreshold {
		return
	}

	members := e.members.Load()
	if planted("snapshot-has-first-members") {
		members = &raftpb.ConfState{Voters: members.GetVoters()[:1]}
	}

	log.Printf("taking a snapshot at index %d", index)
	must(e.disk.saveSnapshot(index, members, e.data.snapshot()))
	e.snapshotIndex = index
}

func (e *etcdReplica) releaseReads(confirmed []raft.ReadState) {
	var stillWaiting []raft.ReadState
	for _, read := range append(e.reads, confirmed...) {
		if read.Index <= e.data.appliedIndex() || planted("read-before-apply") {
			e.release(string(read.RequestCtx))
		} else {
			stillWaiting = append(stillWaiting, read)
		}
	}
	e.reads = stillWaiting
}

func (e *etcdReplica) release(id string) {
	if released, isWaiting := e.waiting.LoadAndDelete(id); isWaiting {
		close(released.(chan struct{}))
	}
}

// submitAndWait calls submit, and waits until the request with this ID is released.
func (e *etcdReplica) submitAndWait(ctx context.Context, id string, submit func() error) error {
	released := make(chan struct{})
	e.waiting.Store(id, released)
	defer e.waiting.Delete(id)

	if err := submit(); err != nil {
		return err
	}
	select {
	case <-released:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (e *etcdReplica) write(ctx context.Context, c command) error {
	propose := func() error { return e.node.Propose(ctx, c.encode()) }
	if planted("proposes-again") {
		defer time.AfterFunc(reproposeDelay, func() { _ = propose() }).Stop()
	}

	err := e.submitAndWait(ctx, c.Request, propose)
	if errors.Is(err, raft.ErrProposalDropped) {
		return errors.Join(errRefused, err)
	}
	return err
}

func (e *etcdReplica) awaitLatest(ctx context.Context) error {
	id := rand.Text()
	return e.submitAndWait(ctx, id, func() error { return e.node.ReadIndex(ctx, []byte(id)) })
}

func (e *etcdReplica) addMember(ctx context.Context, name string) error {
	id, err := nodeID(name)
	if err != nil {
		return err
	}
	return e.node.ProposeConfChange(ctx, &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: &id})
}

func (e *etcdReplica) isMember() bool { return slices.Contains(e.members.Load().GetVoters(), e.id) }

func (e *etcdReplica) isLeader() bool { return e.leads.Load() }

func (*etcdReplica) forwardsTo() string { return "" }

func must(err error) {
	if err != nil {
		log.Panic(err)
	}
}
