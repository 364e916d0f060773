package telemetry

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"brownout/internal/sys/beat"
)

// maxFsyncs bounds the probe where syncing costs nothing.
const maxFsyncs = 300

// fsyncP50 appends and syncs for d in a file of its own, spread over d so that
// the probe is not itself the noise.
func fsyncP50(ctx context.Context, dir string, d time.Duration) (time.Duration, error) {
	watch, stop := context.WithTimeout(ctx, d)
	defer stop()
	p, err := startSyncs(watch, dir, max(d/maxFsyncs, time.Millisecond))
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
	return lengths(p.took)[len(p.took)/2], nil
}

// A disk stands still if it lets somebody wait for much longer than it does usually.
const (
	stillLeast = 20 * time.Millisecond // is none yet
	stillMost  = 200 * time.Millisecond
	stillUsual = 10 // times what a quarter of the waits stay below
	syncEvery  = 50 * time.Millisecond
)

// A Wait is one fsync.
type Wait struct {
	Began time.Time
	Took  time.Duration
}

// Stalls describes the stalls of a disk.
type Stalls struct {
	Share   float64 // share of the time stalled, 0..1
	Longest time.Duration
	Waits   []Wait // the fsyncs that stalled
}

// stood finds the waits that are far from usual.
func stood(waits []Wait, of time.Duration) (s Stalls) {
	if len(waits) == 0 {
		return s
	}
	sorted := lengths(waits)
	s.Longest = sorted[len(sorted)-1]
	limit := min(max(stillLeast, stillUsual*sorted[(len(sorted)-1)/4]), stillMost)
	var still time.Duration
	for _, w := range waits {
		if w.Took > limit {
			still += w.Took
			s.Waits = append(s.Waits, w)
		}
	}
	s.Share = min(1, float64(still)/float64(max(of, 1)))
	return s
}

// lengths returns how long waits took, the shortest first.
func lengths(waits []Wait) []time.Duration {
	out := make([]time.Duration, len(waits))
	for i, w := range waits {
		out[i] = w.Took
	}
	slices.Sort(out)
	return out
}

// Syncs are how long each of many took.
type syncs struct {
	mu    sync.Mutex
	began time.Time // of the one that is on; zero if none is
	took  []Wait
	err   error
	done  chan struct{}
}

// startSyncs appends and syncs in a file of its own until ctx ends, once every so
// often, and at least once.
func startSyncs(ctx context.Context, dir string, every time.Duration) (*syncs, error) {
	f, err := os.CreateTemp(dir, "bo-fsync-*")
	if err != nil {
		return nil, fmt.Errorf("measure fsync: %w", err)
	}
	if err := os.Remove(f.Name()); err != nil { // it lives on while it is open, and never longer
		f.Close()
		return nil, fmt.Errorf("measure fsync: %w", err)
	}
	p := &syncs{done: make(chan struct{})}
	go func() {
		defer close(p.done)
		defer f.Close()
		tick := beat.New(every, 0)
		defer tick.Stop()
		block := make([]byte, 512)
		_, _ = rand.Read(block) // a file system that compresses would store zeros as a hole; Read never fails
		for p.once(f, block) {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
		}
	}()
	return p, nil
}

// once appends and syncs, and reports whether that went well.
func (p *syncs) once(f *os.File, block []byte) bool {
	_, err := f.Write(block)
	began := time.Now()
	p.mu.Lock()
	p.began = began
	p.mu.Unlock()
	if err == nil {
		err = fdatasync(f)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.began = time.Time{}
	if err != nil {
		p.err = fmt.Errorf("measure fsync: %w", err)
		return false
	}
	p.took = append(p.took, Wait{began, time.Since(began)})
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
