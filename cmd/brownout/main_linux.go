package main

import (
	"os"

	"golang.org/x/sys/unix"

	"brownout/internal/runner"
)

// self is this binary, to start helpers from.
const self = runner.Self

// foreground reports whether the terminal is ours: the kernel stops a process in the
// background that changes how its terminal works.
func foreground(terminal *os.File) bool {
	group, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && group == unix.Getpgrp()
}

func needRoot(what string) error { return runner.NeedRoot(what) }
