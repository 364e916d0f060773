//go:build !linux

package host

import (
	"context"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/runner"
)

var errNeedsLinux = runner.ErrNeedsLinux

func runUp(context.Context, string, UpOptions) error                    { return errNeedsLinux }
func runTry(context.Context, *console.Output, string, UpOptions) error  { return errNeedsLinux }
func runDown(context.Context, string) error                             { return errNeedsLinux }
func runEnter(context.Context, string, string, []string) error          { return errNeedsLinux }
func runFaultAdd(context.Context, string, string, []string, bool) error { return errNeedsLinux }
func runFaultList(context.Context, string, string) error                { return errNeedsLinux }
func runFaultRemove(context.Context, string, string) error              { return errNeedsLinux }
func runClean(context.Context, string, bool, bool) error                { return errNeedsLinux }
func runDoctor(context.Context, string, bool) error                     { return errNeedsLinux }
func runCalibrate(context.Context, []string, string) error              { return errNeedsLinux }
func runProbe(context.Context, string, string, probeOptions) error      { return errNeedsLinux }
func runPcap(context.Context, string, pcapOptions) error                { return errNeedsLinux }
func runningClusters(context.Context) []runRow                          { return []runRow{} }
