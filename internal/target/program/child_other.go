//go:build !linux

package program

import "os/exec"

func killOnExit(*exec.Cmd) {}

func dropRealtimePriority(int) {}
