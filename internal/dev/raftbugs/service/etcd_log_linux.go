package main

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// A logFile keeps Raft's storage in one file of records. A snapshot replaces the file, and is the first record of the
// new one. A record has its length, its checksum, its kind and a protobuf.
type logFile struct {
	*raft.MemoryStorage
	dir      string
	file     *os.File
	syncedAt time.Time
}

const (
	snapshotRecord = iota + 1
	hardStateRecord
	entryRecord

	recordHeaderBytes = 8
	// lazySyncInterval is the time between two syncs with the bug syncs-periodically.
	lazySyncInterval = 500 * time.Millisecond
)

func appendRecord(records []byte, kind byte, content proto.Message) []byte {
	body, err := proto.MarshalOptions{}.MarshalAppend([]byte{kind}, content)
	must(err)

	records = binary.BigEndian.AppendUint32(records, uint32(len(body)))
	records = binary.BigEndian.AppendUint32(records, crc32.ChecksumIEEE(body))
	return append(records, body...)
}

// cutRecord returns the body of the first record. That is nil at the end of the file, or at a torn write.
func cutRecord(records []byte) (body, rest []byte) {
	if len(records) < recordHeaderBytes {
		return nil, nil
	}
	length, checksum := int(binary.BigEndian.Uint32(records)), binary.BigEndian.Uint32(records[4:])
	records = records[recordHeaderBytes:]

	if length == 0 || length > len(records) || crc32.ChecksumIEEE(records[:length]) != checksum {
		return nil, nil
	}
	return records[:length], records[length:]
}

func openLogFile(dir string) (*logFile, error) {
	l := &logFile{MemoryStorage: raft.NewMemoryStorage(), dir: dir}
	records, err := os.ReadFile(filepath.Join(dir, "log"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	for body, rest := cutRecord(records); body != nil; body, rest = cutRecord(rest) {
		if err := l.replay(body[0], body[1:]); err != nil {
			return nil, err
		}
	}
	return l, l.rewrite()
}

func (l *logFile) replay(kind byte, content []byte) error {
	switch kind {
	case snapshotRecord:
		var snapshot raftpb.Snapshot
		return errors.Join(proto.Unmarshal(content, &snapshot), l.ApplySnapshot(&snapshot))
	case hardStateRecord:
		var hardState raftpb.HardState
		return errors.Join(proto.Unmarshal(content, &hardState), l.SetHardState(&hardState))
	}

	var entry raftpb.Entry
	if err := proto.Unmarshal(content, &entry); err != nil {
		return err
	}
	return l.Append([]*raftpb.Entry{&entry})
}

// save stores what Raft needs on the disk before its messages may be sent.
func (l *logFile) save(ready raft.Ready) error {
	hasSnapshot := !raft.IsEmptySnap(ready.Snapshot)
	if hasSnapshot {
		must(l.ApplySnapshot(ready.Snapshot))
	}

	var records []byte
	must(l.Append(ready.Entries))
	for _, entry := range ready.Entries {
		records = appendRecord(records, entryRecord, entry)
	}
	if !raft.IsEmptyHardState(ready.HardState) {
		must(l.SetHardState(ready.HardState))
		records = appendRecord(records, hardStateRecord, ready.HardState)
	}

	if hasSnapshot && !planted("snapshot-not-saved") {
		return l.rewrite()
	}
	if _, err := l.file.Write(records); err != nil {
		return err
	}

	skipsSync := planted("syncs-periodically") && time.Since(l.syncedAt) < lazySyncInterval
	if !ready.MustSync || skipsSync {
		return nil
	}
	l.syncedAt = time.Now()
	return l.file.Sync()
}

// saveSnapshot stores this node's own snapshot, and drops the entries that followers are unlikely to need.
func (l *logFile) saveSnapshot(index uint64, members *raftpb.ConfState, data []byte) error {
	if _, err := l.CreateSnapshot(index, members, data); err != nil {
		return err
	}
	if firstIndex, _ := l.FirstIndex(); index > firstIndex+trailingEntries {
		must(l.Compact(index - trailingEntries))
	}
	return l.rewrite()
}

// rewrite atomically replaces the file with the snapshot, the entries after it, and the hard state.
func (l *logFile) rewrite() error {
	var records []byte
	snapshot, _ := l.Snapshot()
	if !raft.IsEmptySnap(snapshot) {
		records = appendRecord(records, snapshotRecord, snapshot)
	}

	lastIndex, _ := l.LastIndex()
	if next := snapshot.GetMetadata().GetIndex() + 1; next <= lastIndex {
		entries, err := l.Entries(next, lastIndex+1, math.MaxUint64)
		must(err)
		for _, entry := range entries {
			records = appendRecord(records, entryRecord, entry)
		}
	}
	if hardState, _, _ := l.InitialState(); !raft.IsEmptyHardState(hardState) {
		records = appendRecord(records, hardStateRecord, hardState)
	}

	temporary := filepath.Join(l.dir, "log.tmp")
	file, err := os.Create(temporary)
	if err != nil {
		return err
	}
	_, err = file.Write(records)
	if err := errors.Join(err, file.Sync()); err != nil {
		return err
	}

	_ = l.file.Close() // It is nil at the start.
	l.file = file
	return errors.Join(os.Rename(temporary, filepath.Join(l.dir, "log")), syncDir(l.dir))
}
