package main

import (
	"encoding/json"
	"slices"
	"time"
)

// txnStepDelay is how long each step of a transaction sleeps, so that transactions overlap.
const txnStepDelay = 2 * time.Millisecond

// A txnStep is one step of a transaction: it reads a key's list, or appends to it. The list consists of the values of
// all versions of the key.
type txnStep struct {
	Op    string      `json:"op"`
	Key   string      `json:"key"`
	Value json.Number `json:"value,omitempty"`
}

// transact reads a snapshot, and commits its appends unless one of its keys has changed since.
func (s *store) transact(req request) reply {
	readOnly := req.Op == "query"
	snapshot := len(s.changes)
	// The checker's reads after the load have only one step, and must not be stale.
	if readOnly && len(req.Data.Steps) > 1 && s.isOn("stale-snapshots") {
		snapshot = s.revisionBeforeLastTxn
	}
	reads := [][]json.Number{}
	var appends []txnStep
	for _, st := range req.Data.Steps {
		s.sleepUnlocked(txnStepDelay)
		if readOnly && s.isOn("statement-snapshots") {
			snapshot = len(s.changes)
		}
		if st.Op == "append" {
			appends = append(appends, st)
		} else {
			reads = append(reads, s.readList(st.Key, snapshot, appends))
		}
	}
	if readOnly {
		return successReply(jsonObject{"reads": reads})
	}
	if s.hasConflict(req.Data.Steps, snapshot) {
		if s.isOnEveryNth(5, "keeps-aborted") {
			s.commitAppends(appends)
		}
		return reply{Outcome: "abort", Error: "serialization failure"}
	}
	if len(appends) > 1 && s.isOnEveryNth(10, "commits-partly") {
		appends = appends[:1]
	}
	s.commitAppends(appends)
	if s.isOnEveryNth(50, "appends-twice") {
		s.commitAppends(appends)
	}
	return successReply(jsonObject{"reads": reads})
}

func (s *store) readList(key string, snapshot int, own []txnStep) (values []json.Number) {
	for _, r := range s.versions[key] {
		if r.revision <= snapshot {
			values = append(values, json.Number(r.Value))
		}
	}
	for _, st := range own {
		if st.Key == key && !s.isOn("hides-own-writes") {
			values = append(values, st.Value)
		}
	}
	return values
}

func (s *store) hasConflict(steps []txnStep, snapshot int) bool {
	return slices.ContainsFunc(steps, func(st txnStep) bool {
		versions := s.versions[st.Key]
		if len(versions) == 0 || versions[len(versions)-1].revision <= snapshot {
			return false
		}
		return !s.isOn("validates-nothing") && (st.Op == "append" || !s.isOn("validates-only-writes"))
	})
}

// commitAppends commits a transaction's appends atomically. This also holds on disk, because the journal writes all
// unsynced records as one batch.
func (s *store) commitAppends(appends []txnStep) {
	s.revisionBeforeLastTxn = len(s.changes)
	for i, st := range appends {
		s.commit(record{Op: "put", Key: st.Key, Value: st.Value.String(), More: i < len(appends)-1})
	}
}
