package testbed

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/run/owner"
	"brownout/internal/undo/outputdir"
)

// MakeRunDir creates a run directory and verifies that it is writable. It refuses a directory that is not empty. Once
// the run's nodes have stopped, call [outputdir.ChownOutputDir] to give the files to their recipient.
func MakeRunDir(dir string, p *plan.Plan) (err error) {
	entries, err := os.ReadDir(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err := owner.MkdirAll(dir, 0o755); err != nil {
			return &DirError{dir, fmt.Errorf("create: %w", err)}
		}
		defer func() {
			if err != nil {
				_ = os.Remove(dir) // remove the directory created above, which is still empty
			}
		}()
	case err != nil:
		return &DirError{dir, err}
	case len(entries) > 0:
		return &DirError{dir, errors.New("the directory is not empty, and runs never overwrite data; choose another")}
	}
	if err := checkWritable(dir, p.Target); err != nil {
		return &DirError{dir, err}
	}
	if err := outputdir.RegisterOutputDir(dir, privacyOf(p)); err != nil {
		return &DirError{dir, err}
	}
	return nil
}

// privacyOf returns whether the nodes' data may become readable to every user. A store's files are not masked, so that
// is safe only if the plan has no secret, and if no program of the user can write one there.
func privacyOf(p *plan.Plan) outputdir.Privacy {
	t := p.Target
	hasProgram := func(g plan.Group) bool { return g.Program != nil }
	hasUsersNodes := t.Program != nil || slices.ContainsFunc(t.Groups, hasProgram)
	hasUsersCommands := p.Load.Tool != nil || len(t.Setup)+len(p.Checks)+len(p.ActionCommands) > 0
	hasCredentials := t.Auth != nil || t.TLS != nil
	if hasUsersNodes || hasUsersCommands || hasCredentials {
		return outputdir.Private
	}

	if bytes.Contains(secret.MaskJSON(plan.Encode(p)), []byte(secret.Placeholder)) {
		return outputdir.Private
	}
	return outputdir.Public
}

// minRunFilesBytes is the minimum free space for the files in which a run records its events and history.
const minRunFilesBytes = 64 << 20

// minFreeBytesFor returns the minimum free space for a run of the target t. Each shard of a node preallocates one
// segment of its log.
func minFreeBytesFor(t plan.Target) uint64 {
	return minRunFilesBytes + uint64(t.Nodes*t.Shards())*uint64(t.Segment())
}

// checkWritable checks the free space in dir, and then writes and syncs a small file, because only a write reveals a
// read-only or full file system.
func checkWritable(dir string, t plan.Target) error {
	if free, err := freeBytes(dir); err == nil && free < minFreeBytesFor(t) {
		return fmt.Errorf("only %[2]d MiB are free, and the run's records and logs need at least %[1]d MiB",
			minFreeBytesFor(t)>>20, free>>20)
	}
	f, err := os.CreateTemp(dir, ".space-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	data := make([]byte, 1<<20)
	_, _ = rand.Read(data) // use random data, since zeros take no space on a compressing file system; Read never fails
	if _, err := f.Write(data); err != nil {
		return err
	}
	return f.Sync()
}

// A DirError reports why a run directory cannot be used.
type DirError struct {
	Dir string
	Err error
}

func (e *DirError) Error() string { return fmt.Sprintf("run directory %s: %v", e.Dir, e.Err) }
func (e *DirError) Unwrap() error { return e.Err }

// WriteJSON writes v as indented JSON, atomically.
func WriteJSON(path string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return run.WriteFileDurably(path, append(b, '\n'))
}
