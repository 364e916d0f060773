//go:build !linux

package program

import "os/exec"

func own(*exec.Cmd) {}

func ordinary(int) {}
