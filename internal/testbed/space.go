package testbed

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/sys/beat"
	"brownout/internal/sys/nospace"
)

// spaceCheckEnv is the environment variable that disables [CheckSpace] if it is set to "off".
const spaceCheckEnv = "BROWNOUT_SPACE_CHECK"

// CheckSpace refuses a plan whose estimated disk usage exceeds the free space of the file system that holds dir. dir
// need not exist yet.
func CheckSpace(dir string, p *plan.Plan) error {
	at, err := filepath.Abs(dir)
	if err != nil || os.Getenv(spaceCheckEnv) == "off" {
		return nil
	}
	free, err := freeBytes(at)
	for errors.Is(err, fs.ErrNotExist) && at != filepath.Dir(at) {
		at = filepath.Dir(at)
		free, err = freeBytes(at)
	}
	need := p.Space()
	if err != nil || need.Total() <= float64(free) { // MakeRunDir reports an unusable directory
		return nil
	}
	return &DirError{dir, fmt.Errorf("only %s are free, and the run needs %s. Use --out on a larger disk, or %s "+
		"(%s=off skips this check)", quantity.Bytes(float64(free)), need, need.Remedy(), spaceCheckEnv)}
}

// ResultReserveBytes returns the bytes to reserve for a run's results and reports.
func ResultReserveBytes(p *plan.Plan) int64 { return 4<<20 + int64(len(p.Faults))*(16<<10) }

// A Reserve sets disk space aside by allocating it to an unlinked file, which the kernel frees if the process is
// killed. The zero value and nil hold no space.
type Reserve struct {
	file *os.File
	size int64
}

// maxWrittenReserveBytes limits the size of a [Reserve] on a file system without fallocate, where its bytes must be
// written.
const maxWrittenReserveBytes = 8 << 20

// Grow extends the reserve in dir to size bytes, and reports whether the file system is full.
func (r *Reserve) Grow(dir string, size int64) (full bool) {
	if r == nil || size <= r.size {
		return false
	}
	if r.file == nil {
		f, err := os.CreateTemp(dir, ".reserve-")
		if err != nil {
			return nospace.Is(err)
		}
		r.file, _ = f, os.Remove(f.Name())
	}
	err := preallocate(r.file, r.size, size-r.size)
	if errors.Is(err, errors.ErrUnsupported) { // write random bytes instead, since the file system may compress
		_, err = io.CopyN(r.file, rand.Reader, max(min(size, maxWrittenReserveBytes)-r.size, 0))
	}
	if err == nil {
		r.size = size
	}
	return nospace.Is(err)
}

// Release frees the space.
func (r *Reserve) Release() {
	if r != nil && r.file != nil {
		_ = r.file.Close() // ignore the error: the file holds no data
		*r = Reserve{}
	}
}

// Parameters of a [SpaceGuard].
const (
	spaceCheckInterval = 200 * time.Millisecond
	minFreeBytes       = 4 << 20 // the run stops when fewer bytes are free
	// preallocBytes is allocated beyond the end of each file that the run appends to, and again when half is used.
	preallocBytes          = 2 << 20
	cleanupReserveBytes    = 256 << 10
	historyExpansionFactor = 9 // bytes to reserve for history.jsonl for each byte of its compact form, history.bin
)

// ErrDiskFull ends a run whose directory has no space left.
var ErrDiskFull = errors.New("the host's disk is full")

// A SpaceGuard stops a run when its file system is full. It reserves the space that the run needs for an orderly end:
// space beyond the end of each file that the run appends to, space for history.jsonl, and space for the cleanup
// journal.
type SpaceGuard struct {
	dir          string
	segmentBytes int64 // size in bytes of the largest single allocation that a node makes
	emit         func(run.Event)
	cancel       context.CancelCauseFunc
	stop         context.CancelFunc

	mu                             sync.Mutex
	preallocatedEnd                map[string]int64 // end offset of the preallocated space, by file name
	historyReserve, cleanupReserve Reserve
	lastOK                         time.Time // time of the last check that found enough free space
	isLow, isFull                  bool
	historyReleased, stopped       bool // whether [SpaceGuard.ReleaseHistory] and Stop, respectively, have been called
}

// StartSpaceGuard starts a [SpaceGuard] for the run directory dir. segment is the size in bytes of the largest single
// allocation that a node makes. The returned context is cancelled with [ErrDiskFull] when the disk is full.
func StartSpaceGuard(
	ctx context.Context, dir string, segment int64, emit func(run.Event),
) (context.Context, *SpaceGuard) {
	g := &SpaceGuard{
		dir: dir, segmentBytes: segment, emit: emit, preallocatedEnd: map[string]int64{},
		lastOK: time.Now(),
	}
	ctx, g.cancel = context.WithCancelCause(ctx)
	var watching context.Context
	watching, g.stop = context.WithCancel(ctx)
	g.Check(nil)
	go func() {
		tick := beat.New(spaceCheckInterval, 0)
		defer tick.Stop()
		for {
			select {
			case <-watching.Done():
				return
			case <-tick.C:
				g.Check(nil)
			}
		}
	}()
	return ctx, g
}

// Check extends the guard's reservations, emits an event if free space has become low, and reports whether the disk is
// or was full. cause is the error that ends the run, or nil.
func (g *SpaceGuard) Check(cause error) (full bool) {
	if g == nil {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.isFull || g.stopped {
		return g.isFull
	}
	full = g.extendReservations()
	free, err := freeBytes(g.dir)
	low := err == nil && free < uint64(max(g.segmentBytes, minFreeBytes))
	// An injected disk.full fault gives the same error message as a full host disk. The error therefore counts only if
	// the host's space is low or the error names a history file.
	causedByHost := (nospace.Is(cause) && low) || nospace.IsUnderPath(cause, g.dir+"/history.")
	e := run.Event{Type: run.DiskSpaceLow}
	g.isFull = full || causedByHost || (low && free < minFreeBytes)
	switch {
	case g.isFull:
		e.Text = fmt.Sprintf("the host's disk under the run directory was full (%s free)",
			quantity.Bytes(float64(free)))
		defer g.cancel(ErrDiskFull)
	case low && !g.isLow:
		e.Text = fmt.Sprintf("the host's disk under the run directory had only %s free",
			quantity.Bytes(float64(free)))
	default:
		g.isLow = low
		g.lastOK = time.Now()
		return false
	}
	e.Data = run.Pack(run.SpaceData{SinceLastOKNS: int64(time.Since(g.lastOK)), Free: int64(free), Stopped: g.isFull})
	g.isLow = true
	g.emit(e)
	return g.isFull
}

// extendReservations extends the space that the guard reserves, and reports whether an allocation failed for lack of
// space.
func (g *SpaceGuard) extendReservations() (full bool) {
	full = g.cleanupReserve.Grow(g.dir, cleanupReserveBytes)
	for _, name := range []string{run.EventsFile, run.SpoolFile, run.TelemetryFile, run.StacksFile, run.RequestsFile} {
		path := filepath.Join(g.dir, name)
		st, err := os.Stat(path)
		if err != nil || st.Size()+preallocBytes/2 < g.preallocatedEnd[name] {
			continue
		}
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			continue
		}
		g.preallocatedEnd[name] = st.Size() + preallocBytes
		full = nospace.Is(preallocate(f, st.Size(), preallocBytes)) || full
		_ = f.Close() // ignore the error: nothing was written
		if name == run.SpoolFile && !g.historyReleased {
			full = g.historyReserve.Grow(g.dir, historyExpansionFactor*(st.Size()+preallocBytes/2)) || full
		}
	}
	return full
}

// ReleaseHistory frees the space that was reserved for history.jsonl, so that the file can be written.
func (g *SpaceGuard) ReleaseHistory() {
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.historyReleased = true
	g.historyReserve.Release()
}

// Stop ends the checks.
func (g *SpaceGuard) Stop() {
	if g == nil {
		return
	}
	g.stop()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stopped = true
}

// Release frees all space that the guard holds. All writers of the run's files must have finished.
func (g *SpaceGuard) Release() {
	if g == nil {
		return
	}
	g.Stop()
	g.ReleaseHistory()
	g.cleanupReserve.Release()
	for name := range g.preallocatedEnd {
		path := filepath.Join(g.dir, name)
		if st, err := os.Stat(path); err == nil {
			// Truncating a file to its current size frees the blocks that were preallocated beyond its end.
			_ = os.Truncate(path, st.Size())
		}
	}
}
