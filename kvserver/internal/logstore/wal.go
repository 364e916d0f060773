package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/fs"
)

// A walLog is a WAL that recovers from any failed operation.
//
// The library's WAL does not. It rewrites the same offset after a failed append (raft-wal@v0.4.1
// segment/writer.go:271), although after a failed fsync the kernel may mark unwritten pages clean (fsync(2); Rebello et
// al., "Can Applications Recover from fsync Failures?", ATC '20). After failing to create a segment, its state
// disagrees with its metadata (wal.go:278). So after any failure, the next write reopens the log from its files and
// continues in a new segment ([segmentManager.replace]). Until then, reads see the old log.
type walLog struct {
	files *segmentManager
	log   hclog.Logger

	writeMu      sync.Mutex // serializes changes to the log
	needsRepair  bool       // whether the log must be reopened before the next change
	repairErr    error      // the error of the last repair, or nil if it succeeded
	nextRepairAt time.Time  // the earliest time for the next repair attempt

	mu          sync.RWMutex
	wal         *wal.WAL
	invalidFrom uint64 // if not 0, entries from this index on are ignored, because their append failed or they were deleted
}

// repairRetryInterval is the minimum time between attempts to repair the log, because each attempt reads the newest
// segment.
const repairRetryInterval = 50 * time.Millisecond

func openWAL(dir string, segmentBytes int, log hclog.Logger, files walFS) (*deferredTruncation, error) {
	files.FS = fs.New()
	w := &walLog{files: newSegmentManager(dir, segmentBytes, files, log), log: log}
	var err error
	if w.wal, err = w.files.open(); err != nil {
		return nil, errors.Join(err, w.files.close())
	}
	return newDeferredTruncation(w), nil
}

// StoreLogs implements [raft.LogStore].
func (w *walLog) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	w.writeMu.Lock()
	defer w.writeMu.Unlock()
	if !w.needsRepair {
		err := w.wal.StoreLogs(logs)
		switch {
		case err == nil, errors.Is(err, wal.ErrClosed):
			return err
		case !errors.Is(err, wal.ErrSealed):
			// Entries that were appended successfully earlier stay valid, whatever indexes this call tried to write.
			last, lerr := w.wal.LastIndex()
			w.needsRepair = true
			w.invalidateFrom(last + 1)
			return errors.Join(err, lerr)
		}
		// The segment is full, and the next one could not be created. Nothing was written.
		w.needsRepair = true
	}
	return w.repair(0, logs)
}

// StoreLog implements [raft.LogStore].
func (w *walLog) StoreLog(l *raft.Log) error { return w.StoreLogs([]*raft.Log{l}) }

// replace implements [suffixReplacer].
func (w *walLog) replace(from uint64, logs []*raft.Log) error {
	w.writeMu.Lock()
	defer w.writeMu.Unlock()
	return w.repair(from, logs)
}

// DeleteRange implements [raft.LogStore].
func (w *walLog) DeleteRange(from, to uint64) error {
	w.writeMu.Lock()
	defer w.writeMu.Unlock()
	first, last, err := w.indexRange()
	if err != nil || to < first || from > last || last == 0 {
		return err
	}
	if to >= last {
		w.needsRepair = true
		w.invalidateFrom(max(from, first))
	}
	if w.needsRepair {
		if err := w.repair(0, nil); err != nil || to >= last {
			return err
		}
	}
	err = w.wal.DeleteRange(from, to)
	w.needsRepair = err != nil
	return err
}

// invalidateFrom marks the entries from index i on as invalid, so that reads ignore them.
func (w *walLog) invalidateFrom(i uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.invalidFrom == 0 || i < w.invalidFrom {
		w.invalidFrom = i
	}
}

// repair reopens the log, drops its invalid entries, and appends logs. Unless from is 0, it also drops the entries
// whose index is at least from. The caller must hold w.writeMu.
func (w *walLog) repair(from uint64, logs []*raft.Log) error {
	first, last, err := w.indexRange()
	if err != nil {
		return err
	}
	if from == 0 || from > last {
		from = last + 1
	}
	keepsEntries := last != 0 && from > first
	if len(logs) > 0 && keepsEntries && logs[0].Index != from {
		return fmt.Errorf("entry %d cannot follow entry %d", logs[0].Index, from-1)
	}
	if time.Now().Before(w.nextRepairAt) {
		return fmt.Errorf("log is not yet repaired after a failure: %w", w.repairErr)
	}
	w.repairErr = w.reopen(from, logs)
	if w.repairErr != nil {
		w.needsRepair = true
		w.nextRepairAt = time.Now().Add(repairRetryInterval)
		return fmt.Errorf("repair log: %w", w.repairErr)
	}
	w.log.Info("log continues in a new segment", "from", from)
	return nil
}

func (w *walLog) reopen(from uint64, logs []*raft.Log) error {
	// Deleting this empty range only waits for the WAL library's background work to finish.
	if err := w.wal.DeleteRange(math.MaxUint64, math.MaxUint64); err != nil {
		return err
	}
	fresh, err := w.files.replace(from, logs)
	if err != nil {
		return err
	}
	old := w.wal
	w.mu.Lock()
	w.wal = fresh
	w.invalidFrom = 0
	w.mu.Unlock()
	w.needsRepair = false
	_ = old.Close() // an error does not matter, because the old WAL holds nothing that is not in its files
	return nil
}

// indexRange returns the first and last valid index. Both are 0 if the log has no valid entry.
func (w *walLog) indexRange() (first, last uint64, err error) {
	w.mu.RLock()
	defer w.mu.RUnlock()
	if first, err = w.wal.FirstIndex(); err != nil {
		return 0, 0, err
	}
	if last, err = w.wal.LastIndex(); err != nil {
		return 0, 0, err
	}
	switch {
	case w.invalidFrom == 0 || w.invalidFrom > last:
	case w.invalidFrom <= first:
		return 0, 0, nil
	default:
		last = w.invalidFrom - 1
	}
	return first, last, nil
}

// FirstIndex implements [raft.LogStore].
func (w *walLog) FirstIndex() (uint64, error) {
	first, _, err := w.indexRange()
	return first, err
}

// LastIndex implements [raft.LogStore].
func (w *walLog) LastIndex() (uint64, error) {
	_, last, err := w.indexRange()
	return last, err
}

// GetLog implements [raft.LogStore].
func (w *walLog) GetLog(i uint64, log *raft.Log) error {
	w.mu.RLock()
	defer w.mu.RUnlock()

	// The library still returns the deleted entries at the start of its newest segment.
	first, err := w.wal.FirstIndex()
	if err != nil {
		return err
	}
	if i < first || (w.invalidFrom != 0 && i >= w.invalidFrom) {
		return raft.ErrLogNotFound
	}
	return w.wal.GetLog(i, log)
}

// Set implements [raft.StableStore]. Terms and votes do not depend on the log's files.
func (w *walLog) Set(key, val []byte) error { return w.files.meta.SetStable(key, val) }

// Get implements [raft.StableStore].
func (w *walLog) Get(key []byte) ([]byte, error) { return w.files.meta.GetStable(key) }

// SetUint64 implements [raft.StableStore].
func (w *walLog) SetUint64(key []byte, val uint64) error {
	return w.Set(key, binary.LittleEndian.AppendUint64(nil, val))
}

// GetUint64 implements [raft.StableStore].
func (w *walLog) GetUint64(key []byte) (uint64, error) {
	b, err := w.Get(key)
	switch {
	case err != nil || len(b) == 0:
		return 0, err
	case len(b) != 8:
		return 0, fmt.Errorf("%q holds %d bytes, not a number", key, len(b))
	}
	return binary.LittleEndian.Uint64(b), nil
}

// Close implements [io.Closer].
func (w *walLog) Close() error {
	w.writeMu.Lock()
	defer w.writeMu.Unlock()
	return errors.Join(w.wal.Close(), w.files.close())
}
