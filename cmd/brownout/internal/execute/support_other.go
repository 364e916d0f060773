//go:build !linux

package execute

import (
	"context"

	"brownout/internal/runner"
)

// NewFaultSupportCheck needs Linux.
func NewFaultSupportCheck(context.Context) (func(string) bool, error) {
	return nil, runner.ErrNeedsLinux
}
