package kvserver

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"brownout/kvserver/stages"
)

// A group is this node's member of the Raft group of one shard. It holds the log, the state machine, and the write and
// read paths.
type group struct {
	cfg             Config // the node's configuration, except that Dir is the group's directory
	shard           int    // the shard number, counted from 0
	log             hclog.Logger
	clock           *wallClock
	tracer          *stages.Recorder
	downstreamStats *downstreamStats
	isFirstStart    bool   // whether the group runs on this node for the first time
	isInitialLeader bool   // whether this node should be the group's first leader
	restoresAtStart uint64 // 1 if the state was restored from the node's own snapshot, otherwise 0

	store         *storage
	trans         *meteredTransport
	raft          *raft.Raft
	leadershipCh  chan bool // Raft sends true when this node wins leadership, and false when it loses it
	fsm           *fsm
	writes        *proposer
	reads         *readConfirmer
	leaderChanges leaderChanges
	healthPoller  *healthPoller

	successor atomic.Pointer[Peer] // the presumed leader after this node has resigned, until Raft knows one
	// nextRedirect is a counter that rotates client redirects among the members while this node is not a member.
	nextRedirect     atomic.Uint64
	memberChangeLock chan struct{} // a semaphore that is held during a membership change

	proposerDone chan struct{} // closed when the proposer has ended
}

func newGroup(s *server, index int) *group {
	g := &group{
		cfg: s.cfg, shard: index, log: s.log, clock: &s.clock, tracer: s.tracer, downstreamStats: &s.downstreamStats,
		fsm: newFSM(s.cfg), leadershipCh: make(chan bool, 16), proposerDone: make(chan struct{}),
		healthPoller: &s.healthPoller, memberChangeLock: make(chan struct{}, 1),
	}
	g.cfg.Dir = s.cfg.groupDir(index)
	if s.cfg.Shards > 1 {
		g.log = s.log.Named(fmt.Sprint("shard", index))
	}
	g.isInitialLeader = s.cfg.Kick && !s.cfg.Join &&
		(s.cfg.Shards == 1 || s.cfg.Peers[index%len(s.cfg.Peers)].ID == s.cfg.ID)
	g.fsm.bugs = newFSMBugs(s.cfg)
	g.fsm.tracer = s.tracer
	g.fsm.group = uint8(index)
	g.fsm.codec = s.codec
	g.fsm.locks.timings = &s.lockTimings
	g.fsm.locks.faults = &s.lockFaults
	g.fsm.locks.watchdog = &s.lockWatchdog
	return g
}

// open opens the group's storage and starts Raft on it.
func (g *group) open(hooks testHooks) (err error) {
	if g.store, err = openStorage(g.cfg, g.log.Named("store"), g.tracer, hooks.wrapStore); err != nil {
		return err
	}
	g.store.meteredLog.group = uint8(g.shard)
	return g.startRaft()
}

// close closes whatever open has opened, even if open failed partway.
func (g *group) close() []error {
	var errs []error
	if g.raft != nil {
		g.store.stable.Shutdown()
		errs = append(errs, g.raft.Shutdown().Error())
	}
	if g.trans != nil {
		errs = append(errs, g.trans.Close())
	}
	if g.store != nil {
		errs = append(errs, g.store.close())
	}
	return errs
}

func (g *group) raftConfig() *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(g.cfg.ID)
	conf.HeartbeatTimeout = time.Duration(g.cfg.Heartbeat)
	conf.ElectionTimeout = time.Duration(g.cfg.Election)
	conf.LeaderLeaseTimeout = time.Duration(g.cfg.Lease)
	conf.CommitTimeout = time.Duration(g.cfg.CommitTimeout)
	conf.SnapshotThreshold = g.cfg.SnapshotThreshold
	conf.SnapshotInterval = time.Duration(g.cfg.SnapshotInterval)
	conf.TrailingLogs = g.cfg.TrailingLogs
	conf.NotifyCh = g.leadershipCh
	conf.ShutdownOnRemove = false
	conf.NoLegacyTelemetry = true
	conf.Logger = g.log.Named("raft")
	conf.BatchApplyCh = false // proposer.replyForApplyError relies on an unbuffered apply channel
	conf.MaxAppendEntries = maxAppendEntries
	return conf
}

func (g *group) startRaft() error {
	conf := g.raftConfig()
	var peers raft.Configuration
	for _, p := range g.cfg.Peers {
		peers.Servers = append(peers.Servers, raft.Server{ID: raft.ServerID(p.ID), Address: raft.ServerAddress(p.Raft)})
	}
	err := g.bootstrap(conf, peers)
	if err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	g.trans.SetFirstStart(g.isFirstStart)
	g.trans.onAccepted = func(id raft.ServerID, term uint64, sent time.Time) {
		g.reads.onAccepted(id, term, g.clock.timeAt(sent))
	}
	// Raft may call back as soon as it runs, so create the readConfirmer and the proposer first. They do not use
	// Raft before this node is the leader.
	g.reads = newReadConfirmer(g.cfg, nil, g.trans, g.redirectReply)
	g.reads.clock = g.clock
	g.writes = newProposer(nil, g.cfg, g.fsm.codec, g.redirectReply)
	g.writes.tracer = g.tracer
	g.writes.group = uint8(g.shard)
	g.writes.leaderTerm = g.reads.leaderTerm
	g.writes.linkDelay = g.trans.LongestLinkDelay
	g.store.meteredLog.afterStore = g.writes.onStored
	var running atomic.Pointer[raft.Raft]
	g.store.meteredLog.beforeStore = func(logs []*raft.Log) {
		r := running.Load()
		if isMemberChangeByLeader(r, logs) {
			g.reads.setVoters(g.votersOf(raft.DecodeConfiguration(logs[0].Data).Servers))
		}
		if r != nil && g.cfg.LeaderWrite == "parallel" {
			g.sendAhead(r, logs)
		}
	}
	g.store.meteredLog.shouldRetry = func(logs []*raft.Log) bool { return shouldRetryMemberChange(running.Load(), logs) }
	if own, _ := g.store.snaps.List(); len(own) > 0 { // NewRaft reports an error of List
		g.restoresAtStart = 1
	}
	if g.raft, err = raft.NewRaft(conf, g.fsm, g.store.logs, g.store.stable, g.store.snaps, g.trans); err != nil {
		return fmt.Errorf("start raft: %w", err)
	}
	g.store.stable.RetryTermWrites.Store(true)
	g.trans.Attach(g.raft)
	g.reads.raft = g.raft
	g.writes.raft = g.raft
	running.Store(g.raft)
	if err := g.checkPeers(peers); err != nil {
		return err
	}
	if g.cfg.Downstream != nil {
		read := func(ops []op, res []result) { g.fsm.read(ops, res, false) }
		g.writes.cacheWriter = newCacheWriter(g.cfg, read, g.downstreamStats)
		g.writes.cacheWriter.tracer = g.tracer
		g.writes.cacheWriter.group = uint8(g.shard)
	}
	return nil
}

// maxAppendEntries is the largest number of entries in one AppendEntries message.
const maxAppendEntries = 64

// sendAhead sends new entries to the followers before this node has stored them, provided that this node is the leader
// of their term. It is called in Raft's main goroutine.
func (g *group) sendAhead(r *raft.Raft, logs []*raft.Log) {
	if len(logs) == 0 || len(logs) > maxAppendEntries {
		return
	}
	term := logs[0].Term
	commit := r.CommitIndex()
	// As in readConfirmer.leaderTerm: if the term is the same before and after the role is read, the role belongs to
	// that term.
	if r.CurrentTerm() == term && r.State() == raft.Leader && r.CurrentTerm() == term &&
		logs[len(logs)-1].Term == term {
		g.trans.SendAhead(logs, commit)
	}
}

// run starts the group's goroutines in the errgroup tasks. They run until ctx ends. The proposer's goroutine is started
// outside the errgroup, because it may never end (see server.stop).
func (g *group) run(ctx context.Context, tasks *errgroup.Group) {
	tasks.Go(func() error { return g.reads.run(ctx) })
	go func() {
		defer close(g.proposerDone)
		g.writes.run(ctx)
	}()
	tasks.Go(func() error { return g.watchLeadership(ctx) })
	tasks.Go(func() error { return g.limitLogSize(ctx) })
	if t := g.writes.cacheWriter; t != nil {
		tasks.Go(t.run)
	}
}

// leaderChanges counts how often this node won and lost leadership.
type leaderChanges struct {
	sync.Mutex
	won, lost int
}

// watchLeadership counts changes of leadership, and applies a Raft barrier at the start of every term in which this
// node is the leader.
func (g *group) watchLeadership(ctx context.Context) error {
	barriers := errgroup.Group{}
	defer barriers.Wait()
	for {
		var leader bool
		select {
		case <-ctx.Done():
			return nil
		case leader = <-g.leadershipCh:
		}
		term, ok := g.reads.leaderTerm()
		g.leaderChanges.Lock()
		if leader {
			g.leaderChanges.won++
		} else {
			g.leaderChanges.lost++
		}
		g.leaderChanges.Unlock()
		g.log.Info("leadership", "leader", leader, "term", g.raft.CurrentTerm())
		if leader {
			g.injectElectionBug(ctx)
		}
		if !leader || !ok {
			g.reads.onLeadershipLost(g.reads.currentTerm())
			continue
		}
		barriers.Go(func() error {
			g.applyBarrier(ctx, term)
			return nil
		})
	}
}

// barrierRetryInterval is the interval between two attempts to apply a term's barrier.
const barrierRetryInterval = 50 * time.Millisecond

// applyBarrier commits a Raft barrier, which enables reads in term. It retries for as long as this node is the leader
// of that term, since a leader serves no reads before its barrier is applied.
func (g *group) applyBarrier(ctx context.Context, term uint64) {
	start := time.Now()
	for g.isLeaderOfTerm(term) {
		err := awaitFuture(ctx, g.raft.Barrier(0))
		// This node was the leader of the term both before and after the barrier, and a node cannot regain leadership
		// within a term. So the barrier was committed in this term.
		if err == nil && g.isLeaderOfTerm(term) {
			g.reads.setVoters(g.voters()) // membership changes wait until markBarrierApplied is called
			g.reads.markBarrierApplied(term)
			g.log.Info("log replay complete", "term", term, "index", g.raft.AppliedIndex(), "took", time.Since(start))
			return
		}
		if err != nil {
			g.log.Warn("barrier", "term", term, "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(barrierRetryInterval):
		}
	}
}

// awaitFuture waits for a Raft future or for the end of ctx. The future's own Error method cannot be interrupted.
func awaitFuture(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- f.Error() }() // the goroutine ends when Raft shuts down, at the latest
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// redirectReply returns the error reply of a node that is not the leader: MOVED with the address to try, or UNAVAIL if
// it knows no such address.
func (g *group) redirectReply() string {
	if p := g.redirectTarget(); p.ID != g.cfg.ID {
		return movedPrefix + p.Client
	}
	return "UNAVAIL no leader is known"
}
