//go:build !linux

package inspect

import (
	"context"

	"brownout/internal/runner"
)

func traceLive(context.Context, string, string, traceOptions) error { return runner.ErrNeedsLinux }

func diagnoseLive(context.Context, string, diagnoseOptions) error { return runner.ErrNeedsLinux }

func diagnoseProcesses(context.Context, []int, []string, diagnoseOptions) error {
	return runner.ErrNeedsLinux
}
