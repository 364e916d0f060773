package faultfs

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"brownout/internal/clock"
)

// maxWatcherEntries bounds the number of kinds of call, and the number of files, that a [Watcher] remembers.
const maxWatcherEntries = 20_000

// A Watcher counts the file system calls of a node's programs by [Kind], and blocks the calls that triggers select. One
// Watcher can serve several mounts in turn. The zero value is ready to use.
type Watcher struct {
	mu         sync.Mutex
	rawClock   clock.Clock // gives the time of [clock.MonotonicNow] without its system calls
	startCount int
	suspended  bool
	files      map[string]*watchedFile
	kinds      map[Kind]*Tally
	triggers   map[int]*armedTrigger
}

// A watchedFile holds a file's masked path and its latest calls since the node started.
type watchedFile struct {
	glob         string
	previousCall string // name of the last call on the file, or "none"
	// entryChange is, for a directory, the name of the last call that has changed one of its entries since
	// previousCall. It tells the fsync that commits a rename from the fsync that commits an unlink.
	entryChange string
}

// MissingFile is the [Kind.Name] of a lookup of a file that does not exist. Triggers cannot select it.
const MissingFile = "missing"

// entryChanges are the names of the calls that change an entry of a directory.
var entryChanges = []string{"create", "rename", "unlink", "mkdir", "rmdir", "link"}

// A Kind groups similar file system calls under a key that is the same in every run. To that end its file names are
// globs, with * in place of numbers and random words.
type Kind struct {
	Start    int // how many times the node had been started when it made the call
	Name     string
	File, To string
	// Previous is the name of the previous call on the same file, or "none". For a directory, a change of one of its
	// entries counts as such a call.
	Previous string
}

// A Tally records how often and when the calls of one [Kind] occurred.
type Tally struct {
	Kind
	// Example is the real path of the file in the first call.
	Example     string
	Count       int64
	First, Last int64 // times of the first and the last call, by [clock.MonotonicNow]
	// Again samples the times of the later calls: at most maxRepeatSamples, and at least minRepeatGapNanos apart.
	Again []int64
	// Durable holds the disk's durability version before and after the first call, or 0 if it is unknown. The version
	// is a counter that increases whenever more of the store's changes would survive a power loss.
	Durable [2]uint64
	// Tearable counts the writes that crossed a sector boundary, and Appends those that extended their file.
	Tearable, Appends int64
}

// These constants limit how many times of repeated calls a [Tally] stores, and how close together they may be.
const (
	maxRepeatSamples  = 16
	minRepeatGapNanos = int64(500e6)
)

func (t *Tally) add(c Call, now int64) {
	t.Count++
	if c.tearable {
		t.Tearable++
	}
	if c.appends {
		t.Appends++
	}
	t.Last = now
	if n := len(t.Again); n < maxRepeatSamples && now-t.First >= minRepeatGapNanos &&
		(n == 0 || now-t.Again[n-1] >= minRepeatGapNanos) {
		t.Again = append(t.Again, now)
	}
}

// A Trigger selects the Nth call that matches a filter, so that a fault can be injected while that call is blocked.
type Trigger struct {
	Filter
	Previous string // name of the call that must precede it on the same file; "" matches any
	Nth      int
	After    bool // block the call after it has taken effect, instead of before
	Tearable bool // match only writes that cross a sector boundary
}

// selects reports whether the trigger counts a call. file is the state of the call's file before the call.
func (t Trigger) selects(c Call, file watchedFile) bool {
	follows := t.Previous == "" || t.Previous == file.previousCall || t.Previous == file.entryChange
	return t.matches(c) && follows && (c.tearable || !t.Tearable)
}

// An armedTrigger is the state of a trigger between [Watcher.Arm] and [Watcher.Release].
type armedTrigger struct {
	Trigger
	fire    func(Call)
	release chan struct{}

	matchCount int
	thread     uint32 // ID of the thread that made the selected call

	// The fields below are atomic, because msync and asynchronous direct I/O send the requests of one call
	// concurrently.
	bytesWritten atomic.Int64 // bytes that the selected call's requests have written so far
	fired        atomic.Bool
}

// Suspend makes triggers ignore all calls until the node's next start.
func (w *Watcher) Suspend() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.suspended = true
}

// Started records that the node has started again, and ends a [Watcher.Suspend].
func (w *Watcher) Started() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.startCount++
	w.suspended = false
	if len(w.files) > maxWatcherEntries/2 {
		clear(w.files)
	}
	for _, f := range w.files { // keep the entries: a recovery opens the same files, and globs are expensive to compute
		*f = watchedFile{glob: f.glob, previousCall: "none"}
	}
}

// Arm installs a trigger. The call that the trigger selects is passed to fire, and then blocks until [Watcher.Release]
// is called or its caller dies.
func (w *Watcher) Arm(id int, t Trigger, fire func(Call)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.triggers == nil {
		w.triggers = map[int]*armedTrigger{}
	}
	w.triggers[id] = &armedTrigger{Trigger: t, fire: fire, release: make(chan struct{})}
}

// Release disarms a trigger and lets its call continue. It returns the number of calls that matched.
func (w *Watcher) Release(id int) (matched int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := w.triggers[id]
	if t == nil {
		return 0
	}
	close(t.release)
	delete(w.triggers, id)
	return t.matchCount
}

// Tallies returns the counts for each [Kind] of call, including [MissingFile], in the order of their first occurrence.
func (w *Watcher) Tallies() (all []Tally) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.kinds {
		all = append(all, *t)
	}
	slices.SortFunc(all, func(a, b Tally) int { return cmp.Compare(a.First, b.First) })
	return all
}

// observe counts a thread's call and returns the triggers that select it. If the call is the first of its kind, observe
// also returns the new tally.
func (w *Watcher) observe(c Call, thread uint32) (selected []*armedTrigger, first *Tally) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var file watchedFile
	if !c.Part {
		file, first = w.countCall(c)
	}
	if w.suspended {
		return nil, first
	}
	for _, t := range w.triggers {
		if c.Part && t.thread == thread {
			selected = append(selected, t)
		}
		if !c.Part && t.selects(c, file) {
			t.matchCount++
			if t.matchCount == t.Nth {
				t.thread, selected = thread, append(selected, t)
			}
		}
	}
	return selected, first
}

// setDurableVersions records the disk's durability version before and after the first call of a tally; see
// [Tally.Durable].
func (w *Watcher) setDurableVersions(t *Tally, before, after uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	t.Durable = [2]uint64{before, after}
}

// fireOnce passes the selected call to t.fire. If the kernel splits the call into several requests, only the first
// request is passed.
func (t *armedTrigger) fireOnce(c Call) {
	if !t.fired.Swap(true) {
		t.fire(c)
	}
}

// countCall adds a call to the [Tally] of its kind, and returns the state of its file before the call. It also returns
// the tally if this is the first call of its kind.
func (w *Watcher) countCall(c Call) (before watchedFile, first *Tally) {
	f := w.file(c.File)
	before = *f
	k := Kind{
		Start: w.startCount, Name: c.Name, File: f.glob, To: maskPath(c.To),
		Previous: cmp.Or(f.entryChange, f.previousCall),
	}
	*f = watchedFile{glob: f.glob, previousCall: c.Name}
	if slices.Contains(entryChanges, c.Name) {
		w.file(path.Dir(c.File)).entryChange = c.Name
	}
	switch c.Name {
	case "rename":
		w.file(path.Dir(c.To)).entryChange = c.Name
		w.files[c.To] = &watchedFile{glob: k.To, previousCall: c.Name}
		fallthrough
	case "unlink", "rmdir":
		delete(w.files, c.File)
	}
	return before, w.count(k, c)
}

// countMissingFile counts a lookup of a file that does not exist. It ignores the files of probes, and a container's
// writable layer, in which the kernel looks for every file of the image.
func (w *Watcher) countMissingFile(file string) {
	if !isNodeFile(file) || strings.HasPrefix(file, ContainerLayerDir) {
		return
	}
	glob := maskPath(file)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.count(Kind{Start: w.startCount, Name: MissingFile, File: glob, Previous: "none"}, Call{File: file})
}

// file returns the state of a file, and creates it if there is none.
func (w *Watcher) file(name string) *watchedFile {
	if w.files[name] == nil {
		if w.files == nil || len(w.files) >= maxWatcherEntries {
			w.files = map[string]*watchedFile{}
		}
		w.files[name] = &watchedFile{glob: maskPath(name), previousCall: "none"}
	}
	return w.files[name]
}

// count adds a call to the tally of the kind k. It returns the tally if this is the first call of that kind.
func (w *Watcher) count(k Kind, c Call) (first *Tally) {
	if w.kinds == nil {
		w.rawClock = clock.NewWithZero(0)
		w.kinds = map[Kind]*Tally{}
	}
	now := int64(w.rawClock.Now())
	t := w.kinds[k]
	if t == nil && len(w.kinds) < maxWatcherEntries {
		t = &Tally{Kind: k, Example: c.File, First: now}
		w.kinds[k] = t
		first = t
	}
	if t != nil {
		t.add(c, now)
	}
	return first
}
