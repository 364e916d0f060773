package main

import (
	"encoding/json"
	"slices"
	"time"
)

// stepTime is how long each step of a transaction sleeps, so that transactions overlap.
const stepTime = 2 * time.Millisecond

// A txnStep is one step of a transaction: it reads a key's list, or appends to it. The list consists of the values of
// all versions of the key.
type step struct {
	Op    string      `json:"op"`
	Key   string      `json:"key"`
	Value json.Number `json:"value,omitempty"`
}

// transact reads a snapshot, and commits its appends unless one of its keys has changed since.
func (s *store) transact(req request) reply {
	readOnly := req.Op == "query"
	snapshot := len(s.changes)
	// The checker's reads after the load have only one step, and must not be stale.
	if readOnly && len(req.Data.Steps) > 1 && s.on("stale-snapshots") {
		snapshot = s.revisionBeforeLastTxn
	}
	reads := [][]json.Number{}
	var appends []step
	for _, st := range req.Data.Steps {
		s.sleep(stepTime)
		if readOnly && s.on("statement-snapshots") {
			snapshot = len(s.changes)
		}
		if st.Op == "append" {
			appends = append(appends, st)
		} else {
			reads = append(reads, s.list(st.Key, snapshot, appends))
		}
	}
	if readOnly {
		return success(fields{"reads": reads})
	}
	if s.conflicts(req.Data.Steps, snapshot) {
		if s.everyNth(5, "keeps-aborted") {
			s.commitAppends(appends)
		}
		return reply{Outcome: "abort", Error: "serialization failure"}
	}
	if len(appends) > 1 && s.everyNth(10, "commits-partly") {
		appends = appends[:1]
	}
	s.commitAppends(appends)
	if s.everyNth(50, "appends-twice") {
		s.commitAppends(appends)
	}
	return success(fields{"reads": reads})
}

func (s *store) list(key string, snapshot int, own []step) (values []json.Number) {
	for _, r := range s.versions[key] {
		if r.revision <= snapshot {
			values = append(values, json.Number(r.Value))
		}
	}
	for _, st := range own {
		if st.Key == key && !s.on("hides-own-writes") {
			values = append(values, st.Value)
		}
	}
	return values
}

func (s *store) conflicts(steps []step, snapshot int) bool {
	return slices.ContainsFunc(steps, func(st step) bool {
		versions := s.versions[st.Key]
		if len(versions) == 0 || versions[len(versions)-1].revision <= snapshot {
			return false
		}
		return !s.on("validates-nothing") && (st.Op == "append" || !s.on("validates-only-writes"))
	})
}

// commitAppends commits a transaction's appends atomically. This also holds on disk, because the journal writes all
// unsynced records as one batch.
func (s *store) commitAppends(appends []step) {
	s.revisionBeforeLastTxn = len(s.changes)
	for i, st := range appends {
		s.commit(record{Op: "put", Key: st.Key, Value: st.Value.String(), More: i < len(appends)-1})
	}
}
