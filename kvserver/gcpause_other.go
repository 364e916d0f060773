//go:build !linux

package kvserver

import (
	"errors"
	"fmt"
	"time"
)

// causeGCPause is implemented only on Linux.
func causeGCPause(time.Duration) (time.Duration, error) {
	return 0, fmt.Errorf("stop the world: %w", errors.ErrUnsupported)
}
