package kvserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
)

// A lockWatchdog dumps the stacks of all goroutines when a goroutine has waited longer than maxWait for a lock of the
// state machine. The dump includes the lock's holder.
type lockWatchdog struct {
	maxWait      time.Duration
	dumpDir      string
	waitingSince [64]atomic.Int64 // each waiter's monotonic start time in ns; 0 marks a free element
}

// These constants limit how often goroutine dumps are written, and how many are kept.
const (
	minDumpInterval = 10 * time.Second
	maxDumps        = 8 // number of dump files in one directory
)

// addWaiter registers a goroutine that waits for a lock, and returns its index in w.waitingSince, or -1 if that array
// is full. It is called only for contended locks.
func (w *lockWatchdog) addWaiter(now int64) (at int) {
	for i := range w.waitingSince {
		at := (int(now) + i) & (len(w.waitingSince) - 1)
		if w.waitingSince[at].Load() == 0 && w.waitingSince[at].CompareAndSwap(0, now) {
			return at
		}
	}
	return -1
}

func (w *lockWatchdog) removeWaiter(at int) {
	if at >= 0 {
		w.waitingSince[at].Store(0)
	}
}

// longestWait returns how long the oldest current waiter has waited at the time now.
func (w *lockWatchdog) longestWait(now int64) (d time.Duration) {
	for i := range w.waitingSince {
		if since := w.waitingSince[i].Load(); since != 0 {
			d = max(d, time.Duration(now-since))
		}
	}
	return d
}

// run checks for long waits until ctx ends.
func (w *lockWatchdog) run(ctx context.Context, node string, log hclog.Logger) error {
	tick := time.NewTicker(min(max(w.maxWait/5, 5*time.Millisecond), time.Second))
	defer tick.Stop()
	var last time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		d := w.longestWait(monotonicNS())
		if d < w.maxWait || (!last.IsZero() && time.Since(last) < minDumpInterval) {
			continue
		}
		last = time.Now()
		if err := w.dump(node, d); err != nil {
			log.Warn("dump goroutines", "error", err)
		}
	}
}

// dump writes the stacks of all goroutines to a new file, unless maxDumps files already exist.
func (w *lockWatchdog) dump(node string, waited time.Duration) error {
	if err := os.MkdirAll(w.dumpDir, 0o755); err != nil {
		return err
	}
	for n := range maxDumps {
		f, err := os.OpenFile(filepath.Join(w.dumpDir, fmt.Sprintf("lock-wait-%d.txt", n+1)),
			os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
		if errors.Is(err, fs.ErrExist) {
			continue
		}
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(f, "%s, %s: a request has waited for a lock of the state for %v. All goroutines:\n\n",
			time.Now().Format(time.RFC3339Nano), node, waited.Round(time.Millisecond))
		return errors.Join(err, pprof.Lookup("goroutine").WriteTo(f, 2), f.Close())
	}
	return nil
}

// ProfileRequest sets the sampling rates of /debug/pprof/mutex and /debug/pprof/block.
type ProfileRequest struct {
	MutexFraction int   `json:"mutex_fraction"` // samples one in this many contention events; 0 disables it
	BlockNS       int64 `json:"block_ns"`       // blocked time per sample; 0 disables it
}

func (r ProfileRequest) applyRates() {
	runtime.SetMutexProfileFraction(r.MutexFraction)
	runtime.SetBlockProfileRate(int(r.BlockNS))
}

func (s *server) handleSetProfileRates(_ context.Context, in json.RawMessage) (any, error) {
	var r ProfileRequest
	if err := json.Unmarshal(in, &r); err != nil {
		return nil, fmt.Errorf("%w: %v", errBadRequest, err)
	}
	if r.MutexFraction < 0 || r.BlockNS < 0 {
		return nil, fmt.Errorf("%w: mutex_fraction and block_ns must not be negative", errBadRequest)
	}
	r.applyRates()
	return okReply, nil
}
