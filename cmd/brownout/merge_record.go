package main

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"brownout/internal/run"
)

// mergeRecordFile is the name of the file that holds the [mergeRecord] in the output directory of "brownout merge".
const mergeRecordFile = "merge.json"

// A mergeRecord lists the shards of a merged sweep, profile or suite. Their runs stay in the shards' directories, from
// where "brownout show" and "brownout report" read them again.
type mergeRecord struct {
	Command  string   `json:"command"`            // "sweep", "profile" or "test"
	Shards   []string `json:"shards"`             // in the file, these paths are relative to the file's directory
	Relative bool     `json:"relative,omitempty"` // whether the merge had the flag --relative
}

// write stores the record in dir.
func (r mergeRecord) write(dir string) error {
	r.Shards = slices.Clone(r.Shards)
	for i, shardDir := range r.Shards {
		from, errFrom := filepath.Abs(dir)
		to, errTo := filepath.Abs(shardDir)
		relative, errRelative := filepath.Rel(from, to)
		if err := errors.Join(errFrom, errTo, errRelative); err != nil {
			return err
		}
		r.Shards[i] = relative
	}
	return run.WriteDocument(filepath.Join(dir, mergeRecordFile), r)
}

// readMergeRecord returns the record in dir, with paths that are valid from the working directory. ok is false unless
// dir holds a merge of the command's shards, and all those shards still exist.
func readMergeRecord(dir, command string) (r mergeRecord, ok bool) {
	if run.ReadJSON(run.FS(dir), mergeRecordFile, &r) != nil || r.Command != command || len(r.Shards) == 0 {
		return mergeRecord{}, false
	}
	for i, relative := range r.Shards {
		r.Shards[i] = filepath.Join(dir, relative)
		if _, err := os.Stat(r.Shards[i]); err != nil {
			return mergeRecord{}, false
		}
	}
	return r, true
}

// isMergeOf returns a predicate that reports whether a directory holds a merge of the command's shards.
func isMergeOf(command string) func(dir string) bool {
	return func(dir string) bool {
		_, ok := readMergeRecord(dir, command)
		return ok
	}
}
