//go:build !linux

package main

import (
	"context"
	"os"

	"brownout/internal/campaign/hunt"
	"brownout/internal/plan"
	"brownout/internal/runner"
)

// errNeedsLinux is returned on other platforms by every command that needs a cluster.
var errNeedsLinux = runner.ErrNeedsLinux

func terminalWidth(*os.File) int { return 0 }

func isForeground(*os.File) bool { return false } // the full-screen display of a run exists only on Linux

func up(context.Context, string, upOptions) error                   { return errNeedsLinux }
func try(context.Context, *output, string, upOptions) error         { return errNeedsLinux }
func down(context.Context, string) error                            { return errNeedsLinux }
func enter(context.Context, string, string, []string) error         { return errNeedsLinux }
func faultAdd(context.Context, string, string, []string) error      { return errNeedsLinux }
func faultList(context.Context, string, string) error               { return errNeedsLinux }
func faultRemove(context.Context, string, string) error             { return errNeedsLinux }
func clean(context.Context, string, bool, bool) error               { return errNeedsLinux }
func doctor(context.Context, string, bool) error                    { return errNeedsLinux }
func calibrate(context.Context, []string, string) error             { return errNeedsLinux }
func probePath(context.Context, string, string, probeOptions) error { return errNeedsLinux }
func pcap(context.Context, string, pcapOptions) error               { return errNeedsLinux }
func runningClusters(context.Context) []runRow                      { return []runRow{} }
func traceLive(context.Context, string, string, traceOptions) error { return errNeedsLinux }
func hostUsage() func() hunt.HostUsage                              { return nil }
func hostFaultSupport(context.Context) (func(string) bool, error)   { return nil, errNeedsLinux }
func diagnoseLive(context.Context, string, liveOptions) error       { return errNeedsLinux }

func maxClusters(*plan.Plan) int { return 0 }

func diskFull(string) bool { return false }
