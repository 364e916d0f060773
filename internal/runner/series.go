package runner

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/run/owner"
	"brownout/internal/undo/outputdir"
)

const (
	// savedDisksDir is the subdirectory of [Series.Dir] that holds the saved disks.
	savedDisksDir = ".saved-disks"
	// slowStartThreshold is the threshold for saving disks: a series saves them if a cluster took at least this long to
	// become ready.
	slowStartThreshold = 700 * time.Millisecond
	// quickStartThreshold is the threshold for discarding saved disks. If the cluster whose disks are saved starts
	// faster than this, the earlier slow start was due to the host, and saved disks would not help.
	quickStartThreshold = 300 * time.Millisecond
	// Saved disks are used only if they shorten a start by minTimeSaved, or by a third of a first start if that is
	// less.
	minTimeSaved = 2 * time.Second
)

// A Series is a sequence of runs that share their slow setup steps. It measures the maximum rate of each load only
// once. After a slow first start, it starts another cluster in the background and saves that cluster's disks. Later
// runs start from a copy of those disks.
//
// Run is safe for concurrent use. Call Close when no run is active.
type Series struct {
	Dir  string                        // directory in which the series saves disks
	Logf func(format string, a ...any) // logs whether saved disks are used

	maxRates sync.Map // [run.Capacity] values, keyed by [calibrationKey]
	disks    sync.Map // *savedDisks values, keyed by [savedDisksKey]
}

// savedDisks is the saved copy of the nodes' disks for one configuration of the target.
type savedDisks struct {
	firstStartDuration time.Duration // startup time of the run that triggered the save
	cancel             context.CancelFunc
	done               chan struct{}
	dir                string // directory of the copy; valid once usable is true
	usable             atomic.Bool
}

// Run is like the function [Run], but reuses the series' saved disks and measured maximum rates.
func (s *Series) Run(ctx context.Context, o Options) text.Outcome {
	if capacity, ok := s.maxRates.Load(calibrationKey(o.Plan)); ok {
		o.capacity = capacity.(run.Capacity)
	}
	entry, _ := s.disks.Load(savedDisksKey(o))
	if saved, ok := entry.(*savedDisks); ok && saved.awaitUsable(ctx) {
		fromCopy := o
		fromCopy.disksFrom = saved.dir
		out, loadStarted := s.runOnce(ctx, fromCopy)
		if loadStarted || ctx.Err() != nil || isRejectedBeforeStart(out.Err) {
			return out
		}
		if saved.usable.Swap(false) {
			s.Logf("a cluster did not start from the saved disks; all further clusters start on empty disks")
		}
		_ = os.RemoveAll(o.Dir) // empty the directory for the retry, which would otherwise refuse it
	}
	out, _ := s.runOnce(ctx, o)
	return out
}

// runOnce executes one run, remembers the maximum rate that it measured, and starts saving disks if its cluster was
// slow to start. It reports whether the load started.
func (s *Series) runOnce(ctx context.Context, o Options) (out text.Outcome, loadStarted bool) {
	began := time.Now()
	var ready time.Duration
	watched := o
	watched.Event = func(e run.Event) {
		switch e.Type {
		case run.NodeReady:
			ready = time.Since(began)
		case run.LoadStarted:
			loadStarted = true
			if d, err := run.Unpack[run.LoadStartData](e); err == nil && d.MaxPerS > 0 {
				s.maxRates.LoadOrStore(calibrationKey(o.Plan), d.Capacity())
			}
			if ready >= slowStartThreshold {
				s.startSavingDisks(ctx, o, ready)
			}
		}
		if o.Event != nil {
			o.Event(e)
		}
	}
	out = Run(ctx, watched)
	return out, loadStarted
}

// calibrationKey returns a key that is equal for plans with the same target, network and load, which therefore have the
// same maximum rate.
func calibrationKey(p *plan.Plan) string {
	load := p.Load
	load.Entries = nil
	key, _ := json.Marshal([]any{p.Target, p.Network, load}) // cannot fail: plan.json encodes the same values
	return string(key)
}

// startSavingDisks starts saving the disks for runs like o in the background, unless another run has already done so.
func (s *Series) startSavingDisks(ctx context.Context, o Options, firstStart time.Duration) {
	key := savedDisksKey(o)
	if key == "" {
		return
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	saved := &savedDisks{firstStartDuration: firstStart, cancel: cancel, done: make(chan struct{})}
	if _, exists := s.disks.LoadOrStore(key, saved); exists {
		cancel()
		return
	}
	go func() {
		defer close(saved.done)
		err := s.save(ctx, o, saved)
		saved.usable.Store(err == nil)
		if err != nil && ctx.Err() == nil {
			s.Logf("each cluster starts on empty disks: %v", err)
			_ = os.RemoveAll(saved.dir) // if this fails, Close tries again
		}
	}()
}

// save saves the disks. It returns an error if they must not be used, which includes the case that they save too little
// time.
func (s *Series) save(ctx context.Context, o Options, saved *savedDisks) (err error) {
	o.ID = NewID(o.Plan.Scenario)
	if saved.dir, err = filepath.Abs(filepath.Join(s.Dir, savedDisksDir, ShortID(o.ID))); err != nil {
		return err
	}
	// outputdir.RegisterOutputDir registers the directory, so that [Abort] can clean it up.
	err = cmp.Or(owner.MkdirAll(saved.dir, 0o700), outputdir.RegisterOutputDir(saved.dir, outputdir.Private))
	if err != nil {
		return err
	}
	o.Dir = saved.dir
	first, copied, err := saveDisks(ctx, o)
	if err != nil {
		return fmt.Errorf("try saved disks: %w", err)
	}
	if first >= quickStartThreshold && len(o.Plan.Target.Setup) == 0 {
		// Compare against the real run's start if that was slower, since real runs also pay the overhead of slowfs.
		first = max(first, saved.firstStartDuration)
	}
	times := fmt.Sprintf("%.1fs, against %.1fs for a first start", copied.Seconds(), first.Seconds())
	if first < quickStartThreshold || first-copied < min(first/3, minTimeSaved) {
		return errors.New("a start from saved disks takes " + times)
	}
	s.Logf("further clusters start from saved disks, which takes %s", times)
	return nil
}

// awaitUsable reports whether the saved disks are usable. It waits for them no longer than a first start would take.
func (d *savedDisks) awaitUsable(ctx context.Context) bool {
	select {
	case <-d.done:
	case <-time.After(d.firstStartDuration):
	case <-ctx.Done():
	}
	return d.usable.Load()
}

// Close removes the saved disks, including those of a process that was killed. The series remains usable.
func (s *Series) Close() error {
	for _, entry := range s.disks.Range {
		saved := entry.(*savedDisks)
		saved.cancel()
		<-saved.done
		outputdir.ForgetOutputDir(saved.dir)
	}
	s.disks.Clear()
	return os.RemoveAll(filepath.Join(s.Dir, savedDisksDir))
}
