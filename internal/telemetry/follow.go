package telemetry

import (
	"sync/atomic"
	"time"

	"brownout/internal/run"
)

const (
	mostWaiting = 1024                   // samples queued for the callback: a few seconds' worth for three nodes
	lastWithin  = 100 * time.Millisecond // how long the callback may take to drain the queue at the end
)

// Follow returns a function that passes samples to f without blocking. f runs in its own goroutine, one sample at a
// time, and misses samples while its queue is full. Call end once after the last sample: it gives f a moment to drain
// the queue, and at most one call of f continues afterwards.
func Follow(f func(run.Sample)) (tell func(run.Sample), end func()) {
	waiting := make(chan run.Sample, mostWaiting)
	done := make(chan struct{})
	var ended atomic.Bool
	go func() {
		defer close(done)
		for s := range waiting {
			if ended.Load() {
				return
			}
			f(s)
		}
	}()
	tell = func(s run.Sample) {
		select {
		case waiting <- s:
		default:
		}
	}
	end = func() {
		close(waiting)
		select {
		case <-done:
		case <-time.After(lastWithin):
			ended.Store(true)
		}
	}
	return tell, end
}
