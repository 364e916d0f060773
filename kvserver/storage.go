package kvserver

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"brownout/kvserver/internal/logstore"
	"brownout/kvserver/stages"
	"brownout/kvserver/stages/stagefile"
)

// A storage holds the persistent state of one Raft group: log entries, term and vote, and snapshots.
type storage struct {
	logs       *logstore.Cache
	stable     *logstore.VoteStore
	snaps      raft.SnapshotStore
	meteredLog *meteredLog
	file       logstore.File // nil unless the log is a single file
	close      func() error
}

// openStorage opens the kind of storage that c.Log names, below c.Dir. If wrap is not nil, it wraps the log store.
func openStorage(
	c Config, log hclog.Logger, tracer *stages.Recorder, wrap func(raft.LogStore) raft.LogStore,
) (*storage, error) {
	m := &meteredLog{tracer: tracer}
	mem := raft.NewInmemStore()
	s := &storage{meteredLog: m, snaps: raft.NewInmemSnapshotStore(), close: func() error { return nil }}
	var entries raft.LogStore = mem
	var votes raft.StableStore = mem
	if c.Log != "memory" {
		o := logstore.Options{
			Kind: c.Log, Dir: c.Dir, DataDir: dataDir(c.Dir), SegmentBytes: c.SegmentBytes, Times: &m.diskTimes,
			UnsyncedSnapshots: c.Bug == bugUnsyncedSnapshotDir,
		}
		if c.Bug == bugAckBeforeFsync {
			o.SyncInterval = ackBeforeFsyncSyncInterval
		}
		disk, snaps, err := logstore.Open(o, log)
		if err != nil {
			return nil, err
		}
		entries, votes, s.snaps, s.close = disk, stableStoreFor(c, disk), snaps, disk.Close
		s.file = logstore.FileOf(disk)
	}
	if wrap != nil {
		entries = wrap(entries)
	}
	m.LogStore = withHangingLogBug(c, entries)
	s.logs = logstore.NewCache(m, c.LogCache, c.LogCacheBytes, c.SnapshotBytes)
	s.stable = logstore.NewVoteStore(votes)
	return s, nil
}

// A meteredLog measures the latency of log appends: encoding, write and fsync.
type meteredLog struct {
	raft.LogStore
	beforeStore func([]*raft.Log)      // if not nil, called with the entries before they are stored
	afterStore  func()                 // if not nil, called when an append has ended
	shouldRetry func([]*raft.Log) bool // if not nil, reports whether to repeat a failed append
	tracer      *stages.Recorder
	group       uint8 // the shard number, for trace records
	// lastTracedTerm is the last term that got a trace record. It needs no lock, because Raft appends from one
	// goroutine.
	lastTracedTerm             uint64
	diskTimes                  logstore.DiskTimes
	storeLatency, fsyncLatency histogram
	entries, bytes             atomic.Uint64
	appends, appendNS          atomic.Uint64
	appendStart                atomic.Int64 // monotonic start time in ns of the append in progress; 0 if there is none
}

// currentAppendAge returns how long the append in progress has run, or 0 if there is none.
func (m *meteredLog) currentAppendAge() time.Duration {
	if begun := m.appendStart.Load(); begun != 0 {
		return time.Duration(monotonicNS() - begun)
	}
	return 0
}

// StoreLog implements [raft.LogStore].
func (m *meteredLog) StoreLog(l *raft.Log) error { return m.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements [raft.LogStore].
func (m *meteredLog) StoreLogs(logs []*raft.Log) error {
	if m.beforeStore != nil {
		m.beforeStore(logs)
	}
	m.diskTimes.Reset()
	start := time.Now()
	m.appendStart.Store(monotonicNS())
	err := m.LogStore.StoreLogs(logs)
	for err != nil && m.shouldRetry != nil && m.shouldRetry(logs) {
		err = m.LogStore.StoreLogs(logs)
	}
	took := time.Since(start)
	m.appendNS.Add(uint64(took))
	m.appends.Add(1)
	m.appendStart.Store(0)
	if m.afterStore != nil {
		m.afterStore()
	}
	m.storeLatency.record(took)
	if synced, ok := m.diskTimes.Fsync(); ok {
		m.fsyncLatency.record(synced)
	}
	m.entries.Add(uint64(len(logs)))
	var n int
	for _, l := range logs {
		n += len(l.Data)
	}
	m.bytes.Add(uint64(n))
	if m.tracer != nil && err == nil && len(logs) > 0 {
		rec := stagefile.Record{
			Kind: stagefile.Store, Group: m.group, Peer: stagefile.NoPeer, N: uint32(n), A: logs[0].Index,
			B: logs[len(logs)-1].Index,
			T: [9]int64{stagefile.StoreBegun: m.tracer.At(start), stagefile.StoreDone: m.tracer.At(start.Add(took))},
		}
		m.diskTimes.Note(&rec, m.tracer)
		m.tracer.Note(&rec)
		for _, l := range logs {
			if l.Term != m.lastTracedTerm {
				m.lastTracedTerm = l.Term
				m.tracer.Note(&stagefile.Record{
					Kind: stagefile.Term, Group: m.group, Peer: stagefile.NoPeer, A: l.Index,
					B: l.Term, T: [9]int64{rec.T[stagefile.StoreBegun]},
				})
			}
		}
	}
	return err
}

// IsMonotonic implements [raft.MonotonicLogStore].
func (m *meteredLog) IsMonotonic() bool { return logstore.IsMonotonic(m.LogStore) }
