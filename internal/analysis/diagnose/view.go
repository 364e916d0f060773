package diagnose

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"brownout/internal/run"
)

// visibleFiles lists the files of a run that an operator could have seen. A * matches one path element. events.jsonl is
// filtered to the types in [visibleEvents].
var visibleFiles = []string{
	run.HistoryFile, run.SpoolFile, run.TelemetryFile, run.StacksFile, run.EventsFile, run.RequestsFile,
	run.NodesDir + "/*/notes/*", run.NodesDir + "/*/stdout.log", run.NodesDir + "/*/stderr.log",
}

// visibleEvents lists the events that an operator could observe without knowing what was injected: the start and end of
// the load, leader and membership changes, the times at which a node was stopped, frozen, OOM-killed or unreachable,
// and what a proxy's access log would show.
var visibleEvents = []run.EventType{
	run.LoadStarted, run.LoadEnded, run.LeaderChanged, run.NodeStalled, run.NonReplica, run.NodeStarted, run.NodeReady,
	run.MemberChanged, run.NodeOOM, run.ProxyReport,
}

// OperatorView returns the part of a run directory that a diagnosis may read: no plan, scenario, result or fault
// events. The testbed's own metrics are dropped when samples are read.
func OperatorView(fsys fs.FS) fs.FS { return operatorFS{fsys} }

type operatorFS struct{ fsys fs.FS }

// Open opens a visible file, or a directory that contains one.
func (o operatorFS) Open(name string) (fs.File, error) {
	switch {
	case name == run.EventsFile:
		return o.openEvents()
	case !isVisible(name):
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	f, err := o.fsys.Open(name)
	if err != nil {
		return nil, err
	}
	if d, ok := f.(fs.ReadDirFile); ok {
		if st, err := f.Stat(); err == nil && st.IsDir() {
			return &filteredDir{d, name}, nil
		}
	}
	return f, nil
}

// isVisible reports whether name is a visible file or a directory on the path to one.
func isVisible(name string) bool {
	if name == "." {
		return true
	}
	depth := strings.Count(name, "/") + 1
	return slices.ContainsFunc(visibleFiles, func(p string) bool {
		parts := strings.Split(p, "/")
		if depth > len(parts) {
			return false
		}
		ok, _ := path.Match(strings.Join(parts[:depth], "/"), name)
		return ok
	})
}

// A filteredDir is a directory that lists only its visible entries.
type filteredDir struct {
	fs.ReadDirFile
	name string
}

func (d *filteredDir) ReadDir(n int) ([]fs.DirEntry, error) {
	all, err := d.ReadDirFile.ReadDir(n)
	return slices.DeleteFunc(all, func(e fs.DirEntry) bool { return !isVisible(path.Join(d.name, e.Name())) }), err
}

// openEvents opens events.jsonl, filtered to the visible event types. Lines that cannot be parsed are kept, so that the
// caller reports them.
func (o operatorFS) openEvents() (fs.File, error) {
	f, err := o.fsys.Open(run.EventsFile)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return nil, err
	}
	var kept bytes.Buffer
	in := bufio.NewReader(f)
	for {
		line, err := in.ReadBytes('\n')
		var e struct {
			Type run.EventType `json:"type"`
		}
		if len(line) > 0 && (json.Unmarshal(line, &e) != nil || slices.Contains(visibleEvents, e.Type)) {
			kept.Write(line)
		}
		if err == io.EOF {
			return &filteredEventsFile{bytes.NewReader(kept.Bytes()), int64(kept.Len()), st.ModTime()}, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// A filteredEventsFile is the filtered events.jsonl, held in memory. It implements fs.File and fs.FileInfo.
type filteredEventsFile struct {
	*bytes.Reader
	size    int64
	modTime time.Time
}

func (f *filteredEventsFile) Close() error               { return nil }
func (f *filteredEventsFile) Stat() (fs.FileInfo, error) { return f, nil }
func (f *filteredEventsFile) Name() string               { return run.EventsFile }
func (f *filteredEventsFile) Size() int64                { return f.size }
func (f *filteredEventsFile) Mode() fs.FileMode          { return 0o444 }
func (f *filteredEventsFile) ModTime() time.Time         { return f.modTime }
func (f *filteredEventsFile) IsDir() bool                { return false }
func (f *filteredEventsFile) Sys() any                   { return nil }
