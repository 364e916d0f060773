//go:build !linux

package main

import "context"

func diagnoseProcesses(context.Context, []int, []string, diagnoseOptions) error { return errNeedsLinux }
