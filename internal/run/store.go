package run

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/run/owner"
)

// StoreDir is the default run store, relative to the working directory. A run store is a directory that holds one
// subdirectory or link for each run.
const StoreDir = "runs"

// TrialsFile is the file in which a run of a sweep or a profile holds its trials.
const TrialsFile = "visits.json"

// CampaignLockFile is the file that a sweep, a profile or a search locks in its directory.
const CampaignLockFile = ".lock"

// latestLink is the name of the symbolic link that points to the newest run in a run store.
const latestLink = "latest"

// NewID returns a run id: a sortable timestamp, the scenario, and a short suffix that distinguishes runs started in the
// same second.
func NewID(now time.Time, scenario, suffix string) string {
	return now.UTC().Format("2006-01-02T15-04-05") + "_" + scenario + "_" + suffix
}

// MarkLatest points the store's "latest" link at the run called id. It
// replaces the link atomically: a reader sees the old run or the new one.
func MarkLatest(store, id string) error {
	if st, err := os.Lstat(filepath.Join(store, latestLink)); err == nil && st.Mode()&fs.ModeSymlink == 0 {
		return owner.CheckUnused(store, latestLink)
	}

	tmp := filepath.Join(store, "."+latestLink+"-"+id)
	if err := owner.Symlink(id, tmp); err != nil {
		return err
	}
	return os.Rename(tmp, filepath.Join(store, latestLink))
}

// Register adds a run whose directory is outside the run store to the store, as a symbolic link named by the run's id.
// It also removes dangling links. It does nothing for a run that is inside the store.
func Register(store, dir, id string) error {
	store, err := filepath.Abs(store)
	if err != nil {
		return err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if dir == filepath.Join(store, id) {
		return nil
	}
	if err := owner.MkdirAll(store, 0o755); err != nil {
		return err
	}
	removeDanglingLinks(store)
	to, err := filepath.Rel(store, dir) // a relative link survives if the common parent directory is moved
	if err != nil {
		to = dir
	}
	return owner.Symlink(to, filepath.Join(store, id))
}

// removeDanglingLinks removes a store's links to runs that have been deleted.
func removeDanglingLinks(store string) {
	entries, _ := os.ReadDir(store)
	for _, e := range entries {
		path := filepath.Join(store, e.Name())
		if e.Type()&fs.ModeSymlink == 0 || e.Name() == latestLink {
			continue
		}
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			_ = os.Remove(path)
		}
	}
}

// ResolveDir returns the directory of the run with the given id: its directory in the store, or the target of its
// link.
func ResolveDir(store, id string) string {
	path := filepath.Join(store, id)
	to, err := os.Readlink(path)
	switch {
	case err != nil:
		return path
	case filepath.IsAbs(to):
		return to
	}
	return filepath.Join(store, to)
}

// ResolveLatestLink returns the shortest form of dir. If dir is a store's link to its newest run, it returns the path
// of that run in the store instead.
func ResolveLatestLink(dir string) string {
	dir = filepath.Clean(dir)
	if filepath.Base(dir) != latestLink {
		return dir
	}
	return ResolveDir(filepath.Dir(dir), latestLink)
}

// NextSequenceNumber returns the sequence number for the run in dir. The number is one more than the highest number
// among the other runs of the same scenario in dir's parent directory, or 1 if there are no such runs.
func NextSequenceNumber(dir, scenario string) int {
	parent := filepath.Dir(dir)
	n := 0
	entries, _ := os.ReadDir(parent) // if the directory is unreadable, this run counts as the first
	for _, e := range entries {
		if !e.IsDir() || e.Name() == filepath.Base(dir) {
			continue
		}
		if m, err := ReadManifest(FS(filepath.Join(parent, e.Name()))); err == nil && m.Scenario == scenario {
			n = max(n, m.Number, 1)
		}
	}
	return n + 1
}

// List returns the ids of the runs in a run store, oldest first, including the runs added with [Register]. A store that
// does not exist has no runs.
func List(store string) ([]string, error) {
	entries, err := os.ReadDir(store)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, e := range entries {
		if e.Name() != latestLink && !strings.HasPrefix(e.Name(), ".") && isRunDir(filepath.Join(store, e.Name())) {
			ids = append(ids, e.Name())
		}
	}
	slices.Sort(ids)
	return ids, nil
}

func isRunDir(dir string) bool { return IsRunDir(FS(dir)) }

// IsRunDir reports whether fsys is a run directory, judging by file names.
func IsRunDir(fsys fs.FS) bool {
	// PlanFile is left out: a long-running cluster's directory has a plan too, but is not a run.
	for _, name := range []string{ManifestFile, ResultFile, HistoryFile} {
		if _, err := fs.Lstat(fsys, name); err == nil {
			return true
		}
	}
	return false
}

// Find returns the directory of the run that ref names. ref is "latest", "latest~2", an id, a prefix of an id or of the
// id's suffix after the last "_", or a path.
func Find(store, ref string) (string, error) {
	if ref == "" {
		return "", errors.New(`run "": empty name (want latest, latest~1, an id, a prefix of one, or a path)`)
	}
	if strings.ContainsRune(ref, filepath.Separator) || ref == "." || ref == ".." {
		return checkRunPath(ref)
	}
	ids, err := List(store)
	if err != nil {
		return "", fmt.Errorf("list runs: %w", err)
	}
	if ref == latestLink || strings.HasPrefix(ref, latestLink+"~") {
		return findNthLatestRun(store, ids, ref)
	}
	var matches []string
	for _, id := range ids {
		if id == ref {
			return ResolveDir(store, id), nil
		}
		if strings.HasPrefix(id, ref) || strings.HasPrefix(id[strings.LastIndex(id, "_")+1:], ref) {
			matches = append(matches, id)
		}
	}
	if isRunDir(ref) { // a path takes precedence, because a name such as "a" may also match the suffix of a run id
		return ref, nil
	}
	switch len(matches) {
	case 1:
		return ResolveDir(store, matches[0]), nil
	case 0:
		if dir, err := checkRunPath(ref); err == nil {
			return dir, nil
		}
		return "", fmt.Errorf("run %q: none of the %d runs in %s has this name (see brownout ls)", ref, len(ids),
			store)
	}
	return "", fmt.Errorf("run %q: %d runs match: %s", ref, len(matches), strings.Join(matches, ", "))
}

// findNthLatestRun returns the directory of the run that ref names, which is "latest" or "latest~N". ids must be
// ordered oldest first.
func findNthLatestRun(store string, ids []string, ref string) (string, error) {
	back := 0
	if n, ok := strings.CutPrefix(ref, latestLink+"~"); ok {
		var err error
		if back, err = strconv.Atoi(n); err != nil || back < 0 {
			return "", fmt.Errorf("run %q: %q is not a number (want latest~1, latest~2, ...)", ref, n)
		}
	}
	if back >= len(ids) {
		return "", fmt.Errorf("run %q: %s holds %d runs", ref, store, len(ids))
	}
	return ResolveDir(store, ids[len(ids)-1-back]), nil
}

// checkRunPath returns path if it is a run directory or an existing file, and an error otherwise.
func checkRunPath(path string) (string, error) {
	st, err := os.Stat(path)
	if err != nil {
		return "", fmt.Errorf("run %q: %w", path, errors.Unwrap(err))
	}
	if st.IsDir() && !isRunDir(path) {
		return "", fmt.Errorf("run %q: not a run directory: it has none of %s, %s, %s", path, ManifestFile,
			ResultFile, HistoryFile)
	}
	return path, nil
}
