package disk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
	"brownout/internal/clock"
	"brownout/internal/faultfs"
)

// These constants set the timing of the disk probes.
const (
	baselineDuration    = 350 * time.Millisecond
	maxBaselineDuration = 4 * time.Second // the longest wait for each prober to complete minBaselineOps operations
	minBaselineOps      = 10
	fastProbeInterval   = 10 * time.Millisecond // the time between two probes during the baseline
	slowProbeInterval   = 50 * time.Millisecond // the time between two probes after the baseline
	maxKeptProbes       = 1 << 17               // the maximum number of results that a prober keeps
	// two calls of Measure that are at most this far apart count as one continuous measurement
	maxMeasurementGap = 100 * time.Millisecond
)

// A diskProber repeats one file operation on a dedicated thread, which blocks for as long as the operation takes.
type diskProber struct {
	node        string
	path        string // the path of the probe's file, which the node never uses
	op          faultfs.Op
	skipSetup   bool   // whether to skip the preparatory I/O before each operation
	useDirectIO bool   // whether to use O_DIRECT; opBytes must then be a multiple of the page size
	opBytes     int    // the size of each read or write
	burstOps    int    // the number of back-to-back operations in one probe
	block       []byte // the data to write

	// classify, if not nil, receives the data read and the error of each operation, and returns the outcome to store
	// with the operation. An error then does not stop the prober.
	classify func(data []byte, err error) (note any)

	beforeOp       func()       // called before each operation, if not nil
	remounts       func() int64 // [cluster.Node.Remounts]; nil unless the prober uses the node's disk
	remountsAtOpen int64        // the value of remounts when the file was opened
	remote         *remoteProbe // the helper process that runs the probe; nil if this process does

	cancel context.CancelFunc
	done   chan struct{}

	mu       sync.Mutex
	interval time.Duration
	results  []probeResult
	opStart  time.Time // when the operation in progress started; zero if there is none
	err      error
}

// A probeResult is the timing of one operation, or of a burst from the end of its first operation to the end of its
// last.
type probeResult struct {
	from, to time.Time
	// outcome is the result of the prober's classify function, or nil if it has none.
	outcome any
}

// newDiskProber returns a prober for the node's disk. If seccomp intercepts the target's system calls, the probe runs
// in a helper process under the same filter.
func newDiskProber(n *cluster.Node, op faultfs.Op) *diskProber {
	p := newProberAt(n, n.Data(), op)
	p.remounts = n.Remounts
	if len(n.Trapped()) > 0 {
		p.remote = &remoteProbe{node: n, name: filepath.Base(p.path)}
	}
	return p
}

// newProberAt returns a prober whose file is in dir.
func newProberAt(n *cluster.Node, dir string, op faultfs.Op) *diskProber {
	name := fmt.Sprintf(".bo-probe-%d-%d", os.Getpid(), tenant.UniqueIDs.Add(1))
	return &diskProber{
		node: n.Name(), path: filepath.Join(dir, name), op: op, opBytes: 64, burstOps: 1,
		interval: fastProbeInterval,
	}
}

// selectVolumeParts selects which of the permanent limits of the node's disk (latency, IOPS and bandwidth) apply to the
// probe. It encodes them in the name of the probe's file. Call it before start.
func (p *diskProber) selectVolumeParts(parts faultfs.Parts) {
	dir, name := filepath.Split(p.path)
	name, _, _ = strings.Cut(name, "+")
	p.path = dir + name + parts.Suffix()
	if p.remote != nil {
		p.remote.name = filepath.Base(p.path)
	}
}

func (p *diskProber) start() {
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel = cancel
	p.done = make(chan struct{})
	if p.remote != nil {
		p.err = p.remote.start(p)
		close(p.done)
		return
	}
	go func() {
		defer close(p.done)
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		for {
			p.remountsAtOpen = waitForRemount(ctx, p.remounts)
			err := p.run(ctx)
			if err != nil && ctx.Err() == nil && p.wasRemounted() {
				// A power loss has invalidated the open file, so remove its remains and start again.
				waitForRemount(ctx, p.remounts)
				p.removeFiles()
				continue
			}
			if err != nil {
				p.mu.Lock()
				p.err = fault.NewFinalError(err)
				p.mu.Unlock()
			}
			return
		}
	}()
}

// wasRemounted reports whether a power loss has remounted the disk since the probe's file was opened.
func (p *diskProber) wasRemounted() bool {
	return p.remounts != nil && p.remounts() != p.remountsAtOpen
}

// renamedSuffix is alternately added to and removed from the name of a probe's file.
const renamedSuffix = "-renamed"

func (p *diskProber) removeFiles() {
	_ = os.Remove(p.path + renamedSuffix)
	_ = os.Remove(p.path)
}

// waitForRemount waits until no remount is in progress, and returns the remount count. The count is odd during a
// remount.
func waitForRemount(ctx context.Context, mounts func() int64) (mount int64) {
	if mounts == nil {
		return 0
	}
	for mount = mounts(); mount%2 == 1 && clock.Sleep(ctx, time.Millisecond); mount = mounts() {
	}
	return mount
}

// closeTimeout bounds the wait for a file operation that is still in progress when a probe is closed.
const closeTimeout = 2 * time.Second

// close stops the prober. A prober that is blocked in an operation removes its file and exits once the operation
// returns, at the latest when the node's file system is unmounted.
func (p *diskProber) close() {
	if p.cancel == nil {
		return
	}
	p.cancel()
	if p.remote != nil {
		p.remote.stop()
	}
	select {
	case <-p.done:
	case <-time.After(closeTimeout):
	}
}

// createFile creates and opens the probe's file. After a power loss, a fault that makes opens fail may already be
// active. Each attempt then counts as a probe.
func (p *diskProber) createFile(ctx context.Context) (fd int, err error) {
	open := func() error {
		fd, err = unix.Open(p.path, unix.O_RDWR|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, 0o600)
		return err
	}
	probed := p.classify != nil && p.op == faultfs.Open
	for _ = open(); err != nil && probed && ctx.Err() == nil && !p.wasRemounted(); p.waitInterval(ctx) {
		_ = p.probeOnce(open, nil) // open sets err
	}
	return fd, err
}

// run creates the probe's file and repeats the operation until ctx ends or an error occurs.
func (p *diskProber) run(ctx context.Context) error {
	fd, err := p.createFile(ctx)
	if err != nil {
		return fmt.Errorf("open probe on %s's disk: %w", p.node, err)
	}
	defer func() { unix.Close(fd) }()
	defer p.removeFiles()
	p.block = tenant.RandomBytes(p.opBytes)
	if p.useDirectIO {
		if fd, err = p.reopenDirect(fd); err != nil {
			return err
		}
	}
	block := p.block
	got := []byte(nil)
	write := func() error { _, err := unix.Pwrite(fd, block, 0); return err }
	sync := func() error { return unix.Fdatasync(fd) }
	noop := func() error { return nil }
	before := noop
	op := noop
	switch p.op {
	case faultfs.Write:
		op = write
	case faultfs.Read:
		if err := errors.Join(write(), sync()); err != nil {
			return err
		}
		got = make([]byte, p.opBytes)
		if p.useDirectIO {
			got = p.block
			op = func() error { _, err := unix.Pread(fd, got, 0); return err }
			break
		}
		// Evict the file before each read, because a cached read never reaches the file system.
		evict, release, err := newCacheEvictor(fd, p.opBytes)
		if err != nil {
			return err
		}
		defer release()
		before = func() error { return errors.Join(sync(), evict()) }
		op = func() error { _, err := unix.Pread(fd, got, 0); return err }
		if p.skipSetup {
			op = func() error {
				if err := evict(); err != nil {
					return err
				}
				_, err := unix.Pread(fd, got, 0)
				return err
			}
		}
	case faultfs.Open:
		op = func() error {
			again, err := unix.Open(p.path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
			if err == nil {
				unix.Close(again)
			}
			return err
		}
	case faultfs.Rename:
		from, to := p.path, p.path+renamedSuffix
		op = func() error {
			err := unix.Rename(from, to)
			if err == nil {
				from, to = to, from
			}
			return err
		}
	case appendOp:
		end := int64(0)
		op = func() error {
			_, err := unix.Pwrite(fd, block, end)
			if err == nil {
				end += int64(len(block))
			}
			return err
		}
	default: // for "all", the probe uses fsync, which is the most important class
		before = write
		op = sync
	}
	if p.skipSetup {
		before = noop
		if p.op == faultfs.Fsync { // a block device fails an fsync only if there is data to write
			before = func() error { _ = write(); return nil }
		}
	}
	for ctx.Err() == nil {
		if err := before(); err != nil {
			return fmt.Errorf("probe %s's disk: %w", p.node, err)
		}
		if err := p.probeOnce(op, got); err != nil {
			return fmt.Errorf("probe %s's disk: %s: %w", p.node, p.op, err)
		}
		p.waitInterval(ctx)
	}
	return nil
}

// newCacheEvictor returns evict, which drops the first size bytes of a file from the page cache, and release, which
// frees its resources. evict retries until mincore confirms the eviction, because the kernel does not always follow
// fadvise: one read in a hundred found the file still cached, and on a busy host thousands in a row did.
func newCacheEvictor(fd, size int) (evict func() error, release func(), err error) {
	var fs unix.Statfs_t
	if err := unix.Fstatfs(fd, &fs); err != nil {
		return nil, nil, fmt.Errorf("statfs the probe's file: %w", err)
	}
	if fs.Type == unix.TMPFS_MAGIC || fs.Type == unix.RAMFS_MAGIC { // the page cache is the file's only storage
		return func() error { return nil }, func() {}, nil
	}
	mapping, err := unix.Mmap(fd, 0, size, unix.PROT_READ, unix.MAP_SHARED) // the mapping is never read; mincore needs it
	if err != nil {
		return nil, nil, fmt.Errorf("map the probe's file: %w", err)
	}
	const tries = 10_000
	resident := make([]byte, (size+os.Getpagesize()-1)/os.Getpagesize())
	evict = func() error {
		for range tries {
			if err := unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED); err != nil {
				return err
			}
			// mincore(2) sets the lowest bit of a page's byte if the page is cached.
			_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapping[0])), uintptr(size),
				uintptr(unsafe.Pointer(&resident[0])))
			if errno != 0 {
				return fmt.Errorf("mincore: %w", errno)
			}
			if !slices.ContainsFunc(resident, func(b byte) bool { return b&1 != 0 }) {
				return nil
			}
		}
		return errors.New("the kernel does not evict the file from the page cache")
	}
	return evict, func() { _ = unix.Munmap(mapping) }, nil
}

// reopenDirect fills the file, so that no later write has to allocate blocks, and reopens it with O_DIRECT. It also
// moves p.block to aligned memory, as O_DIRECT requires.
func (p *diskProber) reopenDirect(fd int) (int, error) {
	defer unix.Close(fd)
	_, err := unix.Pwrite(fd, p.block, 0)
	if err = errors.Join(err, unix.Fsync(fd)); err != nil {
		return -1, fmt.Errorf("fill probe on %s's disk: %w", p.node, err)
	}
	aligned, err := unix.Mmap(-1, 0, p.opBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return -1, err
	}
	copy(aligned, p.block)
	p.block = aligned // the mapping lasts until the process exits
	again, err := unix.Open(p.path, unix.O_RDWR|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	if err != nil {
		return -1, fmt.Errorf("open probe on %s's disk with O_DIRECT: %w", p.node, err)
	}
	return again, nil
}

// appendOp is the probe operation that appends to the file.
const appendOp faultfs.Op = "append"

// probeOnce runs one operation, or one burst, and records the result.
func (p *diskProber) probeOnce(op func() error, got []byte) (err error) {
	if p.beforeOp != nil {
		p.beforeOp()
	}
	p.mu.Lock()
	p.opStart = time.Now()
	x := probeResult{from: p.opStart}
	p.mu.Unlock()
	for i := range p.burstOps {
		if err = op(); err != nil && p.classify == nil {
			break
		}
		if i == 0 && p.burstOps > 1 {
			x.from = time.Now()
		}
	}
	x.to = time.Now()
	keep := err == nil
	if p.classify != nil && (err == nil || !p.wasRemounted()) {
		x.outcome = p.classify(got, err)
		keep = true
		err = nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.opStart = time.Time{}
	if keep {
		if len(p.results) == maxKeptProbes {
			p.results = append(p.results[:0], p.results[maxKeptProbes/2:]...)
		}
		p.results = append(p.results, x)
	}
	if errors.Is(err, unix.EINTR) {
		return nil
	}
	return err
}

// slowDown makes the prober run at slowProbeInterval.
func (p *diskProber) slowDown() { p.setInterval(slowProbeInterval) }

func (p *diskProber) setInterval(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.interval = d
	if p.remote != nil {
		p.remote.setInterval(d)
	}
}

// latencies returns the durations of the operations that began and ended within w, and how long the current operation
// has been running.
func (p *diskProber) latencies(w fault.Spans) (took []time.Duration, inFlight time.Duration, err error) {
	seen, inFlight, err := p.resultsIn(w)
	for _, x := range seen {
		took = append(took, x.to.Sub(x.from))
	}
	return took, inFlight, err
}

// resultsIn is like latencies, but returns the full records of the operations.
func (p *diskProber) resultsIn(w fault.Spans) (seen []probeResult, inFlight time.Duration, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.remote != nil && p.err == nil {
		p.err = p.remote.readEvents(p)
	}
	for _, x := range p.results {
		if w.Contain(x.from, x.to) {
			seen = append(seen, x)
		}
	}
	if !p.opStart.IsZero() {
		inFlight = time.Since(p.opStart)
	}
	return seen, inFlight, p.err
}

// samplesIn returns the operations that began and ended within w, for a verdict.
func (p *diskProber) samplesIn(w fault.Spans) (probeSamples, error) {
	seen, inFlight, err := p.resultsIn(w)
	s := probeSamples{Node: p.node, InFlight: inFlight}
	for _, x := range seen {
		op := opSample{Latency: x.to.Sub(x.from)}
		if x.outcome != nil {
			op.Failure = fmt.Sprint(x.outcome)
			_, op.Unexpected = x.outcome.(unexpectedResult)
		}
		s.Ops = append(s.Ops, op)
	}
	return s, err
}

// waitInterval waits between two operations. It reads the interval again while it waits, so that a change to a shorter
// one takes effect soon.
func (p *diskProber) waitInterval(ctx context.Context) {
	for begun := time.Now(); ; {
		p.mu.Lock()
		left := p.interval - time.Since(begun)
		p.mu.Unlock()
		if left <= 0 || !clock.Sleep(ctx, min(left, slowProbeInterval)) {
			return
		}
	}
}

// diskProbers are the probers of one meter.
type diskProbers []*diskProber

// measureBaseline starts the probers and returns the time span of their baseline. It waits until each has completed
// minBaselineOps operations. If that takes too long, one operation is enough.
func (ps diskProbers) measureBaseline(ctx context.Context) (fault.Spans, error) {
	var w fault.Spans
	from := time.Now()
	for _, p := range ps {
		p.start()
	}
	minOps := minBaselineOps
	if fault.IsFastMode(ctx) {
		minOps = 1
	}
	enough := func() bool { return ps.allCompleted(from, minOps) }
	// The host's disk may stall for longer than the usual baseline, so keep waiting.
	for fault.WaitForSamples(ctx, baselineDuration, enough) && time.Since(from) < maxBaselineDuration && !enough() {
	}
	w.Add(from, time.Now())
	for _, p := range ps {
		took, inFlight, err := p.latencies(w)
		if err != nil {
			return nil, err
		}
		if len(took) == 0 {
			return nil, fmt.Errorf("no probe %s on %s's disk completed in %s (one has been blocked for %s)", p.op,
				p.node, fault.FormatDuration(baselineDuration), fault.FormatDuration(inFlight))
		}
	}
	return w, ctx.Err()
}

// allCompleted reports whether each prober that has not failed has completed n operations since the given time.
func (ps diskProbers) allCompleted(since time.Time, n int) bool {
	for _, p := range ps {
		if took, _, err := p.latencies(fault.Spans{{From: since, To: time.Now()}}); err == nil && len(took) < n {
			return false
		}
	}
	return true
}

// samplesIn returns each prober's operations within w.
func (ps diskProbers) samplesIn(w fault.Spans) (all []probeSamples, err error) {
	for _, p := range ps {
		s, err := p.samplesIn(w)
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	return all, nil
}

// sampleHealth collects operations until they allow [judgeHealth] a verdict, or ctx ends.
func (ps diskProbers) sampleHealth(ctx context.Context, minOps int) (s healthSamples, err error) {
	s = healthSamples{Op: ps[0].op, MinOps: minOps}
	for from := time.Now(); ; {
		more := fault.WaitForSamples(ctx, baselineDuration, func() bool { return ps.allCompleted(from, minOps) })
		if s.Probes, err = ps.samplesIn(fault.Spans{{From: from, To: time.Now()}}); err != nil {
			return s, err
		}
		if _, _, inconclusive := judgeHealth(s); inconclusive == nil || !more {
			return s, nil
		}
	}
}

func (ps diskProbers) close() {
	var wg sync.WaitGroup
	for _, p := range ps {
		wg.Go(p.close)
	}
	wg.Wait()
}
