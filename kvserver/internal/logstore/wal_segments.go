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

// segments are the files of a wal, and the wal's notes of them.
type segments struct {
	*segmentfile.Filer
	dir    string
	size   int
	log    hclog.Logger
	meta   *walMeta
	owed   *types.PersistentState // must be noted before anything else: what was before a change that failed
	newest types.SegmentWriter    // has been read already; nil when it was handed over
}

func newSegments(dir string, size int, files walFS, log hclog.Logger) *segments {
	return &segments{
		Filer: segmentfile.NewFiler(dir, files), dir: dir, size: size, log: log,
		meta: &walMeta{dir: dir, inject: files.injected},
	}
}

func (s *segments) close() error { return s.meta.BoltMetaDB.Close() }

// open opens the log as it is noted.
func (s *segments) open() (*wal.WAL, error) {
	if err := s.finishRotation(); err != nil {
		return nil, fmt.Errorf("rotate a full segment: %w", err)
	}
	return wal.Open(s.dir, wal.WithLogger(s.log), wal.WithSegmentSize(s.size), wal.WithMetaStore(s.meta), wal.WithSegmentFiler(s))
}

// RecoverTail implements [types.SegmentFiler]. The newest file may have been read
// already: it is read whole, which takes 0.1 s if it is full.
func (s *segments) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	if newest := s.newest; newest != nil {
		s.newest = nil
		return newest, nil
	}
	return s.Filer.RecoverTail(info)
}

// finishRotation has the log go on in a new file if the newest is full. A process
// that was killed after it had filled that, and before it had noted the next one,
// leaves it so; the library then opens it and takes no entry ever again
// (raft-wal@v0.4.1 segment/writer.go:257).
func (s *segments) finishRotation() error {
	state, err := s.meta.Load(s.dir)
	if err != nil || len(state.Segments) == 0 {
		return err
	}
	newest := &state.Segments[len(state.Segments)-1]
	if !newest.SealTime.IsZero() {
		return nil
	}
	file, err := s.Filer.RecoverTail(*newest)
	if errors.Is(err, os.ErrNotExist) { // noted, and not made yet: the library makes it
		return nil
	}
	if err != nil {
		return err
	}
	full, index, err := file.Sealed()
	if err == nil && !full {
		s.newest = file
		return nil
	}
	last := file.LastIndex()
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	newest.SealTime = time.Now()
	newest.MaxIndex = last
	newest.IndexStart = index
	s.begin(&state, last+1)
	return s.meta.CommitState(state)
}

// begin notes a new file, for entries from an index on.
func (s *segments) begin(state *types.PersistentState, index uint64) types.SegmentInfo {
	next := types.SegmentInfo{
		ID: state.NextSegmentID, BaseIndex: index, MinIndex: index, SizeLimit: uint32(s.size), Codec: wal.CodecBinaryV1, CreateTime: time.Now(),
	}
	state.NextSegmentID++
	state.Segments = append(state.Segments, next)
	return next
}

// replace makes the log end before an index and go on with logs, in a new file, and
// opens it. If that fails, the log is as before, in its files too as soon as they
// can be written.
func (s *segments) replace(from uint64, logs []*raft.Log) (*wal.WAL, error) {
	if s.owed != nil {
		if err := s.meta.CommitState(*s.owed); err != nil {
			return nil, err
		}
		s.owed = nil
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
		if err := s.end(&after.Segments[n-1], from-1); err != nil {
			return nil, err
		}
	} else if len(logs) > 0 {
		from = logs[0].Index // an empty log may begin anywhere
	}
	next := s.begin(&after, from)
	if len(logs) > 0 {
		if err := s.write(next, logs); err != nil {
			return nil, err
		}
	}
	var fresh *wal.WAL
	if err = s.meta.CommitState(after); err == nil {
		fresh, err = s.open()
	}
	if err != nil {
		before.NextSegmentID = after.NextSegmentID + 1 // the file may be noted on the disk, and must stay what it is until it is not
		s.owed = &before
	}
	return fresh, err
}

// end makes a file end with the entry of an index. Entries behind it stay in the file, and count for nothing.
func (s *segments) end(info *types.SegmentInfo, last uint64) error {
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
		return fmt.Errorf("%w: file of entry %d ends with entry %d, want %d", types.ErrCorrupt, info.BaseIndex, info.MaxIndex, last)
	}
	info.MaxIndex = last
	return nil
}

// write makes a file that holds logs.
func (s *segments) write(info types.SegmentInfo, logs []*raft.Log) error {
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

// A walMeta is the wal's notes, a small bbolt file, which holds Raft's term and vote too.
type walMeta struct {
	metadb.BoltMetaDB
	dir    string
	inject func() error // what a write says before it is done, and again afterwards
	doubt  atomic.Bool  // a write failed: what is read since may not be on the disk
}

// Close implements [types.MetaStore]. The notes stay open while the log is opened again.
func (m *walMeta) Close() error { return nil }

// CommitState implements [types.MetaStore].
func (m *walMeta) CommitState(state types.PersistentState) error {
	return m.write(func() error { return m.BoltMetaDB.CommitState(state) })
}

// SetStable implements [types.MetaStore].
func (m *walMeta) SetStable(key, value []byte) error {
	return m.write(func() error { return m.BoltMetaDB.SetStable(key, value) })
}

// write changes the notes. If a change before it failed, bbolt reads pages that the
// kernel may call clean although they are not on the disk; so all that is read is
// written again first.
func (m *walMeta) write(f func() error) (err error) {
	defer func() {
		if err != nil {
			m.doubt.Store(true)
		}
	}()
	if m.doubt.Load() {
		for _, key := range []string{currentTerm, lastVoteTerm, lastVoteCand} {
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
		m.doubt.Store(false)
	}
	if err := m.inject(); err != nil {
		return err
	}
	return errors.Join(f(), m.inject())
}
