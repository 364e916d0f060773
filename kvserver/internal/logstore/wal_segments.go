package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
	segmentfile "github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// A segmentManager manages the segment files of a WAL and the metadata that lists them.
type segmentManager struct {
	*segmentfile.Filer
	dir          string
	segmentBytes int
	log          hclog.Logger
	meta         *walMeta
	// pendingRollback is the metadata from before a failed call of replace, which must be committed before the next
	// call. It is nil if there is nothing to roll back.
	pendingRollback *types.PersistentState
	// recoveredTail is the newest segment, as finishRotation recovered it. It is nil once RecoverTail has returned it.
	recoveredTail types.SegmentWriter
}

func newSegmentManager(dir string, size int, files walFS, log hclog.Logger) *segmentManager {
	return &segmentManager{
		Filer: segmentfile.NewFiler(dir, files), dir: dir, segmentBytes: size, log: log,
		meta: &walMeta{dir: dir, injectFault: files.injectedError},
	}
}

func (s *segmentManager) close() error { return s.meta.BoltMetaDB.Close() }

// open opens the WAL that the metadata describes.
func (s *segmentManager) open() (*wal.WAL, error) {
	if err := s.finishRotation(); err != nil {
		return nil, fmt.Errorf("rotate a full segment: %w", err)
	}
	return wal.Open(s.dir, wal.WithLogger(s.log), wal.WithSegmentSize(s.segmentBytes), wal.WithMetaStore(s.meta),
		wal.WithSegmentFiler(s))
}

// RecoverTail implements [types.SegmentFiler]. It reuses the newest segment if finishRotation has already recovered it,
// because recovery reads the whole file, which takes 0.1 s for a full segment.
func (s *segmentManager) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	if newest := s.recoveredTail; newest != nil {
		s.recoveredTail = nil
		return newest, nil
	}
	return s.Filer.RecoverTail(info)
}

// finishRotation starts a new segment if the newest one is full. A process leaves the log in that state if it is killed
// after filling a segment and before adding the next one to the metadata. The library would open such a log and then
// reject every append (raft-wal@v0.4.1 segment/writer.go:257).
func (s *segmentManager) finishRotation() error {
	state, err := s.meta.Load(s.dir)
	if err != nil || len(state.Segments) == 0 {
		return err
	}
	newest := &state.Segments[len(state.Segments)-1]
	if !newest.SealTime.IsZero() {
		return nil
	}
	file, err := s.Filer.RecoverTail(*newest)
	if errors.Is(err, os.ErrNotExist) { // the segment is in the metadata but has no file yet; the library creates it
		return nil
	}
	if err != nil {
		return err
	}
	full, index, err := file.Sealed()
	if err == nil && !full {
		s.recoveredTail = file
		return nil
	}
	last := file.LastIndex()
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	newest.SealTime = time.Now()
	newest.MaxIndex = last
	newest.IndexStart = index
	s.addSegment(&state, last+1)
	return s.meta.CommitState(state)
}

// addSegment adds a segment to state for the entries from index on, and returns it.
func (s *segmentManager) addSegment(state *types.PersistentState, index uint64) types.SegmentInfo {
	next := types.SegmentInfo{
		ID: state.NextSegmentID, BaseIndex: index, MinIndex: index, SizeLimit: uint32(s.segmentBytes), Codec: wal.CodecBinaryV1,
		CreateTime: time.Now(),
	}
	state.NextSegmentID++
	state.Segments = append(state.Segments, next)
	return next
}

// replace drops the entries whose index is at least from, writes logs to a new segment, and opens the resulting WAL. If
// it fails, the log is unchanged. The metadata on disk is then rolled back by the next call that can write it.
func (s *segmentManager) replace(from uint64, logs []*raft.Log) (*wal.WAL, error) {
	if s.pendingRollback != nil {
		if err := s.meta.CommitState(*s.pendingRollback); err != nil {
			return nil, err
		}
		s.pendingRollback = nil
	}
	before, err := s.meta.Load(s.dir)
	if err != nil {
		return nil, err
	}
	after := types.PersistentState{NextSegmentID: before.NextSegmentID}
	for _, info := range before.Segments {
		if info.MinIndex < from {
			after.Segments = append(after.Segments, info)
		}
	}
	if n := len(after.Segments); n > 0 {
		if err := s.sealAt(&after.Segments[n-1], from-1); err != nil {
			return nil, err
		}
	} else if len(logs) > 0 {
		from = logs[0].Index // an empty log may start at any index
	}
	next := s.addSegment(&after, from)
	if len(logs) > 0 {
		if err := s.writeSegment(next, logs); err != nil {
			return nil, err
		}
	}
	var fresh *wal.WAL
	if err = s.meta.CommitState(after); err == nil {
		fresh, err = s.open()
	}
	if err != nil {
		// The metadata on disk may list the new segment, so its ID must not be reused before the rollback.
		before.NextSegmentID = after.NextSegmentID + 1
		s.pendingRollback = &before
	}
	return fresh, err
}

// sealAt seals a segment so that it ends with the entry at index last. Later entries stay in the file but are ignored.
func (s *segmentManager) sealAt(info *types.SegmentInfo, last uint64) error {
	if info.SealTime.IsZero() {
		file, err := s.Filer.RecoverTail(*info)
		if err != nil {
			return err
		}
		info.MaxIndex = file.LastIndex()
		info.SealTime = time.Now()
		if info.MaxIndex >= last {
			info.IndexStart, err = file.ForceSeal()
		}
		if err := errors.Join(err, file.Close()); err != nil {
			return err
		}
	}
	if info.MaxIndex < last {
		return fmt.Errorf("%w: file of entry %d ends with entry %d, want %d", types.ErrCorrupt, info.BaseIndex,
			info.MaxIndex, last)
	}
	info.MaxIndex = last
	return nil
}

// writeSegment creates a segment file that holds logs.
func (s *segmentManager) writeSegment(info types.SegmentInfo, logs []*raft.Log) error {
	entries := make([]types.LogEntry, len(logs))
	for i, l := range logs {
		var b bytes.Buffer
		if err := new(wal.BinaryCodec).Encode(l, &b); err != nil {
			return err
		}
		entries[i] = types.LogEntry{Index: l.Index, Data: b.Bytes()}
	}
	file, err := s.Create(info)
	if err != nil {
		return err
	}
	if err := errors.Join(file.Append(entries), file.Close()); err != nil {
		return errors.Join(err, s.Delete(info.BaseIndex, info.ID))
	}
	return nil
}

// A walMeta is the WAL's metadata store. It is a small bbolt file that also holds Raft's term and vote.
type walMeta struct {
	metadb.BoltMetaDB
	dir         string
	injectFault func() error // fault injection hook, called before and after each write
	writeFailed atomic.Bool  // set after a failed write, when the data that bbolt reads may not be on disk
}

// Close implements [types.MetaStore]. It does nothing, because the metadata store stays open when the WAL is reopened.
func (m *walMeta) Close() error { return nil }

// CommitState implements [types.MetaStore].
func (m *walMeta) CommitState(state types.PersistentState) error {
	return m.write(func() error { return m.BoltMetaDB.CommitState(state) })
}

// SetStable implements [types.MetaStore].
func (m *walMeta) SetStable(key, value []byte) error {
	return m.write(func() error { return m.BoltMetaDB.SetStable(key, value) })
}

// write runs f, which changes the metadata. After a failed write, bbolt may read pages that the kernel has marked clean
// although they are not on disk. In that case write first rewrites the term, the vote and the segment list.
func (m *walMeta) write(f func() error) (err error) {
	defer func() {
		if err != nil {
			m.writeFailed.Store(true)
		}
	}()
	if m.writeFailed.Load() {
		for _, key := range []string{keyCurrentTerm, keyLastVoteTerm, keyLastVoteCandidate} {
			value, err := m.GetStable([]byte(key))
			if err == nil && value != nil {
				err = m.BoltMetaDB.SetStable([]byte(key), value)
			}
			if err != nil {
				return err
			}
		}
		state, err := m.Load(m.dir)
		if err == nil {
			err = m.BoltMetaDB.CommitState(state)
		}
		if err != nil {
			return err
		}
		m.writeFailed.Store(false)
	}
	if err := m.injectFault(); err != nil {
		return err
	}
	return errors.Join(f(), m.injectFault())
}
