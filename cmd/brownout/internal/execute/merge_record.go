package execute

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"brownout/internal/run"
	"brownout/internal/run/owner"
)

// mergeRecordFile is the name of the file that holds the [MergeRecord] in the output directory of "brownout merge".
const mergeRecordFile = "merge.json"

// A MergeRecord lists the shards of a merged sweep, profile or suite. Their runs stay in the shards' directories, from
// where "brownout show" and "brownout report" read them again.
type MergeRecord struct {
	Command  string   `json:"command"`            // "sweep", "profile" or "test"
	Shards   []string `json:"shards"`             // in the file, these paths are relative to the file's directory
	Relative bool     `json:"relative,omitempty"` // whether the merge had the flag --relative
}

// CheckMergeDir returns an error unless dir holds an earlier merge of the command, or has no file of the given names.
func CheckMergeDir(dir, command string, names ...string) error {
	var earlier MergeRecord
	if run.ReadJSON(run.FS(dir), mergeRecordFile, &earlier) == nil && earlier.Command == command {
		return nil
	}
	return owner.CheckUnused(dir, append([]string{mergeRecordFile}, names...)...)
}

// Write stores the record in dir.
func (r MergeRecord) Write(dir string) error {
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

// ReadMergeRecord returns the record in dir, with paths that are valid from the working directory. ok is false unless
// dir holds a merge of the command's shards, and all those shards still exist.
func ReadMergeRecord(dir, command string) (r MergeRecord, ok bool) {
	if run.ReadJSON(run.FS(dir), mergeRecordFile, &r) != nil || r.Command != command || len(r.Shards) == 0 {
		return MergeRecord{}, false
	}
	for i, relative := range r.Shards {
		r.Shards[i] = filepath.Join(dir, relative)
		if _, err := os.Stat(r.Shards[i]); err != nil {
			return MergeRecord{}, false
		}
	}
	return r, true
}

// IsMergeOf returns a predicate that reports whether a directory holds a merge of the command's shards.
func IsMergeOf(command string) func(dir string) bool {
	return func(dir string) bool {
		_, ok := ReadMergeRecord(dir, command)
		return ok
	}
}
