package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// A record is one change to the store's data, in the journal and in memory.
type record struct {
	Op    string // put, delete, publish, enqueue, ack or lease
	Key   string
	Value string        // for a lease, the holder, or empty after a release
	TTL   time.Duration `json:",omitempty"`
	Token int           `json:",omitempty"`
	More  bool          `json:",omitempty"` // the next record belongs to the same transaction
	Time  time.Time

	revision int
	timedOut bool // the reply to this write was delayed past the client's timeout
}

// openJournal replays the journal, and truncates a last batch that a crash left incomplete.
func (s *store) openJournal(dir string) error {
	file, err := os.OpenFile(filepath.Join(dir, "journal"), os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	s.journal = file
	content, err := io.ReadAll(file) // read it all first, so that a failed read does not look like an incomplete batch
	if err != nil {
		return err
	}
	var records []record
	var end int64
	for decoder := json.NewDecoder(bytes.NewReader(content)); ; end = decoder.InputOffset() {
		var batch []record
		if decoder.Decode(&batch) != nil {
			break
		}
		records = append(records, batch...)
	}
	if len(records) > 0 {
		s.replay(records)
	}
	parent, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer parent.Close()
	return errors.Join(file.Truncate(end), file.Sync(), parent.Sync())
}

func (s *store) replay(records []record) {
	// The last few records may be unacknowledged, and a correct store may lose those.
	acknowledged := max(0, len(records)-20)
	switch {
	case s.isOn("slow-restart"):
		time.Sleep(6 * time.Second)
	case s.isOn("forgets-all"):
		records = nil
	case s.isOn("forgets-tail"):
		records = records[:acknowledged]
	case s.isOn("forgets-one"):
		records = dropOneRecord(records, acknowledged)
	case s.isOn("keeps-half"):
		records = dropEndOfLastTransaction(records)
	}
	for _, r := range records {
		s.apply(r)
	}
	if s.isOn("forgets-tokens") {
		s.maxFencingToken = 0
	}
}

// dropOneRecord removes one of the first n records that is the last write to its key. It picks the record with the
// longest time since the key's previous write, because losing one of two concurrent writes is not a violation.
func dropOneRecord(records []record, n int) []record {
	last := map[string]int{}
	gaps := make([]time.Duration, len(records)) // 0 for a record that must not be removed
	for i, r := range records {
		previous, found := last[r.Key]
		if found {
			gaps[previous] = 0
		}
		if i < n {
			gaps[i] = r.Time.Sub(records[previous].Time)
		}
		last[r.Key] = i
	}
	i := slices.Index(gaps, slices.Max(gaps))
	return slices.Delete(records, i, i+1)
}

// dropEndOfLastTransaction removes the last record of the last transaction that wrote to several keys.
func dropEndOfLastTransaction(records []record) []record {
	for i := len(records) - 1; i > 0; i-- {
		if records[i-1].More && !records[i].More && records[i-1].Key != records[i].Key {
			return slices.Delete(records, i, i+1)
		}
	}
	return records
}

// commit applies a record in memory and queues it for the journal. Any reply that reveals the record is sent only after
// [store.sync] has made it durable.
func (s *store) commit(r record) {
	r.Time = time.Now()
	s.unsyncedRecords = append(s.unsyncedRecords, r)
	s.committedCount.Add(1)
	if s.firstWrite.IsZero() {
		s.firstWrite = r.Time
	}
	s.apply(r)
}

// sync returns when all records committed so far are durable. Concurrent callers share one fsync.
func (s *store) sync() {
	needed := s.committedCount.Load()
	s.syncMu.Lock()
	defer s.syncMu.Unlock()
	if s.syncedCount >= needed {
		return
	}
	s.mu.Lock()
	batch := s.unsyncedRecords
	s.unsyncedRecords = nil
	s.mu.Unlock()
	err := json.NewEncoder(s.journal).Encode(batch)
	if err == nil && !s.isOn("no-fsync") {
		err = s.journal.Sync()
	}
	if err != nil {
		log.Fatal(err)
	}
	// With this delay, a crash is likely to find the last batch on the disk, but not acknowledged.
	if s.isOn("slow-acks") {
		time.Sleep(50 * time.Millisecond)
	}
	s.syncedCount += int64(len(batch))
}

func (s *store) apply(r record) {
	switch r.Op {
	case "publish":
		s.streams[r.Key] = append(s.streams[r.Key], r)
	case "enqueue":
		s.queues[r.Key] = append(s.queues[r.Key], &job{record: r})
	case "ack":
		s.queues[r.Key] = slices.DeleteFunc(s.queues[r.Key], func(j *job) bool { return j.Value == r.Value })
	case "lease":
		s.locks[r.Key] = r
		s.maxFencingToken = max(s.maxFencingToken, r.Token)
	default:
		r.revision = len(s.changes) + 1
		s.changes = append(s.changes, r)
		s.versions[r.Key] = append(s.versions[r.Key], r)
	}
}
