package clock

import (
	"context"
	"time"
)

// Sleep waits for d, and returns false if ctx ends first. The runtime's timers are late by up to a millisecond.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}

	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
