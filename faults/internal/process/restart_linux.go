package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/faultfs"
)

// injectRestart kills and restarts the nodes, one at a time.
func (b *Bench) injectRestart(ctx context.Context, site fault.Site, d fault.Dose) (_ fault.Injection, err error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	r := &rollingRestart{
		bench: b, nodes: nodes, dataMode: d.String("data"), downtime: d.Duration("down"),
		done: make(chan struct{}),
	}
	r.params = d
	if r.dataMode == dataOlder {
		r.snapshotDirs = map[string]string{}
		for _, n := range nodes {
			if r.snapshotDirs[n.Name()], err = b.snapshotData(ctx, n); err != nil {
				return nil, errors.Join(fmt.Errorf("copy the data of %s: %w", n.Name(), err), r.removeSnapshots())
			}
		}
	}
	restartCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	r.cancel = cancel
	go func() {
		defer close(r.done)
		if r.dataMode == dataOlder && !clock.Sleep(restartCtx, d.Duration("age")) {
			return
		}
		for _, n := range nodes {
			if restartCtx.Err() != nil {
				return
			}
			if err := r.restart(restartCtx, n); err != nil {
				r.err = fmt.Errorf("restart %s: %w", n.Name(), err)
				return
			}
		}
		r.endedAt = time.Now()
	}()
	return r, nil
}

// A rollingRestart is an active process.restart, which restarts nodes one at a time.
type rollingRestart struct {
	bench        *Bench
	nodes        []*cluster.Node
	params       fault.Dose
	dataMode     string
	downtime     time.Duration
	snapshotDirs map[string]string // maps a node's name to the directory with the older copy of its data

	cancel  context.CancelFunc
	done    chan struct{}
	err     error     // the error of a failed restart; valid once done is closed
	endedAt time.Time // when the last node was ready, or zero; valid once done is closed
}

// restart kills one node, changes its data as requested, starts it and waits until it is ready. It starts the node even
// if ctx ends meanwhile.
func (r *rollingRestart) restart(ctx context.Context, n *cluster.Node) (err error) {
	uncancelled := context.WithoutCancel(ctx)
	dead, err := r.bench.Downs.injectSignal(uncancelled, n.Name(), syscall.SIGKILL)
	if err != nil {
		return err
	}
	died := time.Now()
	defer func() {
		startCtx, cancel := context.WithTimeout(uncancelled, fault.HealTimeout(ctx))
		defer cancel()
		if err = errors.Join(err, dead.Heal(startCtx)); err == nil {
			err = r.bench.WaitReadyAfterRestart(startCtx, n)
		}
	}()
	if err := r.bench.ChangeAddressIfRequested(ctx, n.Name(), r.params); err != nil {
		return err
	}
	switch r.dataMode {
	case dataLost:
		if err := emptyDir(n.Data()); err != nil {
			return fmt.Errorf("remove its data: %w", err)
		}
	case dataOlder:
		if err := copyTree(r.snapshotDirs[n.Name()], n.Data()); err != nil {
			return fmt.Errorf("restore the older data: %w", err)
		}
	}
	if r.dataMode == dataLost || r.dataMode == dataOlder { // a later power loss must not undo the change
		if err := n.SyncDisk(uncancelled); err != nil {
			return err
		}
	}
	clock.Sleep(ctx, r.downtime-time.Since(died)) // the time spent on the data counts towards the downtime
	return nil
}

func (r *rollingRestart) Done() <-chan struct{} { return r.done }

// EndedAt returns when the last node was ready again.
func (r *rollingRestart) EndedAt() time.Time { return r.endedAt }

// Set does nothing, because a restart cannot be changed once it has begun.
func (r *rollingRestart) Set(context.Context, fault.Dose) error { return nil }

// Heal waits for the restart that is in progress, and cancels the remaining restarts.
func (r *rollingRestart) Heal(ctx context.Context) error {
	r.cancel()
	<-r.done // The wait is bounded, because restart has its own timeouts. Its error names the node that is not ready.
	errs := []error{r.err, r.removeSnapshots()}
	r.err = nil // report the error only once
	for _, n := range r.nodes {
		// If a restart has failed and no time is left, skip the wait, because even a healthy node would seem not ready.
		if ctx.Err() == nil || errs[0] == nil {
			errs = append(errs, r.bench.WaitReadyAfterRestart(ctx, n))
		}
	}
	return errors.Join(errs...)
}

func (r *rollingRestart) removeSnapshots() error {
	var errs []error
	for name, dir := range r.snapshotDirs {
		errs = append(errs, os.RemoveAll(dir))
		delete(r.snapshotDirs, name)
	}
	return errors.Join(errs...)
}

// snapshotData copies a node's data while the node is frozen, and returns the directory of the copy. Like a disk
// snapshot, the copy is from one instant, but it includes data that the kernel has not written yet. It reads the
// directory that backs the node's disk, where the node's writes appear at once.
func (b *Bench) snapshotData(ctx context.Context, n *cluster.Node) (dir string, err error) {
	if dir, err = os.MkdirTemp(n.Dir(), "older-"); err != nil {
		return "", err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()
	data := filepath.Join(n.Dir(), "data")
	_ = copyTree(data, dir) // copy most data while the node runs, so that it is frozen only for the rest
	if f, probeErr := b.firstPauseProvider(ctx); probeErr == nil {
		hold, injectErr := b.Frozen[f.name].Inject(ctx, []string{n.Name()}, nil,
			func(fault.Dose) (bool, error) { return true, nil })
		if injectErr != nil {
			return dir, injectErr // the deferred function removes dir
		}
		defer func() { err = errors.Join(err, hold.Heal(context.WithoutCancel(ctx))) }()
	}
	return dir, copyTree(data, dir)
}

// emptyDir removes everything in a directory.
func emptyDir(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var errs []error
	for _, e := range entries {
		errs = append(errs, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
	return errors.Join(errs...)
}

// copyTree updates the directory dst to be a copy of the directory src. It copies directories, symlinks and regular
// files, with their owners, modes and holes. It writes only the differences, and does not touch the trash directory of
// the slowfs file system.
func copyTree(src, dst string) error {
	entries, err := os.ReadDir(src)
	if err != nil {
		return err
	}
	old, err := os.ReadDir(dst)
	if err != nil {
		return err
	}
	kinds := map[string]fs.FileMode{}
	for _, e := range entries {
		kinds[e.Name()] = e.Type()
	}
	for _, e := range old {
		if kind, ok := kinds[e.Name()]; (!ok || kind != e.Type()) && e.Name() != faultfs.TrashDir {
			if err := os.RemoveAll(filepath.Join(dst, e.Name())); err != nil {
				return err
			}
		}
	}
	for _, e := range entries {
		// slowfs keeps these files to simulate a power loss, and the node cannot see them
		if e.Name() == faultfs.TrashDir {
			continue
		}
		if err := copyEntry(filepath.Join(src, e.Name()), filepath.Join(dst, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

func copyEntry(from, to string) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return fmt.Errorf("copy %s: unknown owner", from)
	}
	switch {
	case info.IsDir():
		if err := os.Mkdir(to, info.Mode().Perm()); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		err = copyTree(from, to)
	case info.Mode().IsRegular():
		err = copyFile(from, to, info)
	case info.Mode().Type() == fs.ModeSymlink:
		if err := copySymlink(from, to); err != nil {
			return err
		}
		return os.Lchown(to, int(st.Uid), int(st.Gid))
	default:
		return nil // sockets and the like are not data
	}
	if err != nil {
		return err
	}
	if err := os.Lchown(to, int(st.Uid), int(st.Gid)); err != nil {
		return err
	}
	return os.Chmod(to, info.Mode()&(fs.ModePerm|fs.ModeSticky|fs.ModeSetgid)) // the umask may have cleared bits
}

func copySymlink(from, to string) error {
	target, err := os.Readlink(from)
	if err != nil {
		return err
	}
	if err := os.Remove(to); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Symlink(target, to)
}

func copyFile(from, to string, info fs.FileInfo) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_RDWR, info.Mode().Perm())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	if err := out.Truncate(info.Size()); err != nil {
		return err
	}
	for at := int64(0); at < info.Size(); {
		begin, err := unix.Seek(int(in.Fd()), at, unix.SEEK_DATA)
		end := info.Size()
		switch {
		case errors.Is(err, unix.ENXIO): // the rest of the file is a hole
			begin = end
		case err != nil: // the file system does not support SEEK_DATA
			begin = at
		default:
			if e, err := unix.Seek(int(in.Fd()), begin, unix.SEEK_HOLE); err == nil {
				end = e
			}
		}
		if err := punchHole(out, at, begin); err != nil {
			return err
		}
		if err := copyData(in, out, begin, end); err != nil {
			return err
		}
		at = end
	}
	return nil
}

// punchHole turns a range of a file into a hole, or fills it with zeros if the file system cannot punch holes.
func punchHole(to *os.File, at, end int64) error {
	if at == end {
		return nil
	}
	if data, err := unix.Seek(int(to.Fd()), at, unix.SEEK_DATA); errors.Is(err, unix.ENXIO) ||
		(err == nil && data >= end) {
		return nil // the range is already a hole
	}
	err := unix.Fallocate(int(to.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, at, end-at)
	if errors.Is(err, unix.EOPNOTSUPP) {
		return copyData(zeroReader{}, to, at, end)
	}
	return err
}

// A zeroReader reads as an endless file of zeros.
type zeroReader struct{}

func (zeroReader) ReadAt(b []byte, _ int64) (int, error) { clear(b); return len(b), nil }

// copyChunkSize is the number of bytes that copyData reads at a time.
const copyChunkSize = 64 << 10

// copyData copies a range of one file to another, and writes only the chunks that differ. Zeros therefore remain holes
// in a new file, which saves space for a preallocated log that consists mostly of written zeros.
func copyData(from io.ReaderAt, to *os.File, at, end int64) error {
	buf := make([]byte, copyChunkSize)
	old := make([]byte, copyChunkSize)
	for at < end {
		n, err := from.ReadAt(buf[:min(copyChunkSize, end-at)], at)
		if n > 0 {
			if _, err := to.ReadAt(old[:n], at); err != nil {
				return err
			}
			if !bytes.Equal(buf[:n], old[:n]) {
				if _, err := to.WriteAt(buf[:n], at); err != nil {
					return err
				}
			}
		}
		at += int64(n)
		if errors.Is(err, io.EOF) {
			return nil // the source file has shrunk
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// injectCrashloop kills and restarts the nodes periodically.
func (b *Bench) injectCrashloop(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	if d.Duration("every") <= 0 {
		return nil, errors.New("process.crashloop: every must be above 0")
	}
	loopCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	l := &crashLoop{bench: b, nodes: nodes, params: d, cancel: cancel}
	// The first crash is part of the injection.
	if err := fault.RunConcurrently(len(nodes), func(i int) error { return l.crash(ctx, nodes[i]) }); err != nil {
		return nil, fault.HealAfterError(ctx, err, l)
	}
	for _, n := range nodes {
		l.wg.Go(func() { l.run(loopCtx, n, fault.NewIntervalGenerator(b.Seed, []string{n.Name()})) })
	}
	return l, nil
}

// A crashLoop is an active process.crashloop.
type crashLoop struct {
	bench  *Bench
	nodes  []*cluster.Node
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu     sync.Mutex
	params fault.Dose
	err    error
}

// crash kills a node and starts it again.
func (l *crashLoop) crash(ctx context.Context, n *cluster.Node) error {
	dead, err := l.bench.Downs.injectSignal(ctx, n.Name(), syscall.SIGKILL)
	if err != nil {
		return err
	}
	startCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.HealTimeout(ctx))
	defer cancel()
	return dead.Heal(startCtx)
}

// run crashes a node at the loop's interval until ctx ends.
func (l *crashLoop) run(ctx context.Context, n *cluster.Node, nextInterval fault.IntervalGenerator) {
	for last := time.Now(); ; {
		l.mu.Lock()
		every := nextInterval(l.params)
		l.mu.Unlock()
		if !fault.AwaitRepetition(ctx, last.Add(every), every) {
			return
		}
		// Crashes that were missed because one took longer than the interval are skipped.
		last = last.Add(every)
		if time.Since(last) > every {
			last = time.Now()
		}
		if err := l.crash(ctx, n); err != nil && ctx.Err() == nil {
			l.mu.Lock()
			l.err = errors.Join(l.err, fmt.Errorf("crash %s: %w", n.Name(), err))
			l.mu.Unlock()
			return
		}
	}
}

func (l *crashLoop) Set(_ context.Context, d fault.Dose) error {
	if d.Duration("every") <= 0 {
		return errors.New("process.crashloop: every must be above 0")
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.params = d
	return nil
}

// Heal ends the loop and waits until every node is ready.
func (l *crashLoop) Heal(ctx context.Context) error {
	l.cancel()
	l.wg.Wait()
	l.mu.Lock()
	errs := []error{l.err}
	l.err = nil // report the error only once
	l.mu.Unlock()
	for _, n := range l.nodes {
		// The node is already running, unless a crash was interrupted.
		if err := l.bench.startAgain(ctx, n.Name()); err != nil {
			errs = append(errs, err)
			continue
		}
		errs = append(errs, l.bench.WaitReadyAfterRestart(ctx, n))
	}
	return errors.Join(errs...)
}
