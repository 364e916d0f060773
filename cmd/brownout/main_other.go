//go:build !linux

package main

import (
	"context"
	"os"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/runner"
)

// errNeedsLinux is returned on other platforms by every command that needs a cluster.
var errNeedsLinux = runner.ErrNeedsLinux

func terminalWidth(*os.File) int { return 0 }

func isForeground(*os.File) bool { return false } // the full-screen display of a run exists only on Linux

func runUp(context.Context, string, upOptions) error                    { return errNeedsLinux }
func runTry(context.Context, *output, string, upOptions) error          { return errNeedsLinux }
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
func traceLive(context.Context, string, string, traceOptions) error     { return errNeedsLinux }
func newHostUsageSampler() func() search.HostUsage                      { return nil }
func newFaultSupportCheck(context.Context) (func(string) bool, error)   { return nil, errNeedsLinux }
func diagnoseLive(context.Context, string, diagnoseOptions) error       { return errNeedsLinux }

func maxClusters(*plan.Plan) int { return 0 }

func isDiskFull(string) bool { return false }

func canDelayFsyncOnPlainDisk(context.Context) bool { return false }
