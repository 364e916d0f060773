package telemetry

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"math"
	"os"
	"sync"
	"syscall"
	"time"

	"brownout/internal/stats"
	"brownout/internal/telemetry/cost"
)

// maxFsyncsPerMeasurement bounds the number of fsyncs in one measurement, on disks where they are very fast.
const maxFsyncsPerMeasurement = 300

// measureMedianFsync returns the median latency of fsyncs on a temporary file in dir. It spreads the fsyncs over d, so
// that the probe itself adds little noise.
func measureMedianFsync(ctx context.Context, dir string, d time.Duration) (time.Duration, error) {
	watch, stop := context.WithTimeout(ctx, d)
	defer stop()
	all := &fsyncTally{}
	p, err := startFsyncLoop(watch, dir, max(d/maxFsyncsPerMeasurement, time.Millisecond), all)
	if err != nil {
		return 0, err
	}
	select {
	case <-p.done:
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
	if p.err != nil {
		return 0, p.err
	}
	return time.Duration(all.latencies.Quantile(0.5)), nil
}

// An fsync counts as a disk stall if it takes much longer than usual: more than stallLatencyFactor times the usual
// latency, with that threshold clamped between minStallThreshold and maxStallThreshold.
const (
	minStallThreshold  = 20 * time.Millisecond
	maxStallThreshold  = 200 * time.Millisecond
	stallLatencyFactor = 10 // multiple of the usual latency, which is the 25th percentile
)

// An FsyncTiming is the start time and duration of one fsync.
type FsyncTiming struct {
	Start    time.Time
	Duration time.Duration
}

// DiskStalls describes the stalls of a disk.
type DiskStalls struct {
	Share   float64 // fraction of the time in which the disk was stalled, 0..1
	Longest time.Duration
	Fsyncs  []FsyncTiming // the fsyncs that stalled
}

// An fsyncTally summarizes the fsyncs after a given time. Its memory grows only with the number of slow fsyncs.
type fsyncTally struct {
	start      time.Time
	latencies  stats.Hist
	total      time.Duration
	fastest    time.Duration // of the fsyncs that began and ended in the tally's time; 0 if none did
	slowFsyncs []FsyncTiming // fsyncs that took longer than minStallThreshold
}

// add records an fsync. If the fsync began before t.start, only the time after t.start counts.
func (t *fsyncTally) add(w FsyncTiming) {
	if w.Start.Before(t.start) {
		w = FsyncTiming{t.start, w.Duration - t.start.Sub(w.Start)}
	}
	t.latencies.Record(int64(w.Duration))
	t.total += w.Duration
	if w.Duration > minStallThreshold {
		t.slowFsyncs = append(t.slowFsyncs, w)
	}
}

// merge adds the latencies of a later tally.
func (t *fsyncTally) merge(later *fsyncTally) {
	t.latencies.Merge(&later.latencies)
	t.total += later.total
}

// stalls returns the fsyncs that took far longer than usual, and their share of an interval of the given length.
func (t *fsyncTally) stalls(interval time.Duration) DiskStalls {
	s := DiskStalls{Longest: time.Duration(t.latencies.Max())}
	limit := min(stallLatencyFactor*time.Duration(t.latencies.Quantile(0.25)), maxStallThreshold)
	var stalledTime time.Duration
	for _, w := range t.slowFsyncs {
		if w.Duration > limit {
			stalledTime += w.Duration
			s.Fsyncs = append(s.Fsyncs, w)
		}
	}
	s.Share = min(1, float64(stalledTime)/float64(max(interval, 1)))
	return s
}

// An fsyncLoop is a running probe that appends to a file and syncs it periodically.
type fsyncLoop struct {
	mu           sync.Mutex
	pendingSince time.Time     // start of the pending fsync; zero if there is none
	longestFsync time.Duration // longest fsync since the last sample; 0 if none has finished
	tallies      []*fsyncTally
	err          error
	done         chan struct{}
}

// maxFsyncFileBytes is the size at which the probe's file is truncated.
const maxFsyncFileBytes = 4 << 20

// startFsyncLoop appends to a temporary file in dir and syncs it, with the given mean pause, until ctx ends. It syncs
// at least once.
func startFsyncLoop(
	ctx context.Context, dir string, interval time.Duration, tallies ...*fsyncTally,
) (*fsyncLoop, error) {
	f, err := os.CreateTemp(dir, "bo-fsync-*")
	if err != nil {
		return nil, fmt.Errorf("measure fsync: %w", err)
	}
	// An unlinked file disappears when it is closed, so nothing is left behind.
	if err := os.Remove(f.Name()); err != nil {
		f.Close()
		return nil, fmt.Errorf("measure fsync: %w", err)
	}
	p := &fsyncLoop{tallies: tallies, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		defer f.Close()
		nextPause := variedPauses(interval)
		block := make([]byte, 512)
		// Use random data, because a file system that compresses would store zeros as a hole. rand.Read never fails.
		_, _ = rand.Read(block)
		for at := int64(0); ; at = (at + int64(len(block))) % maxFsyncFileBytes {
			ok := false
			cost.Probes.Do(func() { ok = p.appendAndSync(f, block, at) })
			if !ok {
				return
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(nextPause()):
			}
		}
	}()
	return p, nil
}

// variedPauses returns pauses that spread evenly from half of mean to one and a half times it. With a fixed pause, the
// probe could fall into step with a periodic writer, and miss each of its bursts.
func variedPauses(mean time.Duration) (next func() time.Duration) {
	var phase float64
	return func() time.Duration {
		phase = math.Mod(phase+math.Phi, 1)
		return time.Duration((0.5 + phase) * float64(mean))
	}
}

// appendAndSync writes block at the given offset and syncs the file. It reports whether both succeeded.
func (l *fsyncLoop) appendAndSync(f *os.File, block []byte, offset int64) bool {
	if offset == 0 {
		_ = f.Truncate(0) // if this fails, the probe overwrites the file instead
	}
	_, err := f.WriteAt(block, offset)
	began := time.Now()
	l.mu.Lock()
	l.pendingSince = began
	l.mu.Unlock()
	if err == nil {
		err = fdatasync(f)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pendingSince = time.Time{}
	if err != nil {
		l.err = fmt.Errorf("measure fsync: %w", err)
		return false
	}
	w := FsyncTiming{began, time.Since(began)}
	l.longestFsync = max(l.longestFsync, w.Duration)
	for _, t := range l.tallies {
		t.add(w)
		if began.After(t.start) {
			t.fastest = min(cmp.Or(t.fastest, w.Duration), w.Duration)
		}
	}
	return true
}

func fdatasync(f *os.File) error {
	c, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var serr error
	if err := c.Control(func(fd uintptr) { serr = syscall.Fdatasync(int(fd)) }); err != nil {
		return err
	}
	return serr
}
