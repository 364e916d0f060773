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
	files [2]fileState
	html.Summary
}

type fileState struct {
	size    int64
	modTime time.Time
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
	found := make([]*html.Summary, len(entries))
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
	out := []html.Summary{}
	// Run names begin with their start time, so reverse order is newest first.
	for _, s := range slices.Backward(found) {
		if s != nil {
			out = append(out, *s)
		}
	}
	return out, nil
}

// summary returns the summary of a directory entry, or nil if the entry is not a run.
func (r *runIndex) summary(e fs.DirEntry, now time.Time) *html.Summary {
	name := e.Name()
	if e.Type()&fs.ModeSymlink != 0 {
		if _, err := r.root.Stat(name); errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			to, _ := r.root.Readlink(name) // If Readlink fails, the message only lacks the link's target.
			return &html.Summary{
				Run: name, Verdict: html.VerdictLinkedOutside,
				Headline: fmt.Sprintf("This is a link to %s, "+
					"outside this directory. Run brownout serve on the directory that contains it.",
					to), Lacks: []string{},
			}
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
		return &k.Summary
	}
	fsys, err := r.open(name)
	if err != nil {
		return nil
	}
	s := html.Summarize(fsys, now)
	s.Run = name
	if s.Verdict != html.VerdictRunning {
		r.mu.Lock()
		r.cache[name] = cachedSummary{files, s}
		r.mu.Unlock()
	}
	return &s
}
