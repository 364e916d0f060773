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

// terminalWidth returns the number of columns of a terminal, or 0 if it is unknown.
func terminalWidth(terminal *os.File) int {
	size, err := unix.IoctlGetWinsize(int(terminal.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0
	}
	return int(size.Col)
}
