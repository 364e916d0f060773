package serve

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/internal/report/html"
	"brownout/internal/run"
)

// A runIndex reads the runs of one directory and caches their summaries. It reads nothing outside the directory: a
// symbolic link that points outside is listed but not followed.
type runIndex struct {
	root   *os.Root
	scanMu sync.Mutex // held while the directory is scanned
	mu     sync.Mutex
	cache  map[string]cachedSummary // summaries of finished runs, by name; guarded by mu
}

// A cachedSummary is a run's summary, with the state of the result and manifest files that it was made from.
type cachedSummary struct {
	files    [2]fileState
	settings map[string]string // see [readSettings]
	html.Summary
}

type fileState struct {
	size    int64
	modTime time.Time
}

// openRuns opens dir, or its subdirectory of runs if it has one and no run of its own, as a sweep's directory does.
func openRuns(dir string) (*os.Root, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}

	entries, _ := fs.ReadDir(root.FS(), ".") // The list of runs reports this error.
	isRun := func(e fs.DirEntry) bool { return run.IsRunDir(run.FS(filepath.Join(dir, e.Name()))) }
	if slices.ContainsFunc(entries, isRun) {
		return root, nil
	}

	runs, err := root.OpenRoot(run.StoreDir)
	if err != nil {
		return root, nil
	}
	return runs, root.Close()
}

// open returns a run's directory.
func (r *runIndex) open(name string) (fs.FS, error) {
	if strings.ContainsRune(name, '/') || !fs.ValidPath(name) || name == "." {
		return nil, fmt.Errorf("run %q: invalid run name", name)
	}
	fsys := run.FS(filepath.Join(r.root.Name(), name))
	_, err := r.root.Stat(name)
	if err != nil || !run.IsRunDir(fsys) {
		return nil, fmt.Errorf("run %q: no such run in this directory", name)
	}
	return fsys, nil
}

// summaries returns the summaries of the directory's runs, newest first.
func (r *runIndex) summaries(now time.Time) ([]html.Summary, error) {
	r.scanMu.Lock() // Scan one at a time, so that a concurrent caller finds the summaries cached.
	defer r.scanMu.Unlock()
	entries, err := fs.ReadDir(r.root.FS(), ".")
	if err != nil {
		return nil, err
	}
	found := make([]*cachedSummary, len(entries))
	var wg sync.WaitGroup
	workers := make(chan struct{}, 8)
	for i, e := range entries {
		if strings.HasPrefix(e.Name(), ".") || e.Name() == "latest" || e.Type()&(fs.ModeDir|fs.ModeSymlink) == 0 {
			continue
		}
		workers <- struct{}{}
		wg.Go(func() {
			found[i] = r.summary(e, now)
			<-workers
		})
	}
	wg.Wait()

	slices.Reverse(found) // Run names begin with their start time, so reverse order is newest first.
	return withDifferingSettings(slices.DeleteFunc(found, func(s *cachedSummary) bool { return s == nil })), nil
}

// summary returns the summary of a directory entry, or nil if the entry is not a run.
func (r *runIndex) summary(e fs.DirEntry, now time.Time) *cachedSummary {
	name := e.Name()
	if e.Type()&fs.ModeSymlink != 0 {
		if _, err := r.root.Stat(name); errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			to, _ := r.root.Readlink(name) // If Readlink fails, the message only lacks the link's target.
			return &cachedSummary{Summary: html.Summary{
				Run: name, Verdict: html.VerdictLinkedOutside,
				Headline: fmt.Sprintf("This is a link to %s, "+
					"outside this directory. Run brownout serve on the directory that contains it.",
					to), Lacks: []string{},
			}}
		}
	}
	var files [2]fileState
	for i, file := range []string{run.ResultFile, run.ManifestFile} {
		if st, err := r.root.Stat(name + "/" + file); err == nil {
			files[i] = fileState{st.Size(), st.ModTime()}
		}
	}
	r.mu.Lock()
	k, ok := r.cache[name]
	r.mu.Unlock()
	if ok && k.files == files {
		return &k
	}
	fsys, err := r.open(name)
	if err != nil {
		return nil
	}
	s := cachedSummary{files, readSettings(fsys), html.Summarize(fsys, now)}
	s.Run = name
	if s.Verdict != html.VerdictRunning {
		r.mu.Lock()
		r.cache[name] = s
		r.mu.Unlock()
	}
	return &s
}
