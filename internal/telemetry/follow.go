package telemetry

import (
	"sync/atomic"
	"time"

	"brownout/internal/run"
)

const (
	maxQueuedSamples = 1024                   // samples queued for the callback: a few seconds' worth for three nodes
	drainTimeout     = 100 * time.Millisecond // how long the callback may take to drain the queue at the end
)

// ForwardSamples returns a function, send, that passes samples to f without blocking. f runs in its own goroutine, one
// sample at a time, and misses samples while its queue is full. Call end once after the last sample. It waits up to
// drainTimeout for f to drain the queue, and at most one call of f continues after it returns.
func ForwardSamples(f func(run.Sample)) (send func(run.Sample), end func()) {
	queue := make(chan run.Sample, maxQueuedSamples)
	done := make(chan struct{})
	var ended atomic.Bool
	go func() {
		defer close(done)
		for s := range queue {
			if ended.Load() {
				return
			}
			f(s)
		}
	}()
	send = func(s run.Sample) {
		select {
		case queue <- s:
		default:
		}
	}
	end = func() {
		close(queue)
		select {
		case <-done:
		case <-time.After(drainTimeout):
			ended.Store(true)
		}
	}
	return send, end
}
